import { endedByItself } from "../../model/service/lifetime.ts";
import { readService } from "../../model/service/read-service.ts";
import { mayOverlap, reasonToStay } from "../../model/service/relocation.ts";
import type { Service, Task } from "../../model/state/rows.ts";
import { compareByAge } from "../../model/state/task-age.ts";
import { compareTaskStates } from "../../model/state/task-state.ts";
import type { ServiceDraft, Slot } from "./draft.ts";
import { elapsedMs } from "./elapsed.ts";
import { isUnplaced } from "./free-places.ts";
import { isUp } from "./nodes.ts";
import { createInSlot } from "./restart.ts";
import { taskProblemText } from "./task-words.ts";

/**
 * Replaces tasks that are marked to leave their nodes (`Task.relocation`), at the pace of the service's
 * updates. It is not an update, because the spec stays and nothing can be rolled back.
 *
 * A mark is set by a *rebalancing*, which spreads tasks evenly and names the new node, or by
 * affinity-enforcer.ts, which leaves the choice to the scheduler. The *successor* is the new task of the
 * slot.
 */

/** The start of a task does not always wake the planner, so it polls for a successor this often. */
const POLL_MS = 500;
/** A rebalancing ends if a chosen node has had no room for this long. */
const NO_ROOM_MS = 60_000;

/** Whether an update is running or paused. Tasks stay on their nodes meanwhile. */
export function hasOpenUpdate({ updateStatus }: Service): boolean {
  return updateStatus !== null && updateStatus.completedAtMs === 0;
}

/** Whether the task that is being relocated must keep running, because its successor is not ready yet. */
export function staysBesideSuccessor(draft: ServiceDraft, successor: Task): boolean {
  if (isUnplaced(successor)) return true;
  // If two tasks must not run at once, the successor only gets as far as "ready" (its container is created).
  const goal = mayOverlap(draft.service.spec) ? "running" : "ready";
  if (compareTaskStates(successor.status.state, goal) >= 0) return false;
  draft.wakeAt(draft.nowMs + POLL_MS);
  return true;
}

/** Ends a rebalancing whose new tasks do not work. The tasks that have not moved yet stay. */
export function cancelFailedMoves(draft: ServiceDraft): void {
  const rebalanced = draft.slots().flatMap(({ wanted }) => wanted.filter(hasDestination));
  if (rebalanced.length === 0) return;
  // All marks of one rebalancing have the same time. Only the successors of the latest one are judged.
  const sinceMs = Math.max(...rebalanced.map(({ relocation }) => relocation?.sinceMs ?? 0));
  const failed = draft
    .slots()
    .flatMap(slot => {
      const marked = slot.tasks.findLast(task => task.relocation?.sinceMs === sinceMs);
      return marked === undefined ? [] : successorsOf(slot, marked);
    })
    .find(task => hasFailed(draft, task));
  const why = failed
    ? taskProblemText(draft.view, failed)
    : reasonToStay(draft.view, draft.service.spec);
  if (why === null) return;
  for (const task of rebalanced) draft.cancelRelocation(task);
  draft.note("service", draft.service.id, `rebalancing stopped: ${why}`);
}

/** Whether a rebalancing has marked the task. Other marks leave the node to the scheduler. */
function hasDestination({ relocation }: Task): boolean {
  return Boolean(relocation?.nodeId);
}

/**
 * The tasks that were created in the slot after `marked` was marked for relocation. Times alone can mislead:
 * if the clock of an earlier leader was ahead, a task that ended long ago seems newer. So an ended task
 * counts only if its row was also written after that of `marked`.
 */
function successorsOf({ tasks }: Slot, marked: Task): readonly Task[] {
  const sinceMs = marked.relocation?.sinceMs ?? 0;
  return tasks
    .filter(task => compareByAge(marked, task) < 0 && task.createdAtMs >= sinceMs)
    .filter(task => task.endedAtMs === 0 || task.version > marked.version);
}

/** Whether the successor has crashed or missed its deadline. Otherwise wakes the planner at that deadline. */
function hasFailed(draft: ServiceDraft, task: Task): boolean {
  if (endedByItself(task)) return true;
  if (task.runningSinceMs > 0 || task.desiredState === "shutdown") return false;
  const limitMs = isUnplaced(task) ? NO_ROOM_MS : readService(draft.service.spec).update.deadlineMs;
  const dueMs = draft.watchedFromMs(task.createdAtMs) + limitMs;
  if (draft.nowMs >= dueMs) return true;
  draft.wakeAt(dueMs);
  return false;
}

/** Creates the successors of as many marked tasks as may be replaced now. */
export function startRelocations(draft: ServiceDraft): void {
  const waiting = draft.slots().filter(awaitsTurn);
  if (waiting.length === 0 || hasOpenUpdate(draft.service)) return;
  if (reasonToStay(draft.view, draft.service.spec) !== null) return;
  const { parallelism } = readService(draft.service.spec).update;
  const busy = draft.slots().filter(slot => isBusy(draft, slot)).length;
  for (const { slot, wanted } of waiting.slice(0, Math.max(0, parallelism - busy))) {
    createInSlot(draft, { slot, nodeId: wanted[0]?.relocation?.nodeId ?? "" }, 0, "running");
  }
}

/**
 * Whether the slot's task is marked and still needs a successor. False if a successor has failed: the
 * restart policy has then decided against another one.
 */
function awaitsTurn(slot: Slot): boolean {
  const [task] = slot.wanted;
  if (!task?.relocation || slot.wanted.length > 1 || task.status.isStoppedByHand) return false;
  return !successorsOf(slot, task).some(endedByItself);
}

/** Whether the slot's task is being replaced, or the delay after that has not passed. */
function isBusy(draft: ServiceDraft, { tasks, wanted }: Slot): boolean {
  if (wanted.length > 1) return true;
  const [successor] = wanted;
  const predecessor = tasks.at(-2);
  if (successor === undefined || !predecessor?.relocation) return false;
  if (!isUp(draft.view, successor)) {
    if (!isUnplaced(successor)) draft.wakeAt(draft.nowMs + POLL_MS);
    return true;
  }
  const { delayMs } = readService(draft.service.spec).update;
  if (elapsedMs(draft.nowMs, successor.runningSinceMs) >= delayMs) return false;
  draft.wakeAt(successor.runningSinceMs + delayMs);
  return true;
}
