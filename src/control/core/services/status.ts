import { skipsRun } from "../../../model/service/code.ts";
import { readService } from "../../../model/service/read-service.ts";
import { isScheduled } from "../../../model/service/schedule-state.ts";
import {
  fixedReplicas,
  type ServiceStatus,
  TaskCounts,
} from "../../../model/service/task-counts.ts";
import type { Service, Task } from "../../../model/state/rows.ts";
import { isSilent } from "../../../model/state/serving.ts";
import { isWanted } from "../../../model/state/task-state.ts";
import type { StateView } from "../../../model/state/view.ts";

export function isJob(service: Service): boolean {
  return readService(service.spec).isJob || isScheduled(service);
}

/** Whether the scheduler has found no node for the task. */
export function isStuck({ desiredState, status }: Task): boolean {
  return isWanted(desiredState) && status.state === "pending" && status.err !== "";
}

/**
 * Docker's `ServiceStatus` (SwarmKit controlapi ListServiceStatuses). Its running tasks are those
 * that take connections.
 */
export function serviceStatus(view: StateView, service: Service): ServiceStatus {
  const job = isJob(service);
  const counts = new TaskCounts();
  for (const task of view.tasksOfService(service.id)) {
    if (task.isSpare || (job && task.jobIteration !== service.jobIteration)) continue;
    counts.add(task, isSilent(view.table("nodes").get(task.nodeId)?.status.state));
  }
  const { ready: running, notReady, completed, wanted } = counts;
  const { mode, concurrent, completions } = readService(service.spec);
  // Docker counts the tasks of a job even after they have completed.
  const desired = mode === "replicated-job" ? concurrent : (fixedReplicas(service) ?? wanted);
  const done = skipsRun(service) ? completions : completed;
  return { running, notReady, desired, completed: job ? done : 0 };
}
