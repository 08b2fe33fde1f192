import { NO_IDS } from "../../../base/ids.ts";
import { MS_PER_MINUTE, NS_PER_MS } from "../../../base/units.ts";
import type { ServiceCondition } from "../../../model/answers/service-report.ts";
import { NOT_RUN, type ServiceVerdict } from "../../../model/answers/verdict.ts";
import {
  hasCrashed,
  LOOP_CRASHES,
  lifetimeOf,
  rulingSpecOf,
} from "../../../model/service/lifetime.ts";
import { isRepeated } from "../../../model/service/proven.ts";
import { readService } from "../../../model/service/read-service.ts";
import { replicasOf } from "../../../model/service/replicas.ts";
import { isUnexpectedExit } from "../../../model/service/role.ts";
import { isScheduled } from "../../../model/service/schedule-state.ts";
import { isStopped } from "../../../model/service/stopping.ts";
import { isWhollyStopped } from "../../../model/service/stops-by-hand.ts";
import { conditionLabels, isUnder } from "../../../model/state/conditions.ts";
import type { PlanContext } from "../../../model/state/planner.ts";
import { hostnameOf, type Service, type Task } from "../../../model/state/rows.ts";
import { isServing, isShuttingDown, isSilent } from "../../../model/state/serving.ts";
import { isTerminal, isWanted, ranMs } from "../../../model/state/task-state.ts";
import { updateText } from "../../../model/state/update-text.ts";
import { type StateView, specOfTask } from "../../../model/state/view.ts";
import { isWait } from "../../../model/state/wait-reasons.ts";
import { duration } from "../../../model/text/durations.ts";
import { failedInitOf, failedInitText } from "../../../model/volumes/failed-init.ts";
import { waitText } from "../../../orchestrator/core/dependency-wait.ts";
import { DirtyCheck } from "../../../orchestrator/core/dirty.ts";
import { ServiceDraft, type Slot } from "../../../orchestrator/core/draft.ts";
import { outcomeOfJob } from "../../../orchestrator/core/job-outcome.ts";
import { nodeOf } from "../../../orchestrator/core/nodes.ts";
import { hopelessStatus, needsTask } from "../../../orchestrator/core/outlook.ts";
import { wayMadeAtMs } from "../../../orchestrator/core/pre-start.ts";
import { taskProblemText } from "../../../orchestrator/core/task-words.ts";
import { isUpdating } from "../../../orchestrator/core/update.ts";
import { hostShortageOf } from "./global-hosts.ts";
import { isPausedBySuccess } from "./single-runs.ts";
import { serviceStatus } from "./status.ts";

/**
 * Decides whether a service works. Releases, `swarmd status` and the command line all use this verdict
 * (docs/design/releases.md). `verdictOf` collects the facts (`Evidence`), and `judge` turns them into a
 * state. A service is "short" if it has lacked tasks for too long. A "slot" holds the successive tasks of one
 * replica. A "sick" host has a condition, such as a failing Engine, for which new tasks skip it.
 */

/** Starts, restarts and moves of tasks may take this long. */
export const SHORT_MS = 2 * MS_PER_MINUTE;
export const RECENT_MS = 10 * MS_PER_MINUTE;
/** A crash loop is over once a task has run this long, and twice as long as any of the crashed tasks. */
const RECOVERY_MS = 30_000;
/** The tolerated clock skew. Followers also compute verdicts, with their own clocks. */
const SKEW_MS = MS_PER_MINUTE;

interface Judgment extends Pick<ServiceVerdict, "state" | "reason"> {
  readonly condition: ServiceCondition;
  /** When the service can become ready or overdue without a change of the state. */
  readonly wakeAtMs?: number;
  /** The task that gives the condition `unhealthy`. */
  readonly unready?: Task;
}

/** The facts behind a verdict. Tasks of earlier specs count too, because they still serve. */
export interface Evidence {
  readonly running: number;
  readonly wanted: number;
  /** The last task of each replica that has done its work. */
  readonly done: readonly Task[];
  /** The tasks that should serve, and do not. */
  readonly notServing: readonly Task[];
  /** Whether tasks are missing for longer than a start may take. */
  readonly isShort: boolean;
  /** The last crash of each replica that is in a crash loop. */
  readonly loops: readonly Task[];
}

export type Verdict = ServiceVerdict & Judgment & Evidence;

/** Judges a service. `watchedForMs` keeps time in which no leader saw the tasks out of all periods. */
export function verdictOf(
  view: StateView,
  service: Service,
  nowMs: number,
  watchedForMs?: PlanContext["watchedForMs"],
): Verdict {
  const draft = new ServiceDraft(view, service, { nowMs, ids: NO_IDS, watchedForMs });
  const check = new DirtyCheck(view, service);
  const { isGlobal, isJob } = readService(service.spec);
  // A global service needs no task on a host that is down, or that cannot start one.
  const slots = draft.slots().filter(slot => {
    if (isGlobal && isSilent(nodeOf(view, slot.nodeId)?.status.state)) return false;
    if (isGlobal && isUnder(view, slot.nodeId, "skip")) return false;
    return slot.wanted.length > 0 || needsTask(draft, slot);
  });
  const { running } = serviceStatus(view, service);
  const wanted = isGlobal ? slots.length : replicasOf(service);
  const done = slots.flatMap(slot => completedTaskOf(draft, slot) ?? []);
  const notServing = slots.flatMap(slot => slot.wanted).filter(task => !isServing(view, task));
  const missing = isJob || isScheduled(service) ? 0 : Math.max(0, wanted - running - done.length);
  const isShort =
    missing > 0 && nowMs - unlessInFuture(shortSinceMs(draft, notServing), nowMs) >= SHORT_MS;
  const loops = isScheduled(service) ? [] : slots.flatMap(slot => crashLoopOf(draft, slot) ?? []);
  const evidence = { running, wanted, done, notServing, isShort, loops };
  // The tasks of the current spec in each slot. A "dirty" task is one that an update would replace.
  const present = slots.flatMap(slot => {
    const own = slot.tasks.filter(task => !check.isDirty(task));
    // Leave out a slot that gets no task of the current spec, as of a global service on a paused node.
    return own.some(isLive) || needsTask(draft, slot) ? [own] : [];
  });
  const judgment = judge(draft, present, evidence);
  return {
    ...evidence,
    missing,
    ...judgment,
    reason: judgment.reason + (sickHostsText(draft, judgment) || longStopText(draft, judgment)),
  };
}

/** Names the sick hosts that the service waits for, and those on which its old containers stay behind. */
function sickHostsText({ view, service }: ServiceDraft, judgment: Judgment): string {
  const unended = view.tasksOfService(service.id).filter(({ status }) => !isTerminal(status.state));
  const { isGlobal } = readService(service.spec);
  const texts = [...Map.groupBy(unended, ({ nodeId }) => nodeId)].flatMap(([nodeId, tasks]) => {
    const node = nodeOf(view, nodeId);
    if (node === undefined || !isUnder(view, nodeId, "skip")) return [];
    const host = `${hostnameOf(node)} (${conditionLabels(node)})`;
    if (isGlobal || !tasks.some(isLive)) return `, without ${host}`;
    return works(judgment) ? [] : `, with tasks on ${host}`;
  });
  return texts.join("");
}

/** Mentions an old task with a long grace period. Otherwise the release would seem to hang. */
function longStopText({ view, service }: ServiceDraft, judgment: Judgment): string {
  if (works(judgment) || judgment.state === "failed") return "";
  const task = view.tasksOfService(service.id).find(other => isShuttingDown(view, other));
  const { StopGracePeriod = 0 } = readService(task && specOfTask(view, task)?.spec).container;
  const graceMs = StopGracePeriod / NS_PER_MS;
  return graceMs < MS_PER_MINUTE ? "" : `, and an old task has ${duration(graceMs)} to stop`;
}

/** Returns the time, or 0 if a wrong clock has put it in the future, so that nothing waits for it. */
function unlessInFuture(atMs: number, nowMs: number): number {
  return atMs > nowMs + SKEW_MS ? 0 : atMs;
}

export function works({ state }: Pick<ServiceVerdict, "state">): boolean {
  return state === "ready" || state === "done";
}

/** The last task of the slot if it has done its work. Its successor may wait for the next interval. */
function completedTaskOf({ view, nowMs }: ServiceDraft, { tasks }: Slot): Task | null {
  const last = tasks.findLast(({ startAfterMs }) => startAfterMs <= nowMs);
  const isComplete = last?.status.state === "complete" && !isUnexpectedExit(view, last);
  return isComplete && lifetimeOf(rulingSpecOf(view, last)) !== "always" ? last : null;
}

/** Drops the rejected tasks of a replica that are older than its last task that started. */
export function withoutPastRejections(tasks: readonly Task[]): readonly Task[] {
  const startedMs = tasks
    .filter(({ status, runningSinceMs }) => runningSinceMs > 0 || status.state === "starting")
    .reduce((ms, { createdAtMs }) => Math.max(ms, createdAtMs), 0);
  return tasks.filter(task => task.status.state !== "rejected" || task.createdAtMs >= startedMs);
}

/**
 * The last crash of a slot that is in a crash loop, or null. A loop ends with an update, with another
 * copy of the service's data, or when the task has clearly outlasted the crashed tasks.
 */
function crashLoopOf({ view, nowMs }: ServiceDraft, { tasks, wanted }: Slot): Task | null {
  for (const task of wanted) {
    const crashes = withoutPastRejections(tasks)
      .filter(other => other.specVersion === task.specVersion && !other.hasLeftVolumes)
      .filter(
        other =>
          hasCrashed(view, other) && nowMs - unlessInFuture(other.endedAtMs, nowMs) < RECENT_MS,
      );
    // Only crashes that were followed by a restart count. `fastFailures` also counts deleted tasks.
    const count = Math.max(crashes.filter(crash => crash !== task).length, task.fastFailures ?? 0);
    if (count < LOOP_CRASHES || hasEndedWell(view, task)) continue;
    const isUp = task.status.state === "running" && task.runningSinceMs > 0;
    const recoveryMs = Math.max(RECOVERY_MS, ...crashes.map(crash => 2 * ranMs(crash)));
    if (!isUp || nowMs - unlessInFuture(task.runningSinceMs, nowMs) < recoveryMs)
      return crashes.at(-1) ?? null;
  }
  return null;
}

function hasEndedWell(view: StateView, task: Task): boolean {
  return task.status.state === "complete" && !hasCrashed(view, task);
}

/** Since when tasks are missing. If no task is trying to start, this is the last change of any task. */
function shortSinceMs({ view, service }: ServiceDraft, notServing: readonly Task[]): number {
  if (notServing.length === 0) {
    const tasks = view.tasksOfService(service.id);
    return tasks.reduce((ms, { updatedAtMs }) => Math.max(ms, updatedAtMs), service.updatedAtMs);
  }
  const sinceMs = ({ status, updatedAtMs, createdAtMs }: Task): number =>
    status.state === "running" ? updatedAtMs : createdAtMs;
  return notServing.reduce((ms, task) => Math.min(ms, sinceMs(task)), Number.POSITIVE_INFINITY);
}

/** Why the service has failed. Null if it may still get its tasks without help. */
function failureOf({ view, service, nowMs }: ServiceDraft): Omit<Judgment, "state"> | null {
  const { updateStatus, startWait } = service;
  const incomplete = failedInitOf(view, service.spec);
  if (incomplete !== null)
    return { condition: "exited", reason: failedInitText(view, service.spec, incomplete) };
  const shortage = hostShortageOf(view, service);
  // The service had hosts, and now none meets its constraints, not even one that is down.
  if (shortage?.isLoss && shortage.away.length === 0)
    return { condition: "no-host", reason: shortage.text };
  const hopeless = hopelessStatus(view, service, nowMs);
  if (hopeless !== null)
    return {
      condition: startWait ? "dependency-failed" : "exited",
      reason: updateText(hopeless.message),
    };
  if (startWait || !updateStatus?.state.endsWith("paused")) return null;
  if (isPausedBySuccess(view, service, nowMs)) return null;
  return { condition: "paused", reason: updateText(updateStatus.message) };
}

/**
 * Decides the state of the service. `replicas` has the tasks of the current spec in each slot. The first case
 * that applies wins: stopped or scheduled, failed, waiting for a dependency, crash loop, exited, unhealthy, a
 * job, still starting, in its monitor period, working.
 */
function judge(draft: ServiceDraft, replicas: readonly Task[][], evidence: Evidence): Judgment {
  const { view, service, nowMs } = draft;
  if (isStopped(service) || isWhollyStopped(view, service.id))
    return { state: "ready", condition: "working", reason: "stopped" };
  if (isScheduled(service))
    return { state: "ready", condition: "working", reason: "runs on a schedule" };
  const failure = failureOf(draft);
  if (failure !== null) return { state: "failed", ...failure };
  const tasks = replicas.flat();
  const present = new Set(tasks);
  const crash = evidence.loops.find(task => present.has(task));
  const state = evidence.isShort ? "short" : "starting";
  if (service.startWait)
    return {
      state,
      condition: "awaiting-dependency",
      reason: waitText(view, service, nowMs) ?? "starting",
    };
  if (crash !== undefined)
    return {
      state: "looping",
      condition: "crash-loop",
      reason: `${taskProblemText(view, crash)}, ${LOOP_CRASHES} times in a row`,
    };
  if (replicas.some(own => own.slice(-1).some(last => isUnexpectedExit(view, last))))
    return {
      state: "failed",
      condition: "exited",
      reason: "exited with 0; its restart policy does not start it again",
    };
  const live = tasks.filter(isLive);
  // `health` is set only while a check fails.
  const unhealthy = live.find(
    ({ status }) => status.health !== undefined && !status.isStoppedByHand,
  );
  if (unhealthy)
    return {
      state: "short",
      condition: "unhealthy",
      reason: taskProblemText(view, unhealthy),
      unready: unhealthy,
    };
  const { isJob, isGlobal, update } = readService(service.spec);
  const wanted = isGlobal ? replicas.length : evidence.wanted;
  // A global service without tasks may be new, so it is ready only one monitor period after its change.
  const emptyUntilMs =
    isGlobal && wanted === 0 ? unlessInFuture(service.updatedAtMs, nowMs) + update.monitorMs : 0;
  if (isJob) {
    if (outcomeOfJob(view, service, nowMs) === "complete") {
      // A rollback gives a failed job zero runs, which must not read as its success.
      const hasRun = draft
        .slots()
        .some(slot => slot.tasks.some(({ status }) => status.state === "complete"));
      return { state: "done", condition: "working", reason: hasRun ? "completed" : NOT_RUN };
    }
    const isRunning = live.some(({ status }) => status.state === "running");
    return withStartDeadline(draft, tasks, {
      state,
      condition: "starting",
      reason: isRunning ? "running" : "starting",
    });
  }
  const serves = (task: Task): boolean =>
    isServing(view, task) && nodeOf(view, task.nodeId)?.status.state === "ready";
  const done = evidence.done.filter(task => present.has(task)).length;
  const up = replicas.filter(own => own.some(serves));
  const count = Math.min(up.length + done, wanted);
  const reason = done > 0 ? "exited with 0" : `${count}/${wanted} running`;
  if (count < wanted || isUpdating(service))
    return withStartDeadline(draft, tasks, { state, condition: "starting", reason });
  // Replicas that have exited cleanly before get no monitor period, because it could outlast each run.
  const wakeAtMs = up
    .filter(own => !own.some(task => hasEndedWell(view, task)))
    .flatMap(own => own.filter(serves))
    .reduce(
      (ms, task) => Math.max(ms, monitoredSinceMs(draft, task) + update.monitorMs),
      emptyUntilMs,
    );
  // A release that only restarts the project unchanged (`isRepeated`) needs no monitor period.
  if (nowMs < wakeAtMs && !isRepeated(view, service))
    return { state: "starting", condition: "monitoring", reason, wakeAtMs };
  return { state: done > 0 && up.length === 0 ? "done" : "ready", condition: "working", reason };
}

function monitoredSinceMs(draft: ServiceDraft, { runningSinceMs, nodeId }: Task): number {
  return Math.max(unlessInFuture(runningSinceMs, draft.nowMs), draft.watchedFromMs(0, nodeId));
}

function isLive({ desiredState, status }: Task): boolean {
  return isWanted(desiredState) && !isTerminal(status.state);
}

/** Adds the deadline for a task that does not start. During an update, the update's deadline applies. */
function withStartDeadline(
  draft: ServiceDraft,
  tasks: readonly Task[],
  judgment: Judgment,
): Judgment {
  const { view, service, nowMs } = draft;
  const late = tasks.find(task => isLive(task) && task.runningSinceMs === 0);
  if (late === undefined) return judgment;
  const taskWithError = tasks.findLast(
    task => task.status.err !== "" && (isLive(task) || hasCrashed(view, task)),
  );
  const awaitsHealthCheck = readService(service.spec).isCompose && late.status.pid > 0;
  let { reason } = judgment;
  if (taskWithError) reason += ` (${taskProblemText(view, taskWithError)})`;
  else if (isWait(late.status.message)) reason += ` (${late.status.message})`;
  else if (awaitsHealthCheck && !late.awaitedPorts) reason += " (waits for its health check)";
  const sinceMs = draft.deadlineFromMs([
    late.createdAtMs,
    late.assignedAtMs ?? 0,
    service.updatedAtMs,
    Math.min(wayMadeAtMs(view, service), nowMs),
  ]);
  const wakeAtMs = sinceMs + readService(service.spec).updateDeadlineMs;
  if (isUpdating(service) || !Number.isFinite(wakeAtMs)) return { ...judgment, reason };
  if (nowMs < wakeAtMs) return { ...judgment, reason, wakeAtMs };
  return {
    state: "short",
    reason: `not running in time: ${taskProblemText(view, late)}`,
    condition: "unhealthy",
    unready: late,
  };
}
