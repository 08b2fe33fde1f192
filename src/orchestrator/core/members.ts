import { replicasOf } from "../../model/service/replicas.ts";
import type { Task } from "../../model/state/rows.ts";
import { isServing } from "../../model/state/serving.ts";
import { compareTaskStates } from "../../model/state/task-state.ts";
import type { StateView } from "../../model/state/view.ts";
import { type ServiceDraft, type Slot, wantedOf } from "./draft.ts";
import { isEnding, isUp, keepsTasks, nodeOf } from "./nodes.ts";
import { hasStoppedContainers, MAX_NEW_TASKS_PER_PLAN } from "./replicated.ts";
import { createInSlot, planRestarts } from "./restart.ts";
import { isExhausted } from "./restart-policy.ts";
import { homeOf } from "./slot-home.ts";

/**
 * The rules for stateful services, whose replicas ("members") have a fixed identity and their own volumes.
 * They are removed and updated one at a time, from the highest slot down.
 */

/**
 * Plans the replicas of a stateful service: exactly the slots 1 to N. Removes extra ones one after
 * another, starting with the highest. Returns the slots that stay, because only they are updated.
 */
export function planMembers(draft: ServiceDraft): ReadonlySet<string> {
  const replicas = replicasOf(draft.service);
  let created = 0;
  for (let slot = 1; slot <= replicas && created < MAX_NEW_TASKS_PER_PLAN; slot += 1) {
    const key = String(slot);
    planRestarts(draft, key, "running");
    const present = draft.slot(key);
    const isFilled = wantedOf(present).length > 0;
    if (isFilled || (present !== undefined && isExhausted(draft, present))) continue;
    createInSlot(draft, { slot, nodeId: "" }, 0, "running");
    created += 1;
  }
  // After `compose stop`, the tasks are shut down instead of removed, so that their containers stay.
  const end = hasStoppedContainers(draft) ? "shutdown" : "remove";
  for (const task of removableNow(draft.view, extraTasks(draft))) draft.setDesired(task, end);
  const staying = draft.slots().filter(({ slot }) => slot <= replicas);
  return new Set(staying.map(({ key }) => key));
}

function extraTasks({ view, service }: ServiceDraft): readonly Task[] {
  const replicas = replicasOf(service);
  return view.tasksOfService(service.id).filter(({ slot }) => slot > replicas);
}

/** Whether a replica above the wanted number may still run. */
export function isScalingDown(draft: ServiceDraft): boolean {
  return extraTasks(draft).some(task => isEnding(draft.view, { ...task, desiredState: "remove" }));
}

/**
 * Returns those of the tasks that may be removed now. Started tasks are removed from the highest slot down,
 * each slot only after the containers of the slot above have ended. Tasks that have not started are removed
 * at once, because they could otherwise still start and write to volumes that are no longer tracked.
 */
export function removableNow(view: StateView, tasks: readonly Task[]): readonly Task[] {
  const removable = tasks.filter(task => !hasStarted(task));
  const started = tasks.filter(hasStarted);
  const slots = [...Map.groupBy(started, ({ slot }) => slot)].sort(([a], [b]) => b - a);
  for (const [, own] of slots) {
    removable.push(...own);
    if (own.some(task => isEnding(view, { ...task, desiredState: "remove" }))) break;
  }
  return removable;
}

function hasStarted({ status }: Task): boolean {
  return compareTaskStates(status.state, "starting") >= 0;
}

/**
 * Which of the `dirty` slots, those that still have the old spec, an update replaces now. There are three
 * kinds, and within a kind the highest slot comes first:
 * - Broken replicas, which do not run, are all replaced at once, because the others may need them.
 * - Replicas that run but are not ready are replaced one by one, while no other replica is starting.
 * - A ready replica is replaced only while all are ready and the parallelism allows it (`freeCapacity`).
 */
export function nextToUpdate(
  draft: ServiceDraft,
  dirty: readonly Slot[],
  freeCapacity: number,
): readonly Slot[] {
  const { view } = draft;
  const isReady = (slot: Slot): boolean => wantedOf(slot).some(task => isServing(view, task));
  const broken = dirty.filter(slot => !wantedOf(slot).some(task => isUp(view, task)));
  const slots = draft.slots();
  const unready = dirty.filter(slot => !broken.includes(slot) && !isReady(slot));
  if (unready.length > 0) {
    const isBusy = slots.some(slot => isStarting(draft, slot));
    return isBusy ? broken : [...broken, ...unready.slice(-1)];
  }
  return freeCapacity > 0 && slots.every(isReady) ? dirty.slice(-1) : broken;
}

/** Whether a new task of the slot will run soon. False if the slot waits for a down or drained node. */
function isStarting(draft: ServiceDraft, slot: Slot): boolean {
  const home = nodeOf(draft.view, homeOf(draft, slot.slot));
  if (home !== undefined && !keepsTasks(home)) return false;
  const wanted = wantedOf(slot);
  return wanted.length === 0 || wanted.some(task => !isUp(draft.view, task));
}
