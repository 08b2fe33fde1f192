import { endedByItself } from "../../model/service/lifetime.ts";
import { readService } from "../../model/service/read-service.ts";
import { sharesWrittenMount } from "../../model/service/shared-mounts.ts";
import { isHeldBack, preStartHooks } from "../../model/service/start-order.ts";
import type { RowEvent } from "../../model/state/change.ts";
import type { Service, Task } from "../../model/state/rows.ts";
import { compareTaskStates, isTerminal, isWanted } from "../../model/state/task-state.ts";
import { type StateView, specOfTask } from "../../model/state/view.ts";
import { type Wait, waitOf } from "../../model/state/wait-reasons.ts";
import { dependencyWait } from "./dependency-wait.ts";
import { DirtyCheck } from "./dirty.ts";
import type { ServiceDraft } from "./draft.ts";
import { outcomeOfJob } from "./job-outcome.ts";
import { isEnding } from "./nodes.ts";
import { isHalted } from "./policy.ts";
import { isStarted } from "./slot-home.ts";

/**
 * A `pre_start` hook never runs beside a container of its service if they share a writable mount, because it
 * may rewrite the service's files. Once the hook's task is prepared, the service's tasks get successors that
 * wait. The hook starts when the old tasks have ended. If it fails, the successors start the old containers.
 */

/** A wait between two hooks, or for an update, can end by a change of any dependency. */
const POLL_MS = 2_000;

/**
 * The hooks of all stored versions of the service. One that an update adds runs before that update, and one
 * that it drops may still be running.
 */
function allHooks(view: StateView, { id }: Service): readonly Service[] {
  return [
    ...new Set(view.specsOfService(id).flatMap(({ spec }) => preStartHooks(view, { id, spec }))),
  ];
}

/** The service's hooks that must not run beside this task of it. */
function rivalHooks(draft: ServiceDraft, task: Task): readonly Service[] {
  return allHooks(draft.view, draft.service).filter(hook =>
    sharesWrittenMount(hook.spec, draft.specOf(task.specVersion)),
  );
}

/** Whether a task of the hook is prepared, or may run. */
function isAtWork(view: StateView, hook: Service): boolean {
  return view.tasksOfService(hook.id).some(task => {
    const { state } = task.status;
    const isPrepared = !isTerminal(state) && compareTaskStates(state, "ready") >= 0;
    return isPrepared && (isWanted(task.desiredState) || isEnding(view, task));
  });
}

/** Whether a container of the task may run. One that waits for its dependencies also awaits the hooks. */
function isInTheWay(view: StateView, service: Service, task: Task): boolean {
  const isAwaitingHooks = task.status.state === "new" && isHeldBack(service, task);
  return (isStarted(task) && !isAwaitingHooks) || isEnding(view, task);
}

/** Whether the task must stop for a hook of its service. A job is left to finish. */
export function yieldsToHook(draft: ServiceDraft, task: Task): boolean {
  const { view, service } = draft;
  const { isJob, schedule } = readService(service.spec);
  if (isJob || schedule !== null || !isInTheWay(view, service, task)) return false;
  return rivalHooks(draft, task).some(hook => isAtWork(view, hook));
}

/** Why a task of a service with hooks must not start yet. */
export function waitForHooks(draft: ServiceDraft, task: Task): Wait | null {
  const { view, nowMs } = draft;
  const hooks = rivalHooks(draft, task);
  const working = hooks.find(hook => isAtWork(view, hook));
  if (working !== undefined) return waitOf("hook", { hook: working.spec.Name });
  // After one hook has run, the old container stays down for the next one, and for the update.
  const hasRun = hooks.some(({ id }) =>
    view.tasksOfService(id).some(({ endedAtMs }) => endedAtMs >= task.createdAtMs),
  );
  if (!hasRun) return null;
  // The draft has the old spec while the update waits for the hooks.
  const newest = view.table("services").get(draft.service.id) ?? draft.service;
  const all = preStartHooks(view, newest);
  if (all.some(hook => outcomeOfJob(view, hook, nowMs) === "failed")) return null;
  const next = all.findLast(
    hook => outcomeOfJob(view, hook, nowMs) === "running" && !waitsInVain(view, hook, nowMs),
  );
  if (next !== undefined) return waitOf("hook", { hook: next.spec.Name }, nowMs + POLL_MS);
  return awaitsUpdate(draft, newest, task) ? waitOf("outdated", {}, nowMs + POLL_MS) : null;
}

function waitsInVain(view: StateView, service: Service, nowMs: number): boolean {
  if (!service.startWait) return false;
  return dependencyWait({ view, service, nowMs }, "deployment")?.isInVain === true;
}

/** Whether an update that has not failed will replace the task. */
function awaitsUpdate(
  { view, service, nowMs }: ServiceDraft,
  newest: Service,
  task: Task,
): boolean {
  if (!new DirtyCheck(view, newest).isDirty(task)) return false;
  if (newest.startWait) return !waitsInVain(view, newest, nowMs);
  return !isHalted(service);
}

/** Why the task of a hook must not start yet. */
export function waitAsHook({ view, service: hook }: ServiceDraft, task: Task): Wait | null {
  const owner = ownerOf(view, hook);
  if (owner === undefined) return null;
  // Only a prepared hook holds the service's tasks back, so that both never start in the same round of plans.
  if (compareTaskStates(task.status.state, "ready") < 0) return waitOf("unprepared", {});
  const isBlocked = rivalTasks(view, hook, owner).some(other => isInTheWay(view, owner, other));
  return isBlocked ? waitOf("hooked", { service: owner.spec.Name }) : null;
}

/** When the service of a hook has last made way for it. Infinity while it stops, and 0 for other services. */
export function wayMadeAtMs(view: StateView, hook: Service): number {
  const owner = ownerOf(view, hook);
  const tasks = owner === undefined ? [] : rivalTasks(view, hook, owner);
  if (tasks.some(task => isEnding(view, task))) return Number.POSITIVE_INFINITY;
  return tasks
    .filter(task => !endedByItself(task))
    .reduce((ms, { endedAtMs }) => Math.max(ms, endedAtMs), 0);
}

function rivalTasks(view: StateView, hook: Service, owner: Service): readonly Task[] {
  return view
    .tasksOfService(owner.id)
    .filter(task => sharesWrittenMount(hook.spec, specOfTask(view, task)?.spec ?? {}));
}

function ownerOf(view: StateView, hook: Service): Service | undefined {
  const owner = view.serviceByName(readService(hook.spec).preStartOf ?? "");
  return owner && allHooks(view, owner).some(({ id }) => id === hook.id) ? owner : undefined;
}

/** The ids of a service and its hooks, if the event concerns one of them or their tasks. */
export function hookKeysOf(event: RowEvent, view: StateView): readonly string[] {
  if (event.table !== "services" && event.table !== "tasks") return [];
  const id = event.table === "tasks" ? (event.after ?? event.before)?.serviceId : event.id;
  const service = view.table("services").get(id ?? "");
  if (service === undefined) return [];
  const owner = view.serviceByName(readService(service.spec).preStartOf ?? "") ?? service;
  const hooks = allHooks(view, owner);
  return hooks.length === 0 ? [] : [owner, ...hooks].map(one => one.id);
}
