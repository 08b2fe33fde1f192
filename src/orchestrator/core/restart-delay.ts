import { endedByItself, ranBriefly, rulingSpecOf } from "../../model/service/lifetime.ts";
import { type RestartPolicyMs, readService } from "../../model/service/read-service.ts";
import type { Task } from "../../model/state/rows.ts";
import { compareByAge } from "../../model/state/task-age.ts";
import type { StateView } from "../../model/state/view.ts";

export function taskRestartPolicy(view: StateView, task: Task): RestartPolicyMs {
  return readService(rulingSpecOf(view, task)).restart;
}

/** The restart delay grows after this number of fast failures in a row. */
const STEADY_FAILURES = 5;
/**
 * Each other node adds a try before the backoff begins, up to this limit, because the first nodes may be
 * the cause of the failures.
 */
const OTHER_NODES_MAX = 50;
/** Minimum of the first increased delay. */
const BACKOFF_STEP_MS = 1_000;

/**
 * The delay between the end of the task and the start of its successor. Normally this is the delay of the
 * restart policy. After repeated fast failures it doubles with each task, up to the limit.
 *
 * Older tasks may be deleted, so only this task is read. It stores the number of failures before it, and
 * if its own delay was longer than the policy's, the backoff has already begun.
 */
export function restartDelayMs(view: StateView, task: Task): number {
  const { delayMs, maxDelayMs } = taskRestartPolicy(view, task);
  if (maxDelayMs <= delayMs || !failedFast(task)) return delayMs;
  const waitedMs = task.startAfterMs === 0 ? 0 : task.startAfterMs - task.createdAtMs;
  if (waitedMs <= delayMs && failuresInARow(task) < steadyFailures(view, task)) return delayMs;
  return Math.min(maxDelayMs, Math.max(BACKOFF_STEP_MS, 2 * delayMs, 2 * waitedMs));
}

/**
 * The number of fast failures before the delay grows. All replicas of a service try nodes, so each of
 * them needs only its share of the tries.
 */
function steadyFailures(view: StateView, { slot, serviceId }: Task): number {
  const spec = view.table("services").get(serviceId)?.spec;
  // Tasks of global services have slot 0, and cannot try another node.
  if (slot === 0 || spec === undefined) return STEADY_FAILURES;
  const others = Math.max(0, view.table("nodes").size - 1);
  const share = Math.ceil(others / Math.max(1, readService(spec).replicas));
  return STEADY_FAILURES + Math.min(share, OTHER_NODES_MAX);
}

function failedFast(task: Task): boolean {
  return ["failed", "rejected"].includes(task.status.state) && ranBriefly(task);
}

/** The number of fast failures in a row, this task included. A task that was stopped early adds nothing. */
export function failuresInARow(task: Task): number {
  const before = task.fastFailures ?? 0;
  if (!endedByItself(task)) return ranBriefly(task) ? before : 0;
  return failedFast(task) ? before + 1 : 0;
}

/**
 * When the task's start delay ends. The stored time is capped by the delay of the policy, because the
 * leader's clock may have been set back since. `tasks` are the tasks of the same slot.
 */
export function startsAtMs(view: StateView, task: Task, tasks: readonly Task[]): number {
  const policy = taskRestartPolicy(view, task);
  const before = tasks.findLast(other => compareByAge(other, task) < 0);
  const usualDelayMs = before === undefined ? policy.delayMs : restartDelayMs(view, before);
  // The delay grows when tasks fail soon after their start. Those tasks may have been deleted since, so the
  // exact delay is unknown, and the cap is the longest one.
  const hasGrown = (task.fastFailures ?? 0) > 0;
  return Math.min(
    task.startAfterMs,
    task.createdAtMs + (hasGrown ? policy.maxDelayMs : usualDelayMs),
  );
}

/**
 * Whether the delay has passed. It also ends if the clock was set back to before the creation of the task.
 */
export function mayStart(task: Task, startsMs: number, nowMs: number): boolean {
  return nowMs >= startsMs || nowMs < task.createdAtMs;
}
