import type { StackRequest } from "../../src/model/answers/stack-request.ts";
import type { ServiceProgress } from "../../src/model/answers/stack-views.ts";
import type { ServiceSpec } from "../../src/model/api/service-spec.ts";
import { CHECKOUT_LABEL } from "../../src/model/project-files/file-traits.ts";
import { SINGLE_FILE } from "../../src/model/project-files/fill-plan.ts";
import { isClusterImage } from "../../src/model/service/options/cluster-image.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { repositoryOf } from "../../src/model/text/reference.ts";
import { isExecutable, readBytes } from "../compose-file/read-bytes.ts";
import type { CliContext } from "../context.ts";
import { registryAuth } from "../stack/requests/registry-auth.ts";
import { rememberArguments, withRememberedArguments } from "./build-arguments.ts";
import { type HeldImage, heldImage } from "./core/held-images.ts";
import { withImageVolumes } from "./core/image-volumes.ts";
import { hasLeftFiles } from "./core/path-labels.ts";
import { factsOf } from "./core/path-memory.ts";
import type { Project, Seen } from "./core/project.ts";
import type { ImageSource, ReadyImages } from "./core/sources.ts";
import { sourcesOf, type Translation, translate } from "./core/translate.ts";
import { checkUnsent, volumesToCompare } from "./core/unsent-files.ts";
import { fillChanges } from "./core/volume-changes.ts";
import type { WithheldFiles } from "./core/withheld-files.ts";
import { refuseMissingSubmodules } from "./git-facts.ts";
import { statusOf } from "./open.ts";
import { cachedInspector, cachedLister } from "./path-content.ts";
import { prepareSources } from "./prepare-sources.ts";
import { PathVolumes } from "./remember.ts";

export interface PrepareFlags {
  /** False with `--no-build`. True with `--build`, which drops the arguments of `swarmd compose build`. */
  readonly build?: boolean | undefined;
  readonly dryRun?: boolean;
  readonly pull?: ImageSource["pull"] | undefined;
  readonly quiet?: boolean | undefined;
  /** The volumes of deployed services keep the files that they have. */
  readonly keepsFiles?: boolean;
  /** Deployed services keep their images, unless `swarmd compose pull` has found newer ones. */
  readonly keepsImages?: boolean;
  /** To compare the files: no image is built or looked up, so the result cannot be deployed. */
  readonly skipsImages?: boolean;
  /** Before `run`: the request has only the remounts that the selected services cause. */
  readonly onlyRemounts?: boolean;
}

export interface PreparedProject {
  /** What is built and sent, for the plan. */
  readonly lines: readonly string[];
  /** As in `PreparedSources`. */
  readonly routine: readonly string[];
  readonly planned: Translation;
  readonly withheld: readonly WithheldFiles[];
  /** Sends images and files. Returns the project with the digests that they have in the cluster. */
  send(): Promise<Translation>;
}

/** Builds and packs what a project needs. The cluster stays as it is. `deployed` are its present services. */
export async function prepare(
  context: CliContext,
  opened: Project,
  deployed: readonly ServiceSpec[],
  flags: PrepareFlags,
): Promise<PreparedProject> {
  const status = flags.skipsImages ? null : await statusOf(context, opened.name);
  const { removedSpecs = [], services = [] } = status ?? {};
  const [down, running] = [removedSpecs.flatMap(heldImage), deployed.flatMap(heldImage)];
  const deployedImages = new Map(
    [...down, ...running].map(([service, { name }]) => [service, name]),
  );
  const project = {
    ...opened,
    deployedImages,
    seen: seenOf([...removedSpecs, ...deployed], services),
  };
  const list = cachedLister();
  const inspect = cachedInspector(project.directory, list);
  const volumes = new PathVolumes(context, project);
  const memory = { ...(await volumes.memory(deployed)), keepsFiles: flags.keepsFiles === true };
  const sources = sourcesOf(project, inspect, flags.pull, memory);
  // As with docker compose, a removed service gets the last build, but keeps any other image.
  const built = new Set(sources.images.flatMap(({ build, services }) => (build ? services : [])));
  const keepsImage = ([service, image]: readonly [string, HeldImage]): boolean =>
    isOfRegistry(image) || (isClusterImage(image.ready.image) && !built.has(service));
  const held = new Map([...down.filter(keepsImage), ...running]);
  const translated = (ready: ReadyImages): Translation => {
    const whole = translate(project, inspect, ready, { bytes: readBytes, isExecutable }, memory);
    if (flags.onlyRemounts !== true) return withImageVolumes(whole, sources, ready, deployed);
    return { ...whole, request: { Remounts: whole.request.Remounts ?? [] } };
  };
  // Faults of the file need not wait for a build.
  translated(new Map());
  const needed = { ...sources, images: await imagesToGet(context, project, sources.images, flags) };
  const withheld: WithheldFiles[] = [];
  const prepared = await prepareSources(context, needed, {
    stack: project.name,
    directory: project.directory,
    environment: process.env,
    list,
    held,
    authOf: image => authOf(context, image),
    quiet: flags.quiet === true,
    noBuild: flags.build === false,
    keepsImages: flags.keepsImages === true,
    changesOf: async (
      source,
      { volume, data, ignored, code, deployed: images },
      { image, tree, keys, labels },
    ) => {
      const isDeployed =
        images.includes(image) && !hasLeftFiles(factsOf(memory.volumes.get(volume)), labels);
      if (isDeployed || flags.skipsImages === true) return [];
      const view = memory.volumes.has(volume) ? await volumes.withContent(volume) : undefined;
      if (typeof view?.facts === "string")
        return [`cannot be compared on ${view.host}: ${view.facts}`];
      const paths = data.map(path => path || SINGLE_FILE);
      const { lines, conflicts, removed } = fillChanges(
        view?.content ?? [],
        { image, tree: tree(), data: paths, ignored, code, keys, checkout: labels[CHECKOUT_LABEL] },
        volume,
      );
      refuseMissingSubmodules(source, removed);
      if (conflicts.length > 0)
        withheld.push({ shown: source.shown, volume, files: conflicts, reason: "conflict" });
      return lines;
    },
  });
  const planned = translated(prepared.ready);
  const compared = await volumes.memory(deployed, volumesToCompare(planned.paths, prepared.ready));
  const unsent = checkUnsent(planned.paths, compared, prepared.ready);
  for (const line of unsent.warnings) context.warn(`warning: ${line}`);
  withheld.push(...unsent.withheld);
  const send = async (): Promise<Translation> => translated(await prepared.send());
  return { lines: prepared.lines, routine: prepared.routine, planned, withheld, send };
}

function seenOf(
  specs: readonly ServiceSpec[],
  services: readonly ServiceProgress[],
): ReadonlyMap<string, Seen> {
  const ports = new Map(services.map(({ name, listening }) => [name, listening]));
  return new Map(
    specs
      .filter(spec => readService(spec).isCompose)
      .map(({ Name = "", UpdateConfig, TaskTemplate: task }) => [
        Name,
        {
          startsFirst: UpdateConfig?.Order === "start-first",
          isCheckedWithoutRestarts:
            task?.RestartPolicy?.Condition === "none" &&
            task.ContainerSpec?.Healthcheck?.Test?.[0]?.startsWith("CMD") === true,
          listening: ports.get(Name),
        },
      ]),
  );
}

async function imagesToGet(
  context: CliContext,
  project: Project,
  images: readonly ImageSource[],
  { skipsImages, onlyRemounts, build, dryRun }: PrepareFlags,
): Promise<readonly ImageSource[]> {
  if (skipsImages === true || onlyRemounts === true) return [];
  if (build === undefined)
    return Promise.all(images.map(image => withRememberedArguments(context, project, image)));
  if (build && dryRun !== true) await rememberArguments(project, images, {});
  return images;
}

function isOfRegistry({ ready: { image } }: HeldImage): boolean {
  return image.includes("@") && !isClusterImage(image);
}

/** `{}` in base64: the user has no credentials for the registry. */
const ANONYMOUS = "e30=";
const credentials = new Map<string, Promise<string | null>>();

/** A credential helper may ask the user, so it runs once for each repository. */
export function authOf({ warn }: CliContext, image: string): Promise<string | null> {
  const key = repositoryOf(image);
  const found =
    credentials.get(key) ??
    registryAuth(image, { environment: process.env, warn }).then(auth =>
      auth === ANONYMOUS ? null : auth,
    );
  credentials.set(key, found);
  return found;
}

/** Hosts pull with the user's credentials, as the user's own Docker would. */
export async function withAuth(context: CliContext, request: StackRequest): Promise<StackRequest> {
  const RegistryAuth: Record<string, string> = {};
  for (const spec of request.Services ?? []) {
    const { name, image } = readService(spec);
    const auth = isClusterImage(image) ? null : await authOf(context, image);
    if (auth !== null) RegistryAuth[name] = auth;
  }
  return { ...request, RegistryAuth };
}
