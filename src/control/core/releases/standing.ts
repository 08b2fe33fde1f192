import type { ServiceStanding } from "../../../model/answers/stack-views.ts";
import { readService } from "../../../model/service/read-service.ts";
import { replicasOf } from "../../../model/service/replicas.ts";
import { isScheduled } from "../../../model/service/schedule-state.ts";
import type { Service, Task } from "../../../model/state/rows.ts";
import { isServing } from "../../../model/state/serving.ts";
import { isTerminal, isWanted } from "../../../model/state/task-state.ts";
import { updateText } from "../../../model/state/update-text.ts";
import type { StateView } from "../../../model/state/view.ts";
import { DirtyCheck } from "../../../orchestrator/core/dirty.ts";
import { outcomeOfJob } from "../../../orchestrator/core/jobs.ts";
import { hopelessStatus } from "../../../orchestrator/core/outlook.ts";
import { hasDoneItsWork } from "../../../orchestrator/core/restart-delay.ts";
import { waitText } from "../../../orchestrator/core/start-conditions.ts";
import { problemOf } from "../../../orchestrator/core/task-words.ts";
import { isUpdating } from "../../../orchestrator/core/update.ts";

/** Programs often crash once or twice while their database starts. */
const FAILURES_MAX = 3;

export interface Standing extends Omit<ServiceStanding, "name"> {
  /** When it can change without a change of the state. */
  readonly wakeAtMs?: number;
}

/** Whether the present spec of a service works, has failed, or is still on its way. */
export function standingOf(view: StateView, service: Service, nowMs: number): Standing {
  if (isScheduled(service)) return { state: "ready", text: "runs on a schedule" };
  const { updateStatus, startWait } = service;
  const isPaused = !startWait && updateStatus?.state.endsWith("paused") === true;
  const stop = hopelessStatus(view, service, nowMs) ?? (isPaused ? updateStatus : null);
  if (stop) return { state: "failed", text: updateText(stop.message) };
  if (startWait) return { state: "waiting", text: waitText(view, service, nowMs) || "starting" };
  const tasks = presentTasks(view, service);
  const failure = failureOf(view, tasks);
  if (failure !== null) return { state: "failed", text: failure };
  if (!readService(service.spec).isJob) return standingOfReplicas(view, service, tasks, nowMs);
  if (outcomeOfJob(view, service, nowMs) === "complete")
    return { state: "ready", text: "completed" };
  const isRunning = tasks.some(({ status }) => status.state === "running");
  return waiting(view, service, tasks, { text: isRunning ? "running" : "starting", nowMs });
}

/** The oldest first. */
function presentTasks(view: StateView, service: Service): readonly Task[] {
  const check = new DirtyCheck(view, service);
  const { isJob } = readService(service.spec);
  return view
    .tasksOfService(service.id)
    .filter(task => (isJob ? task.jobIteration === service.jobIteration : !check.isDirty(task)))
    .sort((a, b) => a.createdAtMs - b.createdAtMs);
}

function isLive({ desiredState, status }: Task): boolean {
  return isWanted(desiredState) && !isTerminal(status.state);
}

function slotOf({ slot, nodeId, mainTaskId }: Task): string {
  return mainTaskId ?? (slot === 0 ? nodeId : String(slot));
}

function failureOf(view: StateView, tasks: readonly Task[]): string | null {
  const unfit = tasks.find(task => isLive(task) && task.status.health !== undefined);
  if (unfit !== undefined) return problemOf(view, unfit);
  const loops = tasks.some(
    task => isLive(task) && task.runningSinceMs === 0 && (task.fastFailures ?? 0) >= FAILURES_MAX,
  );
  const last = tasks.findLast(({ status }) => isTerminal(status.state));
  if (!loops || last === undefined || last.status.err === "") return null;
  return `${problemOf(view, last)}, ${FAILURES_MAX} times in a row`;
}

function standingOfReplicas(
  view: StateView,
  service: Service,
  tasks: readonly Task[],
  nowMs: number,
): Standing {
  const { isGlobal, update } = readService(service.spec);
  const live = tasks.filter(isLive);
  const serving = live.filter(
    task => isServing(view, task) && view.table("nodes").get(task.nodeId)?.status.state === "ready",
  );
  const exited = tasks.filter(task => hasDoneItsWork(view, task));
  const done = new Set([...serving, ...exited].map(slotOf)).size;
  const wanted = isGlobal ? new Set([...live, ...exited].map(slotOf)).size : replicasOf(service);
  const text = exited.length > 0 ? "exited with 0" : `${Math.min(done, wanted)}/${wanted} running`;
  if (done < wanted || isUpdating(service)) return waiting(view, service, tasks, { text, nowMs });
  // The tasks of a new global service may not exist yet.
  const starts = isGlobal && wanted === 0 ? [service.updatedAtMs] : [];
  const watched = exited.length > 0 ? [] : serving.map(({ runningSinceMs }) => runningSinceMs);
  const wakeAtMs = [...starts, ...watched].reduce((a, b) => Math.max(a, b + update.monitorMs), 0);
  return nowMs < wakeAtMs ? { state: "waiting", text, wakeAtMs } : { state: "ready", text };
}

/** An update has its own deadline for tasks that do not start. This is the one for all others. */
function waiting(
  view: StateView,
  service: Service,
  tasks: readonly Task[],
  { text, nowMs }: { readonly text: string; readonly nowMs: number },
): Standing {
  const troubled = tasks.findLast(
    task =>
      task.status.err !== "" &&
      (isLive(task) || ["failed", "rejected"].includes(task.status.state)),
  );
  const late = tasks.find(task => isLive(task) && task.runningSinceMs === 0);
  if (late === undefined) return { state: "waiting", text };
  const shown = troubled === undefined ? text : `${text} (${problemOf(view, troubled)})`;
  const sinceMs = Math.max(late.createdAtMs, late.assignedAtMs ?? 0, service.updatedAtMs);
  const wakeAtMs = sinceMs + readService(service.spec).updateDeadlineMs;
  if (isUpdating(service) || !Number.isFinite(wakeAtMs)) return { state: "waiting", text: shown };
  if (nowMs < wakeAtMs) return { state: "waiting", text: shown, wakeAtMs };
  return { state: "failed", text: `not running in time: ${problemOf(view, late)}` };
}
