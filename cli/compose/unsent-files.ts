import { deepEqual } from "../../src/base/deep-equal.ts";
import type { StackRequest } from "../../src/model/answers/stack-request.ts";
import type { Mount, NamedSpec, ServiceSpec } from "../../src/model/api/service-spec.ts";
import { filesOf } from "../../src/model/service/options/project-files.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { unscoped } from "../../src/model/state/stack-names.ts";
import { composeCommand } from "../../src/model/text/compose-commands.ts";
import { ApiError } from "../client.ts";
import { readBytes } from "../compose-file/read-bytes.ts";
import type { CliContext } from "../context.ts";
import { faultText } from "../errors.ts";
import { pathMemory } from "./core/path-memory.ts";
import type { Project } from "./core/project.ts";
import { fullName } from "./core/project.ts";
import { sourcesOf, type Translation, translate } from "./core/translate.ts";
import { unsentDirectoryEdits } from "./directory-edits.ts";
import { openOutline, openProject, type ProjectFlags } from "./open.ts";
import { cachedInspector } from "./path-content.ts";
import { type PreparedProject, prepare } from "./prepare.ts";
import { prepareSources } from "./prepare-sources.ts";
import { type Deployed, likelyProject, servicesInFile } from "./selection.ts";

/** With docker compose, containers see an edited file. Here only `up` sends it, so other commands say so. */

const REMEDY =
  "The containers have the deployed files and secrets. To send yours: swarmd compose up";

/** With docker compose, new replicas also get the present variables. */
type Extent = "files" | "files and variables";

interface UsedObject {
  readonly kind: "secret" | "config";
  readonly name: string | undefined;
  readonly id: string | undefined;
}

function objectsOf(spec: ServiceSpec | undefined): readonly UsedObject[] {
  const { Secrets = [], Configs = [] } = readService(spec).container;
  return [
    ...Secrets.map(
      (secret): UsedObject => ({ kind: "secret", name: secret.SecretName, id: secret.SecretID }),
    ),
    ...Configs.map(
      (config): UsedObject => ({ kind: "config", name: config.ConfigName, id: config.ConfigID }),
    ),
  ];
}

function hasContent(spec: ServiceSpec, extent: Extent): boolean {
  return (
    extent === "files and variables" ||
    objectsOf(spec).length > 0 ||
    readService(spec).mounts.some(mount => filesOf(mount) !== null)
  );
}

export function hasFilesInVolume(spec: ServiceSpec): boolean {
  return readService(spec).mounts.some(mount => mount.Type !== "image" && filesOf(mount) !== null);
}

export async function warnOfUnsentFiles(
  context: CliContext,
  flags: ProjectFlags,
  deployed: Pick<Deployed, "project" | "all" | "chosen">,
  extent: Extent = "files",
): Promise<void> {
  warnOf(context, await findUnsentFiles(context, flags, deployed, extent));
}

function warnOf(context: CliContext, unsent: readonly UnsentFiles[]): void {
  if (unsent.length > 0)
    context.warn([...unsent.map(files => `warning: ${unsentText(files)}`), REMEDY].join("\n"));
}

/**
 * The error of a command that applies edited files with docker compose, but not here. Null if there are
 * no such edits. `action` begins a sentence, such as "A restart".
 */
export async function unsentEdits(
  context: CliContext,
  flags: ProjectFlags,
  deployed: Deployed,
  action: string,
): Promise<string | null> {
  const project = await likelyProject(context, flags, deployed);
  const unsent = await findUnsentFiles(context, flags, { ...deployed, project });
  const { stack, chosen: specs } = deployed;
  const onHosts = await unsentDirectoryEdits(context, {
    stack,
    specs,
    directory: project?.directory,
  });
  if (!unsent.some(({ hasEdit }) => hasEdit)) {
    warnOf(context, unsent);
    return onHosts.length === 0 ? null : onHosts.join("\n");
  }
  const up = composeCommand(stack, ["up", ...unsent.map(({ service }) => service)].join(" "));
  return [
    ...onHosts,
    ...unsent.map(unsentText),
    `${action} does not send your edits. To send them: ${up}`,
  ].join("\n");
}

/** What a service has in another version than the project. */
interface UnsentFiles {
  readonly service: string;
  readonly parts: readonly string[];
  /** False if mounts or secrets were only added or removed, for which docker compose needs `up` too. */
  readonly hasEdit: boolean;
}

function unsentText({ service, parts }: UnsentFiles): string {
  return `${service} differs from your project in ${parts.join(", ")}`;
}

/** A comparison that fails is only a warning, because the command does not depend on it. */
async function findUnsentFiles(
  context: CliContext,
  flags: ProjectFlags,
  { project, all, chosen }: Pick<Deployed, "project" | "all" | "chosen">,
  extent: Extent = "files",
): Promise<readonly UnsentFiles[]> {
  const users = chosen.filter(spec => hasContent(spec, extent)).map(({ Name }) => Name);
  if (project === null) {
    if (users.length > 0 && extent === "files") context.warn(REMEDY);
    return [];
  }
  const names = servicesInFile(project).filter(name => users.includes(fullName(project, name)));
  if (names.length === 0) return [];
  const withVariables = extent === "files and variables";
  try {
    const isRead = !withVariables && names.every(name => project.selected.has(name));
    const read = isRead
      ? project
      : await (withVariables ? openProject : openOutline)(context, flags, names);
    const part = { ...read, selected: new Set(names) };
    const { planned, withheld } =
      withVariables || chosen.some(hasFilesInVolume)
        ? await prepare(context, part, all, { skipsImages: true })
        : { planned: await withReadOnlyFiles(context, part, all), withheld: [] };
    const compared = { request: planned.request, deployed: all, withheld };
    return await differences(context, project, compared, withVariables);
  } catch (error) {
    if (context.interrupt.aborted) throw error;
    // A user who may not deploy has nothing to send.
    if (error instanceof ApiError && error.status === 403) return [];
    context.warn(
      `warning: cannot tell whether your files differ from the deployed ones: ${faultText(error)}\n${REMEDY}`,
    );
    return [];
  }
}

/** Unlike `prepare`, this asks no host about its volumes, and so waits for none. */
async function withReadOnlyFiles(
  context: CliContext,
  project: Project,
  deployed: readonly NamedSpec[],
): Promise<Translation> {
  const { name: stack, directory } = project;
  const inspect = cachedInspector(directory);
  const memory = { ...pathMemory(deployed, null), keepsFiles: true };
  const files = sourcesOf(project, inspect, undefined, memory).files.filter(({ fills }) => !fills);
  const { ready } = await prepareSources(
    context,
    { images: [], files },
    {
      stack,
      directory,
      environment: process.env,
      held: new Map(),
      authOf: () => null,
      quiet: true,
      noBuild: true,
    },
  );
  return translate(project, inspect, ready, { bytes: readBytes }, memory);
}

interface Comparison extends Pick<PreparedProject, "withheld"> {
  readonly request: StackRequest;
  readonly deployed: readonly NamedSpec[];
}

async function differences(
  context: CliContext,
  project: Project,
  { request, deployed, withheld }: Comparison,
  withVariables: boolean,
): Promise<readonly UnsentFiles[]> {
  const changed = await changedObjects(context, project.name, request);
  const found: UnsentFiles[] = [];
  for (const wanted of request.Services ?? []) {
    const present = deployed.find(({ Name }) => Name === wanted.Name);
    const volumes = readService(wanted).mounts.map(({ Source }) => Source);
    const heldBack = withheld.filter(({ volume }) => volumes.includes(volume));
    const parts = [...differingMounts(wanted, present), ...heldBack.map(({ shown }) => shown)];
    for (const { kind, name } of objectsOf(wanted)) {
      // A deployment of other services may have made a version that this one does not have yet.
      const hasNewest = async (): Promise<boolean> => {
        const { ID } = await context.client().get<{ readonly ID: string }>(`/${kind}s/${name}`);
        return objectsOf(present).some(({ id }) => id === ID);
      };
      const what = `${kind} ${name}`;
      if (changed.includes(what) || !(await hasNewest())) parts.push(what);
    }
    for (const { kind, name } of objectsOf(present))
      if (!objectsOf(wanted).some(used => used.kind === kind && used.name === name))
        parts.push(`${kind} ${name}`);
    if (withVariables && !deepEqual(readService(wanted).env, readService(present).env))
      parts.push("the variables");
    const service = unscoped(project.name, wanted.Name ?? "");
    const isInBoth = (part: string): boolean =>
      [wanted, present].every(spec => partsOf(spec).includes(part));
    const hasEdit = heldBack.length > 0 || parts.some(isInBoth);
    if (parts.length > 0) found.push({ service, parts, hasEdit });
  }
  return found;
}

/** The mounts, secrets and configs of a service, as `UnsentFiles` names them. */
function partsOf(spec: ServiceSpec | undefined): readonly string[] {
  return [
    ...readService(spec).mounts.flatMap(({ Target }) => Target ?? []),
    ...objectsOf(spec).map(({ kind, name }) => `${kind} ${name}`),
  ];
}

/** The targets that have other files, or that the file no longer mounts. */
function differingMounts(wanted: ServiceSpec, present: ServiceSpec | undefined): string[] {
  const [own, sent] = [readService(wanted).mounts, readService(present).mounts];
  const missingFrom = (others: readonly Mount[], mounts: readonly Mount[]): readonly Mount[] =>
    mounts.filter(
      mount => filesOf(mount) !== null && !others.map(filesOf).includes(filesOf(mount)),
    );
  const differing = [...missingFrom(sent, own), ...missingFrom(own, sent)];
  return [...new Set(differing.map(({ Target = "" }) => Target))];
}

/** Only the leader can compare the content of a secret. */
async function changedObjects(
  context: CliContext,
  name: string,
  { Secrets = [], Configs = [] }: StackRequest,
): Promise<readonly string[]> {
  if (Secrets.length + Configs.length === 0) return [];
  const input = { params: { name }, query: { plan: true }, body: { Secrets, Configs } };
  return (await context.client().own("POST /swarmd/v1/stacks/{name}/deploy", input)).objects;
}
