import type { Task } from "../state/rows.ts";
import { type StateView, specOfTask } from "../state/view.ts";
import { bucketOf } from "./backups.ts";
import { isKept, namesOfSlot, withCompanions } from "./users.ts";

/** Whether the task must not run, because another cluster has continued with the data of its volumes. */
export function hasReplacedData(view: StateView, task: Task): boolean {
  const spec = bucketOf(view)?.replacedAtMs ? specOfTask(view, task)?.spec : undefined;
  if (spec === undefined) return false;
  return withCompanions(view, { id: task.serviceId, spec })
    .flatMap(service => namesOfSlot(service, task.slot))
    .some(name => isKept(view, name));
}
