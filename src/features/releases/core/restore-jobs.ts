import { MS_PER_MINUTE } from "../../../base/units.ts";
import { servicesOfStack, visibleServices } from "../../../control/core/lookup.ts";
import type { ServiceSpec } from "../../../model/api/service-spec.ts";
import { databaseDirectories } from "../../../model/service/database-servers.ts";
import { readService } from "../../../model/service/read-service.ts";
import { currentRun } from "../../../model/service/schedule-state.ts";
import { awaitedNames, servicesAfter } from "../../../model/service/start-order.ts";
import type { Change } from "../../../model/state/change.ts";
import { patchOf } from "../../../model/state/change.ts";
import { mayHaveStarted } from "../../../model/state/job-start.ts";
import { EMPTY_PLAN, type Plan, type PlanContext } from "../../../model/state/planner.ts";
import type { Service, Task } from "../../../model/state/rows.ts";
import { stackOf } from "../../../model/state/stack-names.ts";
import { isTerminal, isWanted } from "../../../model/state/task-state.ts";
import type { StateView } from "../../../model/state/view.ts";
import { duration } from "../../../model/text/durations.ts";
import { isInterruptedBy, stopsTasks } from "../../../model/volumes/moves.ts";
import type { Restore } from "../../../model/volumes/project-restores.ts";
import { commandToRepeat, restoreMovesOf } from "../../../model/volumes/project-restores.ts";
import { elapsedMs } from "../../../orchestrator/core/elapsed.ts";
import { patchMove } from "../../../orchestrator/core/move-planner.ts";
import { isEnding, isGone, nodeOf } from "../../../orchestrator/core/nodes.ts";
import { runsOfStep } from "../../../orchestrator/core/stop-order.ts";
import { runningJobs } from "./running-jobs.ts";

/**
 * What the restore of a project does about work in progress. Before the services stop, the restore waits
 * for running jobs (`planJobWait`). While they stop, it ends the remaining runs (`endRuns`) and shortens
 * long grace periods (`planShortGrace`). The planners in restore-planners.ts call these functions.
 */

/**
 * The longest wait for scheduled jobs. There is a limit because one run may follow another without a gap,
 * and the restore discards their writes anyway.
 */
const SCHEDULE_WAIT_MAX_MS = 2 * MS_PER_MINUTE;
/** The shortened grace period, for services that only use the data of other services. */
const CLIENT_GRACE_MS = 30_000;

/** The plan that waits for the project's jobs. Null if the services can stop now. */
export function planJobWait(view: StateView, restore: Restore, nowMs: number): Plan | null {
  const {
    parts: [first],
    stack,
    interruptsJobs,
  } = restore;
  if (interruptsJobs) return null;
  // The first of the restore's moves (`parts`) records what the whole restore waits for.
  const wait = (waitsFor: "job" | "schedule", what: string): Plan => {
    const message = `${what}. To continue at once: ${commandToRepeat(restore)} --interrupt-jobs`;
    const isKnown = first.waitsFor === waitsFor && first.message === message;
    return { ...EMPTY_PLAN, changes: isKnown ? [] : [patchMove(first, { waitsFor, message })] };
  };
  // The restore sets the present data aside, so that it can be undone. A job that is stopped half-way may
  // leave that data unusable, so these jobs are awaited without a limit.
  const oneOff = unfinishedOneOffs(view, stack).find(
    service => runsOfStep(view, service).length > 0,
  );
  const job = runningJobs(view, stack)[0] ?? oneOff?.spec.Name;
  if (job !== undefined) return wait("job", `waits for the end of job ${job}`);
  const leftMs =
    SCHEDULE_WAIT_MAX_MS -
    (first.waitsFor === "schedule" ? elapsedMs(nowMs, first.updatedAtMs) : 0);
  if (leftMs <= 0 || !servicesOfStack(view, stack).some(service => hasHealthyRun(view, service)))
    return null;
  const what = `waits up to ${duration(SCHEDULE_WAIT_MAX_MS)} for the end of scheduled jobs`;
  return { ...wait("schedule", what), wakeAtMs: nowMs + leftMs };
}

/**
 * Whether the service has a scheduled run that is worth waiting for: it has started, and none of its tasks
 * has failed. A failing run probably fails because of the release that the restore undoes.
 */
function hasHealthyRun(view: StateView, service: Service): boolean {
  if (currentRun(service) === null) return false;
  const tasks = view
    .tasksOfService(service.id)
    .filter(task => task.jobIteration === service.jobIteration);
  return (
    tasks.every(({ status }) => status.state !== "failed") &&
    tasks.some(task => mayHaveStarted(task) && !isGone(nodeOf(view, task.nodeId)))
  );
}

/**
 * The unfinished jobs of `compose run`. They must not outlast the restore: they run the current code, and
 * can reach the database without mounting a volume.
 */
function unfinishedOneOffs(view: StateView, stack: string): readonly Service[] {
  const mayRun = ({ desiredState, status }: Task): boolean =>
    isWanted(desiredState) && !isTerminal(status.state);
  return [...visibleServices(view)]
    .filter(({ spec }) => stackOf(spec.Labels) === stack && readService(spec).oneOff !== null)
    .filter(({ id }) => view.tasksOfService(id).some(mayRun));
}

/**
 * Ends scheduled and one-off runs. Without its database, a run would be retried until it met the
 * restored data.
 */
export function endRuns(view: StateView, stack: string): readonly Change[] {
  if (!restoreMovesOf(view, stack).some(stopsTasks)) return [];
  const scheduled = servicesOfStack(view, stack).flatMap(service => {
    const { schedule, jobIteration } = service;
    if (!schedule || currentRun(service) === null) return [];
    // Drop the current run, which is the first. The new iteration makes its tasks obsolete.
    const runs = schedule.runs.slice(1);
    return patchOf("services", service, {
      schedule: { ...schedule, runs },
      jobIteration: jobIteration + 1,
    });
  });
  const oneOffs = unfinishedOneOffs(view, stack).map(service =>
    patchOf("services", service, { pendingDelete: true }),
  );
  return [...scheduled, ...oneOffs];
}

/**
 * Cuts long grace periods short. A queue worker would delay the restore by its whole grace period, to
 * finish work that is discarded. A database keeps its period, so that the data that is set aside is
 * intact.
 */
export function planShortGrace(view: StateView, stack: string, { nowMs }: PlanContext): Plan {
  const moves = restoreMovesOf(view, stack).filter(stopsTasks);
  if (moves.length === 0) return EMPTY_PLAN;
  const ending = servicesOfStack(view, stack).flatMap(({ id, spec, updatedAtMs }) =>
    view
      .tasksOfService(id)
      .filter(task => isEnding(view, task) && !task.isGraceOver)
      .filter(task => {
        const usesRestoredVolume = moves.some(move => isInterruptedBy(view, task, move));
        const hasNoData = !usesRestoredVolume && !hasOwnData(spec);
        return isOnlyDependent(view, { id, spec }) || hasNoData;
      })
      .map(task => ({ task, leftMs: CLIENT_GRACE_MS - elapsedMs(nowMs, updatedAtMs) })),
  );
  const changes = ending
    .filter(({ leftMs }) => leftMs <= 0)
    .map(({ task }) => patchOf("tasks", task, { isGraceOver: true }));
  const later = ending.filter(({ leftMs }) => leftMs > 0).map(({ leftMs }) => nowMs + leftMs);
  return { ...EMPTY_PLAN, changes, ...(later.length > 0 && { wakeAtMs: Math.min(...later) }) };
}

/** Whether the service has a writable mount. If the restore keeps that data, it needs the time to save it. */
function hasOwnData(spec: ServiceSpec): boolean {
  return readService(spec).mounts.some(({ Source, ReadOnly }) => Source && !ReadOnly);
}

/**
 * Whether the service depends on others and none depends on it, such as a queue worker. Its state is
 * assumed to be in those others, so it has nothing to save when it stops.
 */
function isOnlyDependent(view: StateView, service: Pick<Service, "id" | "spec">): boolean {
  if (databaseDirectories(service.spec).length > 0) return false;
  return awaitedNames(service.spec).length > 0 && servicesAfter(view, service).length === 0;
}
