import type { Network, Node, Task, TaskStatus } from "./rows.ts";
import { compareTaskStates, isTerminal, isWanted } from "./task-state.ts";
import type { StateView } from "./view.ts";

/** Predicates that say whether a node or task gets traffic, and whether a task counts as running. */

/**
 * Whether nobody knows what runs on a node in this state: it is down, or has not connected since
 * the cluster was recovered.
 */
export function isSilent(state: string | undefined): boolean {
  return state === "down" || state === "unknown";
}

/** Whether the node is down although its host is on, so that its containers probably still run. */
export function lacksOnlyDaemon(node: Node | null | undefined): boolean {
  return node?.status.state === "down" && node.isHostOn === true;
}

/** Whether the node's containers may send and receive packets. Only then does it get routes and mesh keys. */
export function carriesTraffic(node: Node | null | undefined): boolean {
  return node?.status.state !== "down" || lacksOnlyDaemon(node);
}

/** Whether the task was told to stop, and its node is down. Other hosts have no route to such a task. */
export function isGivenUp(view: StateView, { nodeId, desiredState }: Task): boolean {
  return !isWanted(desiredState) && view.table("nodes").get(nodeId)?.status.state === "down";
}

/** The networks on which these tasks need to be reached. */
export function networksInUse(view: StateView, tasks: Iterable<Task>): readonly Network[] {
  const ids = new Set<string>();
  for (const task of tasks) {
    if (task.nodeId === "" || isTerminal(task.status.state) || isGivenUp(view, task)) continue;
    for (const { networkId } of task.networks) ids.add(networkId);
  }
  return [...ids].flatMap(id => view.table("networks").get(id) ?? []);
}

/** Whether no check of a running task has failed. */
export function isFit(status: Pick<TaskStatus, "health" | "err">): boolean {
  return status.health === undefined;
}

/** Whether new connections may go to the task. */
export function isServing(view: StateView, { nodeId, status, desiredState }: Task): boolean {
  if (view.table("nodes").get(nodeId)?.status.state === "down") return false;
  return status.state === "running" && isFit(status) && isWanted(desiredState);
}

/** Whether the task shuts down, as far as its node tells. */
export function isShuttingDown(view: StateView, { nodeId, status, desiredState }: Task): boolean {
  if (view.table("nodes").get(nodeId)?.status.state === "down") return false;
  return status.state === "running" && !isWanted(desiredState);
}

/** Whether the task uses resources of its node: it was assigned and has not ended. */
export function occupiesNode(task: Task): boolean {
  return (
    task.nodeId !== "" &&
    compareTaskStates(task.status.state, "assigned") >= 0 &&
    !isTerminal(task.status.state)
  );
}
