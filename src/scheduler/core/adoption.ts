import {
  containerHolder,
  creatorOf,
  FAILED_STARTS_MAX,
  hasAdopted,
  lastReleaseOf,
  tasksOfReplica,
} from "../../model/service/kept-containers.ts";
import { hasFailedAtStart } from "../../model/service/lifetime.ts";
import { readService } from "../../model/service/read-service.ts";
import { isAvailable, startDependencies } from "../../model/service/start-order.ts";
import type { Change } from "../../model/state/change.ts";
import { isUnder } from "../../model/state/conditions.ts";
import type { Adoption, Task } from "../../model/state/rows.ts";
import { compareByAge } from "../../model/state/task-age.ts";
import { hasRun, isTerminal } from "../../model/state/task-state.ts";
import { type StateView, specOfTask } from "../../model/state/view.ts";

/**
 * As with docker compose, a replica keeps its container across restarts: the next task "adopts" the stopped
 * container of its predecessor, which is called the "holder". After repeated failed starts the replica tries
 * a new container, which stays only if it works (docs/design/containers.md).
 */

/**
 * The holder for this task. Null if there is none, if the task already has another node, or if the holder's
 * node was removed.
 */
function predecessorOf(view: StateView, task: Task): Task | null {
  const holder = containerHolder(view, task);
  if (holder === null || (task.nodeId !== "" && task.nodeId !== holder.nodeId)) return null;
  return view.table("nodes").get(holder.nodeId) === undefined ? null : holder;
}

/**
 * Whether the task must wait for its predecessor to end, in order to take over its container, ports and
 * resources. It does not wait if it needs another node anyway: if the predecessor or its volumes are moving
 * away, or if the node is down, drained, paused, too sick for tasks or excluded by the constraints.
 */
export function awaitsContainer(view: StateView, task: Task): boolean {
  const holder = predecessorOf(view, task);
  if (holder === null) return false;
  // The predecessor may have ended after the allocator's last turn. With other addresses, the node would
  // have to replace the container.
  if (isTerminal(holder.status.state)) {
    const isAllocated = view.table("services").get(task.serviceId)?.allocated === true;
    return isAllocated && task.hasInterimAddresses === true;
  }
  const node = view.table("nodes").get(holder.nodeId);
  if (node === undefined || holder.relocation || holder.hasLeftVolumes) return false;
  return (
    node.status.state !== "down" &&
    node.spec.Availability === "active" &&
    !node.description?.isEngineLost &&
    !isUnder(view, node.id, "skip") &&
    readService(specOfTask(view, task)?.spec).placement.meets(node)
  );
}

function stoppedPredecessorOf(view: StateView, task: Task): Task | null {
  const holder = predecessorOf(view, task);
  return holder !== null && isTerminal(holder.status.state) ? holder : null;
}

/** The node with a stopped container that the task can adopt. */
export function nodeOfContainer(view: StateView, task: Task): string | null {
  const holder = stoppedPredecessorOf(view, task);
  return holder === null || triesNewContainer(view, task, holder) ? null : holder.nodeId;
}

/**
 * After a new container has failed too, the next one is tried this many starts later, because the old
 * container or its host may be a second cause. That is rare, because a trial that coincides with the end of
 * an outage costs the replica its files.
 */
const STARTS_BETWEEN_TRIALS = 10;

function triesNewContainer(view: StateView, task: Task, holder: Task): boolean {
  const { failedStarts } = adoptionAfter(view, holder);
  if (failedStarts % STARTS_BETWEEN_TRIALS !== FAILED_STARTS_MAX) return false;
  if (holder.replacedInRelease === undefined) return true;
  // A replaced task is the holder again if its trial has failed, or has not got as far as a start.
  const trial = tasksOfReplica(view, task).findLast(other => compareByAge(other, task) < 0);
  return trial !== undefined && !hasRun(trial);
}

export interface ContainerChoice {
  /** Absent: the task gets a new container. */
  readonly adopts?: Adoption;
  /** If a container that has once worked is replaced: the change that keeps it from being removed. */
  readonly changes: readonly Change[];
}

/** Decides whether a task that gets this node adopts its predecessor's container, or gets a new one. */
export function chooseContainer(view: StateView, task: Task, nodeId: string): ContainerChoice {
  const holder = stoppedPredecessorOf(view, task);
  if (holder === null) return { changes: [] };
  const adopts = adoptionAfter(view, holder);
  // A container can be adopted only on its own node.
  if (!triesNewContainer(view, task, holder))
    return { ...(holder.nodeId === nodeId && { adopts }), changes: [] };
  // A container that has never started properly has no files worth keeping.
  if (!adopts.hasWorked) return { changes: [] };
  // Otherwise the replaced container stays, because it may have files that exist nowhere else.
  const fields = { replacedInRelease: lastReleaseOf(view, holder) };
  return { changes: [{ op: "patch", table: "tasks", id: holder.id, fields }] };
}

/** The history of the holder's container, as a task that adopts it would record it. */
function adoptionAfter(view: StateView, holder: Task): Adoption {
  const before = hasAdopted(holder) ? holder.adopts : undefined;
  const hasFailed = hasFailedAtStart(view, holder);
  // A failure while a dependency is down is not the container's fault, so it resets `failedStarts`.
  const isExplained = hasFailed && lacksDependency(view, holder);
  return {
    containerId: holder.status.containerId,
    creatorId: creatorOf(holder),
    failedStarts: hasFailed && !isExplained ? (before?.failedStarts ?? 0) + 1 : 0,
    hasWorked: before?.hasWorked === true || (!hasFailed && holder.runningSinceMs > 0),
  };
}

/** Whether a required dependency is unavailable. Then a new container would fail to start too. */
function lacksDependency(view: StateView, { serviceId }: Task): boolean {
  const service = view.table("services").get(serviceId);
  const needed = service === undefined ? [] : startDependencies(view, service);
  return needed.some(
    ({ service: other, optional }) => !optional && !isAvailable(view, other, "healthy"),
  );
}
