import { sameTasks } from "../../model/service/spec-equality.ts";
import { withStateOf } from "../../model/service/stopping.ts";
import { fallbackOf, releasesOf } from "../../model/state/releases.ts";
import type { Service, Task } from "../../model/state/rows.ts";
import { isFit } from "../../model/state/serving.ts";
import { stackOf } from "../../model/state/stack-names.ts";
import { isTerminal, isWanted } from "../../model/state/task-state.ts";
import { type StateView, specOfTask } from "../../model/state/view.ts";
import { writableKeptVolumes } from "../../model/volumes/users.ts";

/**
 * A new version may convert its data before it serves, and the old version may then be unable to read it.
 * From outside, that looks like a broken program. So a deadline only reports such a task, and never stops it.
 */

/** Whether a migration may explain why the task has not opened its ports, or its site does not answer. */
export function mayAwaitMigration(view: StateView, { spec }: Service, task: Task): boolean {
  const isGated = task.awaitedPorts !== undefined || task.awaitedAnswers !== undefined;
  if (!isGated || !isAlive(task)) return false;
  return writableKeptVolumes(view, spec).length > 0 || mayBeMigrating(view, stackOf(spec.Labels));
}

/** Whether the release that is being deployed runs a new version of a service on a kept volume. */
export function mayBeMigrating(view: StateView, stack: string): boolean {
  const releases = releasesOf(view, stack);
  if (releases.at(-1)?.state !== "deploying") return false;
  return (fallbackOf(releases)?.services ?? []).some(proven => {
    const service = view.serviceByName(proven.Name);
    if (service === undefined || writableKeptVolumes(view, service.spec).length === 0) return false;
    return view.tasksOfService(service.id).some(task => {
      const spec = specOfTask(view, task)?.spec ?? proven;
      return isAlive(task) && !sameTasks(spec, withStateOf(proven, spec));
    });
  });
}

/** Its process runs, and has not failed a health check. */
function isAlive({ status, desiredState }: Task): boolean {
  return status.pid > 0 && isFit(status) && isWanted(desiredState) && !isTerminal(status.state);
}
