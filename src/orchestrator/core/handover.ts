import { isIn } from "../../base/lookups.ts";
import type { ServiceSpec } from "../../model/api/service-spec.ts";
import { databaseDirectories } from "../../model/service/database-servers.ts";
import { readService } from "../../model/service/read-service.ts";
import {
  allDependencies,
  isAvailable,
  reaches,
  startDependencies,
} from "../../model/service/start-order.ts";
import type { Service, Task } from "../../model/state/rows.ts";
import { isTerminal, isWanted } from "../../model/state/task-state.ts";
import { type StateView, specOfTask } from "../../model/state/view.ts";
import { homesOf, tasksMounting } from "../../model/volumes/homes.ts";
import { volumesOfTask } from "../../model/volumes/slot-volumes.ts";
import { isKept, mountedNames, servicesOfVolumes } from "../../model/volumes/users.ts";
import { isEnding, mayRun } from "./nodes.ts";
import { canaryPolicyOf, updatePolicyOf } from "./policy.ts";

/**
 * A *kept* volume is one whose tasks wait for its data. It can pass from one service to another, for example
 * when a compose service is renamed. The lock file of a database does not protect across containers, so the
 * tasks of the new service wait until the old service's task, the *former writer*, has ended.
 */

export interface FormerWriter {
  readonly task: Task;
  readonly volume: string;
}

/** The first of `formerWriters`, or null. */
export function formerWriter(view: StateView, service: Service): FormerWriter | null {
  return formerWriters(view, service).next().value ?? null;
}

/**
 * The tasks that may still write to a kept volume of this service, although their own service no longer
 * mounts that volume. A task can appear twice.
 */
export function* formerWriters(
  view: StateView,
  service: Service,
): Generator<FormerWriter, undefined> {
  const names = [...mountedNames(service).keys()].filter(name => isKept(view, name));
  yield* writersAtHome(view, service, names);
  for (const name of names) yield* returningWriters(view, service, name);
}

/** The former writers that may run now on a node with the data. */
function* writersAtHome(
  view: StateView,
  service: Service,
  names: readonly string[],
): Generator<FormerWriter> {
  const nodes = new Set(names.flatMap(name => homesOf(view, name)).map(({ nodeId }) => nodeId));
  for (const nodeId of nodes) {
    const tasks = tasksMounting(view, nodeId, names);
    const own = tasks.filter(({ serviceId }) => serviceId === service.id);
    for (const task of tasks) {
      if (task.serviceId === service.id || task.hasLeftVolumes || !mayRun(view, task)) continue;
      const volume = volumesOfTask(view, task).find(
        name =>
          isIn(names, name) &&
          isNoLongerMounted(view, task, name) &&
          !awaitsSharer(view, task, service, name) &&
          !own.some(other => isIn(volumesOfTask(view, other), name) && ranBeside(other, task)),
      );
      if (volume !== undefined) yield { task, volume };
    }
  }
}

/**
 * The former writers on any node, also those that do not run now. Until its update reaches it, a replica
 * comes back with its old spec after a crash or a move. Only a service to which the volume is new waits for
 * these, so a service that has shared the volume does not go down with one that cannot start.
 */
function* returningWriters(
  view: StateView,
  service: Service,
  volume: string,
): Generator<FormerWriter> {
  const left = view
    .specsMounting(volume)
    .filter(row => row.serviceId !== service.id && isNoLongerMounted(view, row, volume));
  if (left.length === 0 || lastRanWith(view, service, volume)) return;
  for (const { serviceId, specVersion } of left) {
    for (const task of view.tasksOfService(serviceId)) {
      const returns = task.desiredState === "ready" || task.desiredState === "running";
      if (task.specVersion !== specVersion || !(returns || isEnding(view, task))) continue;
      if (!task.hasLeftVolumes && !awaitsSharer(view, task, service, volume))
        yield { task, volume };
    }
  }
}

/** Whether the newest version of the service that has started mounts the volume. */
function lastRanWith(view: StateView, { id }: Service, volume: string): boolean {
  const specVersion = view
    .tasksOfService(id)
    .filter(task => reaches(view, task, "started"))
    .reduce((newest, task) => Math.max(newest, task.specVersion), 0);
  const spec = specOfTask(view, { serviceId: id, specVersion })?.spec;
  return spec !== undefined && mountedNames({ id, spec }).has(volume);
}

/**
 * Whether the service is in a cycle of waiting services. If A and B swap their volumes, the new tasks of each
 * wait for the old tasks of the other, which stop only as their own update proceeds. The same happens if A
 * gives a volume to B, and its new tasks start after those of B.
 */
export function awaitsItself(view: StateView, service: Service): boolean {
  const awaited = new Set([service]);
  for (const other of awaited) {
    // This service waits for its dependencies to start, not for a volume, so follow those instead.
    if (other.startWait) {
      for (const dependency of allDependencies(view, other)) awaited.add(dependency.service);
      continue;
    }
    for (const dependency of startingDependencies(view, other)) awaited.add(dependency);
    const task = formerWriter(view, other)?.task;
    // A task that is already stopping ends without waiting for anything.
    if (task === undefined || !isWanted(task.desiredState)) continue;
    const writer = view.table("services").get(task.serviceId);
    if (writer === undefined || stopsAtOnce(view, writer)) continue;
    if (writer.id === service.id) return true;
    awaited.add(writer);
  }
  return false;
}

/** The dependencies for which each start of a compose service waits (dependency-wait.ts). */
function startingDependencies(view: StateView, dependent: Service): readonly Service[] {
  if (!readService(dependent.spec).awaitsAtEachStart) return [];
  return startDependencies(view, dependent)
    .filter(({ service, condition }) => !isAvailable(view, service, condition))
    .map(({ service }) => service)
    .filter(({ id }) => view.tasksOfService(id).some(task => isWanted(task.desiredState)));
}

/** Whether the update of the service stops all old tasks before any new task runs. */
function stopsAtOnce(view: StateView, service: Service): boolean {
  const { order, parallelism } = canaryPolicyOf(service) ?? updatePolicyOf(service);
  const wanted = view.tasksOfService(service.id).filter(task => isWanted(task.desiredState));
  // The tasks of a global service have slot 0, and differ by their node.
  const slots = new Set(wanted.map(({ slot, nodeId }) => slot || nodeId));
  return !service.startWait && order !== "start-first" && slots.size <= parallelism;
}

/** Whether a live task has a volume that the service no longer mounts, and another service does. */
export function givesUpVolume(view: StateView, { id }: Service): boolean {
  return view
    .tasksOfService(id)
    .some(task => isWanted(task.desiredState) && servicesAwaitingEndOf(view, task).length > 0);
}

/** The ids of the services that may wait for the end of this task. */
export function servicesAwaitingEndOf(view: StateView, task: Task): readonly string[] {
  const left = volumesOfTask(view, task).filter(name => isNoLongerMounted(view, task, name));
  return servicesOfVolumes(view, left);
}

/** Whether the service of the task or spec was removed, or its current spec does not mount the volume. */
function isNoLongerMounted(
  view: StateView,
  { serviceId }: Pick<Task, "serviceId">,
  volume: string,
): boolean {
  const service = view.table("services").get(serviceId);
  return service === undefined || service.pendingDelete || !mountedNames(service).has(volume);
}

/** Whether both tasks have run at the same time. Services that shared a volume do not wait for each other. */
function ranBeside(task: Task, other: Task): boolean {
  if (task.runningSinceMs === 0 || other.runningSinceMs === 0) return false;
  return !isTerminal(task.status.state) || task.endedAtMs > other.runningSinceMs;
}

/**
 * Whether waiting for the task would be a deadlock: the task's service waits for `service` to start, and both
 * mounted the volume before. An example is an application whose update drops a volume that it shared with its
 * migration job. `ranBeside` misses this, because the job ended before the application started.
 */
function awaitsSharer(view: StateView, task: Task, service: Service, volume: string): boolean {
  const former = view.table("services").get(task.serviceId);
  if (!former?.startWait || former.pendingDelete || !readService(former.spec).changesWithProject)
    return false;
  const { id, spec, previousSpec, createdAtMs } = service;
  // Two database servers never share a volume, even if a stopped one has had it in its spec.
  if ([spec, specOfTask(view, task)?.spec ?? {}].every(isDatabaseServer)) return false;
  const hadIt =
    createdAtMs < former.startWait.sinceMs &&
    mountedNames({ id, spec: previousSpec ?? spec }).has(volume);
  return hadIt && allDependencies(view, former).some(dependency => dependency.service.id === id);
}

function isDatabaseServer(spec: ServiceSpec): boolean {
  return databaseDirectories(spec).some(({ isCertain }) => isCertain);
}
