import type { Service, Task } from "../state/rows.ts";
import { isServing } from "../state/serving.ts";
import { type StateView, specOfTask } from "../state/view.ts";
import { sameTasks } from "./spec-equality.ts";

/**
 * A restart of a service that keeps its containers is an update to the same spec. Its version is recorded in
 * `restartedInVersion`, and the update replaces all earlier tasks.
 */

/** Whether the service was restarted after this version. Not while the restart waits (`withRunningSpec`). */
export function precedesRestart(
  { restartedInVersion = 0, specVersion }: Service,
  version: number,
): boolean {
  return version < restartedInVersion && restartedInVersion <= specVersion;
}

/** Whether an update replaces the task wherever it runs: it has another definition, or precedes a restart. */
export function isOutdated(view: StateView, service: Service, task: Task): boolean {
  const { spec = service.spec } = specOfTask(view, task) ?? {};
  return precedesRestart(service, task.specVersion) || !sameTasks(spec, service.spec, task.slot);
}

/** The outdated tasks of the service that still work. */
export function oldServers(view: StateView, service: Service): readonly Task[] {
  return view
    .tasksOfService(service.id)
    .filter(task => isServing(view, task) && isOutdated(view, service, task));
}
