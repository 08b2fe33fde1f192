import { randomBytes } from "node:crypto";
import { isSwarmError } from "../../src/base/errors.ts";
import { splitShell } from "../../src/base/shell-words.ts";
import type { StackRequest } from "../../src/model/answers/stack-request.ts";
import type { DeployOutcome } from "../../src/model/answers/stack-views.ts";
import type { ServiceSpec } from "../../src/model/api/service-spec.ts";
import { movesOf } from "../../src/model/harms/left-data.ts";
import { specsOf } from "../../src/model/harms/specs.ts";
import { withForceUpdateOf } from "../../src/model/service/edit-spec.ts";
import { inPhase } from "../../src/model/service/one-off.ts";
import { sameTasks } from "../../src/model/service/spec-equality.ts";
import { showsStop } from "../../src/model/service/stopped-spec.ts";
import { attachToJob } from "../container/one-off.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { afterBackup } from "./backup.ts";
import {
  type ServiceCommand,
  type TerminalFlags,
  wantsTerminal,
  withValues,
} from "./containers.ts";
import { reusedVolumeLines } from "./core/anonymous-volumes.ts";
import { oneOffOf } from "./core/one-off.ts";
import type { Project } from "./core/project.ts";
import type { Translation } from "./core/translate.ts";
import { compareFiles, refuseHarms } from "./harms.ts";
import { isReachable, readProjectAhead, tasksWithWarnings } from "./hosts.ts";
import { start } from "./lifecycle.ts";
import { openProject, type ProjectFlags, projectName, specNamed, statusOf } from "./open.ts";
import { type PrepareFlags, prepare, withAuth } from "./prepare.ts";
import { readPaths } from "./remember.ts";
import { checkLocalMounts, RunFiles } from "./run-files.ts";
import { checkRunName, untilNamed } from "./run-name.ts";
import { type LocalMount, parseRunVolumes, withRunVolumes } from "./run-volumes.ts";
import { hasFilesInVolume, warnOfUnsentFiles } from "./unsent-files.ts";
import { up } from "./up.ts";
import { importAdvice } from "./up-checks.ts";
import { tellWrittenPaths } from "./written-paths.ts";

const SUFFIX_BYTES = 4;

export interface RunFlags extends TerminalFlags {
  readonly build?: boolean;
  readonly detach?: boolean;
  readonly deps: boolean;
  readonly entrypoint?: string;
  readonly env: readonly string[];
  readonly name?: string;
  readonly pull?: PrepareFlags["pull"];
  readonly user?: string;
  readonly volume: readonly string[];
  readonly workdir?: string;
}

interface Model {
  readonly spec: ServiceSpec;
  /** What else it needs in the cluster. */
  readonly request: StackRequest;
  /** Null without a file. */
  readonly origin: Project | null;
  readonly local: readonly LocalMount[];
  /** The deployed service, if it has containers. */
  readonly running: ServiceSpec | undefined;
}

/** `swarmd compose run`. */
export async function run(
  context: CliContext,
  project: ProjectFlags,
  { service, command }: ServiceCommand,
  flags: RunFlags,
): Promise<void> {
  const name = await projectName(context, project);
  readProjectAhead(context, name, () => [readPaths(context, name)]);
  if (flags.name !== undefined) await checkRunName(context, name, flags.name);
  // Standard output belongs to the command.
  const onStderr = { ...context, out: (text: string) => context.warn(text.trimEnd()) };
  const { spec, request, origin, local, running } = await modelOf(
    onStderr,
    project,
    { stack: name, service },
    flags,
  );
  const isAttached = flags.detach !== true;
  const tty = isAttached && wantsTerminal(context, flags);
  const plain = oneOffOf(spec, {
    ...flags,
    suffix: randomBytes(SUFFIX_BYTES).toString("hex"),
    command,
    entrypoint: flags.entrypoint === undefined ? undefined : splitShell(flags.entrypoint),
    env: withValues(flags.env, origin),
    tty,
    isAttached,
  });
  const files = new RunFiles(onStderr);
  const job = await files.send(name, plain, local);
  const { Name: jobName = "" } = job;
  // The job runs on the host that its service has.
  const OnOneHost = request.OnOneHost?.includes(spec.Name ?? "") ? [spec.Name ?? "", jobName] : [];
  const { ContainerNames: _names, Remounts: _remounts, ...rest } = request;
  const body = await withAuth(context, { ...rest, OnOneHost, Services: [job] });
  const deploy = (Services: readonly ServiceSpec[], query = {}): Promise<DeployOutcome> =>
    context.client().own("POST /swarmd/v1/stacks/{name}/deploy", {
      params: { name },
      query,
      body: { ...body, Services },
    });
  const plan = await deploy([job], { plan: true });
  refuseHarms(plan.harms ?? []);
  for (const line of reusedVolumeLines(service, job, plan)) context.warn(line);
  if (plan.wantsBackup)
    await afterBackup(onStderr, name, { isNeeded: false }, backup => deploy([job], { backup }));
  else await deploy([job]);
  if (!isAttached) {
    if (flags.name !== undefined) await untilNamed(context, jobName, flags.name);
    return context.out(`${jobName}\n`);
  }
  let [isFetched, startMs] = [true, 0];
  await attachToJob(context, {
    name: jobName,
    tty,
    interactive: true,
    start: () => {
      files.expectOutput();
      startMs = context.nowMs();
      return deploy([inPhase(job, "started")]);
    },
    finish: async ({ ID: taskId, NodeID = "" }) => {
      const directory = origin?.directory ?? ".";
      await tellWrittenPaths(context, {
        stack: name,
        service,
        directory,
        taskId,
        spec: job,
        running,
        startMs,
      });
      isFetched = await files.fetch(NodeID);
    },
  }).finally(() => files.close());
  if (!isFetched)
    throw new CliError("the command has succeeded, but not all of its output is in place");
}

/** The service as the file describes it now. With `-p` and without a file, as it is deployed. */
async function modelOf(
  context: CliContext,
  flags: ProjectFlags,
  { stack, service }: { readonly stack: string; readonly service: string },
  { build = false, deps, detach = false, pull, volume }: RunFlags,
): Promise<Model> {
  const volumes = parseRunVolumes(volume);
  const { specs, removedSpecs, files } = await statusOf(context, stack);
  const deployed = specNamed(stack, specs, service);
  const tasks = await tasksWithWarnings(
    context,
    stack,
    specs.map(({ Name }) => Name),
  );
  const running = tasks.some(task => task.service === deployed?.Name && isReachable(task))
    ? deployed
    : undefined;
  let project: Project;
  try {
    project = await openProject(context, flags, [service]);
  } catch (error) {
    if (deployed === undefined || !isSwarmError(error, "not_found")) throw error;
    if (pull === "always" || volumes.length > 0)
      throw new CliError(`-v and --pull always need the compose file: ${error.message}`);
    return { spec: deployed, request: {}, origin: null, local: [], running };
  }
  refuseHarms(compareFiles(project, flags, files).harms);
  const { project: own, local } = await withRunVolumes(
    context,
    project,
    { service, deployed: specs },
    volumes,
  );
  checkLocalMounts(local, detach);
  const images = { build, pull, keepsImages: !build && pull !== "always" };
  if (deps) await startDependencies(context, flags, project, { service, images });
  const prepared = await prepare(context, own, specs, deployed ? images : forMissing(images));
  const targets = volumes.map(({ target }) => target);
  await refuseEmptyStart(context, project, prepared.planned, [...specs, ...removedSpecs], targets);
  // The services must see what the command writes.
  if (prepared.planned.request.Remounts !== undefined)
    await up(context, flags, [service], { onlyRemounts: true, detach: true, removeOrphans: false });
  const { request, serviceNames } = await prepared.send();
  const spec = request.Services?.find(({ Name }) => Name === serviceNames.get(service));
  if (spec === undefined) throw new CliError(`no such service: ${service}`);
  return { spec, request, origin: project, local, running };
}

/** A service that is not deployed is built as by a plain `up`. */
function forMissing<F extends PrepareFlags>(flags: F): F {
  return { ...flags, build: flags.build || undefined };
}

/**
 * As with docker compose, the dependencies run as the file describes them now. An edit in a writable mount
 * only gets a warning, because it would restart all services that share the path.
 */
async function startDependencies(
  context: CliContext,
  flags: ProjectFlags,
  project: Project,
  { service, images }: { readonly service: string; readonly images: PrepareFlags },
): Promise<void> {
  const { name: stack } = project;
  const needed = [...project.selected].filter(name => name !== service);
  if (needed.length === 0) return;
  const { specs } = await statusOf(context, stack);
  const missing = needed.filter(name => specNamed(stack, specs, name) === undefined);
  const present = new Set(needed.filter(name => !missing.includes(name)));
  const options = { ...images, keepsFiles: true, removeOrphans: false };
  if (missing.length > 0) await up(context, flags, missing, forMissing(options));
  const halted = [...present].filter(name => showsStop(specNamed(stack, specs, name) ?? {}));
  const changed = await changedServices(context, { ...project, selected: present }, options);
  const unchanged = halted.filter(name => !changed.includes(name));
  if (unchanged.length > 0) await start(context, flags, unchanged, {});
  if (changed.length > 0) await up(context, flags, changed, { ...options, deps: false });
  const { specs: all } = await statusOf(context, stack);
  // `start` has warned about the others.
  const chosen = [...present]
    .filter(name => !unchanged.includes(name))
    .flatMap(name => specNamed(stack, all, name) ?? [])
    .filter(hasFilesInVolume);
  await warnOfUnsentFiles(context, flags, { project, all, chosen });
}

/**
 * The selected services to which the file gives other containers. `up` would also reset their replicas, and
 * wait for the whole project, which the command may be meant to repair.
 */
async function changedServices(
  context: CliContext,
  project: Project,
  options: PrepareFlags,
): Promise<readonly string[]> {
  if (project.selected.size === 0) return [];
  const { specs } = await statusOf(context, project.name);
  const { planned } = await prepare(context, project, specs, options);
  const { steps = [] } = await planOf(context, project, planned);
  const changed = steps
    .filter(
      ({ before, after }) =>
        before && after && !sameTasks(before, withForceUpdateOf(after, before)),
    )
    .map(({ name }) => name);
  return [...planned.serviceNames].flatMap(([name, full]) => (changed.includes(full) ? name : []));
}

async function planOf(
  context: CliContext,
  { name }: Project,
  { request }: Translation,
): Promise<DeployOutcome> {
  return context.client().own("POST /swarmd/v1/stacks/{name}/deploy", {
    params: { name },
    query: { plan: true, specs: true },
    body: await withAuth(context, request),
  });
}

/**
 * The command would fill an empty volume, and `up` would then take that for the data.
 *
 * @param namedTargets - those of `-v`, where the user has asked for another volume.
 */
async function refuseEmptyStart(
  context: CliContext,
  project: Project,
  planned: Translation,
  deployed: readonly ServiceSpec[],
  namedTargets: readonly string[],
): Promise<void> {
  const mayLeaveData = movesOf(specsOf(deployed, planned.request.Services ?? [])).some(
    ({ to }) => !namedTargets.includes(to.mount.Target ?? ""),
  );
  if (planned.localData.length === 0 && !mayLeaveData) return;
  const outcome = await planOf(context, project, planned);
  const imports = await importAdvice(context, project, planned, outcome);
  if (imports.length > 0) throw new CliError(imports.join("\n"));
  if (mayLeaveData) refuseHarms((outcome.harms ?? []).filter(({ kind }) => kind === "left-data"));
}
