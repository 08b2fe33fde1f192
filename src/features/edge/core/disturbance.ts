import { servicesOfStack } from "../../../control/core/lookup.ts";
import { readService } from "../../../model/service/read-service.ts";
import { isScheduled } from "../../../model/service/schedule-state.ts";
import { isUnder } from "../../../model/state/conditions.ts";
import type { Service, Task } from "../../../model/state/rows.ts";
import { isSilent } from "../../../model/state/serving.ts";
import { stackOf } from "../../../model/state/stack-names.ts";
import { isTerminal, isWanted } from "../../../model/state/task-state.ts";
import type { StateView } from "../../../model/state/view.ts";

/**
 * Whether something other than a new version may make the sites of this stack fail now, so that errors
 * must not roll a release back. That is so if a host with one of the stack's tasks is silent or
 * unhealthy, or if another service of the stack is still starting or migrating.
 */
export function isDisturbed(view: StateView, service: Service): boolean {
  return neighboursOf(view, service).some(other =>
    view.tasksOfService(other.id).some(task => {
      if (isTerminal(task.status.state) || !isWanted(task.desiredState)) return false;
      if (isOnTroubledHost(view, task)) return true;
      // On a healthy host, neither the service's own tasks nor scheduled runs count.
      if (other.id === service.id || isScheduled(other)) return false;
      // A task that keeps failing, or that waits for its own site check, does not count as a disturbance.
      const awaitsSiteCheck = Boolean(task.awaitedAnswers?.length) && task.status.pid > 0;
      if (task.fastFailures || awaitsSiteCheck) return false;
      // The task is still starting, or it is a running job, such as a migration.
      return task.status.state !== "running" || readService(other.spec).isJob;
    }),
  );
}

/**
 * When a task of the stack last started, or its host last recovered. Earlier errors may only mean that
 * the task was missing.
 */
export function lastStartMs(view: StateView, service: Service): number {
  return neighboursOf(view, service)
    .filter(neighbour => !readService(neighbour.spec).isJob && !isScheduled(neighbour))
    .flatMap(({ id }) => view.tasksOfService(id))
    .reduce((ms, task) => {
      const node = isTerminal(task.status.state) ? undefined : view.table("nodes").get(task.nodeId);
      return Math.max(ms, task.runningSinceMs, node?.troubledUntilMs ?? 0);
    }, 0);
}

/** All services of the service's stack, including itself. */
function neighboursOf(view: StateView, { spec }: Service): readonly Service[] {
  return servicesOfStack(view, stackOf(spec.Labels));
}

/** Whether the host is not connected, or has a fault for which its traffic goes to other hosts. */
function isOnTroubledHost(view: StateView, { nodeId }: Task): boolean {
  return isSilent(view.table("nodes").get(nodeId)?.status.state) || isUnder(view, nodeId, "divert");
}
