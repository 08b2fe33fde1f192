import { endedByItself, hasExited } from "../../model/service/lifetime.ts";
import { readService } from "../../model/service/read-service.ts";
import type { Task } from "../../model/state/rows.ts";
import { compareByAge } from "../../model/state/task-age.ts";
import { isWanted } from "../../model/state/task-state.ts";
import { type StateView, specOfTask } from "../../model/state/view.ts";
import type { ServiceDraft, Slot } from "./draft.ts";
import { taskRestartPolicy } from "./restart-delay.ts";

/** Decides whether a task that has ended or was lost gets a successor. */

/** How often the slot has restarted with this task's spec version, within the policy's window. */
function restartsBefore(task: Task, slot: Slot, windowMs: number): number {
  const sinceMs = windowMs === 0 ? Number.NEGATIVE_INFINITY : task.endedAtMs - windowMs;
  return slot.tasks.filter(
    other =>
      other.specVersion === task.specVersion &&
      endedByItself(other) &&
      compareByAge(other, task) < 0 &&
      other.endedAtMs > sinceMs,
  ).length;
}

/**
 * Whether the task's restart policy allows a successor. A task that was stopped, because of a drain
 * or a lost node, does not use up an attempt: only the policy's condition counts.
 */
export function shouldRestart(view: StateView, task: Task, slot: Slot): boolean {
  if (task.status.isStoppedByHand) return false;
  const policy = taskRestartPolicy(view, task);
  if (policy.condition === "none")
    return !hasExited(task) && readService(specOfTask(view, task)?.spec).outlivesHosts;
  if (policy.condition === "on-failure" && task.status.state === "complete") return false;
  if (!endedByItself(task) || policy.maxAttempts === 0) return true;
  return restartsBefore(task, slot, policy.windowMs) < policy.maxAttempts;
}

/**
 * Whether the slot stays empty: its newest task ended and the policy allows no successor. A
 * rollback fills such slots again, so that it always ends with all replicas.
 */
export function isExhausted(draft: ServiceDraft, slot: Slot): boolean {
  const newest = slot.tasks.at(-1);
  if (newest === undefined || slot.tasks.some(task => isWanted(task.desiredState))) return false;
  const { updateStatus, specVersion, stoppedInVersion = 0 } = draft.service;
  // Tasks from before a `compose stop` no longer count.
  if (newest.specVersion < stoppedInVersion) return false;
  if (updateStatus?.state === "rollback_started" && newest.specVersion !== specVersion)
    return false;
  return !shouldRestart(draft.view, newest, slot);
}
