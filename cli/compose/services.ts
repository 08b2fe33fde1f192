import type { ServiceSpec } from "../../src/model/api/service-spec.ts";
import { isProjectImage, listedImage } from "../../src/model/service/options/project-files.ts";
import { unscoped } from "../../src/model/state/stack-names.ts";
import { isTerminal } from "../../src/model/state/task-state.ts";
import { SPARE_MESSAGE } from "../../src/model/text/spare-task.ts";
import { IMAGE_LABEL } from "../compose-file/core/names.ts";
import type { CliContext } from "../context.ts";
import { formatPorts, imageOf } from "../format/columns.ts";
import { type Column, type ListFlags, printList } from "../format/list.ts";
import { ofStack } from "../stack/removal.ts";
import { printTasks } from "../tasks.ts";
import type { ApiService } from "../types.ts";
import { type PlacedTask, tasksWithWarnings } from "./hosts.ts";
import { type ProjectFlags, statusOf } from "./open.ts";
import { publishersOf } from "./ports.ts";
import { byReplica, type Inspected, inspectReplica, type Replica, replicasOf } from "./replicas.ts";
import { openListed } from "./selection.ts";

interface Row {
  readonly service: ApiService;
  readonly name: string;
  readonly status: string;
  readonly hosts: readonly string[];
  readonly stack: string;
  /** The replica that is furthest from serving, and what its Engine says. */
  readonly replica: Replica | undefined;
  readonly state: Inspected["State"] | undefined;
}

/** From the worst to the best. */
const HEALTH_ORDER = ["unhealthy", "starting", "healthy", undefined];

/** An image that came from the user's Docker has another name in the cluster than in the file. */
export function shownImage({ Labels, TaskTemplate = {} }: ServiceSpec): string {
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
  // Scripts for docker compose read these fields.
  { name: "Project", of: row => row.stack },
  { name: "ID", of: row => row.replica?.containerId ?? "" },
  { name: "Names", of: row => row.replica?.name ?? "" },
  { name: "State", of: row => row.state?.Status ?? "" },
  {
    name: "Health",
    of: ({ state }) => (state?.Status === "running" && state.Health?.Status) || "",
  },
  { name: "ExitCode", of: ({ state }) => (state?.Status === "exited" ? state.ExitCode : 0) },
  { name: "Publishers", of: ({ service, replica }) => publishersOf(service, replica?.task) },
];

/** A running task has passed its health check, which its node runs sooner than the Engine does. */
async function stateOf(context: CliContext, replica: Replica): Promise<Row["state"]> {
  const state = (await inspectReplica(context, replica))?.State;
  const hasPassed = state?.Health?.Status === "starting" && replica.task.Status.State === "running";
  return hasPassed ? { ...state, Health: { Status: "healthy" } } : state;
}

/** A script that waits for a healthy service must not go on while a replica is not. */
async function worstOf(
  context: CliContext,
  replicas: readonly Replica[],
): Promise<Pick<Row, "replica" | "state">> {
  const all = await Promise.all(
    replicas.map(async replica => ({ replica, state: await stateOf(context, replica) })),
  );
  const rankOf = ({ state }: Pick<Row, "state">): number =>
    state?.Status === "running" ? HEALTH_ORDER.indexOf(state.Health?.Status) : -1;
  return all.sort((a, b) => rankOf(a) - rankOf(b))[0] ?? { replica: undefined, state: undefined };
}

/** Whether a replica of the service has the status. One whose task is on its way has none. */
function hasStatus(
  { ID }: ApiService,
  tasks: readonly PlacedTask[],
  status: NonNullable<PsFlags["status"]>,
): boolean {
  const own = tasks.filter(({ ServiceID, isLost }) => ServiceID === ID && !isLost);
  if (status === "running") return own.some(({ Status }) => Status.State === "running");
  const hasExited = (replica: readonly PlacedTask[]): boolean =>
    replica.every(({ Status }) => isTerminal(Status.State));
  return own.length === 0 || byReplica(own).some(hasExited);
}

/** Continues the status of a service while a release runs two versions of it. */
function spareText(tasks: readonly PlacedTask[], outdated: readonly string[]): string {
  const spare = tasks.find(
    ({ Status, DesiredState }) => Status.Message === SPARE_MESSAGE && DesiredState === "running",
  );
  if (spare === undefined) return "";
  return `, and the ${outdated.includes(spare.ID) ? "old" : "new"} version runs without traffic`;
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
  const { stack, chosen } = await openListed(context, project, names);
  const [status, all, tasks] = await Promise.all([
    statusOf(context, stack),
    context.client().get<ApiService[]>("/services", { filters: ofStack(stack) }),
    tasksWithWarnings(
      context,
      stack,
      chosen.map(({ Name }) => Name),
    ),
  ]);
  const services = chosen
    .flatMap(({ Name }) => all.filter(({ Spec }) => Spec.Name === Name))
    .filter(service => flags.status === undefined || hasStatus(service, tasks, flags.status));
  const own = tasks.filter(({ ServiceID }) => services.some(({ ID }) => ID === ServiceID));
  if (flags.services === true) {
    return context.out(services.map(({ Spec }) => `${unscoped(stack, Spec.Name)}\n`).join(""));
  }
  const replicas = replicasOf(stack, own);
  if (flags.quiet === true && flags.format === undefined) {
    const shown = replicas.filter(({ isRunning }) =>
      flags.status === undefined
        ? isRunning || flags.all === true
        : isRunning === (flags.status === "running"),
    );
    return context.out(shown.map(({ containerId }) => `${containerId}\n`).join(""));
  }
  if (flags.all === true) return printTasks(context, own, { ...flags, resolve: true, trunc: true });
  const running = own.filter(({ Status, isLost }) => Status.State === "running" && !isLost);
  const isTable = flags.json !== true && (flags.format ?? "table") === "table";
  const rows = services.map(async (service): Promise<Row> => {
    const { Name = "" } = service.Spec;
    const { state = "", text = "" } = status.services.find(({ name }) => name === Name) ?? {};
    const ofService = running.filter(({ ServiceID }) => ServiceID === service.ID);
    const hosts = ofService.map(({ host }) => host);
    return {
      service,
      stack,
      name: unscoped(stack, Name),
      status:
        state === "failed" ? `failed: ${text}` : text + spareText(ofService, status.outdatedTasks),
      hosts: [...new Set(hosts)].sort(),
      ...(await worstOf(
        context,
        isTable ? [] : replicas.filter(({ task }) => task.service === Name),
      )),
    };
  });
  printList(context, await Promise.all(rows), COLUMNS, flags, ({ service }) => service.ID);
}
