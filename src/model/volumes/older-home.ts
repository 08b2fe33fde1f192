import { isIn } from "../../base/lookups.ts";
import type { Task } from "../state/rows.ts";
import type { Standby } from "../state/standby-rows.ts";
import { type StateView, specOfTask } from "../state/view.ts";
import { namesOfSlot, withCompanions } from "./users.ts";

/** A home has gone back behind its standby. If it took writes, either choice of data would lose some. */

export function awaitsChoice(row: Standby | null): boolean {
  return Boolean(row?.isHomeEmpty && row.isHomeOlder && row.copy && !row.copy.isDetached);
}

/** The volume for which the task must not run on the node, until a user has chosen its data. */
export function olderVolumeOf(view: StateView, task: Task, nodeId: string): string | undefined {
  const rows = view
    .table("standbys")
    .unordered()
    .filter(row => awaitsChoice(row) && row.homeId === nodeId);
  const spec = rows.length > 0 ? specOfTask(view, task)?.spec : undefined;
  if (spec === undefined) return undefined;
  return withCompanions(view, { id: task.serviceId, spec })
    .flatMap(service => namesOfSlot(service, task.slot))
    .find(name => rows.some(({ names }) => isIn(names, name)));
}
