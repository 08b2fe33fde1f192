import { randomBytes } from "node:crypto";
import { isSwarmError } from "../../src/base/errors.ts";
import { splitShell } from "../../src/base/shell-words.ts";
import type { StackRequest } from "../../src/model/answers/stack-request.ts";
import type { DeployOutcome } from "../../src/model/answers/stack-views.ts";
import type { ServiceSpec } from "../../src/model/api/service-spec.ts";
import { inPhase } from "../../src/model/service/one-off.ts";
import { isStopped } from "../../src/model/service/stopping.ts";
import { dictOf } from "../compose-file/core/dict.ts";
import { serviceOf } from "../compose-file/core/model.ts";
import { attachToJob } from "../container/one-off.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { variable } from "../variables.ts";
import { afterBackup } from "./backup.ts";
import { type ServiceCommand, type TerminalFlags, wantsTerminal } from "./containers.ts";
import { oneOffOf } from "./core/one-off.ts";
import type { Project } from "./core/project.ts";
import type { Translation } from "./core/translate.ts";
import { tasksWithWarnings } from "./hosts.ts";
import { start } from "./lifecycle.ts";
import { openProject, type ProjectFlags, projectName, specNamed, statusOf } from "./open.ts";
import { prepare, withAuth } from "./prepare.ts";
import { up } from "./up.ts";
import { importLines } from "./up-checks.ts";

const SUFFIX_BYTES = 4;

export interface RunFlags extends TerminalFlags {
  readonly build?: boolean;
  readonly detach?: boolean;
  readonly deps: boolean;
  readonly entrypoint?: string;
  readonly env: readonly string[];
  readonly user?: string;
  readonly workdir?: string;
}

interface Model {
  readonly spec: ServiceSpec;
  /** What else it needs in the cluster. */
  readonly request: StackRequest;
}

/** `swarmd compose run`. */
export async function run(
  context: CliContext,
  project: ProjectFlags,
  { service, command }: ServiceCommand,
  flags: RunFlags,
): Promise<void> {
  const name = await projectName(context, project);
  // Standard output belongs to the command.
  const aside = { ...context, out: (text: string) => context.warn(text.trimEnd()) };
  const { spec, request } = await modelOf(aside, project, { stack: name, service }, flags);
  const isAttached = flags.detach !== true;
  const tty = isAttached && wantsTerminal(context, flags);
  const job = oneOffOf(spec, {
    ...flags,
    suffix: randomBytes(SUFFIX_BYTES).toString("hex"),
    command,
    entrypoint: flags.entrypoint === undefined ? undefined : splitShell(flags.entrypoint),
    env: flags.env.flatMap(variable),
    tty,
    isAttached,
  });
  const { Name: jobName = "" } = job;
  // The job runs on the host that its service has.
  const OnOneHost = request.OnOneHost?.includes(spec.Name ?? "") ? [spec.Name ?? "", jobName] : [];
  const body = await withAuth(context, { ...request, OnOneHost, Services: [job] });
  const deploy = (Services: readonly ServiceSpec[], query = {}): Promise<DeployOutcome> =>
    context.client().own("POST /swarmd/v1/stacks/{name}/deploy", {
      params: { name },
      query,
      body: { ...body, Services },
    });
  const { wantsBackup } = await deploy([job], { plan: true });
  if (wantsBackup)
    await afterBackup(aside, name, { isNeeded: false }, backup => deploy([job], { backup }));
  else await deploy([job]);
  if (!isAttached) return context.out(`${jobName}\n`);
  await attachToJob(context, {
    name: jobName,
    tty,
    interactive: true,
    start: () => deploy([inPhase(job, "started")]),
  });
}

/** The service as the file describes it now. With `-p` and without a file, as it is deployed. */
async function modelOf(
  context: CliContext,
  flags: ProjectFlags,
  { stack, service }: { readonly stack: string; readonly service: string },
  { build = false, deps }: RunFlags,
): Promise<Model> {
  const { specs } = await statusOf(context, stack);
  const deployed = specNamed(stack, specs, service);
  await tasksWithWarnings(
    context,
    stack,
    specs.map(({ Name }) => Name),
  );
  let project: Project;
  try {
    project = await openProject(context, flags, [service]);
  } catch (error) {
    if (deployed === undefined || !isSwarmError(error, "not_found")) throw error;
    return { spec: deployed, request: {} };
  }
  const { depends_on: needed = [] } = serviceOf(dictOf(project.file.services[service]));
  const missing = needed
    .map(({ name }) => name)
    .filter(name => name in project.file.services && !specNamed(stack, specs, name));
  if (deps && missing.length > 0)
    await up(context, flags, missing, { build: true, keepsFiles: true });
  const halted = needed
    .map(({ name }) => name)
    .filter(name => isStopped(specNamed(stack, specs, name) ?? {}));
  if (deps && halted.length > 0) await start(context, flags, halted, {});
  const options = { build: build || deployed === undefined, keepsImages: !build };
  const prepared = await prepare(context, project, specs, options);
  await refuseEmptyStart(context, project, prepared.planned);
  const { request, serviceNames } = await prepared.send();
  const spec = request.Services?.find(({ Name }) => Name === serviceNames.get(service));
  if (spec === undefined) throw new CliError(`no such service: ${service}`);
  return { spec, request };
}

/** The command would create an empty volume, and `up` would then take that for the data. */
async function refuseEmptyStart(
  context: CliContext,
  project: Project,
  planned: Translation,
): Promise<void> {
  if (planned.localData.length === 0) return;
  const outcome = await context.client().own("POST /swarmd/v1/stacks/{name}/deploy", {
    params: { name: project.name },
    query: { plan: true },
    body: await withAuth(context, planned.request),
  });
  const imports = await importLines(context, project, planned, outcome);
  if (imports.length > 0) throw new CliError(imports.join("\n"));
}
