import { SwarmError } from "../../../base/errors.ts";
import { servicesOfStack } from "../../../control/core/lookup.ts";
import { declaredRole } from "../../../model/service/role.ts";
import { type Change, MAX_CHANGES_PER_TRANSACTION, patchOf } from "../../../model/state/change.ts";
import type { Task } from "../../../model/state/rows.ts";
import { compareTaskStates } from "../../../model/state/task-state.ts";
import type { StateView } from "../../../model/state/view.ts";
import { runsOfStep } from "../../../orchestrator/core/stop-order.ts";

/*
 * Makes changes of a stack wait for its running jobs. A migration that is stopped half-way does more harm
 * than a late deployment. Every change waits, because a restart of the database stops a migration too.
 */

export function runningJobs(view: StateView, stack: string): readonly string[] {
  return servicesOfStack(view, stack)
    .filter(service => runsOfStep(view, service).length > 0)
    .map(({ spec }) => spec.Name);
}

/** What a plan says of the jobs for which its operation would wait. */
export function jobWarnings(view: StateView, stack: string): readonly string[] {
  return runningJobs(view, stack).map(job => `job ${job} is still running, and must end first`);
}

/** Whether the task waits for a node, or for the end of its restart delay. */
function isAboutToStart({ desiredState, status }: Task): boolean {
  if (desiredState === "ready") return true;
  return desiredState === "complete" && compareTaskStates(status.state, "assigned") < 0;
}

/**
 * Returns the changes, protected against running jobs. While a job runs, this throws `job-running`, and
 * clients retry later. Otherwise it adds an empty patch for each task of a job that is about to start, as
 * many as fit. A patch checks the task's version, so if the task starts during the commit, either its
 * start or this transaction fails.
 */
export function guardedAgainstJobs(
  view: StateView,
  stack: string,
  changes: readonly Change[],
): readonly Change[] {
  const [job] = runningJobs(view, stack);
  if (job === undefined) {
    const guards = servicesOfStack(view, stack)
      .filter(({ spec }) => declaredRole(spec) === "step")
      .flatMap(({ id }) => view.tasksOfService(id).filter(isAboutToStart))
      .slice(0, Math.max(0, MAX_CHANGES_PER_TRANSACTION - changes.length))
      .map(task => patchOf("tasks", task, {}));
    return [...guards, ...changes];
  }
  throw new SwarmError(
    "failed_precondition",
    `job ${job} is still running: try again when it has ended, or add --interrupt-jobs`,
    { refusal: "job-running" },
  );
}
