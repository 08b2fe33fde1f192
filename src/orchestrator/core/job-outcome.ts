import { NO_IDS } from "../../base/ids.ts";
import { skipsRun } from "../../model/service/code.ts";
import { readService } from "../../model/service/read-service.ts";
import { isPlacedNowhere } from "../../model/service/stopped-spec.ts";
import { completionsOf, isStoppedOnNodes } from "../../model/service/stopping.ts";
import type { Service, Task } from "../../model/state/rows.ts";
import { compareByAge } from "../../model/state/task-age.ts";
import { isTerminal } from "../../model/state/task-state.ts";
import type { StateView } from "../../model/state/view.ts";
import { ServiceDraft, type Slot, wantedOf } from "./draft.ts";
import { nodesOfGlobal } from "./global-nodes.ts";
import { isExhausted } from "./restart-policy.ts";

/** Reads from the tasks of a job how far its present run is. jobs.ts plans them. */

interface JobSize {
  readonly firstSlot: number;
  readonly concurrent: number;
  readonly total: number;
}

/**
 * The first slot number, the concurrency and the completions of a job. A replicated service on a schedule
 * runs all its replicas at once.
 */
export function jobSize(service: Service): JobSize {
  const { mode, schedule, concurrent } = readService(service.spec);
  if (mode !== "replicated")
    return { firstSlot: 0, concurrent, total: skipsRun(service) ? 0 : completionsOf(service) };
  const replicas = schedule?.replicas ?? 1;
  return { firstSlot: 1, concurrent: replicas, total: replicas };
}

/**
 * "done": a task of the slot has completed. "live": a task should still run. "given-up": the restart policy
 * allows no further attempt. "free": the slot needs a task.
 */
type SlotState = "done" | "live" | "given-up" | "free";

export function stateOf(draft: ServiceDraft, slot: Slot | undefined): SlotState {
  if (slot === undefined) return "free";
  if (slot.tasks.some(task => task.status.state === "complete")) return "done";
  if (wantedOf(slot).length > 0) return "live";
  return isExhausted(draft, slot) ? "given-up" : "free";
}

/** The state of one run of a job. */
export type JobOutcome = "running" | "complete" | "failed";

/**
 * The last failed task of the current run, if the run only waits for a retry. Null if a task is in
 * progress, or if none has failed.
 */
export function failureOfRun(view: StateView, { id, jobIteration }: Service): Task | null {
  const tasks = view.tasksOfService(id).filter(task => task.jobIteration === jobIteration);
  const isUnderWay = ({ desiredState, status }: Task): boolean =>
    desiredState === "complete" && !isTerminal(status.state);
  if (tasks.some(isUnderWay)) return null;
  const failed = tasks.filter(({ status }) => ["failed", "rejected"].includes(status.state));
  return failed.sort(compareByAge).at(-1) ?? null;
}

/** Reads the state of a job's current run from its tasks, and plans nothing. */
export function outcomeOfJob(view: StateView, service: Service, nowMs: number): JobOutcome {
  const draft = new ServiceDraft(view, service, { nowMs, ids: NO_IDS });
  const states = draft.slots().map(slot => stateOf(draft, slot));
  if (states.includes("live")) return "running";
  // A global job that is stopped, or that an undo has switched off, has nothing to do.
  if (isStoppedOnNodes(service) || isPlacedNowhere(service.spec)) return "complete";
  const hasAllSlots =
    draft.kind === "number"
      ? states.filter(state => state !== "free").length >= jobSize(service).total
      : states.length > 0 &&
        [...nodesOfGlobal(draft).eligible].every(id => stateOf(draft, draft.slot(id)) !== "free");
  if (!hasAllSlots) return "running";
  return states.includes("given-up") ? "failed" : "complete";
}
