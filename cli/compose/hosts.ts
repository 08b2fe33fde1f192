import type { NamedSpec } from "../../src/model/api/service-spec.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { showsStop } from "../../src/model/service/stopped-spec.ts";
import { unscoped } from "../../src/model/state/stack-names.ts";
import { isTerminal } from "../../src/model/state/task-state.ts";
import type { ApiClient } from "../client.ts";
import type { CliContext } from "../context.ts";
import { ofStack } from "../stack/removal.ts";
import type { ApiNode, ApiService, ApiTask } from "../types.ts";
import { statusOf } from "./open.ts";

/** A task with the names of its service and its host. */
export interface PlacedTask extends ApiTask {
  /** The full name. */
  readonly service: string;
  readonly host: string;
  /** Its host is down, so its state is only the last one that the cluster has heard of. */
  readonly isLost: boolean;
}

function readObjects(
  client: ApiClient,
  stack: string,
): Promise<[ApiService[], ApiTask[], ApiNode[]]> {
  const query = { filters: ofStack(stack) };
  return Promise.all([
    client.get<ApiService[]>("/services", query),
    client.get<ApiTask[]>("/tasks", query),
    client.get<ApiNode[]>("/nodes"),
  ]);
}

/** Requests in one round trip what `statusOf` and `placedTasks` will need, and whatever `more` begins. */
export function readProjectAhead(
  context: CliContext,
  stack: string,
  more: () => readonly Promise<unknown>[] = () => [],
): void {
  const client = context.client();
  client.readAhead(() => [statusOf(context, stack), readObjects(client, stack), ...more()]);
}

/** The tasks of these services of a project, by service and slot. */
export async function placedTasks(
  context: CliContext,
  stack: string,
  names: readonly string[],
): Promise<readonly PlacedTask[]> {
  const [services, tasks, nodes] = await readObjects(context.client(), stack);
  const serviceNames = new Map(services.map(({ ID, Spec }) => [ID, Spec.Name]));
  const hosts = new Map(nodes.map(node => [node.ID, node]));
  return tasks
    .map((task): PlacedTask => {
      const node = hosts.get(task.NodeID ?? "");
      return {
        ...task,
        service: serviceNames.get(task.ServiceID) ?? "",
        host: node?.Description?.Hostname ?? task.NodeID ?? "",
        isLost: node?.Status.State === "down" && !isTerminal(task.Status.State),
      };
    })
    .filter(({ service }) => names.includes(service))
    .sort((a, b) => a.service.localeCompare(b.service) || (a.Slot ?? 0) - (b.Slot ?? 0));
}

/** Whether the task has a container that commands can reach. */
export function isReachable({ Status, DesiredState, isLost }: PlacedTask): boolean {
  return !isLost && DesiredState === "running" && ["running", "starting"].includes(Status.State);
}

/** Whether the task's container may run, also if it is on its way to stop. */
export function isActive({ Status, isLost }: PlacedTask): boolean {
  const hasContainer = Boolean(Status.ContainerStatus?.ContainerID);
  return !isLost && hasContainer && ["running", "starting"].includes(Status.State);
}

/** A line for each host that is down and had some of the tasks. */
export function downLines(stack: string, tasks: readonly PlacedTask[]): readonly string[] {
  const lost = tasks.filter(({ isLost }) => isLost);
  return [...new Set(lost.map(({ host }) => host))].sort().map(host => {
    const own = lost.filter(task => task.host === host).map(task => unscoped(stack, task.service));
    return `host ${host} is down. It had tasks of ${[...new Set(own)].join(", ")}`;
  });
}

/** Like `placedTasks`, and names the hosts that are down. */
export async function tasksWithWarnings(
  context: CliContext,
  stack: string,
  names: readonly string[],
): Promise<readonly PlacedTask[]> {
  const tasks = await placedTasks(context, stack, names);
  for (const line of downLines(stack, tasks)) context.warn(`warning: ${line}`);
  return tasks;
}

/** Whether no container of the service runs, and none is going to start. */
export function isAtRest(spec: NamedSpec, all: readonly PlacedTask[]): boolean {
  const tasks = all.filter(({ service }) => service === spec.Name);
  if (!tasks.every(({ Status }) => isTerminal(Status.State))) return false;
  if (showsStop(spec)) return true;
  const getsSuccessor = tasks.some(({ DesiredState }) => DesiredState === "running");
  return tasks.length > 0 && !getsSuccessor && readService(spec).schedule === null;
}
