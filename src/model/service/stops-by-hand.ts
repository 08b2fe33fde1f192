import type { Task } from "../state/rows.ts";
import { compareByAge } from "../state/task-age.ts";
import { isWanted } from "../state/task-state.ts";
import type { StateView } from "../state/view.ts";

/** The replicas that a user has stopped with `docker stop` (docs/design/containers.md). */

/** The last task of each such replica. It may have ended since. */
export function stopsByHand(view: StateView, serviceId: string): readonly Task[] {
  const tasks = view.tasksOfService(serviceId);
  if (!tasks.some(({ status }) => status.isStoppedByHand)) return [];
  const last = new Map(tasks.toSorted(compareByAge).map(task => [task.slot || task.nodeId, task]));
  return [...last.values()].filter(
    ({ status, desiredState }) => status.isStoppedByHand && desiredState !== "remove",
  );
}

/** Whether the service has such a replica, and no other that is to run. */
export function isWhollyStopped(view: StateView, serviceId: string): boolean {
  const isToRun = (task: Task): boolean =>
    isWanted(task.desiredState) && !task.status.isStoppedByHand;
  return stopsByHand(view, serviceId).length > 0 && !view.tasksOfService(serviceId).some(isToRun);
}
