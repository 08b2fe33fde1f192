import { lookupBy } from "../../base/lookups.ts";
import type { Task } from "../state/rows.ts";

/**
 * Stateful services. A task takes over the identity of its slot: host name, addresses and volumes.
 * At most one task of a slot runs at any time.
 */

/** The owner of a task's addresses: the slot of a stateful service, else the task. */
export function addressOwner(task: Pick<Task, "id" | "serviceId" | "slot" | "stateful">): string {
  return task.stateful === true ? `${task.serviceId}.${task.slot}` : task.id;
}

const inSlot = lookupBy(({ slot }: Task) => slot);

/** The other tasks in the slot of this task. */
export function slotMates(task: Task, ofService: readonly Task[]): readonly Task[] {
  return inSlot(ofService, task.slot).filter(({ id }) => id !== task.id);
}
