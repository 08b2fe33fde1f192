import { endedByItself } from "../../../model/service/lifetime.ts";
import { isServing } from "../../../model/state/serving.ts";
import { isTerminal, isWanted } from "../../../model/state/task-state.ts";
import type { StateView } from "../../../model/state/view.ts";
import { leavesForReboot } from "../../../orchestrator/core/reboot.ts";
import { hasOpenUpdate } from "../../../orchestrator/core/relocation.ts";
import { taskProblemText } from "../../../orchestrator/core/task-words.ts";
import { isStuck } from "../services/status.ts";

/** The progress of replacing a node's tasks on other nodes, before its host reboots. */
export interface HandOver {
  /** The replicas whose replacements are still to come. */
  readonly waiting: readonly string[];
  /** Why the reboot must not continue. Empty if it may. */
  readonly fault: string;
}

export function handOverOf(view: StateView, nodeId: string): HandOver {
  const waiting: string[] = [];
  const rebootBeganMs = view.table("nodes").get(nodeId)?.updatedAtMs ?? 0;
  for (const task of view.tasksOfNode(nodeId)) {
    const service = view.table("services").get(task.serviceId);
    const isLeaving = leavesForReboot(view, task);
    // Only tasks that must leave for the reboot, or are marked to be replaced elsewhere, matter.
    if (service === undefined || !(isLeaving || task.relocation)) continue;
    const markedMs = task.relocation?.sinceMs ?? rebootBeganMs;
    const others = view.tasksOfService(service.id).filter(other => other.nodeId !== nodeId);
    const successors = others.filter(
      other => other.slot === task.slot && other.createdAtMs >= markedMs,
    );
    const replacement = successors.find(({ desiredState }) => isWanted(desiredState));
    const isReplaced = replacement !== undefined && isServing(view, replacement);
    if (isReplaced && !isLeaving) continue;
    // Ignore a task that was relocated before this reboot began, whatever its successor has done since.
    const hadMoved = successors.some(
      successor => successor.runningSinceMs > 0 && successor.runningSinceMs < rebootBeganMs,
    );
    if (isTerminal(task.status.state) && (replacement === undefined || hadMoved)) continue;
    const failed = successors.find(endedByItself);
    if (failed !== undefined)
      return { waiting, fault: `a replacement failed: ${taskProblemText(view, failed)}` };
    if (isLeaving && hasOpenUpdate(service)) {
      return { waiting, fault: `the update of ${task.serviceName} is in progress or paused` };
    }
    // Do not wait if no other node has room. The service then lacks the replica during the reboot.
    if (!others.some(isStuck)) waiting.push(`${task.serviceName}.${task.slot}`);
  }
  return { waiting, fault: "" };
}
