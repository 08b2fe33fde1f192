import { NO_IDS } from "../../base/ids.ts";
import { lifetimeOf } from "../../model/service/lifetime.ts";
import { readService } from "../../model/service/read-service.ts";
import { isScheduled } from "../../model/service/schedule-state.ts";
import { nodeTestOf } from "../../model/service/stopping.ts";
import type { Service, Task, UpdateStatus } from "../../model/state/rows.ts";
import { isTerminal, isWanted } from "../../model/state/task-state.ts";
import { overdueUpdateText, pausedText, withLaterFailure } from "../../model/state/update-text.ts";
import type { StateView } from "../../model/state/view.ts";
import { textOf } from "../../model/state/wait-reasons.ts";
import { dependencyWait } from "./dependency-wait.ts";
import { DirtyCheck } from "./dirty.ts";
import { ServiceDraft, type Slot } from "./draft.ts";
import { runsGlobal } from "./global-nodes.ts";
import { isExhausted } from "./restart-policy.ts";
import { taskProblemText } from "./task-words.ts";

/** Computes the update status that Docker's clients see when a service will never converge. */

/**
 * The update status to show for a service that will not get all its tasks without the user's help. Null
 * if the service has its tasks or may still get them.
 *
 * Docker's clients wait until all tasks run or have completed. They give up only if the update is paused,
 * and then print its message. So this is the status of a paused update. An update that was to continue
 * after failures stays completed, and its message has the reason.
 */
export function hopelessStatus(
  view: StateView,
  service: Service,
  nowMs: number,
): UpdateStatus | null {
  if (isScheduled(service)) return null;
  const { startWait = null, updateStatus } = service;
  if (startWait !== null) {
    const wait = dependencyWait({ view, service, nowMs }, "deployment");
    return wait?.isInVain ? paused(textOf(wait), startWait.sinceMs) : null;
  }
  // The update has not completed. Either it is still running, or it is paused and its message says why.
  if (updateStatus !== null && updateStatus.completedAtMs === 0) return null;
  const task = lastOfEmptySlot(view, service, nowMs);
  if (task === null) return null;
  const reason = `${taskProblemText(view, task)}; its restart policy allows no other attempt`;
  if (updateStatus === null) return paused(reason, task.endedAtMs);
  return { ...updateStatus, message: withLaterFailure(updateStatus.message, reason) };
}

/**
 * Shows an overdue update as paused. Docker's API has no such state, and only a pause ends a client's wait.
 */
export function overdueStatus(service: Service): UpdateStatus | null {
  const text = overdueUpdateText(service);
  if (text === null) return null;
  return paused(
    pausedText("update", `its deadline: ${text}`),
    service.updateStatus?.startedAtMs ?? 0,
  );
}

function paused(message: string, startedAtMs: number): UpdateStatus {
  return { state: "paused", startedAtMs, completedAtMs: 0, message };
}

/**
 * Finds a slot that the restart policy has given up on, although its work is not done, and returns the slot's
 * last task. Null if there is no such slot.
 */
function lastOfEmptySlot(view: StateView, service: Service, nowMs: number): Task | null {
  const draft = new ServiceDraft(view, service, { nowMs, ids: NO_IDS });
  const isJob = readService(service.spec).isJob;
  const check = new DirtyCheck(view, service);
  for (const slot of draft.slots()) {
    const last = slot.tasks.at(-1);
    if (last === undefined || !isExhausted(draft, slot) || !needsTask(draft, slot)) continue;
    // The task has an old spec. An update that has just been stored will fill the slot again.
    if (check.isDirty(last)) continue;
    const isDone = isJob
      ? slot.tasks.some(({ status }) => status.state === "complete")
      : last.status.state === "complete" && lifetimeOf(service.spec) === "once";
    if (!isDone) return last;
  }
  return null;
}

/**
 * Whether the slot still needs a task. It does not once its node is unsuitable or its main task has ended.
 */
export function needsTask(draft: ServiceDraft, { key, nodeId }: Slot): boolean {
  if (draft.kind === "number") return true;
  if (draft.kind === "node") {
    const node = draft.view.table("nodes").get(nodeId);
    return node !== undefined && runsGlobal(draft.view, nodeTestOf(draft.service), node);
  }
  const main = draft.view.table("tasks").get(key);
  return main !== undefined && isWanted(main.desiredState) && !isTerminal(main.status.state);
}
