import { NO_IDS } from "../../base/ids.ts";
import { MS_PER_MINUTE } from "../../base/units.ts";
import { endedByItself } from "../../model/service/lifetime.ts";
import type { Dependency } from "../../model/service/options/start-order.ts";
import { readService } from "../../model/service/read-service.ts";
import { declaredRole, roleOf } from "../../model/service/role.ts";
import { isScheduled } from "../../model/service/schedule-state.ts";
import {
  allDependencies,
  CONDITION_TEXTS,
  type FoundDependency,
  findDependency,
  fullNames,
  isAvailable,
  neverMeets,
  reaches,
  startDependencies,
} from "../../model/service/start-order.ts";
import { isStopped } from "../../model/service/stopping.ts";
import type { Service, Task } from "../../model/state/rows.ts";
import { isTerminal, isWanted, wasInterrupted } from "../../model/state/task-state.ts";
import type { StateView } from "../../model/state/view.ts";
import type { VolumeMove } from "../../model/state/volume-rows.ts";
import { textOf, type Wait, waitOf } from "../../model/state/wait-reasons.ts";
import {
  interruptedServices,
  isUnderWay,
  keepsOrder,
  stopsTasks,
  stopsWorkers,
} from "../../model/volumes/moves.ts";
import { stopsSlowly } from "../../model/volumes/slow-workers.ts";
import { failoverTasks } from "../../scheduler/core/held-room.ts";
import { DirtyCheck } from "./dirty.ts";
import { ServiceDraft } from "./draft.ts";
import { elapsedMs } from "./elapsed.ts";
import { outcomeOfJob } from "./job-outcome.ts";
import { isGone, nodeOf } from "./nodes.ts";
import { isExhausted } from "./restart-policy.ts";

/**
 * The rule for dependencies (`swarmd.after`, `depends_on`): a start waits until they meet their conditions.
 * Which of them count, and for how long, depends on the occasion of the start (docs/design/starts.md).
 */

interface Start {
  readonly view: StateView;
  readonly service: Service;
  readonly nowMs: number;
  /** The tasks of the replica that is to start, the oldest first. Absent for a whole service. */
  readonly tasks?: readonly Task[];
}

/** A dependency that holds a start back. */
interface Unmet {
  readonly text: string;
  readonly isInVain?: boolean;
  readonly wakeAtMs?: number;
}

const OCCASIONS = { deployment: unmetAtDeployment, move: unmetAfterMove, restart: unmetAtRestart };

export interface DependencyWait extends Wait {
  /** Whether the wait ends only if a user repairs another service. */
  readonly isInVain: boolean;
}

/** Why the start must wait for other services. Null if it need not. */
export function dependencyWait(
  start: Start,
  occasion: keyof typeof OCCASIONS,
): DependencyWait | null {
  const unmet = OCCASIONS[occasion](start);
  if (unmet.length === 0) return null;
  const services = unmet.map(({ text }) => text).join(", and for ");
  const wakeAtMs = unmet.reduce((ms, one) => Math.min(ms, one.wakeAtMs ?? ms), Infinity);
  const isInVain = unmet.some(one => one.isInVain);
  return { ...waitOf("service", { services }, wakeAtMs), isInVain };
}

/** What the deployment of the service waits for, for users. Null if it may go on. */
export function waitText(view: StateView, service: Service, nowMs: number): string | null {
  const wait = dependencyWait({ view, service, nowMs }, "deployment");
  return wait && textOf(wait);
}

function awaitedText({
  service,
  condition,
}: Pick<FoundDependency, "service" | "condition">): string {
  return `${service.spec.Name} ${CONDITION_TEXTS[condition]}`;
}

/** A new, changed or started service waits without a limit, for tasks that have the newest spec. */
function unmetAtDeployment({ view, service, nowMs }: Start): readonly Unmet[] {
  const unmet = (dependencies: readonly Dependency[]): readonly Unmet[] =>
    dependencies.flatMap(dependency => reasonToWait(view, service, dependency, nowMs) ?? []);
  const own = unmet(readService(service.spec).startsAfter);
  return own.length > 0 ? own : unmet(dependenciesOfJobs(view, service));
}

/**
 * The dependencies of the jobs that a starting compose service depends on. For example, an application names
 * only its migration job, and that job names the database. docker compose runs the job again at each start,
 * so the application always starts after the database. swarmd may not run the job again, so the application
 * waits for the database itself.
 */
function dependenciesOfJobs(view: StateView, service: Service): readonly Dependency[] {
  // `runs` is the spec version that keeps running during the wait, or 0 if there is none.
  const isStarting = service.startWait?.runs === 0;
  if (!readService(service.spec).awaitsAtEachStart || !isStarting) return [];
  const found = new Map<string, Dependency>();
  const waiting = new Set([service]);
  for (const other of waiting) {
    for (const dependency of readService(other.spec).startsAfter) {
      const next = findDependency(name => view.serviceByName(name), other.spec, dependency.name);
      if (next === undefined) continue;
      if (readService(next.spec).isJob) waiting.add(next);
      // An indirect dependency is optional, so its failure does not block the service.
      else if (other !== service)
        found.set(`${next.id} ${dependency.condition}`, { ...dependency, optional: true });
    }
  }
  return [...found.values()];
}

/** Why the service must wait for this one dependency. Null if it need not. */
function reasonToWait(
  view: StateView,
  { spec, startWait }: Service,
  { name, condition, optional }: Dependency,
  nowMs: number,
): Unmet | null {
  const service = findDependency(full => view.serviceByName(full), spec, name);
  if (service === undefined) {
    const text = `service ${fullNames(spec, name)[0]}, which does not exist`;
    // Wait for a missing service, because a client may be about to create it. A compose service does not
    // wait: a project's services are created together, so `down` has removed this one, or `--no-deps` has
    // left it out.
    return optional || readService(spec).changesWithProject ? null : { text };
  }
  const shown = service.spec.Name;
  const never = neverMeets(service.spec, condition);
  if (never !== null) {
    return optional ? null : { text: `service ${shown}, which ${never}`, isInVain: true };
  }
  if (isIdle(service) || meets(view, service, condition, nowMs)) return null;
  const failure = failureOf(view, service, nowMs);
  if (optional && (failure !== null || hasFailedToStart(view, service, startWait?.sinceMs ?? 0)))
    return null;
  const text = `${awaitedText({ service, condition })}${failure === null ? "" : `, but ${failure}`}`;
  return { text, isInVain: failure !== null };
}

/**
 * Whether a task of a compose service has exited since `sinceMs`, or is unhealthy. docker compose gives
 * an optional dependency one attempt, even if it is restarted forever.
 */
function hasFailedToStart(view: StateView, service: Service, sinceMs: number): boolean {
  if (!readService(service.spec).getsOneAttempt) return false;
  const check = new DirtyCheck(view, service);
  const hasFailed = ({ status, desiredState, endedAtMs }: Task): boolean => {
    if (["failed", "rejected", "complete"].includes(status.state)) return endedAtMs >= sinceMs;
    // `health` is set only while a check fails.
    return isWanted(desiredState) && status.health !== undefined;
  };
  return view.tasksOfService(service.id).some(task => hasFailed(task) && !check.isDirty(task));
}

/** Whether the service needs no task now. */
function isIdle(service: Service): boolean {
  return readService(service.spec).replicas === 0 || isScheduled(service) || isStopped(service);
}

function meets(
  view: StateView,
  service: Service,
  condition: Dependency["condition"],
  nowMs: number,
): boolean {
  if (condition === "completed") return outcomeOfJob(view, service, nowMs) === "complete";
  const tasks = presentTasks(view, service);
  return tasks.some(task => reaches(view, task, condition));
}

/** The tasks that match the service's present spec. */
function presentTasks(view: StateView, service: Service): readonly Task[] {
  const tasks = view.tasksOfService(service.id);
  if (readService(service.spec).isJob) {
    return tasks.filter(task => task.jobIteration === service.jobIteration);
  }
  const check = new DirtyCheck(view, service);
  return tasks.filter(task => isWanted(task.desiredState) && !check.isDirty(task));
}

/** Why the service will not reach the condition without help. Null if it may still do so. */
function failureOf(view: StateView, service: Service, nowMs: number): string | null {
  const { spec, updateStatus } = service;
  const again = `fix it, then run: swarmd service update --force ${spec.Name}`;
  if (readService(spec).isJob) {
    if (outcomeOfJob(view, service, nowMs) !== "failed") return null;
    return `it has failed${lastError(view, service)} (${again})`;
  }
  const state = updateStatus?.state ?? "";
  if (state.endsWith("paused")) return `its ${updateStatus?.message}`;
  if (view.tasksOfService(service.id).some(task => isWanted(task.desiredState))) return null;
  // Having no live task is not yet a failure: a service that was just started again has only ended tasks
  // until the next plan. It has failed only if the restart policy has given up on a slot.
  const draft = new ServiceDraft(view, service, { nowMs, ids: NO_IDS });
  if (!draft.slots().some(slot => isExhausted(draft, slot))) return null;
  return `its tasks have exited${lastError(view, service)} (${again})`;
}

function lastError(view: StateView, { id }: Service): string {
  const failed = view.tasksOfService(id).filter(({ status }) => status.err !== "");
  const [last] = failed.sort((a, b) => b.endedAtMs - a.endedAtMs);
  return last === undefined ? "" : `: ${last.status.err}`;
}

/** The longest wait after a move. A server must not stay down because its database fails a check. */
const AFTER_MOVE_MAX_MS = 2 * MS_PER_MINUTE;

/**
 * The services that a move or a restore has stopped start again in the order of their dependencies
 * (docs/design/interruptions.md). A "step" is a service that does its work once, such as a migration.
 */
function unmetAfterMove(start: Start): readonly Unmet[] {
  const { view, service } = start;
  const moves = view.table("moves");
  const dependencies = moves.size === 0 ? [] : allDependencies(view, service);
  if (dependencies.length === 0) return [];
  for (const move of moves.unordered().filter(keepsOrder)) {
    const interrupted = new Set(interruptedServices(view, move).map(({ id }) => id));
    if (!interrupted.has(service.id) && declaredRole(service.spec) !== "step") continue;
    for (const dependency of dependencies.filter(one => interrupted.has(one.service.id))) {
      const leftMs = leftToWaitMs(start, dependency, move);
      if (leftMs > 0) return [{ text: awaitedText(dependency), wakeAtMs: start.nowMs + leftMs }];
    }
  }
  return [];
}

/** How much longer the service may wait for this dependency, which the move has interrupted. */
function leftToWaitMs(
  { view, service, nowMs }: Start,
  dependency: FoundDependency,
  move: VolumeMove,
): number {
  const role = declaredRole(service.spec);
  if (!startsAgain(view, dependency.service, move)) return 0;
  // So far the move stops only slow background workers. Only they, jobs and scheduled jobs wait.
  if (stopsWorkers(move)) return role !== null || stopsSlowly(view, service) ? Infinity : 0;
  if (isUnderWay(move)) return stopsTasks(move) ? Infinity : 0;
  const isBack = view
    .tasksOfService(dependency.service.id)
    .some(task => isWanted(task.desiredState) && reaches(view, task, dependency.condition));
  if (isBack) return 0;
  // A step would fail without a required dependency, so its wait has no limit.
  if (role === "step" && !dependency.optional) return Infinity;
  return AFTER_MOVE_MAX_MS - elapsedMs(nowMs, move.updatedAtMs);
}

/** Whether the service is a server that will run again after the move. */
function startsAgain(
  view: StateView,
  service: Service,
  { stopped = [], acceptedBy }: VolumeMove,
): boolean {
  const { spec } = service;
  if (roleOf(view, service) !== "server") return false;
  if (!isStopped(service)) return readService(spec).replicas !== 0;
  // `compose start` accepts the data of a failed restore before it starts the services.
  return stopped.includes(spec.Name) || acceptedBy !== undefined;
}

/** The longest wait at a restart. A dependency may start forever, as when its health check never passes. */
const AT_RESTART_MAX_MS = 10 * MS_PER_MINUTE;
/** The planner polls, because changes of nodes and standbys do not wake it for a waiting service. */
const POLL_MS = 2_000;
/** After its Engine has stopped, a node reports the ended containers one by one, within this time. */
const REPORTS_MS = 6_000;

/**
 * Each start of a compose service obeys `depends_on`, also after a crash, a reboot or a failover. The
 * service waits only while the dependency is starting. A dependency that is lost, stopped or crashing
 * does not block it.
 */
function unmetAtRestart(start: Start): readonly Unmet[] {
  const { view, service, nowMs, tasks = [] } = start;
  const { awaitsAtEachStart, oneOff, startsAfter } = readService(service.spec);
  if (!awaitsAtEachStart || oneOff !== null || startsAfter.length === 0) return [];
  const waiting = tasks.find(({ desiredState }) => desiredState === "ready");
  if (waiting && elapsedMs(nowMs, waiting.createdAtMs) >= AT_RESTART_MAX_MS) return [];
  const previous = tasks.findLast(({ desiredState }) => !isWanted(desiredState));
  const awaited = startDependencies(view, service).find(dependency =>
    isStarting(start, dependency, previous),
  );
  return awaited === undefined ? [] : [{ text: awaitedText(awaited), wakeAtMs: nowMs + POLL_MS }];
}

/**
 * Whether the dependency is starting, or is about to.
 *
 * @param previous - the last task of the replica that is to start.
 */
function isStarting(
  { view, nowMs }: Start,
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
