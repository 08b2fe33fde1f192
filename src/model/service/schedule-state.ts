import type { ScheduledRun, ScheduleState, Service, TimeSpan } from "../state/rows.ts";
import type { StateView } from "../state/view.ts";
import type { Schedule } from "./options/schedule.ts";
import { readService } from "./read-service.ts";
import { type DueTimes, scheduleIn } from "./schedule.ts";
import type { Intent } from "./stopped-spec.ts";
import { isStopped } from "./stopping.ts";

/**
 * Updates the stored state of a service's schedule. A *due time* is a time that its cron expression
 * matches. The state has the recent runs, and the *open* spans of time, whose due times were not handled
 * yet.
 */

/** Marks all due times up to now as handled. */
function openFrom(nowMs: number): Pick<ScheduleState, "open"> {
  return { open: [{ afterMs: nowMs, beforeMs: null }] };
}

/**
 * Returns the state of the schedule for a service that gets this spec; null without a schedule. `service`
 * is its row before the change, or null if it is new. If it had no schedule, its tasks count as the first
 * run.
 */
export function nextScheduleState(
  view: StateView,
  service: Service | null,
  intent: Intent,
  nowMs: number,
): ScheduleState | null {
  const schedule = scheduleIn(view, intent.spec);
  if (schedule === null) return null;
  const before = service?.schedule ?? null;
  if (service === null || before === null) {
    const runs = service === null ? [] : runOfExistingTasks(view, service);
    return { suspended: false, ...openFrom(nowMs), runs, skipped: null, completed: 0, failed: 0 };
  }
  const { expression, timezone } = readService(service.spec).schedule ?? schedule;
  const isSame = expression === schedule.expression && timezone === schedule.timezone;
  // A changed schedule begins now, so that none of its earlier due times causes a run.
  const next = isSame ? before : { ...before, ...openFrom(nowMs) };
  // Stopping the service suspends its schedule, and starting it resumes the schedule.
  return isStopped(intent) === isStopped(service) ? next : suspend(next, isStopped(intent), nowMs);
}

function runOfExistingTasks(view: StateView, service: Service): readonly ScheduledRun[] {
  const { id, jobIteration: iteration, jobLastExecutionMs: startedAtMs } = service;
  const tasks = view.tasksOfService(id).filter(task => task.jobIteration === iteration);
  return tasks.length === 0
    ? []
    : [{ iteration, dueMs: 0, startedAtMs, endedAtMs: 0, failed: false }];
}

/** Suspending does not end a present run. Due times during the suspension are skipped. */
export function suspend(state: ScheduleState, suspended: boolean, nowMs: number): ScheduleState {
  if (state.suspended === suspended) return state;
  return { ...state, suspended, ...(suspended ? {} : openFrom(nowMs)) };
}

/** Whether the tasks of the service run only at due times. */
export function isScheduled({ schedule }: Pick<Service, "schedule">): boolean {
  return (schedule ?? null) !== null;
}

/** The present run; null if there is none. */
export function currentRun({ schedule }: Pick<Service, "schedule">): ScheduledRun | null {
  const newest = schedule?.runs[0];
  return newest?.endedAtMs === 0 ? newest : null;
}

function contains({ afterMs, beforeMs }: TimeSpan, dueMs: number): boolean {
  return afterMs < dueMs && (beforeMs === null || dueMs < beforeMs);
}

/** Whether the due time was not handled yet. */
export function isOpen({ open }: ScheduleState, dueMs: number): boolean {
  return open.some(span => contains(span, dueMs));
}

/** Returns the next due time at which something can start; null if there is none. */
export function nextDue({ open }: ScheduleState, times: DueTimes, nowMs: number): number | null {
  for (const span of open) {
    const dueMs = times.next(Math.max(span.afterMs, nowMs));
    if (dueMs !== null && contains(span, dueMs)) return dueMs;
  }
  return null;
}

/** Limit of stored spans. There are several only if clocks jumped ahead several times. */
const OPEN_SPANS_MAX = 8;

/**
 * Marks a due time as handled, by splitting its open span there. Earlier due times stay open. For example,
 * if the leader's clock jumps a day ahead and is then corrected, the runs of that day must still happen.
 */
function withoutDueTime(
  { open }: ScheduleState,
  dueMs: number,
  times: DueTimes,
): readonly TimeSpan[] {
  const hasDueTime = ({ afterMs, beforeMs }: TimeSpan): boolean => {
    const first = times.next(afterMs);
    return beforeMs === null || (first !== null && first < beforeMs);
  };
  const split = ({ afterMs, beforeMs }: TimeSpan): readonly TimeSpan[] =>
    [
      { afterMs, beforeMs: dueMs },
      { afterMs: dueMs, beforeMs },
    ].filter(hasDueTime);
  return open
    .flatMap(span => (contains(span, dueMs) ? split(span) : [span]))
    .slice(-OPEN_SPANS_MAX);
}

/** Why nothing was started at a due time, for users. */
export const SKIP_TEXTS: Readonly<Record<NonNullable<ScheduleState["skipped"]>["reason"], string>> =
  { running: "the previous run was still in progress", late: "its deadline had passed" };

/** Records that nothing was started at a due time, and why. */
export function skip(
  state: ScheduleState,
  skipped: NonNullable<ScheduleState["skipped"]>,
  times: DueTimes,
): ScheduleState {
  return { ...state, open: withoutDueTime(state, skipped.dueMs, times), skipped };
}

type StartFields = Pick<Service, "schedule" | "jobIteration" | "jobLastExecutionMs">;

/** Starts a run at a user's request. A run in progress is dropped without a record. */
export function startRun(service: Service, state: ScheduleState, nowMs: number): StartFields {
  return start(service, state, 0, nowMs);
}

/** Starts the run for a due time. One change records both, so no later leader starts it again. */
export function startDueRun(
  service: Service,
  state: ScheduleState,
  due: { readonly ms: number; readonly times: DueTimes },
  nowMs: number,
): StartFields {
  const open = withoutDueTime(state, due.ms, due.times);
  return start(service, { ...state, open, skipped: null }, due.ms, nowMs);
}

/** `dueMs` is 0 for a run that a user has started. `endedAtMs` is 0 while a run continues. */
function start(service: Service, state: ScheduleState, dueMs: number, nowMs: number): StartFields {
  const iteration = service.jobIteration + 1;
  const ended = state.runs.filter(run => run.endedAtMs !== 0);
  const run: ScheduledRun = { iteration, dueMs, startedAtMs: nowMs, endedAtMs: 0, failed: false };
  return {
    schedule: { ...state, runs: [run, ...ended] },
    jobIteration: iteration,
    jobLastExecutionMs: nowMs,
  };
}

/** Records the end of the present run. Removes earlier runs above the limit. */
export function endRun(
  state: ScheduleState,
  end: { readonly failed: boolean; readonly atMs: number },
  kept: Schedule["kept"],
): ScheduleState {
  const [current, ...earlier] = state.runs;
  if (current === undefined) return state;
  const { failed } = end;
  const runs = [{ ...current, failed, endedAtMs: end.atMs }, ...earlier];
  // The runs are sorted newest first. The one that has just ended stays, whatever the limits.
  const stay = new Set([
    ...runs.slice(0, 1),
    ...runs.filter(run => !run.failed).slice(0, kept.complete),
    ...runs.filter(run => run.failed).slice(0, kept.failed),
  ]);
  return {
    ...state,
    runs: runs.filter(run => stay.has(run)),
    completed: state.completed + (failed ? 0 : 1),
    failed: state.failed + (failed ? 1 : 0),
  };
}
