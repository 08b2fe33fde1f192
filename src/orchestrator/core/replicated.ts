import { readService } from "../../model/service/read-service.ts";
import { replicasOf } from "../../model/service/replicas.ts";
import { isStopped } from "../../model/service/stopping.ts";
import type { StateView } from "../../model/state/view.ts";
import { type ServiceDraft, type Slot, wantedOf } from "./draft.ts";
import { isGone, isUp, nodeOf } from "./nodes.ts";
import { createInSlot, planRestarts } from "./restart.ts";
import { isExhausted } from "./restart-policy.ts";

/** The limit of new tasks in one plan. The next plan continues when these are stored. */
export const MAX_NEW_TASKS_PER_PLAN = 2000;

/** Restarts ended tasks, and adjusts the number of slots to the number of replicas. */
export function planReplicas(draft: ServiceDraft): void {
  if (hasStoppedContainers(draft)) {
    for (const task of draft.slots().flatMap(wantedOf)) draft.setDesired(task, "shutdown");
    return;
  }
  for (const { key } of draft.slots()) planRestarts(draft, key, "running");
  const occupied: Slot[] = [];
  const dead: Slot[] = [];
  for (const slot of draft.slots()) {
    if (wantedOf(slot).length > 0 || isExhausted(draft, slot)) occupied.push(slot);
    else dead.push(slot);
  }
  const replicas = replicasOf(draft.service);
  const stopped = readService(draft.service.spec).keepsContainer ? dead : [];
  const refilled = fillSlots(draft, { occupied, stopped }, replicas - occupied.length);
  for (const slot of dead) if (!refilled.has(slot.slot)) removeSlot(draft, slot);
  if (occupied.length > replicas) removeExtra(draft, occupied, replicas);
}

/** Whether `compose stop` has stopped the service. Its ended tasks stay, because they have the containers. */
export function hasStoppedContainers({ service }: ServiceDraft): boolean {
  return isStopped(service) && readService(service.spec).keepsContainer;
}

/**
 * Creates the missing tasks: first in slots with stopped containers, then in the lowest free slots.
 * Returns the numbers of the filled slots.
 */
function fillSlots(
  draft: ServiceDraft,
  { occupied, stopped }: Readonly<Record<"occupied" | "stopped", readonly Slot[]>>,
  missing: number,
): Set<number> {
  const taken = new Set(occupied.map(slot => slot.slot));
  const count = Math.max(0, Math.min(missing, MAX_NEW_TASKS_PER_PLAN));
  const filled = new Set(stopped.slice(0, count).map(({ slot }) => slot));
  for (let slot = 1; filled.size < count; slot++) if (!taken.has(slot)) filled.add(slot);
  for (const slot of filled) createInSlot(draft, { slot, nodeId: "" }, 0, "running");
  return filled;
}

/** Removes all tasks of a slot, also old ones, because the service was scaled down. */
export function removeSlot(draft: ServiceDraft, slot: Slot): void {
  for (const task of slot.tasks) draft.setDesired(task, "remove");
}

function removeExtra(draft: ServiceDraft, occupied: readonly Slot[], replicas: number): void {
  for (const slot of inOrderOfKeeping(draft, occupied).slice(replicas)) removeSlot(draft, slot);
}

/** The node of the slot's only live task. Null if there are none or several, or if the node is gone. */
function nodeOfSlot(view: StateView, slot: Slot): string | null {
  const wanted = wantedOf(slot);
  const nodeId = wanted.length === 1 ? (wanted[0]?.nodeId ?? null) : null;
  return isGone(nodeOf(view, nodeId)) ? null : nodeId;
}

/**
 * Sorts slots by which to keep first: the first replica on every node, then the second, and so on. Ties
 * go to running slots, then to lower numbers. So scaling down thins out the fullest nodes (SwarmKit
 * replicated/services.go). Slots on no node, on several or on a lost one come last.
 */
function inOrderOfKeeping({ view }: ServiceDraft, slots: readonly Slot[]): Slot[] {
  const isRunning = (slot: Slot): boolean => wantedOf(slot).some(task => isUp(view, task));
  const byState = [...slots].sort(
    (a, b) => Number(isRunning(b)) - Number(isRunning(a)) || a.slot - b.slot,
  );
  const copies = new Map<string, number>();
  const ranked = byState.map(slot => {
    const node = nodeOfSlot(view, slot);
    if (node === null) return { slot, rank: Number.MAX_SAFE_INTEGER };
    const rank = (copies.get(node) ?? 0) + 1;
    copies.set(node, rank);
    return { slot, rank };
  });
  return ranked.sort((a, b) => a.rank - b.rank).map(({ slot }) => slot);
}
