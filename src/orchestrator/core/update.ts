import { deepEqual } from "../../base/deep-equal.ts";
import { MS_PER_S, NS_PER_MS } from "../../base/units.ts";
import type { NamedSpec } from "../../model/api/service-spec.ts";
import { refillingFiles } from "../../model/project-files/overwritten-files.ts";
import { withNewestAuth, withSuccessors } from "../../model/service/edit-spec.ts";
import { withKeptImageVolumes } from "../../model/service/image-volumes.ts";
import { imagesOf } from "../../model/service/images.ts";
import { sameContainers } from "../../model/service/kept-containers.ts";
import { isProven } from "../../model/service/proven.ts";
import { readService, type UpdatePolicy } from "../../model/service/read-service.ts";
import { replicasOf } from "../../model/service/replicas.ts";
import { sameAddresses } from "../../model/service/spec-equality.ts";
import type { Service, Task, UpdateState } from "../../model/state/rows.ts";
import { firstVersionOfUpdate, type UpdateStatus } from "../../model/state/rows.ts";
import { isServing } from "../../model/state/serving.ts";
import { compareTaskStates, isTerminal } from "../../model/state/task-state.ts";
import {
  canaryText,
  completedText,
  pausedText,
  rolledBackText,
} from "../../model/state/update-text.ts";
import type { StateView } from "../../model/state/view.ts";
import { formatDuration } from "../../model/text/quantities.ts";
import { dependsOnData } from "../../scheduler/core/data-need.ts";
import { canaryStep } from "./canary.ts";
import { DirtyCheck } from "./dirty.ts";
import { type ServiceDraft, type Slot, wantedOf } from "./draft.ts";
import { elapsedMs } from "./elapsed.ts";
import { FreePlaces, isUnplaced } from "./free-places.ts";
import { awaitsItself } from "./handover.ts";
import { removedParts } from "./held-versions.ts";
import { isScalingDown, nextToUpdate } from "./members.ts";
import { isAway, isUp, nodeOf } from "./nodes.ts";
import { isHalted, updatePolicyOf } from "./policy.ts";
import { staysBesideSuccessor } from "./relocation.ts";
import { createInSlot } from "./restart.ts";
import { isExhausted } from "./restart-policy.ts";
import { awaitsRecovery } from "./sick-hosts.ts";
import { homeOf, keptHomeOf } from "./slot-home.ts";
import { planPromotions } from "./start-gate.ts";
import { sideOf } from "./switch.ts";
import { taskProblemText } from "./task-words.ts";
import { bySettling, measureProgress, type Progress, type SlotResult } from "./update-progress.ts";

/**
 * Rolling updates and rollbacks. Each plan of a service calls `planUpdate`, which does three things:
 * 1. It ends the old task in each slot whose new task has taken over (`settleSlot`).
 * 2. It pauses or rolls back if too many new tasks have failed (`actOnFailures`).
 * 3. It creates new tasks in as many further slots as the parallelism allows (`advance`).
 *
 * A task is "dirty" if it differs from the present spec, and a slot while it has only such tasks. In a
 * canary phase, one slot is updated first and the others wait. A "place" is room for one task on a node.
 *
 * Besides Docker's orders there is "prepare-first": the old task stops once the new one is ready to start.
 * And in a *switch* (switch.ts), all slots get their new task while the old ones stay.
 */

/** The time between two searches for a cycle of services that wait for each other's volumes. */
const CYCLE_POLL_MS = 5_000;

/** After a start-first task has found no node for this long, the old task stops to make room for it. */
export const NO_NODE_AFTER_MS = 2_000;

const IN_PROGRESS: ReadonlySet<UpdateState> = new Set(["updating", "rollback_started"]);
/** Swarm mode's message. */
const IN_PROGRESS_TEXT = "update in progress";

/** Whether an update or rollback of the service is in progress. */
export function isUpdating(service: Service): boolean {
  const state = service.updateStatus?.state;
  return state !== undefined && IN_PROGRESS.has(state);
}

/**
 * Rolling update and rollback (SwarmKit update/updater.go). It reads the progress from the tasks of
 * the present spec version and their times, so a new leader continues the same update. `updatable`
 * limits the update to some slots.
 */
export function planUpdate(draft: ServiceDraft, updatable: ReadonlySet<string> | null): void {
  const policy = updatePolicyOf(draft.service);
  const check = new DirtyCheck(draft.view, draft.service);
  const isSwitch = sideOf(draft) !== null;
  const settleContext = { policy, isSwitch, free: new FreePlaces(draft) };
  for (const { key } of finishedSlotsFirst(draft, check, settleContext)) {
    if (wantedOf(draft.slot(key)).length < 2) continue;
    settleSlot(draft, check, settleContext, key);
    // The remaining task may have waited only for those that were just ended.
    if (updatable === null || updatable.has(key)) planPromotions(draft, key, "running");
  }
  if (isHalted(draft.service)) return;
  const updatableSlots = (): readonly Slot[] =>
    draft.slots().filter(slot => updatable === null || updatable.has(slot.key));
  const slots = updatableSlots();
  const progress = measureProgress(draft, check, policy, slots);
  const running = isUpdating(draft.service);
  if (progress.dirty.length === 0 && !running) return;
  const canary = canaryStep(draft, check, slots);
  if (!running) startUpdate(draft);
  const step = canary ?? { policy, progress };
  if (actOnFailures(draft, step.policy, step.progress)) {
    // Tasks that have waited for this update may start once it has paused.
    if (isHalted(draft.service)) for (const { key } of slots) planPromotions(draft, key, "running");
    return;
  }
  // Count the free places again, because settling the slots may have freed some.
  const context = { policy: step.policy, isSwitch, free: new FreePlaces(draft) };
  const isCanaryPhase = canary !== null;
  advance(draft, context, step.progress, isCanaryPhase);
  // Users see a canary phase only if other slots wait for the canary, or if it was already shown
  // (`isOnTrial`).
  const isAwaited = (): boolean =>
    draft.service.updateStatus?.isOnTrial === true ||
    measureProgress(draft, check, policy, updatableSlots()).dirty.length > 0;
  const overdue = step.progress.results.find(({ isOverdue }) => isOverdue);
  showPhase(draft, isCanaryPhase && isAwaited(), overdue?.task);
}

/** Records whether the update waits for its canary or for an overdue task, and tells users. */
function showPhase(draft: ServiceDraft, isCanaryPhase: boolean, overdue: Task | undefined): void {
  const { updateStatus, spec } = draft.service;
  if (updateStatus?.state !== "updating") return;
  const { isOnTrial: _wasOnTrial, isOverdue: _wasOverdue, ...status } = updateStatus;
  const time = formatDuration(readService(spec).updateCanaryMs * NS_PER_MS);
  const next: UpdateStatus = {
    ...status,
    message: IN_PROGRESS_TEXT,
    ...(isCanaryPhase && { isOnTrial: true, message: canaryText(time) }),
    ...(overdue && { isOverdue: true, message: taskProblemText(draft.view, overdue) }),
  };
  if (!deepEqual(next, updateStatus)) draft.setService({ updateStatus: next });
}

/**
 * Orders the slots so that those whose new task already runs come first. Their old task is about to free
 * a place that other slots may need.
 */
function finishedSlotsFirst(
  draft: ServiceDraft,
  check: DirtyCheck,
  { free }: UpdateContext,
): readonly Slot[] {
  const slots = draft.slots();
  if (!free.limited) return slots;
  const isDone = (slot: Slot): boolean =>
    wantedOf(slot).some(task => isRunning(task) && !check.isDirty(task));
  const done = new Set(slots.filter(isDone));
  return [...done, ...slots.filter(slot => !done.has(slot))];
}

interface UpdateContext {
  readonly policy: UpdatePolicy;
  readonly isSwitch: boolean;
  readonly free: FreePlaces;
}

/**
 * Leaves one live task in the slot, or two during a start-first update, a rollback or a relocation. When
 * the new task runs, the others end, unless a switch keeps one.
 */
function settleSlot(
  draft: ServiceDraft,
  check: DirtyCheck,
  context: UpdateContext,
  key: string,
): void {
  // A task whose node is down keeps the slot together with its stand-in (restart.ts).
  const wanted = wantedOf(draft.slot(key)).filter(task => !isAway(draft.view, task));
  if (wanted.length < 2) return;
  const isOld = (task: Task): boolean => check.isDirty(task) || Boolean(task.relocation);
  const clean = wanted.filter(task => !isOld(task));
  const best = clean.find(isRunning) ?? clean.at(-1);
  // All tasks are old. One of them stays until the update reaches this slot.
  if (best === undefined) {
    const keep = bestOf(wanted);
    for (const task of wanted) if (task !== keep) draft.setDesired(task, "shutdown");
    return;
  }
  // One old task may stay beside the new one, by the rules of an update or those of a relocation.
  const beside = bestOf(wanted.filter(isOld));
  const stays =
    beside !== undefined &&
    (check.isDirty(beside)
      ? mayStayBeside(draft, context, best, beside)
      : staysBesideSuccessor(draft, best));
  for (const task of wanted) {
    if (task !== best && !(stays && task === beside)) draft.setDesired(task, "shutdown");
  }
}

/**
 * Whether the old task keeps running beside its successor for now. It stops when the successor runs,
 * needs its place, or cannot start while the old task runs.
 */
function mayStayBeside(
  draft: ServiceDraft,
  { policy, isSwitch, free }: UpdateContext,
  task: Task,
  old: Task,
): boolean {
  if (isSwitch && isRunning(old)) return true;
  if (policy.order === "stop-first" || isRunning(task) || reusesContainer(draft, old)) return false;
  if (isPrepared(task) && isDeadlocked(draft)) return false;
  const isOldUseful = draft.isStateful || isRunning(old);
  if (policy.order === "prepare-first" && (isPrepared(task) || !isOldUseful)) return false;
  // The old task stays if the successor already has a node, or if the service's tasks never compete for room.
  if (!free.limited || !isUnplaced(task)) return true;
  // The successor still waits for a node. The old task stops if, after a short wait, there is no free place
  // and its own place would fit the successor.
  const sinceMs = elapsedMs(draft.nowMs, task.createdAtMs);
  const home = task.nodeId || keptHomeOf(draft, task.slot);
  if (sinceMs >= NO_NODE_AFTER_MS && !free.has(home) && free.fitsInPlaceOf(old)) return false;
  draft.wakeAt(draft.nowMs + NO_NODE_AFTER_MS);
  return true;
}

/** Whether the successor will reuse the task's container, so that the task must stop first. */
function reusesContainer(draft: ServiceDraft, { specVersion, nodeId, slot }: Task): boolean {
  const { spec } = draft.service;
  const node = nodeOf(draft.view, nodeId);
  if (node === undefined || !readService(spec).placement.meets(node)) return false;
  return sameContainers(draft.specOf(specVersion), spec, slot);
}

/**
 * Whether the new tasks wait for another service, which in turn waits for a volume of the old tasks
 * (handover.ts). Then no new task can start before all old ones have ended.
 */
function isDeadlocked(draft: ServiceDraft): boolean {
  if (!draft.givesUpVolume) return false;
  // Poll, because a change of any service in the chain can close the cycle.
  draft.wakeAt(draft.nowMs + CYCLE_POLL_MS);
  return awaitsItself(draft.view, draft.service);
}

function isRunning(task: Task): boolean {
  return task.status.state === "running";
}

function isPrepared(task: Task): boolean {
  return compareTaskStates(task.status.state, "ready") >= 0 && !isTerminal(task.status.state);
}

/** The task to keep among several: one that has traffic, one that runs, or else the oldest. */
function bestOf(tasks: readonly Task[]): Task | undefined {
  const running = tasks.filter(isRunning);
  return running.find(task => !task.isSpare) ?? running[0] ?? tasks[0];
}

function startUpdate(draft: ServiceDraft): void {
  draft.setService({
    updateStatus: {
      state: "updating",
      startedAtMs: draft.nowMs,
      completedAtMs: 0,
      message: IN_PROGRESS_TEXT,
    },
  });
}

function setState(draft: ServiceDraft, state: UpdateState, message: string): void {
  const completed = state === "completed" || state === "rollback_completed";
  const { startedAtMs = draft.nowMs, firstVersion, isAutomatic } = draft.service.updateStatus ?? {};
  draft.setService({
    updateStatus: {
      state,
      startedAtMs,
      ...(firstVersion !== undefined && { firstVersion }),
      ...(isAutomatic && state.startsWith("rollback") && { isAutomatic }),
      completedAtMs: completed ? draft.nowMs : 0,
      message,
    },
  });
  draft.note("service", draft.service.id, message);
}

/** Returns true if the update was paused or rolled back. */
function actOnFailures(draft: ServiceDraft, policy: UpdatePolicy, progress: Progress): boolean {
  const failed = progress.results.filter(result => result.failure !== null).sort(bySettling);
  const total = progress.results.length + progress.dirty.length;
  const first = failed[0];
  if (first === undefined || policy.failureAction === "continue") return false;
  if (failed.length / total <= policy.maxFailureRatio) return false;
  const reason = reasonOf(draft, first, policy);
  const rollingBack = draft.service.updateStatus?.state === "rollback_started";
  if (rollingBack) setState(draft, "rollback_paused", pausedText("rollback", reason));
  else if (policy.failureAction === "pause") {
    setState(draft, "paused", pausedText("update", reason));
  } else rollBack(draft, reason);
  return true;
}

/** Why the update failed, for users. The text begins with the words that swarm mode uses. */
function reasonOf(
  draft: ServiceDraft,
  { task, failure }: SlotResult,
  policy: UpdatePolicy,
): string {
  if (failure === "site")
    return `failure or early termination of task ${task.id}: ${task.siteFailure}`;
  const seconds = Math.round(policy.deadlineMs / MS_PER_S);
  const what =
    failure === "ended"
      ? `failure or early termination of task ${task.id}`
      : `task ${task.id} not running after ${seconds}s`;
  return `${what}: ${taskProblemText(draft.view, task)}${repetitionText(draft, task)}`;
}

/** One exit with 0 may be a wish for a restart, so users must learn that it was not the only one. */
function repetitionText(draft: ServiceDraft, task: Task): string {
  const { tasks = [] } = draft.slots().find(slot => slot.tasks.includes(task)) ?? {};
  const exits = tasks.filter(
    ({ specVersion, status }) => specVersion === task.specVersion && status.state === "complete",
  );
  return exits.includes(task) && exits.length > 1 ? ` after each of ${exits.length} starts` : "";
}

/**
 * The spec for an automatic rollback: the previous spec. A deploy script may have replaced a secret or config
 * with a new one, and removed the old one at once. The previous spec then gets the new one instead, but only
 * if no old task still serves. If one does, `rollBack` pauses the update rather than risk that task, because
 * the new secret may be the cause of the failure.
 */
function specToReturnTo({ view, service }: ServiceDraft): NamedSpec | null {
  const { id, previousSpec, spec } = service;
  if (previousSpec === null || removedParts(view, previousSpec).length === 0) return previousSpec;
  const isEarlier = (task: Task): boolean =>
    task.specVersion < firstVersionOfUpdate(service) && isServing(view, task);
  if (view.tasksOfService(id).some(isEarlier)) return previousSpec;
  return withSuccessors(
    previousSpec,
    spec,
    objectId => !view.table("secrets").get(objectId) && !view.table("configs").get(objectId),
  );
}

/** Returns to the previous spec. This happens once, because a rollback has no previous spec. */
function rollBack(draft: ServiceDraft, reason: string): void {
  const previousSpec = specToReturnTo(draft);
  const { spec } = draft.service;
  if (previousSpec === null) {
    setState(draft, "paused", pausedText("update", `${reason}; there is no previous spec`));
    return;
  }
  const [removed] = removedParts(draft.view, previousSpec);
  if (removed !== undefined) {
    const why = `no rollback, because ${removed} of the previous spec was removed`;
    setState(draft, "paused", pausedText("update", `${reason}; ${why}`));
    return;
  }
  const message = rolledBackText(reason);
  const restored = withNewestAuth(withKeptImageVolumes(previousSpec, spec), [spec]);
  draft.setSpec(refillingFiles(draft.view, draft.service, restored), {
    previousSpec: null,
    previousSpecVersion: 0,
    isStopped: draft.service.wasStopped === true,
    wasStopped: false,
    // A restart that has failed leaves the other replicas alone.
    ...(draft.service.restartedInVersion ? { restartedInVersion: 0 } : {}),
    allocated: draft.service.allocated && sameAddresses(spec, previousSpec),
    updateStatus: {
      state: "rollback_started",
      isAutomatic: true,
      startedAtMs: draft.nowMs,
      completedAtMs: 0,
      message,
    },
  });
  draft.note("service", draft.service.id, message);
}

/**
 * Replaces the next dirty slots, or finishes the update if none is left.
 *
 * `limit` is the number of slots that may be in progress at once, `busy` counts those that are, and
 * `capacity` is the rest. The limit is the policy's parallelism, with two exceptions that are explained
 * below.
 */
function advance(
  draft: ServiceDraft,
  context: UpdateContext,
  progress: Progress,
  isCanaryPhase: boolean,
): void {
  const { policy } = context;
  // `busy` counts the slots whose new task is starting, or whose delay has not passed.
  let busy = 0;
  // When the monitor period of the last new task began.
  let lastMs = 0;
  // In a switch, the next slot waits only until this one has a node. So if the room runs out and the
  // update must roll after all, only one old task stops to make room.
  const isPlaced = (task: Task): boolean => context.isSwitch && !isUnplaced(task);
  for (const { task, settledAtMs, watchedFromMs, stuckAtMs } of progress.results) {
    if (settledAtMs === null) {
      if (!isPlaced(task)) busy += 1;
      draft.wakeAt(stuckAtMs);
    } else {
      lastMs = Math.max(lastMs, watchedFromMs);
      const isAwaited = isCanaryPhase || progress.dirty.length > 0;
      if (isAwaited && draft.nowMs < watchedFromMs + policy.delayMs) {
        busy += 1;
        draft.wakeAt(watchedFromMs + policy.delayMs);
      }
    }
  }
  // The replicas of a stateful service stop one at a time, so the update waits while a scale-down is stopping
  // some. The scale-down may also remove the slot that would be the canary.
  const isBlocked = draft.isStateful && isScalingDown(draft);
  // A task that reuses its container must stop first, so such slots go one at a time.
  const isRestart = progress.dirty.some(slot =>
    wantedOf(slot).some(task => isUp(draft.view, task) && reusesContainer(draft, task)),
  );
  const parallelism = isRestart ? 1 : policy.parallelism;
  // If no new task can start before all old ones have ended, all slots are replaced at once.
  const limit = progress.dirty.length > 0 && isDeadlocked(draft) ? Infinity : parallelism;
  const capacity = isBlocked ? 0 : Math.max(0, limit - busy);
  // Skip a slot whose host cannot start containers, if no other host could take the task.
  const isDue = (slot: Slot): boolean => !awaitsRecovery(draft, slot);
  const next = draft.isStateful
    ? nextToUpdate(draft, progress.dirty, capacity).filter(isDue)
    : idleFirst(draft.view, progress.dirty.filter(isDue)).slice(0, capacity);
  // For a stateful service, `next` includes all replicas that do not run, even beyond the capacity. In a
  // canary phase the capacity limits them too, so that only the canary gets the untested version.
  for (const slot of isCanaryPhase ? next.slice(0, capacity) : next)
    replaceSlot(draft, context, slot);
  if (progress.dirty.length === 0 && busy === 0 && !isCanaryPhase && !context.isSwitch)
    finishUpdate(draft, policy, lastMs);
  const isIdle = progress.dirty.length > 0 && next.length === 0 && busy === 0;
  if (draft.isStateful && isIdle) pauseForEmptySlot(draft);
}

/**
 * Pauses the update of a stateful service if a replica has ended permanently. The update waits until all
 * replicas are ready, so it would otherwise wait forever.
 */
function pauseForEmptySlot(draft: ServiceDraft): void {
  const replicas = replicasOf(draft.service);
  const empty = draft.slots().find(slot => slot.slot <= replicas && isExhausted(draft, slot));
  const last = empty?.tasks.at(-1);
  if (last === undefined) return;
  const isRollback = draft.service.updateStatus?.state === "rollback_started";
  const why = `failure or early termination of task ${last.id}: ${taskProblemText(draft.view, last)}`;
  const reason = `${why}; its restart policy allows no other attempt`;
  if (isRollback) setState(draft, "rollback_paused", pausedText("rollback", reason));
  else setState(draft, "paused", pausedText("update", reason));
}

/** Slots without a running task come first, because their update stops nothing. */
function idleFirst(view: StateView, slots: readonly Slot[]): readonly Slot[] {
  const running = new Set(slots.filter(slot => wantedOf(slot).some(task => isUp(view, task))));
  return [...slots.filter(slot => !running.has(slot)), ...running];
}

/**
 * Whether the old task is useful while the new one starts. It is not if it has not started, or if
 * its node is down.
 */
function mayRunBeside({ view, isStateful }: ServiceDraft, task: Task): boolean {
  if (isStateful && isUnplaced(task)) return false;
  return task.desiredState !== "ready" && !isAway(view, task);
}

/** Whether the task runs, and its successor needs an image that may be missing. */
function awaitsImage(draft: ServiceDraft, task: Task): boolean {
  const had = imagesOf(readService(draft.specOf(task.specVersion)));
  return (
    isRunning(task) && imagesOf(readService(draft.service.spec)).some(image => !had.includes(image))
  );
}

/**
 * Creates the slot's new task, and stops its old tasks. One of them, `old`, keeps running for now if all of
 * this holds:
 * - The order is not stop-first, and the new task does not need the place of the old one (`mayOverlap`).
 * - With prepare-first and a service that is not stateful, the only purpose is to keep serving while the new
 *   image is pulled (`isImageCheck`). So the image must differ, and the new task must be sure to get the same
 *   node (`staysInPlace`). A rollback does not need the same node.
 */
function replaceSlot(draft: ServiceDraft, context: UpdateContext, slot: Slot): void {
  const { policy, isSwitch, free } = context;
  const wanted = wantedOf(slot);
  // With prepare-first, the old task stays only while the new image may be missing.
  const isImageCheck = policy.order === "prepare-first" && !draft.isStateful;
  const old = bestOf(
    wanted
      .filter(task => mayRunBeside(draft, task) && !reusesContainer(draft, task))
      .filter(task => !isImageCheck || awaitsImage(draft, task)),
  );
  // `home` is the node that the new task needs, because of its slot or its data. Null if any node will do.
  const tie = slot.nodeId || homeOf(draft, slot.slot) || keptHomeOf(draft, slot.slot);
  const staysWithData = isImageCheck && old && dependsOnData(draft.view, draft.service.spec);
  const home = tie ?? (staysWithData ? old.nodeId : null);
  const lacksRoom = !isSwitch && free.limited && old !== undefined && !free.take(home);
  // The old task stops first if the new one needs its place.
  const mayOverlap = policy.order !== "stop-first" && !(lacksRoom && free.fitsInPlaceOf(old));
  // If the old task kept running, the scheduler might put its successor on another host. That cannot happen
  // if there is room for both, and the successor is tied to this node or there is no other.
  const staysInPlace = !lacksRoom && (home === old?.nodeId || draft.view.table("nodes").size === 1);
  const mayWait =
    !isImageCheck || staysInPlace || draft.service.updateStatus?.state === "rollback_started";
  const keep = mayOverlap && mayWait ? old : undefined;
  for (const task of wanted) if (task !== keep) draft.setDesired(task, "shutdown");
  createInSlot(draft, { ...slot, specVersion: draft.service.specVersion }, 0, "running");
}

/**
 * Ends the update when all slots are done and the last one was watched for one more monitor period.
 */
function finishUpdate(draft: ServiceDraft, policy: UpdatePolicy, lastMs: number): void {
  if (
    draft.nowMs < lastMs + policy.monitorMs &&
    !isProven(draft.view, draft.service, draft.nowMs)
  ) {
    draft.wakeAt(lastMs + policy.monitorMs);
    return;
  }
  const { state, message = "" } = draft.service.updateStatus ?? {};
  if (state === "rollback_started") {
    setState(draft, "rollback_completed", completedText("rollback", message));
  } else setState(draft, "completed", completedText("update", message));
}
