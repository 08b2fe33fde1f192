import type { ServiceSpec } from "../../model/api/service-spec.ts";
import { taskToJoin } from "../../model/service/joined-task.ts";
import type { Task } from "../../model/state/rows.ts";
import { occupiesNode } from "../../model/state/serving.ts";
import type { StateView } from "../../model/state/view.ts";
import { mainWait, PENDING_MESSAGE, textOf } from "../../model/state/wait-reasons.ts";

/** The node to which a main task is assigned. Null while it has none. */
export function mainTaskNode(main: Task | undefined): string | null {
  return main !== undefined && occupiesNode(main) ? main.nodeId : null;
}

/**
 * Prepares a new task of a companion: it gets the node of its main task and needs no addresses. If
 * the main task has no node yet, the companion waits.
 */
export function besideMain(view: StateView, task: Task): Task {
  const main = view.table("tasks").get(task.mainTaskId ?? "");
  if (main === undefined) return task;
  const nodeId = mainTaskNode(main);
  const err = nodeId === null ? textOf(mainWait(main)) : "";
  const status = { ...task.status, state: "pending", message: PENDING_MESSAGE } as const;
  return { ...task, nodeId: nodeId ?? "", status: { ...status, err } };
}

/**
 * Prepares a new task of a one-off job that joins the network of a service: it gets the node of a task of
 * that service. If none runs, the job fails, because somebody waits for its result.
 */
export function besideJoined(view: StateView, task: Task, spec: ServiceSpec): Task {
  const joined = taskToJoin(view, spec);
  if (joined === null) return task;
  if (typeof joined !== "string")
    return { ...task, nodeId: joined.nodeId, joinedTaskId: joined.id };
  const status = { ...task.status, state: "rejected", message: "rejected", err: joined } as const;
  return { ...task, status, desiredState: "shutdown", endedAtMs: task.createdAtMs };
}
