import { sameTasks } from "../../src/model/service/spec-equality.ts";
import type { RowEvent } from "../../src/model/state/change.ts";
import type { Service, Task } from "../../src/model/state/rows.ts";
import { isWanted } from "../../src/model/state/task-state.ts";
import { type StateView, specOfTask } from "../../src/model/state/view.ts";

/**
 * Returns a task that takes a new version to a second slot during its canary phase or while its update is
 * paused, or an empty string.
 */
export function spreadTooEarly(view: StateView, events: readonly RowEvent[]): string {
  for (const { table, before, after: task } of events) {
    if (table !== "tasks" || before !== null || task === null) continue;
    const service = view.table("services").get(task.serviceId);
    if (service === undefined || service.startWait || !isHeld(service)) continue;
    // The hold may begin in this commit, after the task was planned.
    const change = events.find(one => one.table === "services" && one.id === service.id);
    if (change?.table === "services" && !(change.before && isHeld(change.before))) continue;
    const isNew = (one: Task): boolean =>
      sameTasks(specOfTask(view, one)?.spec ?? {}, service.spec);
    if (!isNew(task) || sameTasks(service.previousSpec ?? service.spec, service.spec)) continue;
    const others = view.tasksOfService(service.id).filter(one => one.id !== task.id && isNew(one));
    if (others.some(({ slot }) => slot === task.slot)) continue;
    const isFirstCanary =
      service.updateStatus?.isOnTrial === true && !others.some(one => isWanted(one.desiredState));
    if (!isFirstCanary)
      return `task ${task.id} of ${task.serviceName}: ${service.updateStatus?.message}`;
  }
  return "";
}

function isHeld({ updateStatus }: Service): boolean {
  return updateStatus?.state === "paused" || updateStatus?.isOnTrial === true;
}
