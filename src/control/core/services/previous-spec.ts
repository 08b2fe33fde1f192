import type { ServiceSpec } from "../../../model/api/service-spec.ts";
import { readService } from "../../../model/service/read-service.ts";
import { sameService, sameTasks } from "../../../model/service/spec-equality.ts";
import type { Service } from "../../../model/state/rows.ts";
import { isWanted } from "../../../model/state/task-state.ts";
import type { StateView } from "../../../model/state/view.ts";
import { DirtyCheck } from "../../../orchestrator/core/dirty.ts";
import { elapsedMs } from "../../../orchestrator/core/elapsed.ts";
import { outcomeOfJob } from "../../../orchestrator/core/jobs.ts";
import { updatePolicyOf } from "../../../orchestrator/core/policy.ts";

type PreviousSpec = Pick<Service, "previousSpec" | "previousSpecVersion">;

/** The state, and the leader's time. */
interface Moment {
  readonly view: StateView;
  readonly nowMs: number;
}

/**
 * The spec to which a rollback returns after an update to `next`. As in swarm mode this is the
 * present one, with two exceptions that keep the version before it: the update changes nothing, such
 * as one that resumes a paused update, or the present version has never worked.
 */
export function previousSpecAfter(
  service: Service,
  next: ServiceSpec,
  moment: Moment,
): PreviousSpec {
  const { previousSpec, previousSpecVersion, spec, specVersion } = service;
  if (
    previousSpec !== null &&
    (sameService(spec, next) || !hasWorked(service, previousSpec, moment))
  ) {
    return { previousSpec, previousSpecVersion };
  }
  return { previousSpec: spec, previousSpecVersion: specVersion };
}

/** Whether the present version has worked. Until its update has completed, it has not. */
function hasWorked(service: Service, previous: ServiceSpec, { view, nowMs }: Moment): boolean {
  if (readService(service.spec).isJob) return outcomeOfJob(view, service, nowMs) !== "failed";
  const state = service.updateStatus?.state;
  if (state === "updating" || state === "paused") return false;
  if (state !== undefined || sameTasks(previous, service.spec)) return true;
  // The update was resumed, or has not begun. It gets a status only if it replaces tasks.
  const { monitorMs } = updatePolicyOf(service);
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
