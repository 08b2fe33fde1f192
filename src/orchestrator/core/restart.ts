import { readService } from "../../model/service/read-service.ts";
import { mayHaveStarted } from "../../model/state/job-start.ts";
import type { Task } from "../../model/state/rows.ts";
import { occupiesNode } from "../../model/state/serving.ts";
import { compareByAge } from "../../model/state/task-age.ts";
import { isTerminal, wasInterrupted, withReason } from "../../model/state/task-state.ts";
import type { StateView } from "../../model/state/view.ts";
import { holdOnTask } from "../../model/volumes/holds.ts";
import { interruptingMove } from "../../model/volumes/moves.ts";
import { answersToAwait, isReturning } from "./awaited-answers.ts";
import { portsToAwait } from "./awaited-ports.ts";
import { dependencyWait } from "./dependency-wait.ts";
import { type ServiceDraft, type Slot, slotKey, wantedOf } from "./draft.ts";
import { FreePlaces, isUnplaced } from "./free-places.ts";
import { backoffAfterLoss, hostLosses } from "./host-loss.ts";
import { isAway, isGone, isUp, keepsTasks, mayComeBack, nodeOf } from "./nodes.ts";
import { updatePolicyOf } from "./policy.ts";
import { yieldsToHook } from "./pre-start.ts";
import { failuresInARow, mayStart, restartDelayMs, startsAtMs } from "./restart-delay.ts";
import { shouldRestart } from "./restart-policy.ts";
import { mustLeaveSickHost } from "./sick-hosts.ts";
import { homeOf, keptHomeOf, volumesOfNext } from "./slot-home.ts";
import { planPromotions, promote, type RunState } from "./start-gate.ts";
import { outlastsDrain, stopsLater } from "./stop-order.ts";

/**
 * Creates the tasks of a slot, and replaces those that have ended or were lost. The planners of all modes
 * call `planRestarts` and `createInSlot`.
 *
 * - A prepared task has the desired state "ready": its node gets it ready, but does not start it.
 * - Promoting a prepared task lets it start. The gate decides when (start-gate.ts).
 * - A task is away if it was running on a node that is now down.
 * - A stand-in is the prepared replacement of such a task.
 * - A task is lost if it has not ended, but must be replaced, as when its node is drained.
 * - The home of a slot is the node that has its data.
 * - A companion is a sidecar service (`draft.kind` is "main"). Its slots are keyed by the ids of main tasks.
 */

/**
 * A stand-in can get a service's fixed address only after the old task has been shut down, which happens only
 * if another node has room. This is the time between two searches for such a node.
 */
const FREE_PLACE_POLL_MS = 5_000;

/** The slot of a new task, with its counts of consecutive failures and lost hosts. */
interface NewInSlot {
  readonly slot: number;
  readonly nodeId: string;
  readonly mainTaskId?: string;
  /** Absent: the version for the successor of the slot's newest task. */
  readonly specVersion?: number;
  readonly fastFailures?: number;
  readonly hostLosses?: number;
  readonly awaitsFirstRun?: true;
}

/**
 * The spec version for the successor of a task, or for a new slot. It is the current one, unless an update
 * has not yet shown that this version works. Then `draft.held` may choose an earlier one.
 */
function versionAfter(draft: ServiceDraft, task: Task | undefined, slot: NewInSlot): number {
  const nodeId = slot.nodeId || homeOf(draft, slot.slot);
  return (draft.held?.after(task, nodeId) ?? draft.service).specVersion;
}

/** Creates a task in the slot. It is only prepared for as long as the gate holds it back. */
export function createInSlot(
  draft: ServiceDraft,
  slot: NewInSlot,
  startAfterMs: number,
  run: RunState,
): void {
  const key = slotKey(slot, draft.kind);
  const specVersion = slot.specVersion ?? versionAfter(draft, draft.slot(key)?.tasks.at(-1), slot);
  const { fastFailures = 0, hostLosses: losses = 0, mainTaskId } = slot;
  const nodeId = slot.nodeId || homeOf(draft, slot.slot);
  const awaitedPorts = portsToAwait(draft, key, specVersion);
  const awaitedAnswers = answersToAwait(draft, key, specVersion);
  const isRollback =
    readService(draft.service.spec).changesWithProject && isReturning(draft.view, draft.service);
  const task = draft.create({
    specVersion,
    slot: slot.slot,
    nodeId: nodeId ?? "",
    ...(mainTaskId === undefined ? {} : { mainTaskId }),
    ...volumesOfNext(draft, slot.slot, nodeId, draft.specOf(specVersion)),
    ...(fastFailures > 0 ? { fastFailures } : {}),
    ...(slot.awaitsFirstRun && { awaitsFirstRun: true }),
    ...(losses > 0 ? { hostLosses: losses } : {}),
    ...(awaitedPorts.length > 0 && { awaitedPorts }),
    ...(awaitedAnswers.length > 0 && { awaitedAnswers }),
    ...(isRollback && { isRollback }),
    desiredState: "ready",
    startAfterMs: startAfterMs > draft.nowMs ? startAfterMs : 0,
  });
  promote(draft, task, run);
}

/**
 * Replaces tasks that ended or were lost with their node. The old task must shut down, and the
 * restart policy decides about a successor. If the node caused the end, there is no delay. A task
 * that fails during its own start delay is replaced after that delay. Otherwise a task that cannot
 * be prepared would cause a busy loop.
 */
export function planRestarts(draft: ServiceDraft, key: string, run: RunState): void {
  dropStandIns(draft, key);
  for (const task of wantedOf(draft.slot(key))) {
    if (run === "complete" && task.status.state === "complete") continue;
    if (task.status.isStoppedByHand) {
      if (!mayResume(draft, task)) draft.setDesired(task, "shutdown");
      continue;
    }
    if (isInBackoff(draft, key, task)) continue;
    if (isAway(draft.view, task)) {
      planStandIn(draft, key, task, run);
      continue;
    }
    const ended = isTerminal(task.status.state);
    const isForced = !ended && (mustRestartForData(draft, task) || mustLeaveSickHost(draft, task));
    const lost = !ended && (isForced || isLost(draft, task));
    if (lost || ended) planRestart(draft, key, task, { lost, isForced, run });
  }
  planPromotions(draft, key, run);
}

/** Whether a task that was stopped by hand may wait for `docker start`, even if its node is down. */
function mayResume(draft: ServiceDraft, task: Task): boolean {
  if (isTerminal(task.status.state) || task.hasLeftVolumes) return false;
  if (mustRestartForData(draft, task)) return false;
  return mayComeBack(nodeOf(draft.view, task.nodeId)) || !isLost(draft, task);
}

/**
 * Whether the successor of the task must wait, because hosts went down again and again after starts in this
 * slot, so that the task itself may be the cause. The task's status then shows the reason.
 */
function isInBackoff(draft: ServiceDraft, key: string, task: Task): boolean {
  const hasSuccessor = wantedOf(draft.slot(key)).length > 1;
  const backoff = hasSuccessor ? null : backoffAfterLoss(draft.view, task, draft.nowMs);
  if (backoff === null) return false;
  const err = withReason(backoff.reason, task.status.err);
  if (err !== task.status.err) draft.explain(task, err);
  draft.wakeAt(backoff.untilMs);
  return true;
}

/** The settings for the successor of a task. A new spec version resets the counts of failures and losses. */
function successorOf(draft: ServiceDraft, task: Task, slot: Slot): NewInSlot {
  const specVersion = versionAfter(draft, task, slot);
  if (specVersion !== task.specVersion) return { ...slot, specVersion };
  const before = { fastFailures: failuresInARow(task), hostLosses: hostLosses(draft.view, task) };
  const stays =
    staysForFirstRun(draft.view, task) && ({ nodeId: task.nodeId, awaitsFirstRun: true } as const);
  return { ...slot, specVersion, ...before, ...stays };
}

/**
 * The other live tasks of the slot that can replace this task. During a start-first update, the old version
 * must serve until the new one runs. So while restarts still get the old version (`isHeld`), a newer task
 * counts only once it runs, and an old task that fails before that is restarted.
 */
function replacementsOf(draft: ServiceDraft, task: Task, slot: Slot): readonly Task[] {
  const others = wantedOf(slot).filter(({ id }) => id !== task.id);
  const isHeld = versionAfter(draft, task, slot) !== draft.service.specVersion;
  if (!isHeld || updatePolicyOf(draft.service).order !== "start-first") return others;
  return others.filter(other => other.specVersion <= task.specVersion || isUp(draft.view, other));
}

/**
 * Whether the task must be replaced because its data is being moved, chosen or rewritten by a hook, or its
 * slot has a new home.
 */
function mustRestartForData(draft: ServiceDraft, task: Task): boolean {
  // A companion ends with its main task.
  if (draft.kind !== "main" && occupiesNode(task)) {
    const move = interruptingMove(draft.view, task);
    if (move !== undefined) {
      // A move stops its services in the order of their dependencies. A database, for example, keeps running
      // until the application that uses it has stopped.
      const staysForNow = isUp(draft.view, task) && stopsLater(draft.view, draft.service, move);
      if (!staysForNow) return true;
    }
    const isWaitingJob = readService(draft.service.spec).isJob && !mayHaveStarted(task);
    // A hold forbids the use of a volume that may have the wrong data.
    if (holdOnTask(draft.view, task, isWaitingJob ? "start" : "run", task.nodeId)) return true;
  }
  if (yieldsToHook(draft, task)) return true;
  // A desired state never goes back to "ready", so a job that must now wait needs a new task.
  const awaitsStart = task.desiredState === "complete" && !mayHaveStarted(task);
  if (awaitsStart && dependencyWait(draft, "move") !== null) return true;
  if (!draft.isStateful) return false;
  const home = homeOf(draft, task.slot);
  // A stateful task that has not started must be bound to the slot's home, the node with its data.
  if (isUnplaced(task)) return task.nodeId !== (home ?? "");
  return task.desiredState === "ready" && home !== null && task.nodeId !== home;
}

/**
 * Whether the task needs a successor on another node. A task that waits for the node of its slot
 * does not.
 */
function isLost(draft: ServiceDraft, task: Task): boolean {
  if (draft.isStateful && isUnplaced(task)) return false;
  if (isUnplaced(task) && staysForFirstRun(draft.view, task)) return false;
  const node = nodeOf(draft.view, task.nodeId);
  // A companion ends with its main task.
  // During a drain, a service may also stay until the services that depend on it have left the node.
  const mayStay = draft.kind === "main" || outlastsDrain(draft.view, draft.service, task);
  return task.nodeId !== "" && (mayStay ? isGone(node) : !keepsTasks(node));
}

/** Whether a task that was taken over from swarm mode must start on its old node, which has its data. */
function staysForFirstRun(
  view: StateView,
  { awaitsFirstRun, runningSinceMs, nodeId }: Task,
): boolean {
  if (awaitsFirstRun !== true || runningSinceMs > 0) return false;
  const node = nodeOf(view, nodeId);
  return node !== undefined && node.spec.Availability !== "drain";
}

/**
 * Prepares a stand-in for a task whose node is down. The stand-in takes over when it gets a node. If no
 * node is free, the old task keeps the slot and continues when its node returns. The stand-in of a
 * stateful service waits for the old node, and its status says so.
 */
function planStandIn(draft: ServiceDraft, key: string, away: Task, run: RunState): void {
  const slot = draft.slot(key);
  if (slot === undefined) return;
  if (standInFor(draft, away, slot) === undefined) {
    const newest = slot.tasks.at(-1) ?? away;
    if (!shouldRestart(draft.view, newest, slot)) return;
    createInSlot(draft, { ...successorOf(draft, away, slot), fastFailures: 0 }, 0, run);
  }
  // A new stand-in may need the address of the old task at once.
  const standIn = standInFor(draft, away, draft.slot(key));
  if (standIn === undefined || draft.isStateful) return;
  if (occupiesNode(standIn) && !isGone(nodeOf(draft.view, standIn.nodeId))) {
    draft.setDesired(away, "shutdown");
  } else if (isUnplaced(standIn) && hasFixedAddress(draft)) {
    // The old task holds the fixed address, and without it the stand-in gets no node.
    if (new FreePlaces(draft).has(keptHomeOf(draft, slot.slot))) draft.setDesired(away, "shutdown");
    else draft.wakeAt(draft.nowMs + FREE_PLACE_POLL_MS);
  }
}

/**
 * The task that stands in for `away`, if there is one: another live task of the slot with the same or a newer
 * spec version. Ages are not compared, because both tasks may be created in the same millisecond. During a
 * start-first update, the old and the new task may both be away. So a task that is not away is preferred.
 */
function standInFor(draft: ServiceDraft, away: Task, slot: Slot | undefined): Task | undefined {
  if (slot === undefined) return undefined;
  const replacements = replacementsOf(draft, away, slot).filter(
    other => other.specVersion >= away.specVersion,
  );
  return replacements.find(other => !isAway(draft.view, other)) ?? replacements[0];
}

/** Drops stand-ins for a task whose node has returned. */
function dropStandIns(draft: ServiceDraft, key: string): void {
  const wanted = wantedOf(draft.slot(key));
  if (wanted.length < 2) return;
  const returned = wanted.find(
    ({ status, nodeId }) => status.state === "running" && !isGone(nodeOf(draft.view, nodeId)),
  );
  if (
    returned === undefined ||
    returned.relocation ||
    !keepsTasks(nodeOf(draft.view, returned.nodeId))
  )
    return;
  const mayOverlapInUpdate = updatePolicyOf(draft.service).order !== "stop-first";
  for (const task of wanted) {
    const isUpdate = mayOverlapInUpdate && task.specVersion !== returned.specVersion;
    if (task.desiredState === "ready" && !isUpdate) draft.setDesired(task, "shutdown");
  }
}

interface RestartCause {
  /** The task has not ended, but must be replaced. */
  readonly lost: boolean;
  /** The task only follows its data or leaves a sick host, so the restart policy does not apply. */
  readonly isForced: boolean;
  readonly run: RunState;
}

/** Shuts down a task that has ended or is lost, and creates its successor if it needs one. */
function planRestart(draft: ServiceDraft, key: string, task: Task, cause: RestartCause): void {
  const slot = draft.slot(key);
  if (slot === undefined) return;
  // A task that failed while it was only prepared is replaced when its own start delay is over.
  const startsMs = startsAtMs(draft.view, task, slot.tasks);
  if (!cause.lost && !mayStart(task, startsMs, draft.nowMs)) {
    draft.wakeAt(startsMs);
    return;
  }
  const wanted = cause.isForced || shouldRestart(draft.view, task, slot);
  draft.setDesired(task, "shutdown");
  const rest = draft.slot(key);
  if (!wanted || rest === undefined || hasNewer(draft, rest, task)) return;
  const delayMs = restartDelayMs(draft.view, task);
  const endedMs = Math.max(task.endedAtMs, task.startAfterMs);
  const isBlameless = cause.lost || wasInterrupted(task.status);
  const dueMs = isBlameless ? task.startAfterMs : endedMs + delayMs;
  // The times may come from a leader whose clock was ahead.
  const startAfterMs = Math.min(dueMs, draft.nowMs + delayMs);
  createInSlot(draft, successorOf(draft, task, rest), startAfterMs, cause.run);
}

/**
 * Whether the task already has a successor. An unplaced stand-in counts even if it seems older, because
 * the clocks of leaders differ.
 */
function hasNewer(draft: ServiceDraft, slot: Slot, task: Task): boolean {
  const isWaiting = (other: Task): boolean =>
    isUnplaced(other) && other.specVersion === task.specVersion;
  return replacementsOf(draft, task, slot).some(
    other => compareByAge(task, other) < 0 || isWaiting(other),
  );
}

/** Whether the service fixes an address of its task. */
function hasFixedAddress({ service }: ServiceDraft): boolean {
  return readService(service.spec).fixedAddresses.some(({ kind }) => kind.startsWith("ipv"));
}
