import { NO_IDS } from "../../base/ids.ts";
import { readService } from "../../model/service/read-service.ts";
import { currentRun, endRun, isScheduled } from "../../model/service/schedule-state.ts";
import { isPlacedNowhere } from "../../model/service/stopping.ts";
import type { Service, Task } from "../../model/state/rows.ts";
import { compareByAge } from "../../model/state/task-age.ts";
import { isTerminal } from "../../model/state/task-state.ts";
import type { StateView } from "../../model/state/view.ts";
import { ServiceDraft, type Slot, wantedOf } from "./draft.ts";
import { nodesOfGlobal } from "./global.ts";
import { MAX_NEW_TASKS_PER_PLAN } from "./replicated.ts";
import { createInSlot, isExhausted, planRestarts } from "./restart.ts";

/**
 * Plans jobs, whose tasks run until they complete, and the runs of services on a schedule. Each execution of
 * a job is a "run", numbered by `jobIteration`.
 */

interface JobSize {
  readonly firstSlot: number;
  readonly concurrent: number;
  readonly total: number;
}

/**
 * The first slot number, the concurrency and the completions of a job. A replicated service on a schedule
 * runs all its replicas at once.
 */
function jobSize({ spec }: Service): JobSize {
  const { mode, schedule, concurrent, completions: total } = readService(spec);
  if (mode !== "replicated") return { firstSlot: 0, concurrent, total };
  const replicas = schedule?.replicas ?? 1;
  return { firstSlot: 1, concurrent: replicas, total: replicas };
}

/**
 * "done": a task of the slot has completed. "live": a task should still run. "given-up": the restart policy
 * allows no further attempt. "free": the slot needs a task.
 */
type SlotState = "done" | "live" | "given-up" | "free";

function stateOf(draft: ServiceDraft, slot: Slot | undefined): SlotState {
  if (slot === undefined) return "free";
  if (slot.tasks.some(task => task.status.state === "complete")) return "done";
  if (wantedOf(slot).length > 0) return "live";
  return isExhausted(draft, slot) ? "given-up" : "free";
}

/**
 * Stops the tasks of earlier runs. A job keeps them as history, which the reaper limits. A service on a
 * schedule keeps the tasks of its recorded runs, and other services keep none.
 */
export function endEarlierRuns(draft: ServiceDraft): void {
  const { schedule, spec } = draft.service;
  const keepsAll = readService(spec).isJob && !isScheduled(draft.service);
  const runs = new Set(schedule?.runs.map(({ iteration }) => iteration));
  for (const task of draft.earlier) {
    if (runs.has(task.jobIteration)) {
      // The run is still on record, so its tasks stay. Stop those that still run or wait for another attempt.
      if (task.status.state !== "complete") draft.setDesired(task, "shutdown");
      continue;
    }
    // Remove the tasks of a removed node, because no newer task will ever push them out of the history.
    const isGone =
      draft.kind === "node" && draft.view.table("nodes").get(task.nodeId) === undefined;
    draft.setDesired(task, keepsAll && !isGone ? "shutdown" : "remove");
  }
}

/** The state of one run of a job. */
export type JobOutcome = "running" | "complete" | "failed";

/**
 * Plans the present run of a service on a schedule. A run is a job, whatever the service's mode.
 * After its end it gets no new tasks, even if a node joins or a task is deleted.
 */
export function planScheduledRun(draft: ServiceDraft): void {
  const { service } = draft;
  const schedule = service.schedule ?? null;
  if (schedule === null || currentRun(service) === null) return;
  const outcome = draft.kind === "node" ? planGlobalJob(draft) : planReplicatedJob(draft);
  if (outcome === "running") return;
  const failed = outcome === "failed";
  const kept = readService(service.spec).schedule?.kept ?? { complete: 0, failed: 0 };
  const end = { failed, atMs: draft.nowMs };
  draft.setService({ schedule: endRun(schedule, end, kept) });
  endEarlierRuns(draft);
  if (failed) draft.note("service", service.id, "a scheduled run failed");
}

/**
 * Restarts the tasks of a slot until one has completed. A task may complete while it is being stopped,
 * for example by a drain. Then its successor must not repeat the work.
 */
function planSlot(draft: ServiceDraft, key: string): void {
  const slot = draft.slot(key);
  if (stateOf(draft, slot) !== "done") {
    planRestarts(draft, key, "complete");
    return;
  }
  // The slot's work is done. Shut down its other tasks if they have not been started or have already ended.
  for (const task of wantedOf(slot)) {
    const { state } = task.status;
    const isUseless = task.desiredState === "ready" || isTerminal(state);
    if (state !== "complete" && isUseless) draft.setDesired(task, "shutdown");
  }
}

/**
 * Runs at most MaxConcurrent tasks at a time until TotalCompletions have completed. Slots of jobs count
 * from 0 (SwarmKit orchestrator/jobs). A slot whose restart policy gave up counts as used, so that a job
 * that cannot succeed ends.
 */
export function planReplicatedJob(draft: ServiceDraft): JobOutcome {
  for (const { key } of draft.slots()) planSlot(draft, key);
  const { firstSlot, concurrent, total } = jobSize(draft.service);
  const states = draft.slots().map(slot => stateOf(draft, slot));
  const live = states.filter(state => state === "live").length;
  const used = states.filter(state => state !== "free").length;
  const count = Math.min(concurrent - live, total - used, MAX_NEW_TASKS_PER_PLAN);
  for (let slot = firstSlot, created = 0; created < count; slot++) {
    const present = draft.slot(String(slot));
    if (stateOf(draft, present) !== "free") continue;
    createInSlot(draft, { slot, nodeId: "" }, 0, "complete");
    created += 1;
  }
  if (live > 0 || used < total) return "running";
  return states.includes("given-up") ? "failed" : "complete";
}

/** Runs once on every suitable node, including nodes that join later. */
export function planGlobalJob(draft: ServiceDraft): JobOutcome {
  // `eligible` nodes may get a new task. `keeping` nodes, such as paused ones, only keep the task they have.
  const { eligible, keeping } = nodesOfGlobal(draft);
  for (const slot of draft.slots()) {
    if (eligible.has(slot.nodeId) || keeping.has(slot.nodeId)) continue;
    for (const task of wantedOf(slot)) {
      if (task.status.state !== "complete") draft.setDesired(task, "shutdown");
    }
  }
  for (const nodeId of eligible) {
    planSlot(draft, nodeId);
    const slot = draft.slot(nodeId);
    if (stateOf(draft, slot) !== "free") continue;
    createInSlot(draft, { slot: 0, nodeId }, 0, "complete");
  }
  const states = draft.slots().map(slot => stateOf(draft, slot));
  if (states.includes("live")) return "running";
  // A run that has completed on no node has failed too.
  return states.includes("given-up") || !states.includes("done") ? "failed" : "complete";
}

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
  // The job has a constraint that no node meets, which is how swarmd stops it. So it has nothing to do.
  if (isPlacedNowhere(service.spec)) return "complete";
  const hasAllSlots =
    draft.kind === "number"
      ? states.filter(state => state !== "free").length >= jobSize(service).total
      : states.length > 0 &&
        [...nodesOfGlobal(draft).eligible].every(id => stateOf(draft, draft.slot(id)) !== "free");
  if (!hasAllSlots) return "running";
  return states.includes("given-up") ? "failed" : "complete";
}
