import {
  endedByItself,
  hasCrashed,
  LOOP_CRASHES,
  lifetimeOf,
  rulingSpecOf,
} from "../../model/service/lifetime.ts";
import { readService, type UpdatePolicy } from "../../model/service/read-service.ts";
import { isUnexpectedExit } from "../../model/service/role.ts";
import { firstVersionOfUpdate, type Node, type Task } from "../../model/state/rows.ts";
import { compareByAge } from "../../model/state/task-age.ts";
import { compareTaskStates, isTerminal, isWanted, ranMs } from "../../model/state/task-state.ts";
import { interruptingMove } from "../../model/volumes/moves.ts";
import { isInterrupted } from "../../scheduler/core/filters.ts";
import type { DirtyCheck } from "./dirty.ts";
import { type ServiceDraft, type Slot, wantedOf } from "./draft.ts";
import { isUnplaced } from "./free-places.ts";
import { mayAwaitMigration } from "./migrations.ts";
import { isAway, keepsTasks, nodeOf } from "./nodes.ts";
import { isExhausted } from "./restart-policy.ts";
import { keptHomeOf } from "./slot-home.ts";

/**
 * Derives the progress of an update from the tasks, so that a new leader can continue it. A slot is "dirty"
 * while it still needs a task of the new spec. Each updated slot is judged by its first new task, which has
 * "settled" once it runs, has ended or has missed its deadline.
 *
 * After that, a task is watched for the *monitor period* (`--update-monitor`), in which its end counts as a
 * failure. In a *canary phase*, one slot is updated and watched before all others.
 */

/** The result of the first new task of a slot. */
export interface SlotResult {
  readonly task: Task;
  /** The time when the task reached RUNNING, ended or took too long. Null while it is starting. */
  readonly settledAtMs: number | null;
  /**
   * When the delay and monitor periods begin. This is `settledAtMs`, unless the leader has watched the task
   * only since a later time, for example because it was elected then.
   */
  readonly watchedFromMs: number;
  /**
   * The time at which the task will have taken too long to start. Infinity without a limit, or
   * while it cannot start yet.
   */
  readonly stuckAtMs: number;
  /**
   * "ended": the task ended before its monitor period was over. "stuck": it missed its deadline. "site": it
   * gave bad answers to the HTTP checks of its site. Null if the task has not failed.
   */
  readonly failure: "ended" | "stuck" | "site" | null;
  /**
   * The task has missed its deadline, but may be migrating a database, so the update keeps waiting for it.
   */
  readonly isOverdue?: true;
}

export interface Progress {
  readonly dirty: readonly Slot[];
  readonly results: readonly SlotResult[];
}

/** The progress of an update, judged by the tasks that have replaced others. */
export function measureProgress(
  draft: ServiceDraft,
  check: DirtyCheck,
  policy: UpdatePolicy,
  slots: readonly Slot[],
): Progress {
  return progressOf(draft, check, policy, slots, (slot, judged) => {
    // `judged` is the first task that this update has created in the slot. Only its failure counts.
    const task = judged ?? startingTask(check, slot);
    if (task === undefined || !replacedDirty(check, slot, task)) return null;
    const result = resultIn(draft, slot, task, policy);
    return judged === undefined ? { ...result, failure: null } : result;
  });
}

/**
 * The progress of a canary phase, judged by all tasks of the new spec. A resumed update also counts the
 * tasks of its first attempt, so that repeating a deployment does not spread an unproven version.
 */
export function measureCanary(
  draft: ServiceDraft,
  check: DirtyCheck,
  policy: UpdatePolicy,
  slots: readonly Slot[],
): Progress {
  return progressOf(draft, check, policy, slots, (slot, judged) => {
    const task = judged ?? wantedOf(slot).find(other => check.isSame(other));
    return task === undefined ? null : resultIn(draft, slot, task, policy);
  });
}

/**
 * Splits the slots into dirty ones and the results of the others. `judge` returns null to leave a slot out.
 */
function progressOf(
  draft: ServiceDraft,
  check: DirtyCheck,
  policy: UpdatePolicy,
  slots: readonly Slot[],
  judge: (slot: Slot, judged: Task | undefined) => SlotResult | null,
): Progress {
  const dirty: Slot[] = [];
  const results: SlotResult[] = [];
  for (const slot of slots) {
    const judged = judgedTask(draft, slot, policy);
    if (isDirtySlot(draft, check, slot) && !wasTried(judged)) {
      dirty.push(slot);
      continue;
    }
    const result = judge(slot, judged);
    if (result !== null) results.push(result);
  }
  return { dirty, results };
}

/**
 * A task of an earlier update that is still starting and also matches the current spec, as after a pause.
 * The next slot waits for this task, but its failure does not count against the current update.
 */
function startingTask(check: DirtyCheck, slot: Slot): Task | undefined {
  const isStarting = ({ status }: Task): boolean => compareTaskStates(status.state, "running") < 0;
  return wantedOf(slot).find(task => isStarting(task) && !check.isDirty(task));
}

/**
 * Whether the update has already failed in this slot: its task ended, and the restart policy allows
 * no other. The old task of a start-first update stays, and the update does not try the slot again.
 */
function wasTried(judged: Task | undefined): boolean {
  return judged !== undefined && endedByItself(judged);
}

/**
 * Whether the task replaced a task of an old spec in this slot. A new slot or a plain restart does not count.
 */
function replacedDirty(check: DirtyCheck, slot: Slot, task: Task): boolean {
  return slot.tasks.some(older => compareByAge(older, task) < 0 && check.isDirty(older));
}

function isDirtySlot(draft: ServiceDraft, check: DirtyCheck, slot: Slot): boolean {
  const wanted = wantedOf(slot);
  if (wanted.length > 0) return wanted.every(task => check.isDirty(task));
  const newest = slot.tasks.at(-1);
  return newest !== undefined && isExhausted(draft, slot) && check.isDirty(newest);
}

/**
 * When the new task's deadline begins: once it could start, because nothing else in the slot was running.
 * Infinity until then. The time that the old task needs to stop does not count against the new task.
 */
function startableAtMs(draft: ServiceDraft, slot: Slot, task: Task): number {
  if (task.desiredState === "ready" && (draft.formerWriter !== null || draft.isEnding(slot.key)))
    return Number.POSITIVE_INFINITY;
  // The task waits for the node of its slot, which is not the fault of the new spec.
  if (isUnplaced(task) && awaitsHome(draft, task)) return Number.POSITIVE_INFINITY;
  const older = slot.tasks.filter(other => compareByAge(other, task) < 0);
  // The node with the task's data may have returned a moment ago, and the scheduler has had no turn since. So
  // the deadline also begins anew with the last change of that node.
  const home = isUnplaced(task) ? homeOfData(draft, task) : undefined;
  return draft.deadlineFromMs([
    task.createdAtMs,
    home?.updatedAtMs ?? 0,
    task.assignedAtMs ?? 0,
    ...older.map(({ endedAtMs }) => endedAtMs),
  ]);
}

function homeOfData(draft: ServiceDraft, { slot }: Task): Node | undefined {
  return nodeOf(draft.view, keptHomeOf(draft, slot));
}

/** Whether the task waits for the node with its data (its home), or for a move of that data. */
function awaitsHome(draft: ServiceDraft, task: Task): boolean {
  if (draft.isStateful) return task.nodeId !== "";
  const home = homeOfData(draft, task);
  const isHomeAway = home !== undefined && (!keepsTasks(home) || isInterrupted(home));
  return isHomeAway || interruptingMove(draft.view, task) !== undefined;
}

/**
 * The task by which the update judges the slot: the first task that the update has created. Tasks that
 * were lost with their node or ended at an unknown time say nothing about the spec, and are skipped. So are
 * the first tasks that ask for a restart.
 */
function judgedTask(draft: ServiceDraft, slot: Slot, policy: UpdatePolicy): Task | undefined {
  const firstVersion = firstVersionOfUpdate(draft.service);
  const tasks = slot.tasks.filter(
    task =>
      task.specVersion >= firstVersion &&
      mayBeJudged(task) &&
      (endedByItself(task) || !isAway(draft.view, task)),
  );
  const restarts = tasks.filter(task => asksForRestart(draft, task, policy));
  const excused = restarts.slice(0, LOOP_CRASHES - 1);
  const counts = (task: Task): boolean =>
    !excused.includes(task) && !hasEndedUnseen(draft, task, policy);
  return tasks.find(counts) ?? tasks.at(-1);
}

/**
 * Whether the task exited early with 0, and its policy starts it again. Workers do that on request, as for
 * Laravel's `queue:restart`, so it is a failure only if it keeps happening.
 */
function asksForRestart({ view }: ServiceDraft, task: Task, { monitorMs }: UpdatePolicy): boolean {
  if (task.status.state !== "complete" || ranMs(task) > monitorMs) return false;
  const spec = rulingSpecOf(view, task);
  const { mayFinish, restart } = readService(spec);
  return mayFinish && restart.condition === "any" && lifetimeOf(spec) === "always";
}

/**
 * Whether the task's end says nothing about the spec. By its stored times it ran for longer than the monitor
 * period, but the leader did not watch it for that long. For example, its node was cut off, and reported the
 * end only when it returned.
 */
function hasEndedUnseen(draft: ServiceDraft, task: Task, { monitorMs }: UpdatePolicy): boolean {
  if (!endedByItself(task) || ranMs(task) <= monitorMs) return false;
  // If the leader had watched the whole period, the canary phase would be over.
  if (draft.service.updateStatus?.isOnTrial === true) return true;
  const seenMs = task.endedAtMs - draft.watchedFromMs(task.runningSinceMs, task.nodeId);
  return seenMs >= 0 && seenMs <= monitorMs;
}

function mayBeJudged(task: Task): boolean {
  return endedByItself(task) || isWanted(task.desiredState);
}

/**
 * The tasks of the slot that must not be deleted as old history while an update runs: the judged task, and
 * the task that it replaced. The first new tasks may be skipped (`judgedTask`), so their successors are
 * kept too.
 */
export function evidenceOf(check: DirtyCheck, slot: Slot): readonly (Task | undefined)[] {
  const first = slot.tasks
    .filter(task => task.specVersion >= firstVersionOfUpdate(check.service) && mayBeJudged(task))
    .slice(0, LOOP_CRASHES);
  const judged = first[0] ?? startingTask(check, slot);
  if (judged === undefined) return [];
  const isReplaced = (task: Task): boolean => compareByAge(task, judged) < 0 && check.isDirty(task);
  return [judged, ...first, slot.tasks.findLast(isReplaced)];
}

/**
 * Judges one new task. The cases are, in this order: it failed its site's checks, it ended by itself, it has
 * reached RUNNING, it was stopped before that, or it is still starting. A starting task fails at its
 * deadline, unless it may be migrating a database.
 */
function resultIn(draft: ServiceDraft, slot: Slot, task: Task, policy: UpdatePolicy): SlotResult {
  const stuckAtMs = startableAtMs(draft, slot, task) + policy.deadlineMs;
  const { runningSinceMs, endedAtMs } = task;
  const settled = (settledAtMs: number, failure: SlotResult["failure"]): SlotResult => {
    const nodeId = task.status.state === "running" ? task.nodeId : "";
    const watchedFromMs = draft.watchedFromMs(settledAtMs, nodeId);
    return { task, settledAtMs, watchedFromMs, stuckAtMs, failure };
  };
  if (task.siteFailure !== undefined) return settled(runningSinceMs || task.createdAtMs, "site");
  if (endedByItself(task)) {
    const early = runningSinceMs === 0 || endedAtMs - runningSinceMs <= policy.monitorMs;
    // Swarm mode counts every early exit as a failure. A compose service may be meant to do its work once and
    // exit with 0, so its exit counts only if it crashed, or if it should have kept running.
    const spec = draft.specOf(task.specVersion);
    const { mayFinish, startsFirst } = readService(spec);
    const isServer = startsFirst && lifetimeOf(spec) === "always";
    const isFault =
      !mayFinish || isServer || hasCrashed(draft.view, task) || isUnexpectedExit(draft.view, task);
    return settled(runningSinceMs || endedAtMs, early && isFault ? "ended" : null);
  }
  if (runningSinceMs > 0) return settled(runningSinceMs, null);
  if (isTerminal(task.status.state)) return settled(endedAtMs, null);
  const starting = {
    task,
    settledAtMs: null,
    watchedFromMs: draft.nowMs,
    stuckAtMs,
    failure: null,
  };
  const { state, isOverdue } = draft.service.updateStatus ?? {};
  const isLate = draft.nowMs >= stuckAtMs;
  // An overdue update stays overdue, although the deadline restarts with a new leader.
  if (
    state === "updating" &&
    (isLate || isOverdue) &&
    mayAwaitMigration(draft.view, draft.service, task)
  )
    return { ...starting, stuckAtMs: Number.POSITIVE_INFINITY, isOverdue: true };
  return isLate ? settled(stuckAtMs, "stuck") : starting;
}

export function bySettling(a: SlotResult, b: SlotResult): number {
  return (a.settledAtMs ?? 0) - (b.settledAtMs ?? 0) || compareByAge(a.task, b.task);
}
