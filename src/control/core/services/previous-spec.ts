import type { ServiceSpec } from "../../../model/api/service-spec.ts";
import { readService } from "../../../model/service/read-service.ts";
import { isScheduled } from "../../../model/service/schedule-state.ts";
import { sameTasks } from "../../../model/service/spec-equality.ts";
import type { Intent } from "../../../model/service/stopped-spec.ts";
import { sameIntent } from "../../../model/service/stopping.ts";
import type { Service } from "../../../model/state/rows.ts";
import { isWanted } from "../../../model/state/task-state.ts";
import type { StateView } from "../../../model/state/view.ts";
import { DirtyCheck } from "../../../orchestrator/core/dirty.ts";
import { elapsedMs } from "../../../orchestrator/core/elapsed.ts";
import { outcomeOfJob } from "../../../orchestrator/core/job-outcome.ts";
import { updatePolicyOf } from "../../../orchestrator/core/policy.ts";
import { isPausedBySuccess } from "./single-runs.ts";

type PreviousSpec = Pick<Service, "previousSpec" | "previousSpecVersion" | "wasStopped">;

/** The state, and the leader's time. */
interface Moment {
  readonly view: StateView;
  readonly nowMs: number;
}

/**
 * The spec to which a rollback returns after an update to `next`. As in swarm mode this is the current
 * spec, even if the update changes nothing: image updaters compare both, and roll back after an error.
 * Unlike in swarm mode, the existing previous spec stays if the current spec has never worked.
 */
export function previousSpecAfter(service: Service, next: Intent, moment: Moment): PreviousSpec {
  const { previousSpec, previousSpecVersion, wasStopped = false } = service;
  if (previousSpec !== null && !hasWorked(service, previousSpec, next, moment)) {
    return { previousSpec, previousSpecVersion, wasStopped };
  }
  return asPrevious(service);
}

export function asPrevious({ spec, specVersion, isStopped = false }: Service): PreviousSpec {
  return { previousSpec: spec, previousSpecVersion: specVersion, wasStopped: isStopped };
}

/** Whether the present version has worked. Until its update has completed, it has not. */
function hasWorked(
  service: Service,
  previous: ServiceSpec,
  next: Intent,
  { view, nowMs }: Moment,
): boolean {
  if (readService(service.spec).isJob) {
    const outcome = outcomeOfJob(view, service, nowMs);
    // A run continues through an update that changes nothing, and may still fail.
    const continues = outcome === "running" && !isScheduled(service) && sameIntent(service, next);
    return outcome !== "failed" && !continues;
  }
  const state = service.updateStatus?.state;
  // An unfinished update counts only if it paused because its tasks exited with 0.
  if (state === "updating" || state === "paused") return isPausedBySuccess(view, service, nowMs);
  const { monitorMs, failureAction } = updatePolicyOf(service);
  const isRolledBack = state !== undefined && state !== "completed";
  const hasPassedUpdate = state === "completed" && failureAction !== "continue";
  if (isRolledBack || hasPassedUpdate || sameTasks(previous, service.spec)) return true;
  // The status proves nothing: the update ignores failures, was resumed, or has replaced no task. So look
  // for a task of the current spec that has outlasted the monitor period.
  const check = new DirtyCheck(view, service);
  return view
    .tasksOfService(service.id)
    .some(
      task =>
        task.status.state === "running" &&
        isWanted(task.desiredState) &&
        !check.isDirty(task) &&
        elapsedMs(nowMs, task.runningSinceMs) >= monitorMs,
    );
}
