import { MS_PER_MINUTE } from "../../base/units.ts";
import { endedByItself } from "../../model/service/lifetime.ts";
import { readService } from "../../model/service/read-service.ts";
import {
  CONDITION_TEXTS,
  type FoundDependency,
  isAvailable,
  startDependencies,
} from "../../model/service/start-order.ts";
import type { Task } from "../../model/state/rows.ts";
import { isTerminal, isWanted, wasInterrupted } from "../../model/state/task-state.ts";
import type { StateView } from "../../model/state/view.ts";
import { waitReason } from "../../model/state/wait-reasons.ts";
import { failoverTasks } from "../../scheduler/core/held-room.ts";
import { type ServiceDraft, wantedOf } from "./draft.ts";
import { elapsedMs } from "./elapsed.ts";
import { isGone, nodeOf } from "./nodes.ts";

/**
 * Each start of a compose service obeys `depends_on`, also after a crash, a reboot or a failover. The
 * service waits only while the dependency is starting. A dependency that is lost, stopped or crashing
 * does not block it.
 */

/** The longest wait. A dependency may start forever, for example if its health check never passes. */
const WAIT_MAX_MS = 10 * MS_PER_MINUTE;
/** The planner polls, because changes of nodes and standbys do not wake it for a waiting service. */
const POLL_MS = 2_000;
/** After its Engine has stopped, a node reports the ended containers one by one, within this time. */
const REPORTS_MS = 6_000;

/** Why the next task of the slot must not start yet, for users. Null if it may. */
export function dependencyWait(draft: ServiceDraft, key: string): string | null {
  const { view, service, nowMs } = draft;
  const { awaitsAtEachStart, oneOff, startsAfter } = readService(service.spec);
  if (!awaitsAtEachStart || oneOff !== null || startsAfter.length === 0) return null;
  const slot = draft.slot(key);
  const waiting = wantedOf(slot).find(({ desiredState }) => desiredState === "ready");
  if (waiting !== undefined && elapsedMs(nowMs, waiting.createdAtMs) >= WAIT_MAX_MS) return null;
  const previous = slot?.tasks.findLast(({ desiredState }) => !isWanted(desiredState));
  const awaited = startDependencies(view, service).find(dependency =>
    isStarting(draft, dependency, previous),
  );
  if (awaited === undefined) return null;
  draft.wakeAt(nowMs + POLL_MS);
  const services = `${awaited.service.spec.Name} ${CONDITION_TEXTS[awaited.condition]}`;
  return waitReason("service", { services });
}

/**
 * Whether the dependency is starting, or is about to.
 *
 * @param previous - the last task of the replica that is to start.
 */
function isStarting(
  { view, nowMs }: ServiceDraft,
  { service, condition }: FoundDependency,
  previous: Task | undefined,
): boolean {
  const tasks = view.tasksOfService(service.id).filter(task => isWanted(task.desiredState));
  if (previous !== undefined && tasks.some(task => mayHaveEndedToo(task, previous, nowMs)))
    return true;
  if (isAvailable(view, service, condition)) return false;
  if (tasks.some(task => isStartingNormally(view, task))) return true;
  // A replica that was lost together with its database starts after the failover.
  const hasCrashed = previous !== undefined && endedByItself(previous);
  return !hasCrashed && failoverTasks(view).some(({ serviceId }) => serviceId === service.id);
}

/** Whether the same stop of an Engine may have ended both tasks, and only the second is reported so far. */
function mayHaveEndedToo(task: Task, { status, nodeId, endedAtMs }: Task, nowMs: number): boolean {
  if (!wasInterrupted(status) || elapsedMs(nowMs, endedAtMs) >= REPORTS_MS) return false;
  return task.nodeId === nodeId && task.runningSinceMs > 0 && task.runningSinceMs <= endedAtMs;
}

/** Whether the task starts, or is about to get a successor, and nothing has gone wrong so far. */
function isStartingNormally(view: StateView, task: Task): boolean {
  const { status, nodeId, fastFailures = 0, obstacle } = task;
  // Earlier tasks have crashed, or a check has failed: `health` is set only then.
  if (fastFailures > 0 || status.health !== undefined) return false;
  if (status.state === "new") return true;
  // The scheduler has found no obstacle, or the task only waits for a move of its volumes.
  if (status.state === "pending") return status.err === "" || obstacle === "move";
  if (isGone(nodeOf(view, nodeId))) return false;
  if (isTerminal(status.state)) return wasInterrupted(status);
  // The task is still starting, or its process has just exited and a successor will follow.
  return status.state !== "running" || status.hasExited === true;
}
