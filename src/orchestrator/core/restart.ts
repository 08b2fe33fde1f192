import { containerHolder, type Replica } from "../../model/service/kept-containers.ts";
import { endedByItself } from "../../model/service/lifetime.ts";
import { readService } from "../../model/service/read-service.ts";
import { mayOverlap } from "../../model/service/relocation.ts";
import { mayHaveStarted } from "../../model/state/job-start.ts";
import type { Task } from "../../model/state/rows.ts";
import { occupiesNode } from "../../model/state/serving.ts";
import { compareByAge } from "../../model/state/task-age.ts";
import {
  compareTaskStates,
  isTerminal,
  isWanted,
  wasInterrupted,
  withReason,
} from "../../model/state/task-state.ts";
import { type StateView, specOfTask } from "../../model/state/view.ts";
import { waitReason } from "../../model/state/wait-reasons.ts";
import { holdOnTask } from "../../model/volumes/holds.ts";
import { interruptingMove } from "../../model/volumes/moves.ts";
import { answersToAwait, isReturning } from "./awaited-answers.ts";
import { portsToAwait } from "./awaited-ports.ts";
import { dependencyWait } from "./dependency-wait.ts";
import { type ServiceDraft, type Slot, slotKey, wantedOf } from "./draft.ts";
import { FreePlaces, isUnplaced } from "./free-places.ts";
import { backoffAfterLoss, hostLosses } from "./host-loss.ts";
import { isGone, isUp, keepsTasks, mayComeBack, nodeOf } from "./nodes.ts";
import { updatePolicyOf } from "./policy.ts";
import { failuresInARow, restartDelayMs, taskRestartPolicy } from "./restart-delay.ts";
import { resumeWait } from "./resume-order.ts";
import { mustLeaveSickHost } from "./sick-hosts.ts";
import { homeOf, isStarted, keptHomeOf, volumesOfNext } from "./slot-home.ts";
import { outlastsDrain, stopsLater } from "./stop-order.ts";

/**
 * Creates the tasks of a slot, and replaces those that have ended or were lost. The planners of all modes
 * call `planRestarts` and `createInSlot`.
 *
 * - A prepared task has the desired state "ready": its node gets it ready, but does not start it.
 * - Promoting a prepared task lets it start.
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
function shouldRestart(view: StateView, task: Task, slot: Slot): boolean {
  const policy = taskRestartPolicy(view, task);
  if (policy.condition === "none")
    return !endedByItself(task) && readService(specOfTask(view, task)?.spec).outlivesHosts;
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

/**
 * When the task's start delay ends. The stored time is capped by the delay of the policy, because the
 * leader's clock may have been set back since. `tasks` are the tasks of the same slot.
 */
function startsAtMs(view: StateView, task: Task, tasks: readonly Task[]): number {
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
function mayStart(task: Task, startsMs: number, nowMs: number): boolean {
  return nowMs >= startsMs || nowMs < task.createdAtMs;
}

/** Desired state of a started task: tasks of jobs complete, others run. */
export type RunState = "running" | "complete";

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

/**
 * Creates a task in the slot. It is only prepared (desired state `ready`) until its delay has
 * passed and the slot is vacant.
 */
export function createInSlot(
  draft: ServiceDraft,
  slot: NewInSlot,
  startAfterMs: number,
  run: RunState,
): void {
  const key = slotKey(slot, draft.kind);
  const specVersion = slot.specVersion ?? versionAfter(draft, draft.slot(key)?.tasks.at(-1), slot);
  const waits =
    startAfterMs > draft.nowMs ||
    !isVacant(draft, key) ||
    isOrderedRestart(draft, { ...slot, serviceId: draft.service.id, specVersion });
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
    desiredState: waits ? "ready" : run,
    startAfterMs: startAfterMs > draft.nowMs ? startAfterMs : 0,
  });
  if (waits) promoteWhenDue(draft, task, run);
}

/**
 * Whether the replica will start an existing container again, and its service has dependencies
 * (`depends_on`). Such a task is always prepared first. If its host is down, the dependencies may be down
 * too, so whether to wait for them can be decided only after the host has returned.
 */
function isOrderedRestart({ view, service, kind }: ServiceDraft, replica: Replica): boolean {
  const hasDependencies = readService(service.spec).startsAfter.length > 0 && kind !== "main";
  return hasDependencies && containerHolder(view, replica) !== null;
}

/**
 * Whether a task of the slot may start. No container of the slot may still run, however long its grace
 * period, and no task on a down node may be able to come back.
 */
function isVacant(draft: ServiceDraft, key: string): boolean {
  // A task that is being relocated must end first, unless the service allows an overlap.
  const isInTheWay = (task: Task): boolean =>
    isAway(draft.view, task) ||
    (Boolean(task.relocation) && task.desiredState !== "ready" && !mayOverlap(draft.service.spec));
  // An old task keeps running until its successor is prepared (update.ts).
  const isPredecessor = (task: Task): boolean =>
    task.specVersion !== draft.service.specVersion &&
    isStarted(task) &&
    !task.relocation &&
    updatePolicyOf(draft.service).order !== "start-first";
  // A stateful replica waits for every started task of its slot. Others wait only for the two kinds above.
  const mayRun = draft.isStateful
    ? isStarted
    : (task: Task) => isInTheWay(task) || isPredecessor(task);
  return !draft.isEnding(key) && !wantedOf(draft.slot(key)).some(mayRun) && isTurnOf(draft, key);
}

/**
 * Whether the start order lets the slot start now. A slot waits for the dependencies of its service and,
 * with an ordered start, for the previous replica. A companion starts with its main task.
 */
export function isTurnOf(draft: ServiceDraft, key: string): boolean {
  if (readService(draft.service.spec).oneOff === "waiting") return false;
  if (draft.kind === "main") return draft.view.table("tasks").get(key)?.desiredState !== "ready";
  if (resumeWait(draft) !== null || dependencyWait(draft, key) !== null) return false;
  const before = readService(draft.service.spec).startsInOrder
    ? draft.slot(String(Number(key) - 1))
    : undefined;
  if (before === undefined || isExhausted(draft, before)) return true;
  return wantedOf(before).some(task => isUp(draft.view, task));
}

/** Whether the task ran on a node that is down now, and may still run there. */
export function isAway(view: StateView, task: Task): boolean {
  return task.status.state === "running" && mayComeBack(nodeOf(view, task.nodeId));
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
 * Whether the task must be replaced because its data is being moved or chosen, or its slot has a new home.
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
  // A desired state never goes back to "ready", so a job that must now wait needs a new task.
  const awaitsStart = task.desiredState === "complete" && !mayHaveStarted(task);
  if (awaitsStart && resumeWait(draft) !== null) return true;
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
  const returned = wanted.find(task => isUp(draft.view, task));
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

/** Starts the tasks of the slot that have waited for their delay or for another task. */
export function planPromotions(draft: ServiceDraft, key: string, run: RunState): void {
  for (const task of wantedOf(draft.slot(key))) {
    if (task.desiredState !== "ready" || isTerminal(task.status.state)) continue;
    promoteWhenDue(draft, task, run);
  }
}

/** Starts a prepared task when its delay has passed and the slot is vacant. */
function promoteWhenDue(draft: ServiceDraft, task: Task, run: RunState): void {
  const key = slotKey(task, draft.kind);
  const startsMs = startsAtMs(draft.view, task, draft.slot(key)?.tasks ?? []);
  if (!mayStart(task, startsMs, draft.nowMs)) {
    draft.wakeAt(startsMs);
    return;
  }
  if (compareTaskStates(task.status.state, "ready") < 0 && isOrderedRestart(draft, task)) return;
  if (isVacant(draft, key)) draft.setDesired(task, run);
  else if (draft.formerWriter !== null && task.status.state === "ready") {
    const { task: old, volume } = draft.formerWriter;
    draft.explain(task, waitReason("writer", { service: old.serviceName, volume }));
  } else if (task.status.state === "ready") {
    const wait = resumeWait(draft) ?? dependencyWait(draft, key);
    if (wait !== null) draft.explain(task, wait);
  }
}

/** Whether the service fixes an address of its task. */
function hasFixedAddress({ service }: ServiceDraft): boolean {
  return readService(service.spec).fixedAddresses.some(({ kind }) => kind.startsWith("ipv"));
}
