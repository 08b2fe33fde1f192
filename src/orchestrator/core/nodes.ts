import { readService } from "../../model/service/read-service.ts";
import type { Node, Task } from "../../model/state/rows.ts";
import { compareTaskStates, isTerminal, isWanted } from "../../model/state/task-state.ts";
import type { StateView } from "../../model/state/view.ts";
import { mayHaveLocalVolumes } from "../../model/volumes/slot-volumes.ts";
import { keeps, keepsData, type Mounting, mountedNames } from "../../model/volumes/users.ts";

/**
 * Whether tasks may stay on the node. That includes the state "unknown", in which a new leader has not
 * heard from the node yet.
 */
export function keepsTasks(node: Node | undefined): boolean {
  return node !== undefined && node.status.state !== "down" && node.spec.Availability !== "drain";
}

/** Whether the node is down or removed. Then nobody can wait for the end of its containers. */
export function isGone(node: Node | undefined): boolean {
  return node === undefined || node.status.state === "down";
}

/** When the node went down. Earlier releases did not store this, so it falls back to the last change. */
export function downSinceMs({ status, updatedAtMs }: Node): number {
  return status.downSinceMs ?? updatedAtMs;
}

/**
 * Whether the node is down but not drained. It may return with all its tasks, for example after a
 * short outage of its network.
 */
export function mayComeBack(node: Node | undefined): boolean {
  return node?.status.state === "down" && node.spec.Availability !== "drain";
}

/** Whether the task runs on a node that is not down. */
export function isUp(view: StateView, task: Task): boolean {
  const { state, isStoppedByHand } = task.status;
  return state === "running" && !isStoppedByHand && !isGone(nodeOf(view, task.nodeId));
}

/** Whether the task ran on a node that is down now, and may still run there. */
export function isAway(view: StateView, task: Task): boolean {
  return task.status.state === "running" && mayComeBack(nodeOf(view, task.nodeId));
}

/**
 * Whether the container of a task that must end may still run. Tasks without a node, or whose node
 * is down or removed, do not count.
 */
export function isEnding(view: StateView, task: Task): boolean {
  if (isWanted(task.desiredState) || isTerminal(task.status.state)) return false;
  if (task.nodeId === "" || compareTaskStates(task.status.state, "assigned") < 0) return false;
  return !isGone(nodeOf(view, task.nodeId));
}

/**
 * Whether a container of the task may run, now or later. For stateful services a node that is down
 * proves nothing, because its containers may still run.
 */
export function mayRun(
  view: StateView,
  { status, desiredState, nodeId }: Pick<Task, "status" | "desiredState" | "nodeId">,
): boolean {
  if (isTerminal(status.state) || desiredState === "ready") return false;
  if (nodeId !== "" && nodeOf(view, nodeId) === undefined) return false;
  return isWanted(desiredState) || compareTaskStates(status.state, "assigned") >= 0;
}

/** Whether the service waits for proof that a container on a silent node has ended. */
export function awaitsEnds(view: StateView, service: Mounting): boolean {
  if (readService(service.spec).stateful) return true;
  if (!mayHaveLocalVolumes(service.spec)) return false;
  return (
    keepsData(service) || [...mountedNames(service).keys()].some(name => keeps(view, service, name))
  );
}

export function nodeOf(view: StateView, nodeId: string | null): Node | undefined {
  return nodeId ? view.table("nodes").get(nodeId) : undefined;
}
