import { allOf } from "../../src/base/async.ts";
import type { ServiceSpec } from "../../src/model/api/service-spec.ts";
import { isProjectImage, listedImage } from "../../src/model/service/options/project-files.ts";
import { unscoped } from "../../src/model/state/stack-names.ts";
import { isTerminal, type TaskState } from "../../src/model/state/task-state.ts";
import { filtersQuery } from "../client.ts";
import { IMAGE_LABEL } from "../compose-file/core/names.ts";
import { type ExecFlags, execInTask } from "../container/exec.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { formatPorts, imageOf } from "../format/columns.ts";
import { type Column, type ListFlags, printList } from "../format/list.ts";
import { type LogFlags, printLogs } from "../service/logs.ts";
import { ofStack } from "../stack/removal.ts";
import { nameTasks, printTasks } from "../tasks.ts";
import type { ApiService, ApiTask } from "../types.ts";
import { deployedSpecs, type ProjectFlags, projectName, statusOf } from "./open.ts";

/** The commands that look at the deployed services of a project. */

interface Row {
  readonly service: ApiService;
  readonly name: string;
  readonly status: string;
  readonly hosts: readonly string[];
}

/** An image that came from the user's Docker has another name in the cluster than in the file. */
function shownImage({ Labels, TaskTemplate = {} }: ServiceSpec): string {
  const image = imageOf(TaskTemplate);
  return isProjectImage(image) ? (Labels?.[IMAGE_LABEL] ?? image) : image;
}

const COLUMNS: readonly Column<Row>[] = [
  { name: "Service", title: "SERVICE", of: row => row.name },
  { name: "Name", of: row => row.service.Spec.Name },
  {
    name: "Image",
    title: "IMAGE",
    of: row => shownImage(row.service.Spec),
    inTable: ({ service: { Spec } }) => listedImage(shownImage(Spec), Spec.Name),
  },
  { name: "Hosts", title: "HOSTS", of: row => row.hosts.join(",") },
  {
    name: "Ports",
    title: "PORTS",
    of: ({ service }) => formatPorts(service.Endpoint?.Ports ?? [], service.Spec.Labels),
  },
  { name: "Status", title: "STATUS", of: row => row.status, isLong: true },
];

/** Null while its tasks are on their way. */
function statusWord({ ID }: ApiService, tasks: readonly ApiTask[]): PsFlags["status"] | null {
  const states = tasks
    .filter(({ ServiceID }) => ServiceID === ID)
    .map(({ Status }) => Status.State);
  if (states.includes("running")) return "running";
  return states.every(state => isTerminal(state as TaskState)) ? "exited" : null;
}

export interface PsFlags extends ListFlags {
  readonly all?: boolean;
  readonly services?: boolean;
  readonly status?: "running" | "exited";
}

/** `swarmd compose ps`. */
export async function ps(
  context: CliContext,
  project: ProjectFlags,
  names: readonly string[],
  flags: PsFlags,
): Promise<void> {
  const client = context.client();
  const stack = await projectName(context, project);
  const query = { filters: ofStack(stack) };
  const [specs, status, all, tasks] = await Promise.all([
    deployedSpecs(context, stack, names),
    statusOf(context, stack),
    client.get<ApiService[]>("/services", query),
    client.get<ApiTask[]>("/tasks", query),
  ]);
  const services = specs
    .flatMap(({ Name }) => all.filter(({ Spec }) => Spec.Name === Name))
    .filter(service => flags.status === undefined || flags.status === statusWord(service, tasks));
  const own = tasks.filter(({ ServiceID }) => services.some(({ ID }) => ID === ServiceID));
  if (flags.services === true) {
    return context.out(services.map(({ Spec }) => `${unscoped(stack, Spec.Name)}\n`).join(""));
  }
  if (flags.all === true) return printTasks(context, own, { ...flags, resolve: true, trunc: true });
  const running = await nameTasks(
    client,
    own.filter(({ Status }) => Status.State === "running"),
    false,
  );
  const rows = services.map((service): Row => {
    const { Name = "" } = service.Spec;
    const { state = "", text = "" } = status.services.find(({ name }) => name === Name) ?? {};
    const hosts = running
      .filter(({ task }) => task.ServiceID === service.ID)
      .map(one => one.nodeName);
    const shown = state === "failed" ? `failed: ${text}` : text;
    return {
      service,
      name: unscoped(stack, Name),
      status: shown,
      hosts: [...new Set(hosts)].sort(),
    };
  });
  printList(context, rows, COLUMNS, flags, ({ service }) => service.ID);
}

export interface ProjectLogFlags
  extends Pick<LogFlags, "follow" | "since" | "tail" | "timestamps"> {
  readonly logPrefix: boolean;
}

/** `swarmd compose logs`. */
export async function logs(
  context: CliContext,
  project: ProjectFlags,
  names: readonly string[],
  flags: ProjectLogFlags,
): Promise<void> {
  const specs = await deployedSpecs(context, await projectName(context, project), names);
  const options = { ...flags, raw: !flags.logPrefix, resolve: true, taskIds: false, trunc: true };
  const print = (name = ""): Promise<void> => printLogs(context, name, options);
  if (flags.follow === true) await allOf(specs.map(({ Name }) => print(Name)));
  else for (const { Name } of specs) await print(Name);
}

/** A command and where it runs. */
export interface ServiceCommand {
  readonly service: string;
  readonly command: readonly string[];
}

export interface TerminalFlags {
  /** False with `-T`. */
  readonly TTY: boolean;
}

/** As with docker compose, there is a terminal unless input or output is redirected. */
export function wantsTerminal(context: CliContext, { TTY }: TerminalFlags): boolean {
  return TTY && context.streams.stdin.isTTY === true && context.stdoutIsTty;
}

export interface ProjectExecFlags extends ExecFlags, TerminalFlags {
  readonly index?: string;
}

/** `swarmd compose exec`. */
export async function exec(
  context: CliContext,
  project: ProjectFlags,
  { service, command }: ServiceCommand,
  flags: ProjectExecFlags,
): Promise<void> {
  const [spec] = await deployedSpecs(context, await projectName(context, project), [service]);
  const filters = filtersQuery([`service=${spec?.Name}`, "desired-state=running"]);
  const [task] = (await context.client().get<ApiTask[]>("/tasks", { filters }))
    .filter(({ Status }) => ["running", "starting"].includes(Status.State))
    .filter(({ Slot }) => flags.index === undefined || String(Slot) === flags.index)
    .sort((a, b) => a.Status.State.localeCompare(b.Status.State) || (a.Slot ?? 0) - (b.Slot ?? 0));
  if (task === undefined) {
    const what = flags.index === undefined ? "service" : `replica ${flags.index} of service`;
    throw new CliError(`${what} ${service} is not running: swarmd compose ps`);
  }
  const tty = wantsTerminal(context, flags);
  await execInTask(context, task.ID, command, { ...flags, interactive: true, tty });
}
