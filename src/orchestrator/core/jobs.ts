import { readService } from "../../model/service/read-service.ts";
import { currentRun, endRun, isScheduled } from "../../model/service/schedule-state.ts";
import { isTerminal } from "../../model/state/task-state.ts";
import { type ServiceDraft, wantedOf } from "./draft.ts";
import { nodesOfGlobal } from "./global-nodes.ts";
import { type JobOutcome, jobSize, stateOf } from "./job-outcome.ts";
import { MAX_NEW_TASKS_PER_PLAN } from "./replicated.ts";
import { createInSlot, planRestarts } from "./restart.ts";
import { planPromotions } from "./start-gate.ts";

/**
 * Plans jobs, whose tasks run until they complete, and the runs of services on a schedule. Each execution of
 * a job is a "run", numbered by `jobIteration`.
 */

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
    if (keeping.has(slot.nodeId)) planPromotions(draft, slot.key, "complete");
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
