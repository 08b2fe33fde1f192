import { withLabel } from "../../src/model/service/edit-spec.ts";
import { isClusterImage } from "../../src/model/service/options/cluster-image.ts";
import { PULLED_LABEL } from "../../src/model/service/options/compose.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { unscoped } from "../../src/model/state/stack-names.ts";
import { startOrder } from "../compose-file/core/depends-on.ts";
import { IMAGE_LABEL } from "../compose-file/core/names.ts";
import type { CliContext } from "../context.ts";
import { CliError, EXIT_USAGE } from "../errors.ts";
import { authHeader } from "../stack/requests/service-image.ts";
import { rememberArguments } from "./build-arguments.ts";
import { type BuildArguments, withArguments } from "./core/build.ts";
import { projectImages } from "./core/images.ts";
import { nextBuildTag } from "./core/names.ts";
import type { Project } from "./core/project.ts";
import type { ImageSource } from "./core/sources.ts";
import { editSpec } from "./edit.ts";
import { openOutline, type ProjectFlags, statusOf } from "./open.ts";
import { authOf } from "./prepare.ts";
import { prepareSources } from "./prepare-sources.ts";

/** The commands that get images for the next `up`. They restart nothing. */

function imagesOf(project: Project, names: readonly string[], withDeps = false): ImageSource[] {
  const chosen = names.length === 0 || withDeps ? project.selected : new Set(names);
  const order = startOrder(project.file).filter(name => chosen.has(name));
  return [...projectImages(project, order).sources];
}

export interface BuildFlags {
  readonly buildArg: readonly string[];
  /** False with `--no-cache`. */
  readonly cache: boolean;
  readonly pull?: boolean;
  readonly quiet?: boolean;
  readonly withDependencies?: boolean;
}

/** `swarmd compose build`. The next `up` finds the result in the builder's cache. */
export async function build(
  context: CliContext,
  projectFlags: ProjectFlags,
  names: readonly string[],
  flags: BuildFlags,
): Promise<void> {
  const project = await openOutline(context, projectFlags, names, context.warn);
  const more = [...(flags.cache ? [] : ["--no-cache"]), ...(flags.pull ? ["--pull"] : [])];
  const values = argumentsOf(project, flags.buildArg);
  const images = imagesOf(project, names, flags.withDependencies).flatMap(source => {
    const { build: own } = source;
    if (own === undefined) return [];
    const tags = [...own.tags, nextBuildTag(project.name, own.tags)];
    const build = withArguments({ ...own, tags, flags: [...more, ...own.flags] }, values);
    return { ...source, build };
  });
  if (images.length === 0) return context.warn("No services to build");
  const { lines } = await prepareSources(
    context,
    { images, files: [] },
    {
      stack: project.name,
      directory: project.directory,
      environment: process.env,
      held: new Map(),
      authOf: () => null,
      quiet: flags.quiet === true,
      showsCachedBuilds: true,
      noBuild: false,
    },
  );
  await rememberArguments(project, images, values);
  if (flags.quiet !== true) context.out(`${[...lines, NEXT].join("\n")}\n`);
}

/** A name alone has the caller's variable, or else that of the project's `.env`. */
function argumentsOf(project: Project, words: readonly string[]): BuildArguments {
  const pairs = words.flatMap(word => {
    const [, name, value = project.variable(word)] = /^([^=]+)(?:=(.*))?$/s.exec(word) ?? [];
    if (name === undefined)
      throw new CliError(`invalid --build-arg "${word}": use NAME=VALUE`, EXIT_USAGE);
    return value === undefined ? [] : [[name, value]];
  });
  return Object.fromEntries(pairs);
}

const NEXT = "To deploy: swarmd compose up";

export interface PullFlags {
  readonly ignorePullFailures?: boolean;
  readonly includeDeps?: boolean;
  readonly quiet?: boolean;
}

/** `swarmd compose pull`. The services remember what it finds, for an `up` from any machine. */
export async function pull(
  context: CliContext,
  projectFlags: ProjectFlags,
  names: readonly string[],
  flags: PullFlags,
): Promise<void> {
  const project = await openOutline(context, projectFlags, names, context.warn);
  const { name: stack } = project;
  const { specs, removedSpecs, services } = await statusOf(context, stack);
  const tell = (line: string): void => (flags.quiet ? undefined : context.out(`${line}\n`));
  const failures: string[] = [];
  let hasNewImage = false;
  for (const source of imagesOf(project, names, flags.includeDeps)) {
    const shown = source.services.map(name => unscoped(stack, name)).join(", ");
    if (source.build !== undefined || source.pull === "never") {
      if (shown !== "")
        tell(`${shown}: skipped, ${source.build ? "it is built" : "pull_policy is never"}`);
      continue;
    }
    const { Found, Reason } = await context.client().own("POST /swarmd/v1/images/resolve", {
      body: { Image: source.name },
      headers: authHeader(await authOf(context, source.name)),
      signal: context.interrupt,
    });
    if (Found === null || isClusterImage(Found.Image)) {
      failures.push(`${shown}: cannot pull ${source.name}: ${Reason}`);
      continue;
    }
    const users = [...specs, ...removedSpecs].filter(
      ({ Name, Labels }) => source.services.includes(Name) && Labels?.[IMAGE_LABEL] === source.name,
    );
    const outdated = users.filter(spec => readService(spec).image !== Found.Image);
    // Any update runs a failed job again, and resumes an update that has paused.
    const failed = outdated.find(({ Name }) =>
      services.some(({ name, state }) => name === Name && state === "failed"),
    );
    if (failed !== undefined) {
      const own = unscoped(stack, failed.Name);
      failures.push(
        `${own} has failed. Deploy its new image with: swarmd compose up --pull always ${own}`,
      );
      continue;
    }
    for (const spec of users) {
      const image = outdated.includes(spec) ? Found.Image : undefined;
      if (specs.includes(spec))
        await editSpec(context, spec.Name, present => withLabel(present, PULLED_LABEL, image));
      else if (image !== spec.Labels?.[PULLED_LABEL]) {
        const input = { params: { name: stack }, body: { Service: spec.Name, Image: Found.Image } };
        await context.client().own("POST /swarmd/v1/stacks/{name}/pulled", input);
      }
    }
    const isSame = users.length > 0 && outdated.length === 0;
    tell(`${shown}: ${isSame ? `${source.name} is up to date` : `pulled ${Found.Image}`}`);
    hasNewImage ||= !isSame;
  }
  if (hasNewImage) tell(NEXT);
  if (failures.length > 0 && flags.ignorePullFailures !== true)
    throw new CliError(failures.join("\n"));
  for (const line of failures) context.warn(line);
}
