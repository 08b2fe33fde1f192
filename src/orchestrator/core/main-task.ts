import type { Task } from "../../model/state/rows.ts";
import { occupiesNode } from "../../model/state/serving.ts";
import type { StateView } from "../../model/state/view.ts";
import { waitsText } from "../../model/state/wait-reasons.ts";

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
  const err = nodeId === null ? waitsText(main) : "";
  const status = { ...task.status, state: "pending", message: "pending task scheduling" } as const;
  return { ...task, nodeId: nodeId ?? "", status: { ...status, err } };
}
