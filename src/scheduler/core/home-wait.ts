import { tiesOf } from "../../model/service/slot-volumes.ts";
import { hostnameOf, type Node, type Task } from "../../model/state/rows.ts";
import type { StateView } from "../../model/state/view.ts";
import { waitReason } from "../../model/state/wait-reasons.ts";

/**
 * Why a task of a stateful service waits for the node of its slot. `refusal` says why that node does
 * not take it.
 */
export function homeWait(view: StateView, task: Task, node: Node, refusal: string): string {
  const name = `${task.serviceName}.${task.slot}`;
  const service = view.table("services").get(task.serviceId);
  const ties = service === undefined ? [] : tiesOf(view, service, task.slot);
  const volumes = ties.map(tie => tie.name).join(", ");
  const reason =
    ties.length === 0
      ? `it may still run ${name}`
      : `it has ${ties.length === 1 ? "volume" : "volumes"} ${volumes}`;
  const host = hostnameOf(node) || node.id;
  const wait = waitReason("home", { node: host, state: stateOf(node) || refusal, reason });
  if (!mayHaveJoinedAgain(view, node)) return wait;
  return `${wait}. If the host has joined again, remove its old entry: swarmd node rm ${node.id}`;
}

/** Whether another node has the same host name, and may be the same host. */
function mayHaveJoinedAgain(view: StateView, node: Node): boolean {
  if (node.status.state !== "down") return false;
  const namesakes = view.nodesByHostname(hostnameOf(node));
  return namesakes.some(({ id, status }) => id !== node.id && status.state === "ready");
}

/** Returns the state that keeps the node from taking tasks, or an empty string. */
function stateOf({ status, spec }: Node): string {
  if (status.state !== "ready") return status.state;
  if (status.restarts) return "restarting";
  if (spec.Availability === "active") return "";
  return spec.Availability === "drain" ? "drained" : "paused";
}
