import { lookupBy } from "../../base/lookups.ts";
import { MS_PER_MINUTE } from "../../base/units.ts";
import type { ServiceSpec } from "../api/service-spec.ts";
import { releasesOf } from "../state/releases.ts";
import type { Task } from "../state/rows.ts";
import { stackOf } from "../state/stack-names.ts";
import { compareByAge } from "../state/task-age.ts";
import { hasRun, isTerminal, isWanted } from "../state/task-state.ts";
import { type StateView, specOfTask } from "../state/view.ts";
import { withForceUpdateOf } from "./edit-spec.ts";
import { hasFailedAtStart } from "./lifetime.ts";
import { readService } from "./read-service.ts";
import { sameTasks } from "./spec-equality.ts";

/**
 * As with docker compose, a replica of a compose service keeps its container across restarts, while its
 * definition and host stay the same. A task still runs only once, so the next task *adopts* the stopped
 * container of its predecessor (docs/design/containers.md).
 */

/** The count of forced updates. STORED(0.8): each restart added a million, and kept the containers. */
function recreationsOf(spec: ServiceSpec): number {
  return (spec.TaskTemplate?.ForceUpdate ?? 0) % 1_000_000;
}

/** Caches the specs that `sameContainers` compares, so that `sameTasks` can cache its results for them. */
const WITH_FORCE_UPDATE_OF = new WeakMap<ServiceSpec, WeakMap<ServiceSpec, ServiceSpec>>();

/**
 * Whether a task of one spec can run in a container of the other. The replica's `slot` matters, because
 * scaling up from one replica renames anonymous volumes in a way that changes nothing in slot 1.
 */
export function sameContainers(
  a: ServiceSpec | undefined,
  b: ServiceSpec | undefined,
  slot = 1,
): boolean {
  if (a === undefined || b === undefined) return false;
  if (!readService(a).keepsContainer || !readService(b).keepsContainer) return false;
  if (recreationsOf(a) !== recreationsOf(b)) return false;
  const known = WITH_FORCE_UPDATE_OF.getOrInsertComputed(
    a,
    () => new WeakMap<ServiceSpec, ServiceSpec>(),
  );
  const comparable = known.getOrInsertComputed(b, () => withForceUpdateOf(b, a));
  return sameTasks(a, comparable, slot);
}

type TaskWithStatus = Pick<Task, "id" | "adopts" | "status">;

/** Whether the task runs in its predecessor's container. False if its node had to create a new one. */
export function hasAdopted({ adopts, status }: TaskWithStatus): boolean {
  return adopts?.containerId === status.containerId;
}

/** The id of the task that created this task's container. The container's labels and files have that id. */
export function creatorOf(task: TaskWithStatus): string {
  return task.adopts !== undefined && hasAdopted(task) ? task.adopts.creatorId : task.id;
}

/** A replica, and the version of the spec that it is to run. */
export type Replica = Pick<Task, "serviceId" | "slot" | "nodeId" | "specVersion">;

const inSlot = lookupBy(({ slot }: Task) => slot);

/**
 * The tasks of the replica, the oldest first. A global service's replica has slot 0, and is found by its
 * node.
 */
export function tasksOfReplica(
  view: StateView,
  { serviceId, slot, nodeId }: Replica,
): readonly Task[] {
  const tasks =
    slot === 0
      ? view.tasksOfNode(nodeId).filter(task => task.serviceId === serviceId)
      : inSlot(view.tasksOfService(serviceId), slot);
  return tasks.toSorted(compareByAge);
}

/**
 * The *holder*: the task whose container the replica would reuse. It is the newest started task with a
 * matching container, unless a task of another version has replaced it since. It may still run. Null if the
 * replica needs a new container.
 */
export function containerHolder(view: StateView, replica: Replica): Task | null {
  const spec = specOfTask(view, replica)?.spec;
  if (!readService(spec).keepsContainer) return null;
  // The tasks, up to this version, whose container may have files: it ran, began to start, or was adopted.
  const started = tasksOfReplica(view, replica)
    .filter(
      task =>
        task.specVersion <= replica.specVersion &&
        (hasRun(task) || task.status.wasStarting || hasAdopted(task)),
    )
    .filter((task, index, all) => !isFailedTrial(view, task, all[index - 1]));
  const at = started.findLastIndex(task =>
    sameContainers(specOfTask(view, task)?.spec, spec, replica.slot),
  );
  const holder = started[at];
  // No task has a matching container, or it is being removed with its task.
  if (holder === undefined || holder.desiredState === "remove") return null;
  // The cluster has given up the task on a lost node, or knows no container of it.
  if (holder.status.state === "orphaned" || holder.status.containerId === "") return null;
  return started.slice(at + 1).some(later => hasReplaced(later, holder)) ? null : holder;
}

/** A container that never gets healthy serves all the same, so after this long it may have files. */
const TRIAL_MS = 5 * MS_PER_MINUTE;

/**
 * Whether the task got a new container after the failed starts of the `previous` one, and failed too. Then
 * the old container was not the cause, and stays the replica's.
 */
function isFailedTrial(view: StateView, task: Task, previous: Task | undefined): boolean {
  if (previous?.replacedInRelease === undefined || hasAdopted(task)) return false;
  const [before, own] = [previous, task].map(one => specOfTask(view, one)?.spec);
  const startMs = Math.max(task.assignedAtMs ?? task.createdAtMs, task.startAfterMs);
  const isBrief = task.endedAtMs - startMs < TRIAL_MS;
  return isBrief && hasFailedAtStart(view, task) && sameContainers(before, own, task.slot);
}

/**
 * Whether a later task of another version has taken the place of `holder`. After a failed start-first
 * update it has not, because `holder` has outlived it.
 */
function hasReplaced(later: Task, holder: Task): boolean {
  // The holder still runs, and is meant to.
  if (isWanted(holder.desiredState) && !isTerminal(holder.status.state)) return false;
  // The later task has not ended, and the holder is on its way out.
  if (!isTerminal(later.status.state)) return true;
  // The later task has ended. It has replaced the holder only if the holder ended no later.
  return isTerminal(holder.status.state) && later.endedAtMs >= holder.endedAtMs;
}

/** Whether the next task of the service's present spec would adopt the container of this task. */
export function holdsKeptContainer(view: StateView, task: Task): boolean {
  const service = view.table("services").get(task.serviceId);
  if (service === undefined || service.pendingDelete || !readService(service.spec).keepsContainer)
    return false;
  const { serviceId, slot, nodeId } = task;
  // While a new version waits to start, tasks still run the version in `startWait.runs` (0: none).
  const versions = new Set([service.specVersion, service.startWait?.runs || service.specVersion]);
  return [...versions].some(
    specVersion => containerHolder(view, { serviceId, slot, nodeId, specVersion })?.id === task.id,
  );
}

/** The number of the newest release of the task's project, or 0. */
export function lastReleaseOf(view: StateView, task: Task): number {
  const stack = stackOf(specOfTask(view, task)?.spec.Labels);
  return releasesOf(view, stack).at(-1)?.number ?? 0;
}

/**
 * After this many failed starts, a new container is tried: a leftover file such as Rails' server.pid
 * may be the cause.
 */
export const FAILED_STARTS_MAX = 3;

/** The most replaced containers that a replica keeps, so that a failing program cannot fill the disk. */
const REPLACED_PER_REPLICA_MAX = 5;

/** Whether the task's container was replaced after failed starts, and still stays for its files. */
export function isReplacedAndKept(view: StateView, task: Task): boolean {
  // Such a container stays only until the project's next release.
  const { replacedInRelease } = task;
  if (replacedInRelease === undefined || replacedInRelease !== lastReleaseOf(view, task))
    return false;
  const tasks = tasksOfReplica(view, task);
  const hasReturned = (other: Task): boolean =>
    compareByAge(task, other) < 0 && other.status.containerId === task.status.containerId;
  if (tasks.some(hasReturned)) return false;
  return tasks
    .filter(other => other.replacedInRelease === replacedInRelease)
    .slice(-REPLACED_PER_REPLICA_MAX)
    .some(({ id }) => id === task.id);
}

/** Whether the task's container may start again, or stays for its files. */
export function needsItsContainer(view: StateView, task: Task): boolean {
  return holdsKeptContainer(view, task) || isReplacedAndKept(view, task);
}
