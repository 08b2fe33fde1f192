import { readService } from "../../model/service/read-service.ts";
import type { Service, Task } from "../../model/state/rows.ts";
import { isWanted } from "../../model/state/task-state.ts";
import type { StateView } from "../../model/state/view.ts";
import { mayRun } from "./nodes.ts";

export type TaskPart = Pick<
  Task,
  "id" | "serviceId" | "slot" | "nodeId" | "mainTaskId" | "desiredState" | "status" | "jobIteration"
>;

/** Whether the task's desired state lets it run. */
function isStarted(task: TaskPart | undefined): boolean {
  return task !== undefined && task.desiredState !== "ready" && isWanted(task.desiredState);
}

/**
 * Checks the rule of stateful services: a task may start only if no other task of its slot may run.
 * `after` has the tasks that the plan changes, with null for deleted tasks. Returns a message for each
 * violation.
 */
export function sharedIdentities(
  view: StateView,
  service: Service,
  after: ReadonlyMap<string, TaskPart | null>,
): readonly string[] {
  if (!readService(service.spec).stateful) return [];
  const namesakes = view.departingServices(service.spec.Name).map(({ id }) => id);
  const ids = new Set([service.id, ...namesakes]);
  const tasks = new Map<string, TaskPart>();
  for (const id of ids) for (const task of view.tasksOfService(id)) tasks.set(task.id, task);
  const faults: string[] = [];
  const starting: TaskPart[] = [];
  for (const [id, task] of after) {
    if (task === null) tasks.delete(id);
    else if (ids.has(task.serviceId)) {
      if (isStarted(task) && !isStarted(tasks.get(id))) starting.push(task);
      tasks.set(id, task);
    }
  }
  // For each slot in which a task starts: the tasks that may run after the plan.
  const running = new Map<number, TaskPart[]>();
  for (const task of starting) running.set(task.slot, []);
  for (const task of tasks.values()) {
    const ofSlot = running.get(task.slot);
    if (ofSlot !== undefined && mayRun(view, task)) ofSlot.push(task);
  }
  for (const task of starting) {
    const other = running.get(task.slot)?.find(({ id }) => id !== task.id);
    if (other === undefined) continue;
    faults.push(
      `task ${task.id} starts while task ${other.id} of stateful slot ${task.slot} may run`,
    );
  }
  return faults;
}
