import { readService } from "../../model/service/read-service.ts";
import { replicasOf } from "../../model/service/replicas.ts";
import { isScheduled } from "../../model/service/schedule-state.ts";
import type { Change } from "../../model/state/change.ts";
import type { Service } from "../../model/state/rows.ts";
import { compareTaskStates, isTerminal, isWanted } from "../../model/state/task-state.ts";
import type { StateView } from "../../model/state/view.ts";
import { sharedIdentities, type TaskPart } from "./identity-check.ts";
import { mayComeBack, nodeOf } from "./nodes.ts";
import { preparesFirst } from "./policy.ts";
import { withRunningSpec } from "./start-order-planner.ts";

/** The number of live tasks in a slot before and after the plan. */
interface Count {
  before: number;
  after: number;
  /**
   * The slot may have two live tasks: one is being moved to another node, or a successor is being prepared
   * while its predecessor still runs.
   */
  hasPair: boolean;
}

/**
 * Returns the faults of a plan; none if it may be submitted. It checks the resulting state against
 * invariants, independently of the planners: for example, that no state of a task goes back, and that no slot
 * gets too many live tasks. A task is *live* if it should run and its node is not down.
 */
export function checkPlan(view: StateView, changes: readonly Change[]): string[] {
  const faults: string[] = [];
  // The ids of the services in which the plan creates or starts a task.
  const touched = new Set<string>();
  // The changed tasks as the plan leaves them, with null for deleted ones. `checkChange` fills it.
  const after = new Map<string, TaskPart | null>();
  for (const change of changes) {
    const fault = checkChange(view, change, after);
    if (fault !== null) faults.push(fault);
    if (change.op === "create" && change.table === "tasks") touched.add(change.row.serviceId);
    if (
      change.op === "patch" &&
      change.table === "tasks" &&
      change.fields.desiredState === "running"
    ) {
      touched.add(after.get(change.id)?.serviceId ?? "");
    }
  }
  for (const serviceId of touched) {
    const service = serviceAfter(view, serviceId, changes);
    if (service !== undefined) faults.push(...checkService(view, service, after));
  }
  return faults;
}

/**
 * The service after the changes, with the spec that its tasks run. A rollback changes the spec together
 * with the tasks, and an update that waits for other services leaves the old spec in force.
 */
function serviceAfter(
  view: StateView,
  serviceId: string,
  changes: readonly Change[],
): Service | undefined {
  const service = view.table("services").get(serviceId);
  for (const change of changes) {
    if (change.op !== "patch" || change.table !== "services" || change.id !== serviceId) continue;
    if (service !== undefined && change.fields.spec !== undefined)
      return withRunningSpec(view, { ...service, ...change.fields });
  }
  return service && withRunningSpec(view, service);
}

/** Returns the fault of one change, or null. Also records the changed task in `after`. */
function checkChange(
  view: StateView,
  change: Change,
  after: Map<string, TaskPart | null>,
): string | null {
  if (change.op === "taskStatus") {
    return checkTaskUpdate(view, after, change.id, { status: change.status });
  }
  if (change.table !== "tasks") return null;
  if (change.op === "delete") {
    const task = current(view, after, change.id);
    after.set(change.id, null);
    const alive = task !== null && isWanted(task.desiredState) && !isTerminal(task.status.state);
    return alive ? `task ${change.id} is deleted alive` : null;
  }
  if (change.op === "patch") return checkTaskUpdate(view, after, change.id, change.fields);
  if (change.op === "update") return checkTaskUpdate(view, after, change.row.id, change.row);
  after.set(change.row.id, change.row);
  return checkCreate(view, change.row);
}

function current(
  view: StateView,
  after: ReadonlyMap<string, TaskPart | null>,
  id: string,
): TaskPart | null {
  const planned = after.get(id);
  return planned === undefined ? (view.table("tasks").get(id) ?? null) : planned;
}

function checkTaskUpdate(
  view: StateView,
  after: Map<string, TaskPart | null>,
  id: string,
  fields: Partial<TaskPart>,
): string | null {
  const task = current(view, after, id);
  if (task === null) return null;
  const next = { ...task, ...fields, id };
  after.set(id, next);
  if (compareTaskStates(next.desiredState, task.desiredState) < 0) {
    return `task ${id}: desired state goes back from ${task.desiredState} to ${next.desiredState}`;
  }
  if (compareTaskStates(next.status.state, task.status.state) < 0) {
    return `task ${id}: state goes back from ${task.status.state} to ${next.status.state}`;
  }
  if (task.nodeId !== "" && next.nodeId !== task.nodeId) return `task ${id} moves to another node`;
  return task.nodeId === next.nodeId ? null : checkCompanion(view, next);
}

function checkCreate(view: StateView, task: TaskPart): string | null {
  if (view.table("tasks").get(task.id) !== undefined) return `task ${task.id} is created twice`;
  const service = view.table("services").get(task.serviceId);
  if (task.serviceId === "") return null;
  if (service === undefined) return `task ${task.id} is created for no service`;
  if (service.pendingDelete) return `task ${task.id} is created for a service on its way out`;
  return checkCompanion(view, task);
}

/** A companion (a sidecar's task) starts only while its main task has not ended, and on the same node. */
function checkCompanion(view: StateView, { id, nodeId, mainTaskId }: TaskPart): string | null {
  if (mainTaskId === undefined) return null;
  const main = view.table("tasks").get(mainTaskId);
  if (main === undefined || isTerminal(main.status.state)) {
    return `task ${id} is a companion of ${mainTaskId}, which does not run`;
  }
  const isApart = nodeId !== "" && nodeId !== main.nodeId;
  return isApart ? `task ${id} is on another node than its main task ${mainTaskId}` : null;
}

/**
 * A slot has at most as many live tasks as the update order allows, and there are at most as many
 * slots as replicas.
 */
function checkService(
  view: StateView,
  service: Service,
  after: ReadonlyMap<string, TaskPart | null>,
): string[] {
  const { id: serviceId } = service;
  const counts = countSlots(view, service, after);
  const { mode, main, stateful, startsFirst } = readService(service.spec);
  const replicas = replicasOf(service);
  const faults = [...sharedIdentities(view, service, after)];
  let slotsBefore = 0;
  let slotsAfter = 0;
  for (const [slot, count] of counts) {
    // After a scale-down, the extra replicas of a stateful service are removed one after another. So a slot
    // above the wanted number is no fault, as long as the plan adds no task to it.
    const isLeaving = stateful && Number(slot) > replicas && count.after <= count.before;
    if (isLeaving) continue;
    if (count.before > 0) slotsBefore += 1;
    if (count.after > 0) slotsAfter += 1;
    const allowed = stateful || startsFirst || count.hasPair ? 2 : 1;
    if (count.after > Math.max(allowed, count.before)) {
      faults.push(`slot ${slot} of service ${serviceId} gets ${count.after} live tasks`);
    }
  }
  const isFixed = mode === "replicated" && !isScheduled(service) && main === null;
  if (isFixed && slotsAfter > Math.max(slotsBefore, replicas)) {
    faults.push(`service ${serviceId} gets ${slotsAfter} live slots, ${replicas} are wanted`);
  }
  return faults;
}

function countSlots(
  view: StateView,
  service: Service,
  after: ReadonlyMap<string, TaskPart | null>,
): Map<string, Count> {
  const slots = new Map<string, Count>();
  const { isGlobal, main } = readService(service.spec);
  // A task whose node is down does not count, because it stays wanted until its replacement has a node. Nor
  // do the tasks of earlier scheduled runs, which are kept only as history.
  const isLive = (task: TaskPart): boolean =>
    isWanted(task.desiredState) &&
    !mayComeBack(nodeOf(view, task.nodeId)) &&
    !(isScheduled(service) && task.jobIteration !== service.jobIteration);
  const countOf = (task: TaskPart): Count => {
    const ofService = isGlobal ? task.nodeId : String(task.slot);
    const key = main !== null ? (task.mainTaskId ?? "") : ofService;
    return slots.getOrInsertComputed(key, () => ({ before: 0, after: 0, hasPair: false }));
  };
  const addPlanned = (task: TaskPart): void => {
    countOf(task).after += 1;
    if (task.desiredState === "ready" && preparesFirst(service)) countOf(task).hasPair = true;
  };
  for (const task of view.tasksOfService(service.id)) {
    if (isLive(task)) countOf(task).before += 1;
    if (isLive(task) && task.relocation) countOf(task).hasPair = true;
    const next = after.get(task.id);
    const planned = next === undefined ? task : next;
    if (planned !== null && isLive(planned)) addPlanned(planned);
  }
  for (const task of after.values()) {
    if (task === null || task.serviceId !== service.id) continue;
    const isNew = view.table("tasks").get(task.id) === undefined;
    if (isNew && isLive(task)) addPlanned(task);
  }
  return slots;
}
