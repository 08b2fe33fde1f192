import { isStopped } from "../../src/model/service/stopping.ts";
import type { Task } from "../../src/model/state/rows.ts";
import { isWanted } from "../../src/model/state/task-state.ts";
import type { StateView } from "../../src/model/state/view.ts";
import { isWait } from "../../src/model/state/wait-reasons.ts";
import { isGone, nodeOf } from "../../src/orchestrator/core/nodes.ts";

/** The tasks that the leader holds back without saying why. There must be none while its planners rest. */
export function silentTasks(view: StateView): readonly Task[] {
  return view
    .table("tasks")
    .unordered()
    .filter(({ status }) => status.err === "" && !isWait(status.message))
    .filter(task => isHeld(view, task));
}

function isHeld(view: StateView, task: Task): boolean {
  const service = view.table("services").get(task.serviceId);
  // The tasks of these services are about to be ended, after those of their dependents.
  if (service === undefined || service.pendingDelete || isStopped(service)) return false;
  // So is the companion of a task that is stopping.
  const main = view.table("tasks").get(task.mainTaskId ?? "");
  if (main !== undefined && !isWanted(main.desiredState)) return false;
  // The search for volumes asks the nodes, and names those that are slow to answer.
  if (!isWanted(task.desiredState) || task.seeksVolumes === true) return false;
  const { state } = task.status;
  if (state === "new" || state === "pending") return true;
  return state === "ready" && task.desiredState === "ready" && !isGone(nodeOf(view, task.nodeId));
}
