import { NO_IDS } from "../../base/ids.ts";
import type { Dependency } from "../../model/service/options/start-order.ts";
import { readService } from "../../model/service/read-service.ts";
import { isScheduled } from "../../model/service/schedule-state.ts";
import {
  CONDITION_TEXTS,
  findDependency,
  fullNames,
  neverMeets,
  reaches,
} from "../../model/service/start-order.ts";
import { isStopped } from "../../model/service/stopping.ts";
import type { Service, Task } from "../../model/state/rows.ts";
import { isWanted } from "../../model/state/task-state.ts";
import type { StateView } from "../../model/state/view.ts";
import { waitReason } from "../../model/state/wait-reasons.ts";
import { DirtyCheck } from "./dirty.ts";
import { ServiceDraft } from "./draft.ts";
import { outcomeOfJob } from "./jobs.ts";
import { isExhausted } from "./restart.ts";

/** Decides whether the dependencies of a service (`swarmd.after`, `depends_on`) let it start or update. */

/** The reason why a service must still wait, for users. Null if it may start. */
export function waitText(view: StateView, service: Service, nowMs: number): string | null {
  const reasons = reasonsToWait(view, service, nowMs).map(({ text }) => text);
  if (reasons.length === 0) return null;
  return waitReason("service", { services: reasons.join(", and for ") });
}

/** Whether the service waits for a dependency that has failed permanently. */
export function waitsInVain(view: StateView, service: Service, nowMs: number): boolean {
  return reasonsToWait(view, service, nowMs).some(({ isInVain }) => isInVain);
}

interface Reason {
  readonly text: string;
  /** Whether the wait ends only if a user repairs the other service. */
  readonly isInVain: boolean;
}

function reasonsToWait(view: StateView, service: Service, nowMs: number): readonly Reason[] {
  const unmet = (dependencies: readonly Dependency[]): readonly Reason[] =>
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
): Reason | null {
  const service = findDependency(full => view.serviceByName(full), spec, name);
  if (service === undefined) {
    const text = `service ${fullNames(spec, name)[0]}, which does not exist`;
    // Wait for a missing service, because a client may be about to create it. A compose service does not
    // wait: a project's services are created together, so `down` has removed this one, or `--no-deps` has
    // left it out.
    return optional || readService(spec).changesWithProject ? null : { text, isInVain: false };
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
  const text = `${shown} ${CONDITION_TEXTS[condition]}${failure === null ? "" : `, but ${failure}`}`;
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
  return (
    readService(service.spec).replicas === 0 || isScheduled(service) || isStopped(service.spec)
  );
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
