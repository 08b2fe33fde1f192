import type { CronJob, CronRun } from "../../../model/answers/cron-job.ts";
import { toolIn } from "../../../model/service/foreign-labels.ts";
import type { Schedule } from "../../../model/service/options/schedule.ts";
import { readService } from "../../../model/service/read-service.ts";
import { scheduleIn } from "../../../model/service/schedule.ts";
import {
  currentRun,
  endRun,
  nextDue,
  SKIP_TEXTS,
  startRun,
  suspend,
} from "../../../model/service/schedule-state.ts";
import { patchOf } from "../../../model/state/change.ts";
import type { ScheduledRun, ScheduleState, Service } from "../../../model/state/rows.ts";
import type { StateView } from "../../../model/state/view.ts";
import { failureOfRun } from "../../../orchestrator/core/job-outcome.ts";
import { taskProblemText } from "../../../orchestrator/core/task-words.ts";
import { readDueTimes } from "../../../orchestrator/due-times.ts";
import { sees, shownText } from "../../access/sight.ts";
import { ofService } from "../../access/subjects.ts";
import { againIfStale, type OperationContext } from "../../context.ts";
import { rpcError } from "../../core/errors.ts";
import { findService, visibleServices } from "../../core/lookup.ts";
import { operation } from "../../operation.ts";
import type { None, Ref } from "../../views.ts";

function listCronJobs(ctx: OperationContext, args: Ref): readonly CronJob[] {
  const services = args.ref === "" ? visibleServices(ctx.view) : [findService(ctx.view, args.ref)];
  return [...services].flatMap(service => {
    const schedule = readService(service.spec).schedule;
    return schedule === null ? [] : [cronJob(ctx, service, schedule)];
  });
}

function cronJob({ view, nowMs }: OperationContext, service: Service, schedule: Schedule): CronJob {
  const { expression, timezone } = schedule;
  const state = service.schedule ?? null;
  const failure = currentRun(service) === null ? null : failureOfRun(view, service);
  const runs = (state?.runs ?? []).map((run, i): CronRun => {
    return { ...runOf(run), ...(i === 0 && failure !== null && { failing: true }) };
  });
  const fails =
    failure === null ? [] : [`failed and is being retried: ${taskProblemText(view, failure)}`];
  const isForked = readService(service.spec).forkOf !== null;
  const ofFork = isForked ? ["in a fork, only swarmd cron run starts it"] : [];
  const hasNextRun =
    !isForked && state !== null && !state.suspended && scheduleIn(view, service.spec) !== null;
  return {
    id: service.id,
    name: service.spec.Name,
    expression,
    timezone,
    suspended: state?.suspended ?? false,
    last: runs[0] ?? null,
    runs,
    nextMs: hasNextRun ? nextDue(state, readDueTimes(expression, timezone), nowMs) : null,
    note:
      state === null ? whyNotScheduled(view) : [...fails, ...ofFork, ...notesOf(state)].join("; "),
  };
}

function runOf({ dueMs, startedAtMs, endedAtMs, failed }: ScheduledRun): CronRun {
  const ended = failed ? "failed" : "complete";
  return {
    dueMs: dueMs || null,
    startedMs: startedAtMs,
    endedMs: endedAtMs || null,
    result: endedAtMs === 0 ? "running" : ended,
  };
}

function notesOf({ skipped, suspended }: ScheduleState): readonly string[] {
  if (suspended) return ["suspended: swarmd cron resume starts it again"];
  if (skipped === null) return [];
  const time = new Date(skipped.dueMs).toISOString();
  return [`nothing started at ${time}: ${SKIP_TEXTS[skipped.reason]}`];
}

/** Why the cluster ignores the labels of the tool swarm-cronjob. Call this only if it does ignore them. */
export function whyNotScheduled(view: StateView): string {
  const tool = toolIn(view, "cronjob");
  if (tool !== null) return `handled by service ${tool.spec.Name}, which runs swarm-cronjob`;
  return "swarm.cronjob labels are not in use: swarmd update --foreign-labels cronjob";
}

/** The service and the state of its schedule. Throws failed_precondition if it has none. */
function findScheduled(view: StateView, ref: string): readonly [Service, ScheduleState] {
  const service = findService(view, ref);
  const state = service.schedule ?? null;
  if (state !== null) return [service, state];
  const why =
    readService(service.spec).schedule === null
      ? "it has no label swarmd.cron"
      : whyNotScheduled(view);
  throw rpcError("failed_precondition", `service ${service.spec.Name} has no schedule: ${why}`);
}

/** Changes a service on a schedule. `fieldsOf` sees its newest state, and may refuse. */
async function changeScheduled(
  ctx: OperationContext,
  ref: string,
  fieldsOf: (service: Service, state: ScheduleState) => Partial<Service>,
): Promise<void> {
  await againIfStale(async () => {
    const [service, state] = findScheduled(ctx.view, ref);
    await ctx.submit([patchOf("services", service, fieldsOf(service, state))]);
  });
}

async function runCronJob(ctx: OperationContext, args: Ref): Promise<None> {
  await changeScheduled(ctx, args.ref, (service, state) => {
    const { spec } = service;
    const schedule = readService(spec).schedule;
    const isRunning = currentRun(service) !== null;
    const fails = isRunning && failureOfRun(ctx.view, service) !== null;
    if (isRunning && !fails && schedule?.overlap !== "replace") {
      const text = `a run of service ${spec.Name} is in progress: wait until it finishes`;
      throw rpcError("failed_precondition", text);
    }
    // A run that is being retried after a failure ends as failed, and the new run takes its place.
    const end = { failed: true, atMs: ctx.nowMs };
    const before = fails && schedule !== null ? endRun(state, end, schedule.kept) : state;
    return startRun(service, before, ctx.nowMs);
  });
  return {};
}

async function suspendCronJob(
  ctx: OperationContext,
  args: Ref & { readonly suspended: boolean },
): Promise<None> {
  await changeScheduled(ctx, args.ref, (_service, state) => ({
    schedule: suspend(state, args.suspended, ctx.nowMs),
  }));
  return {};
}

export const CRON_OPERATIONS = {
  /** Services on a schedule; `ref`: one service, or empty for all. */
  "cron.list": operation({
    kind: "read",
    access: {
      role: "view",
      on: (asked, args) => (args.ref === "" ? [] : ofService(asked, args)),
      show: (asked, jobs) =>
        jobs
          .filter(({ name }) => sees(asked, name))
          .map(job => ({ ...job, note: shownText(asked, job.note) })),
    },
    run: listCronJobs,
  }),
  /** Starts a run at once. */
  "cron.run": operation({
    kind: "write",
    repeatable: false,
    access: { role: "operate", on: ofService },
    run: runCronJob,
  }),
  "cron.suspend": operation({
    kind: "write",
    repeatable: true,
    access: { role: "operate", on: ofService },
    run: suspendCronJob,
  }),
};
