import { deepEqual } from "../../base/deep-equal.ts";
import { concernsTool } from "../../model/service/foreign-labels.ts";
import type { Schedule } from "../../model/service/options/schedule.ts";
import { readService } from "../../model/service/read-service.ts";
import { type ReadDueTimes, scheduleIn } from "../../model/service/schedule.ts";
import {
  currentRun,
  endRun,
  isOpen,
  nextDue,
  nextScheduleState,
  SKIP_TEXTS,
  skip,
  startDueRun,
} from "../../model/service/schedule-state.ts";
import type { RowEvent } from "../../model/state/change.ts";
import { patchOf } from "../../model/state/change.ts";
import {
  EMPTY_PLAN,
  type Plan,
  type PlanContext,
  type Planner,
} from "../../model/state/planner.ts";
import type { ScheduleState, Service } from "../../model/state/rows.ts";
import type { StateView } from "../../model/state/view.ts";
import { failureOfRun } from "./job-outcome.ts";
import { taskProblemText } from "./task-words.ts";

/**
 * Starts the runs of services that have a cron schedule. A *due time* is a time that the cron expression
 * matches, and a *run* is one execution of the service. A single change both records that the due time was
 * handled and begins the run, so no time gets two runs. The service planner then creates the tasks.
 */
export function newCronPlanner(read: ReadDueTimes): Planner {
  return {
    name: "schedules",
    keysAreIndependent: true,
    keysOf,
    allKeys: view => [...view.table("services").all()].map(service => service.id),
    plan: (view, key, ctx) => planSchedule(view, key, ctx, read),
  };
}

function planSchedule(view: StateView, key: string, ctx: PlanContext, read: ReadDueTimes): Plan {
  const service = view.table("services").get(key);
  if (service === undefined || service.pendingDelete) return EMPTY_PLAN;
  const schedule = scheduleIn(view, service.spec);
  const state = service.schedule ?? null;
  if (schedule === null || state === null) return syncScheduleState(view, service, ctx.nowMs);
  // In a fork, only a user starts a run.
  if (state.suspended || readService(service.spec).forkOf !== null) return EMPTY_PLAN;
  const times = read(schedule.expression, schedule.timezone);
  const wakeAtMs = nextDue(state, times, ctx.nowMs);
  const dueMs = times.latest(ctx.nowMs);
  // Nothing was due yet, or the last due time has been handled.
  if (dueMs === null || !isOpen(state, dueMs)) return { ...EMPTY_PLAN, wakeAtMs };
  // If the previous run has not ended, it is either still at work (`isBusy`), or only waits to retry a failed
  // task (`failure`). In the second case, it is ended as failed when the new run starts.
  const failure = currentRun(service) === null ? null : failureOfRun(view, service);
  const isBusy = currentRun(service) !== null && failure === null;
  const reason = reasonToSkip(schedule, isBusy, ctx.nowMs - dueMs);
  if (reason !== null) {
    const changes = [
      patchOf("services", service, { schedule: skip(state, { dueMs, reason }, times) }),
    ];
    const text = `no run was started when it was due: ${SKIP_TEXTS[reason]}`;
    return { changes, wakeAtMs, notes: [{ kind: "service", id: service.id, text }] };
  }
  const end = { failed: true, atMs: ctx.nowMs };
  const before = failure === null ? state : endRun(state, end, schedule.kept);
  const fields = startDueRun(service, before, { ms: dueMs, times }, ctx.nowMs);
  const changes = [patchOf("services", service, fields)];
  if (failure === null) return { changes, wakeAtMs, notes: [] };
  const text = `a scheduled run failed: ${taskProblemText(view, failure)}`;
  return { changes, wakeAtMs, notes: [{ kind: "service", id: service.id, text }] };
}

/**
 * Creates or drops the stored state of the schedule if it no longer matches the service. That happens when
 * swarmd starts or stops following the labels of swarm-cronjob, a third-party scheduler.
 */
function syncScheduleState(view: StateView, service: Service, nowMs: number): Plan {
  const schedule = nextScheduleState(view, service, service, nowMs);
  if (deepEqual(schedule, service.schedule ?? null)) return EMPTY_PLAN;
  return { ...EMPTY_PLAN, changes: [patchOf("services", service, { schedule })] };
}

type SkipReason = NonNullable<ScheduleState["skipped"]>["reason"];

/**
 * Why no run starts at a due time, or null. It is too late, or the previous run is busy and runs must not
 * overlap. A run that keeps failing is not busy, because one fault would otherwise prevent all later runs.
 */
function reasonToSkip(
  { deadlineMs, overlap }: Schedule,
  isBusy: boolean,
  lateMs: number,
): SkipReason | null {
  if (deadlineMs !== null && lateMs > deadlineMs) return "late";
  return overlap === "forbid" && isBusy ? "running" : null;
}

function keysOf({ table, id, before, after }: RowEvent, view: StateView): Iterable<string> {
  if (table === "cluster") {
    return deepEqual(before?.foreignLabels, after?.foreignLabels) ? [] : servicesIn(view);
  }
  if (table !== "services") return [];
  // swarmd follows the labels of the tool swarm-cronjob only while no service runs that tool. So a change of
  // such a service concerns all schedules.
  const isTool = [before, after].some(row => row !== null && concernsTool(row, "cronjob"));
  const isSame = before?.spec === after?.spec && before?.pendingDelete === after?.pendingDelete;
  return isTool && !isSame ? servicesIn(view) : [id];
}

function servicesIn(view: StateView): readonly string[] {
  return [...view.table("services").all()].map(service => service.id);
}
