import { fnvHash } from "../../src/base/hash.ts";
import type { NamedVerdict } from "../../src/model/answers/verdict.ts";
import { isSilent } from "../../src/model/state/serving.ts";
import { unscoped } from "../../src/model/state/stack-names.ts";
import {
  type DesiredState,
  isTerminal,
  isWanted,
  type TaskState,
} from "../../src/model/state/task-state.ts";
import type { FeedNode, FeedService, FeedTask } from "../../src/state/feed/core/objects.ts";
import type { Picture } from "../../src/state/feed/core/picture.ts";
import { type ServiceCounts, serviceCounts } from "../../src/state/feed/core/service-counts.ts";
import { byName } from "./text.ts";

/** Computes what the page shows from the state that the feed sent. */

export interface HostView {
  readonly node: FeedNode;
  readonly isLeader: boolean;
  /** Tasks on the host, sorted by service and slot. */
  readonly tasks: readonly FeedTask[];
  readonly reservedCpus: number;
  readonly reservedMemoryBytes: number;
}

export interface ServiceView extends ServiceCounts {
  readonly service: FeedService;
  readonly colour: number;
  /** The name without its stack, if no other service has the same one. */
  readonly shortName: string;
  /** Its newest task; absent without any. */
  readonly newest: FeedTask | undefined;
  /** Whether it lacks tasks or keeps failing. */
  readonly isShort: boolean;
  /** Whether it is not a job, and all its replicas have exited with 0 and stay so. */
  readonly isDone: boolean;
}

export interface ClusterView {
  readonly hosts: readonly HostView[];
  /** Tasks that have no host yet. */
  readonly waiting: readonly FeedTask[];
  readonly services: ReadonlyMap<string, ServiceView>;
  /** The names of the hosts of which nobody knows what they run, by id. */
  readonly silentHosts: ReadonlyMap<string, string>;
}

/** How the page draws a task. */
export type TaskPhase = "running" | "starting" | "stopping" | "failed" | "waiting" | "ended";

export function taskPhase(task: FeedTask): TaskPhase {
  const state = task.state as TaskState;
  const wanted = isWanted(task.desired as DesiredState);
  if (state === "failed" || state === "rejected" || state === "orphaned") return "failed";
  if (isTerminal(state)) return "ended";
  if (!wanted) return "stopping";
  if (task.nodeId === "") return "waiting";
  return state === "running" ? "running" : "starting";
}

/** Whether the state of the task is only the last report of a host that is silent now. */
export function isUnknown(task: FeedTask, { silentHosts }: ClusterView): boolean {
  const isStarted = !["new", "pending"].includes(task.state);
  return isStarted && !isTerminal(task.state as TaskState) && silentHosts.has(task.nodeId);
}

/** The names of the silent hosts that have some of these tasks, and so their logs. */
export function silentHostsOf(tasks: readonly FeedTask[], view: ClusterView): readonly string[] {
  return [...new Set(tasks.flatMap(({ nodeId }) => view.silentHosts.get(nodeId) ?? []))];
}

export function stateText(task: FeedTask, view: ClusterView): string {
  if (isUnknown(task, view)) return "unknown";
  return task.isStoppedByHand && task.state === "running" ? "stopped" : task.state;
}

/** Why the state of the task is unknown, or why it has failed or waits. */
export function reasonText(task: FeedTask, view: ClusterView): string {
  if (!isUnknown(task, view)) return failureText(task);
  return `${view.silentHosts.get(task.nodeId)} does not answer. Its last report was: ${task.state}`;
}

/** Returns an empty string if the task has not failed. */
export function failureText({ err, exitCode }: FeedTask): string {
  return err || (exitCode === 0 ? "" : `exit code ${exitCode}`);
}

export function isJob({ mode }: FeedService): boolean {
  return mode.endsWith("-job");
}

/** `2/3`: running and wanted tasks. For a job without any, how its last run has ended. */
export function countText({ service, running, wanted, newest, isDone }: ServiceView): string {
  if (service.isStopped) return running > 0 ? "stopping" : "stopped";
  if (isDone) return "completed";
  if (!isJob(service) || wanted > 0) return `${running}/${wanted}`;
  if (newest === undefined) return "not run yet";
  if (newest.state === "complete") return "completed";
  return taskPhase(newest) === "failed" ? "failed" : "stopped";
}

/** `web.2`; a task of a global service has the name of its service. */
export function taskLabel({ slot }: FeedTask, service: FeedService | undefined): string {
  if (service === undefined) return "task of a removed service";
  return slot > 0 ? `${service.name}.${slot}` : service.name;
}

/**
 * What of a host is free: neither reserved by tasks nor in use.
 *
 * @param used - undefined if the host does not say it. Then only reservations count.
 */
export function freeOf(all: number, reserved: number, used: number | undefined): number {
  return Math.max(0, all - Math.max(reserved, used ?? 0));
}

/** A key that is limited to projects gets no figures of hosts, which must not look like a full host. */
export function hasFigures({ cpus }: FeedNode): boolean {
  return cpus > 0;
}

/** The name of a service as the file of its stack has it: `web` of `shop_web`. */
export function nameInStack({ name, stack }: FeedService): string {
  return stack === "" ? name : unscoped(stack, name);
}

export const COLOURS = 24;

/**
 * Assigns a colour to each service. The name determines it, so all users see the same colours. If two
 * names lead to the same colour, the second service gets the next free one.
 */
export function serviceColours(names: readonly string[]): ReadonlyMap<string, number> {
  const colours = new Map<string, number>();
  const taken = new Set<number>();
  for (const name of [...names].sort(byName)) {
    let colour = fnvHash(name) % COLOURS;
    while (taken.has(colour)) colour = (colour + 1) % COLOURS;
    taken.add(colour);
    if (taken.size === COLOURS) taken.clear();
    colours.set(name, colour);
  }
  return colours;
}

export function clusterView(picture: Picture, verdicts: readonly NamedVerdict[] = []): ClusterView {
  const states = new Map(verdicts.map(({ id, state }) => [id, state]));
  const { tables, leader } = picture;
  const onHost = new Map<string, FeedTask[]>([...tables.node.keys()].map(id => [id, []]));
  const waiting: FeedTask[] = [];
  const counts = serviceCounts(picture);
  const newest = new Map<string, FeedTask>();
  for (const task of tables.task.values()) {
    if (task.createdAtMs >= (newest.get(task.serviceId)?.createdAtMs ?? 0))
      newest.set(task.serviceId, task);
    const phase = taskPhase(task);
    if (phase === "ended" || (phase === "failed" && !isWanted(task.desired as DesiredState)))
      continue;
    if (phase === "waiting") waiting.push(task);
    else onHost.get(task.nodeId)?.push(task);
  }
  const services = [...tables.service.values()].sort((a, b) => byName(a.name, b.name));
  const shortNames = Map.groupBy(services, nameInStack);
  const colours = serviceColours(services.map(({ name }) => name));
  const order = new Map(services.map(({ id }, i) => [id, i]));
  const byPlace = (a: FeedTask, b: FeedTask): number =>
    (order.get(a.serviceId) ?? -1) - (order.get(b.serviceId) ?? -1) || a.slot - b.slot;
  return {
    hosts: [...tables.node.values()].sort(byRoleAndName).map(node => {
      const tasks = (onHost.get(node.id) ?? []).sort(byPlace);
      return { node, isLeader: node.id === leader, tasks, ...reserved(tasks, tables.service) };
    }),
    waiting: waiting.sort(byPlace),
    services: new Map(
      services.map(service => {
        const { id, name } = service;
        const count = counts.get(id) ?? { running: 0, notReady: 0, wanted: 0 };
        const short = nameInStack(service);
        const shortName = shortNames.get(short)?.length === 1 ? short : name;
        // The counts are live, and the verdict is a few seconds old.
        const state = states.get(id);
        const isShort = state === "looping" || (count.running < count.wanted && state !== "done");
        const colour = colours.get(name) ?? 0;
        const isDone = state === "done" && !isJob(service) && count.running === 0;
        const facts = { service, colour, shortName, newest: newest.get(id), isShort, isDone };
        return [id, { ...facts, ...count, ...(isDone && { wanted: 0 }) }];
      }),
    ),
    silentHosts: new Map(
      [...tables.node.values()]
        .filter(({ state }) => isSilent(state))
        .map(({ id, name }) => [id, name]),
    ),
  };
}

function reserved(
  tasks: readonly FeedTask[],
  services: ReadonlyMap<string, FeedService>,
): Pick<HostView, "reservedCpus" | "reservedMemoryBytes"> {
  let [reservedCpus, reservedMemoryBytes] = [0, 0];
  for (const { serviceId } of tasks) {
    const service = services.get(serviceId);
    reservedCpus += service?.reservedCpus ?? 0;
    reservedMemoryBytes += service?.reservedMemoryBytes ?? 0;
  }
  return { reservedCpus, reservedMemoryBytes };
}

function byRoleAndName(a: FeedNode, b: FeedNode): number {
  if (a.role !== b.role) return a.role === "manager" ? -1 : 1;
  return byName(a.name, b.name);
}
