import { MS_PER_MINUTE } from "../../base/units.ts";
import { readService } from "../../model/service/read-service.ts";
import { isStopped } from "../../model/service/stopping.ts";
import { patchOf } from "../../model/state/change.ts";
import { EMPTY_PLAN, type Planner } from "../../model/state/planner.ts";
import type { Service, Task } from "../../model/state/rows.ts";
import { isWanted } from "../../model/state/task-state.ts";
import type { StateView } from "../../model/state/view.ts";
import { DirtyCheck } from "./dirty.ts";
import { elapsedMs } from "./elapsed.ts";

/** A command changes its services within this time after it has given their tasks a grace period. */
const CHANGE_WITHIN_MS = MS_PER_MINUTE;

/**
 * A command such as `compose up -t 1` stores its stop time-out on tasks (`Task.grace`). This planner clears
 * it from the tasks that the command did not stop. Otherwise a stop weeks later would kill a database after
 * one second. Keys are task ids.
 */
export const gracePlanner: Planner = {
  name: "grace",
  keysAreIndependent: true,
  keysOf: (event, view) => {
    if (event.table === "services") return withGrace(view.tasksOfService(event.id));
    return event.table === "tasks" && event.after?.grace ? [event.id] : [];
  },
  allKeys: view => withGrace(view.table("tasks").unordered()),
  plan: (view, key, { nowMs }) => {
    const task = view.table("tasks").get(key);
    const service = view.table("services").get(task?.serviceId ?? "");
    if (!task?.grace || service === undefined || isDueToStop(view, service, task))
      return EMPTY_PLAN;
    const leftMs = CHANGE_WITHIN_MS - elapsedMs(nowMs, task.grace.sinceMs);
    const mayStillChange = service.specVersion === task.grace.specVersion && leftMs > 0;
    if (mayStillChange) return { ...EMPTY_PLAN, wakeAtMs: nowMs + leftMs };
    return { ...EMPTY_PLAN, changes: [patchOf("tasks", task, { grace: null })] };
  },
};

function withGrace(tasks: readonly Task[]): readonly string[] {
  return tasks.filter(({ grace }) => grace).map(({ id }) => id);
}

/** Whether the task is due to stop. It may still wait for its turn in an update, or for its dependents. */
function isDueToStop(view: StateView, service: Service, task: Task): boolean {
  if (!isWanted(task.desiredState) || service.pendingDelete || isStopped(service)) return true;
  const { mode, replicas } = readService(service.spec);
  if (mode === "replicated" && task.slot > replicas) return true;
  return new DirtyCheck(view, service).isDirty(task);
}
