import { readService } from "../../model/service/read-service.ts";
import { mayLeaveContainer } from "../../model/service/relocation.ts";
import { isUnder, nodesUnder } from "../../model/state/conditions.ts";
import type { Task } from "../../model/state/rows.ts";
import { occupiesNode } from "../../model/state/serving.ts";
import { compareTaskStates } from "../../model/state/task-state.ts";
import type { ServiceDraft, Slot } from "./draft.ts";
import { FreePlaces } from "./free-places.ts";

/**
 * Moves tasks away from sick hosts: hosts with a condition, such as a failing disk
 * (docs/design/conditions.md). A condition has effects. With "avoid", the host gets new tasks last. With
 * "skip", updates do not wait for it.
 */

/** The planner polls for room on another host, because free room does not wake it. */
const ROOM_POLL_MS = 5_000;

/** Whether the task has not started on its sick host, and another host can run it. */
export function mustLeaveSickHost(draft: ServiceDraft, task: Task): boolean {
  if (!occupiesNode(task) || !isUnder(draft.view, task.nodeId, "avoid")) return false;
  const { isJob, oneOff } = readService(draft.service.spec);
  // A job must not run twice, and a node reports "ready" before it starts a container.
  const firstUnsafeState = isJob ? "ready" : "running";
  const { state, pid } = task.status;
  if (pid > 0 || oneOff !== null || compareTaskStates(state, firstUnsafeState) >= 0) return false;
  // Tasks of global services and companions cannot choose another node.
  return draft.kind === "number" && fitsElsewhere(draft);
}

/**
 * Whether an update skips the slot for now. Neither its sick host nor another host could start the new
 * task, so the old task keeps serving.
 */
export function awaitsRecovery(draft: ServiceDraft, { wanted }: Slot): boolean {
  const isStuck = ({ nodeId, status }: Task): boolean =>
    status.state === "running" && isUnder(draft.view, nodeId, "skip");
  return wanted.some(isStuck) && !fitsElsewhere(draft);
}

function fitsElsewhere(draft: ServiceDraft): boolean {
  const { view, service, nowMs } = draft;
  if (!mayLeaveContainer(view, service.spec)) return false;
  if (new FreePlaces(draft).hasOutside(nodesUnder(view, "avoid"))) return true;
  draft.wakeAt(nowMs + ROOM_POLL_MS);
  return false;
}
