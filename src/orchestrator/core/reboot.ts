import { reasonToStay } from "../../model/service/relocation.ts";
import { isRebooting } from "../../model/state/reboot.ts";
import type { Task } from "../../model/state/rows.ts";
import { isWanted } from "../../model/state/task-state.ts";
import type { StateView } from "../../model/state/view.ts";
import { nodeOf } from "./nodes.ts";

/** Whether the task is replaced on another node before its host reboots. */
export function leavesForReboot(view: StateView, task: Task): boolean {
  if (!isRebooting(nodeOf(view, task.nodeId))) return false;
  const service = view.table("services").get(task.serviceId);
  if (service === undefined || !isWanted(task.desiredState) || task.status.state !== "running")
    return false;
  return !task.status.isStoppedByHand && reasonToStay(view, service.spec) === null;
}
