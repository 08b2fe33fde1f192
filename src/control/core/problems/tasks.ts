import { groupBy } from "../../../base/group-by.ts";
import { MS_PER_MINUTE } from "../../../base/units.ts";
import type { Problem } from "../../../model/answers/problem.ts";
import { readService } from "../../../model/service/read-service.ts";
import type { Service, Task } from "../../../model/state/rows.ts";
import { isServing, isSilent } from "../../../model/state/serving.ts";
import { isWanted } from "../../../model/state/task-state.ts";
import type { StateView } from "../../../model/state/view.ts";
import { plural } from "../../../model/text/amounts.ts";
import { runsGlobal } from "../../../orchestrator/core/global.ts";
import { endedByItself, policyOf, ranBriefly } from "../../../orchestrator/core/restart-delay.ts";
import { isJob, isStuck, serviceStatus } from "../status.ts";

/** What a problem of a service has besides its key, link and owner. */
export type Finding = Omit<Problem, "key" | "link" | "owner">;

/** Starts, restarts and moves of tasks may take this long. */
export const SHORT_MS = 2 * MS_PER_MINUTE;
const FAILURES_OF_MS = 10 * MS_PER_MINUTE;
/** So many failures of one replica within that time are a crash loop. */
const LOOP_FAILURES = 3;
const STEP_MS = 10 * MS_PER_MINUTE;
const LOOP_DELAY_MS = 10_000;

/** The one most important thing that is wrong with the tasks of a service. */
export function taskFinding(view: StateView, service: Service, nowMs: number): Finding | null {
  const tasks = view.tasksOfService(service.id);
  const ended = tasks.filter(
    task => endedByItself(task) && nowMs - task.endedAtMs < FAILURES_OF_MS,
  );
  const failed = ended.filter(hasFailed);
  const crashed = ended.filter(task => hasFailed(task) || hasQuitAtOnce(view, task));
  const loop = crashed.length > 0 ? crashLoop(service, tasks, crashed) : null;
  return loop ?? shortage(view, service, nowMs) ?? recentFailures(service, failed);
}

function hasFailed(task: Task): boolean {
  return task.status.state !== "complete" && endedByItself(task);
}

/** As a server does that moves to the background. A long restart delay means that it runs at intervals. */
function hasQuitAtOnce(view: StateView, task: Task): boolean {
  return ranBriefly(task) && policyOf(view, task).delayMs <= LOOP_DELAY_MS;
}

function placeOf({ slot, nodeId }: Task): number | string {
  return slot || nodeId;
}

function newest(tasks: readonly Task[]): Task | undefined {
  return tasks.reduce<Task | undefined>(
    (a, b) => (a !== undefined && a.createdAtMs > b.createdAtMs ? a : b),
    undefined,
  );
}

export function lastFailure(tasks: readonly Task[]): string {
  const { err = "", exitCode = 0 } = newest(tasks.filter(hasFailed))?.status ?? {};
  return err || (exitCode === 0 ? "" : `exit code ${exitCode}`);
}

/** Failures of an earlier spec do not count, so an update that fixes the service ends the problem. */
function crashLoop(
  service: Service,
  tasks: readonly Task[],
  failed: readonly Task[],
): Finding | null {
  if (isJob(service)) return null;
  const byPlace = groupBy(failed, placeOf);
  const isLooping = (task: Task): boolean => {
    const own = (byPlace.get(placeOf(task)) ?? []).filter(
      one => one.specVersion === task.specVersion,
    );
    // The history of tasks may be too short to count them.
    return own.length > 0 && Math.max(own.length, task.fastFailures ?? 0) >= LOOP_FAILURES;
  };
  if (!tasks.some(task => isWanted(task.desiredState) && isLooping(task))) return null;
  const name = service.spec.Name;
  return {
    kind: "crash-loop",
    level: "urgent",
    text: `${name} keeps failing`,
    detail: failed.some(hasFailed)
      ? lastFailure(failed)
      : "it exits with code 0 as soon as it starts",
    command: `swarmd logs ${name}`,
  };
}

function shortage(view: StateView, service: Service, nowMs: number): Finding | null {
  const tasks = view.tasksOfService(service.id);
  const name = service.spec.Name;
  const command = `swarmd ps ${name}`;
  if (isJob(service)) {
    const stuck = tasks.filter(isStuck);
    if (stuck.length === 0) return null;
    const text = `${plural(stuck.length, "task")} of ${name} without a host`;
    return { kind: "tasks", level: "note", text, detail: stuck[0]?.status.err ?? "", command };
  }
  const { running, desired: wanted } = serviceStatus(view, service);
  const desired = wanted + nodesGivenUp(view, service, tasks);
  if (running + completedSteps(tasks) >= desired) return null;
  const lacking = tasks.filter(task => isLacking(view, task));
  const reason = lacking.find(({ status }) => status.err !== "")?.status.err ?? "";
  const detail = service.startWait?.reason || reason || lastFailure(tasks);
  const isLasting = nowMs - shortSinceMs(service, tasks, lacking) >= SHORT_MS;
  if (!isLasting && detail === "") return null;
  const cause = causeOf(view, tasks, lacking);
  return {
    kind: "tasks",
    level: isLasting ? (running === 0 ? "urgent" : "warning") : "note",
    text: `${name} has ${running} of ${plural(desired, "task")}`,
    detail: detail || (lacking[0]?.status.message ?? ""),
    command,
    ...(cause !== null && { cause }),
  };
}

/** A global service wants no task where its restart policy has given up, but it is missing there. */
function nodesGivenUp(view: StateView, { spec }: Service, tasks: readonly Task[]): number {
  const { mode, placement } = readService(spec);
  if (mode !== "global") return 0;
  return [...groupBy(tasks, task => task.nodeId)].filter(([nodeId, own]) => {
    const node = view.table("nodes").get(nodeId);
    if (node === undefined || !runsGlobal(placement.meets, node)) return false;
    return !own.some(task => isWanted(task.desiredState));
  }).length;
}

/**
 * Replicas that have exited with 0 soon and are not restarted, such as a stack's migration. A server that
 * exits with 0 after a long time was probably stopped, and is missing.
 */
function completedSteps(tasks: readonly Task[]): number {
  const isDone = (own: readonly Task[]): boolean => {
    const last = newest(own);
    if (last?.status.state !== "complete" || own.some(one => isWanted(one.desiredState)))
      return false;
    return last.endedAtMs - (last.runningSinceMs || last.endedAtMs) < STEP_MS;
  };
  return [...groupBy(tasks, placeOf).values()].filter(isDone).length;
}

/** A global service needs no task on a host that is down. */
function isLacking(view: StateView, task: Task): boolean {
  if (!isWanted(task.desiredState) || isServing(view, task)) return false;
  return task.slot > 0 || !isSilent(view.table("nodes").get(task.nodeId)?.status.state);
}

/** Without lacking tasks, the replicas have given up: then the last change of a task counts. */
function shortSinceMs(service: Service, tasks: readonly Task[], lacking: readonly Task[]): number {
  if (lacking.length === 0) {
    return tasks.reduce((ms, { updatedAtMs }) => Math.max(ms, updatedAtMs), service.updatedAtMs);
  }
  const sinceMs = ({ status, updatedAtMs, createdAtMs }: Task): number =>
    status.state === "running" ? updatedAtMs : createdAtMs;
  return lacking.reduce((ms, task) => Math.min(ms, sinceMs(task)), Number.POSITIVE_INFINITY);
}

/** Whether each lacking task waits for a host that is away, or replaces a task of such a host. */
function causeOf(
  view: StateView,
  tasks: readonly Task[],
  lacking: readonly Task[],
): Required<Problem>["cause"] | null {
  const before = groupBy(
    tasks.filter(task => !isWanted(task.desiredState)),
    placeOf,
  );
  const causes = lacking.map(task => {
    const nodeId = task.nodeId || (newest(before.get(placeOf(task)) ?? [])?.nodeId ?? "");
    const node = view.table("nodes").get(nodeId);
    if (node?.spec.Availability === "drain") return "drain";
    return isSilent(node?.status.state) ? "down" : null;
  });
  if (causes.length === 0 || causes.includes(null)) return null;
  return causes.includes("down") ? "down" : "drain";
}

function recentFailures({ spec }: Service, failed: readonly Task[]): Finding | null {
  if (failed.length === 0) return null;
  return {
    kind: "tasks",
    level: "note",
    text: `${plural(failed.length, "task")} of ${spec.Name} failed`,
    detail: lastFailure(failed),
    command: `swarmd logs ${spec.Name}`,
  };
}
