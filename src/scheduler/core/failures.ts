import type { Task } from "../../model/state/rows.ts";
import { wasInterrupted } from "../../model/state/task-state.ts";

/**
 * After this many failures of a spec version on a node, the node becomes a "last resort": it gets tasks of
 * that version only if no better node fits.
 */
const MAX_FAILURES = 5;

/** Older failures do not count. */
const FAILURE_WINDOW_MS = 5 * 60_000;

/**
 * Rejections for a full disk count longer, because the disk stays full, and the service's next update must
 * avoid the node too.
 */
const NO_ROOM_WINDOW_MS = 60 * 60_000;

/**
 * Whether the task was rejected because the disk was full. This is the node's fault, so one rejection
 * makes the node a last resort, for all spec versions.
 */
export function failedOnFullDisk({ status }: Task): boolean {
  return status.state === "rejected" && status.isDiskFull === true;
}

function countsUntilMs(task: Task): number {
  return task.endedAtMs + (failedOnFullDisk(task) ? NO_ROOM_WINDOW_MS : FAILURE_WINDOW_MS);
}

/**
 * Whether the task failed or was rejected on a node. A task that an outage of its Engine or host has ended
 * does not count.
 */
export function hasFailed({ nodeId, status }: Pick<Task, "nodeId" | "status">): boolean {
  if (nodeId === "" || wasInterrupted(status)) return false;
  return status.state === "failed" || status.state === "rejected";
}

/**
 * Whether a failure is recent and concerns this spec version. It uses the leader's clock, because a
 * worker's may be wrong. A time in the future comes from a leader whose clock was ahead, and does not
 * count.
 */
function isCounted(task: Task, specVersion: number, nowMs: number): boolean {
  if (task.specVersion !== specVersion && !failedOnFullDisk(task)) return false;
  return task.endedAtMs <= nowMs && nowMs < countsUntilMs(task);
}

/** Nodes to use last, with the time of the last failure there. */
export type LastResorts = ReadonlyMap<string, number>;

/**
 * Finds the nodes where so many tasks of the spec version failed that any other node is better. Once all
 * waiting slots have failed MAX_FAILURES times in a row, one failure on a node is enough.
 */
export function lastResorts(
  failed: Iterable<Task>,
  waiting: Iterable<Task>,
  { specVersion, nowMs }: { readonly specVersion: number; readonly nowMs: number },
): LastResorts {
  const counts = new Map<string, { count: number; lastMs: number }>();
  for (const task of failed) {
    if (!isCounted(task, specVersion, nowMs)) continue;
    const count = failedOnFullDisk(task) ? MAX_FAILURES : 1;
    const known = counts.get(task.nodeId);
    if (known === undefined) counts.set(task.nodeId, { count, lastMs: task.endedAtMs });
    else {
      known.count += count;
      known.lastMs = Math.max(known.lastMs, task.endedAtMs);
    }
  }
  const last = new Map<string, number>();
  if (counts.size === 0) return last;
  const enough = failuresAllowed(waiting);
  for (const [nodeId, { count, lastMs }] of counts) if (count >= enough) last.set(nodeId, lastMs);
  return last;
}

/**
 * The number of failures that make a node a last resort. `fastFailures` counts how often in a row the
 * predecessors of a waiting task have failed soon after their start.
 */
function failuresAllowed(waiting: Iterable<Task>): number {
  for (const { fastFailures = 0 } of waiting) if (fastFailures < MAX_FAILURES) return MAX_FAILURES;
  return 1;
}

/**
 * The ids of the failed tasks that count against their nodes, each with the time at which it stops
 * counting. The reaper, which deletes old tasks, keeps these beyond the task history limit. Otherwise a
 * replica that alternates between two bad nodes would never show MAX_FAILURES failures on either.
 */
export function countedFailures(
  tasks: readonly Task[],
  { specVersion, nowMs }: { readonly specVersion: number; readonly nowMs: number },
): ReadonlyMap<string, number> {
  const newestFirst = tasks
    .filter(task => hasFailed(task) && isCounted(task, specVersion, nowMs))
    .sort((a, b) => b.endedAtMs - a.endedAtMs || (a.id < b.id ? -1 : 1));
  const perNode = new Map<string, number>();
  const counted = new Map<string, number>();
  for (const task of newestFirst) {
    const { id, nodeId } = task;
    const count = (perNode.get(nodeId) ?? 0) + 1;
    perNode.set(nodeId, count);
    if (count <= MAX_FAILURES) counted.set(id, countsUntilMs(task));
  }
  return counted;
}
