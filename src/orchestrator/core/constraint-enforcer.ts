import { readService, type ServiceSettings } from "../../model/service/read-service.ts";
import type { Change, RowEvent } from "../../model/state/change.ts";
import { EMPTY_PLAN, type Plan, type Planner } from "../../model/state/planner.ts";
import type { Node, Task } from "../../model/state/rows.ts";
import { compareTaskStates, isWanted, MISPLACED_TEXT } from "../../model/state/task-state.ts";
import { type StateView, specOfTask } from "../../model/state/view.ts";
import { nodeOf } from "./nodes.ts";
import { samePlace } from "./service-planner.ts";

/**
 * Stops tasks whose node has changed so that it no longer meets their service's constraints, or no
 * longer has what they reserve (SwarmKit constraintenforcer). The service planner replaces them, each
 * when its container has ended. Keys are node ids.
 */
export const constraintEnforcer: Planner = {
  name: "constraint-enforcer",
  keysAreIndependent: true,
  keysOf,
  allKeys: view => [...view.table("nodes").all()].map(node => node.id),
  plan: planEnforcement,
};

function keysOf(event: RowEvent, view: StateView): readonly string[] {
  if (event.after === null) return [];
  if (event.table === "nodes") {
    const isUnchanged = event.before !== null && samePlace(event.before, event.after);
    return isUnchanged ? [] : [event.id];
  }
  if (event.table !== "services" || event.before?.spec === event.after.spec) return [];
  // The spec has changed. A task may have been allowed to stay only because its node met the constraints of
  // the previous spec (see `meetsConstraints`), so check its node again.
  return view.tasksOfService(event.id).flatMap(task => {
    const node = nodeOf(view, task.nodeId);
    if (node === undefined || !isBound(task)) return [];
    return meetsConstraints(view, task, node) ? [] : [node.id];
  });
}

function planEnforcement(view: StateView, nodeId: string): Plan {
  const node = nodeOf(view, nodeId);
  if (node === undefined || node.description === null || !enforcesOn(node)) return EMPTY_PLAN;
  const changes: Change[] = [];
  const budget = new Budget(node);
  const stopped = new Set<Task>();
  const tasks = view.tasksOfNode(nodeId).filter(isBound).sort(oldestFirst);
  for (const task of tasks) {
    const main = mainOf(view, task);
    if (!isWanted(main.desiredState) || stopped.has(main)) continue;
    const { reservations } = readService(specOfTask(view, task)?.spec);
    if (!meetsConstraints(view, task, node) || !budget.take(task, reservations)) {
      stopped.add(main);
      changes.push(...stop(main));
    }
  }
  return { changes, wakeAtMs: null, notes: [] };
}

/**
 * Whether this planner checks the node. A paused node keeps its tasks, and other planners handle nodes
 * that are drained or down.
 */
function enforcesOn({ status, spec }: Node): boolean {
  return status.state !== "down" && spec.Availability === "active";
}

/** The main task of a companion, or else the task itself. A companion moves only with its main task. */
function mainOf(view: StateView, task: Task): Task {
  return view.table("tasks").get(task.mainTaskId ?? "") ?? task;
}

/** Whether the task has a node, has not ended and should not end. */
function isBound(task: Task): boolean {
  const { state } = task.status;
  return (
    isWanted(task.desiredState) &&
    compareTaskStates(state, "assigned") >= 0 &&
    compareTaskStates(state, "running") <= 0
  );
}

function oldestFirst(a: Task, b: Task): number {
  return a.createdAtMs - b.createdAtMs || (a.id < b.id ? -1 : 1);
}

/**
 * Whether the task may stay on the node as far as constraints go. It may if the node meets either those with
 * which the task was created or the service's present ones. If it meets only the former, the user has changed
 * the service, and the rolling update will replace the task. Tasks of global services and global jobs always
 * pass, because their own planners check constraints.
 */
function meetsConstraints(view: StateView, task: Task, node: Node): boolean {
  const service = view.table("services").get(task.serviceId);
  if (service === undefined || readService(service.spec).isGlobal) return true;
  const own = specOfTask(view, task)?.spec ?? service.spec;
  return [own, service.spec].some(spec => readService(spec).placement.meets(node));
}

function stop({ id, status }: Task): readonly Change[] {
  return [
    { op: "taskStatus", id, status: { ...status, err: MISPLACED_TEXT } },
    { op: "patch", table: "tasks", id, fields: { desiredState: "shutdown" } },
  ];
}

/** The resources of a node that the tasks checked so far have left. Tasks are checked oldest first. */
class Budget {
  #nanoCpus: number;
  #memoryBytes: number;
  readonly #discrete = new Map<string, number>();
  readonly #named = new Set<string>();

  constructor(node: Node) {
    this.#nanoCpus = node.description?.resources.nanoCpus ?? 0;
    this.#memoryBytes = node.description?.resources.memoryBytes ?? 0;
    for (const item of node.description?.resources.generic ?? []) {
      const { DiscreteResourceSpec: discrete, NamedResourceSpec: named } = item;
      if (discrete !== undefined) this.#discrete.set(discrete.Kind ?? "", discrete.Value ?? 0);
      if (named !== undefined) this.#named.add(`${named.Kind}=${named.Value}`);
    }
  }

  /**
   * Reserves the resources for the task. Returns false, and reserves nothing, if they do not
   * suffice.
   */
  take(task: Task, reservations: ServiceSettings["reservations"]): boolean {
    const nanoCpus = this.#nanoCpus - reservations.nanoCpus;
    const memoryBytes = this.#memoryBytes - reservations.memoryBytes;
    if (reservations.nanoCpus !== 0 && nanoCpus < 0) return false;
    if (reservations.memoryBytes !== 0 && memoryBytes < 0) return false;
    if (!this.#takeGeneric(task)) return false;
    this.#nanoCpus = nanoCpus;
    this.#memoryBytes = memoryBytes;
    return true;
  }

  #takeGeneric(task: Task): boolean {
    const left = new Map<string, number>();
    for (const item of task.assignedGeneric) {
      const { DiscreteResourceSpec: discrete, NamedResourceSpec: named } = item;
      if (named !== undefined && !this.#named.has(`${named.Kind}=${named.Value}`)) return false;
      if (discrete === undefined) continue;
      const kind = discrete.Kind ?? "";
      const had = left.get(kind) ?? this.#discrete.get(kind) ?? 0;
      left.set(kind, had - (discrete.Value ?? 0));
    }
    if ([...left.values()].some(amount => amount < 0)) return false;
    for (const [kind, amount] of left) this.#discrete.set(kind, amount);
    return true;
  }
}
