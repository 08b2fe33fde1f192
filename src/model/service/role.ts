import { MS_PER_MINUTE } from "../../base/units.ts";
import type { ServiceSpec } from "../api/service-spec.ts";
import type { Service, Task } from "../state/rows.ts";
import { ranMs } from "../state/task-state.ts";
import { type StateView, specOfTask } from "../state/view.ts";
import { hasCallers } from "./callers.ts";
import { databaseDirectories } from "./database-servers.ts";
import { lifetimeOf } from "./lifetime.ts";
import { readService } from "./read-service.ts";
import { servicesAfter } from "./start-order.ts";

/**
 * Infers what kind of work a service does. The role decides, for example, when it is stopped for a
 * restore, and whether an exit with 0 is expected (docs/design/interruptions.md).
 */

/**
 * - `server`: visitors or other services call it.
 * - `worker`: it keeps running, and nobody is known to call it.
 * - `step`: it does its work once, like a migration.
 * - `scheduled job`: it runs at the times of its schedule.
 */
export type ServiceRole = "server" | "worker" | "step" | "scheduled job";

type Named = Pick<Service, "id" | "spec">;

/**
 * A task that exits with 0 within this time counts as a step, even if it has listened on a port, as a
 * database does during its setup.
 */
const STEP_MS = 10 * MS_PER_MINUTE;
/**
 * A task that exits with 0 after this time was not a step. A worker opens no port, so only its run time
 * tells it from a step.
 */
const LONGEST_STEP_MS = 180 * MS_PER_MINUTE;

/** The role of a service. What its spec declares has priority over what its tasks have done. */
export function roleOf(view: StateView, service: Named): ServiceRole {
  const declared = declaredRole(service.spec);
  if (declared !== null) return declared;
  if (hasFinished(view, service)) return "step";
  const signs = {
    hasDependants: servicesAfter(view, service).length > 0,
    keepsData: databaseDirectories(service.spec).length > 0,
  };
  return hasCallers(readService(service.spec), signs) ? "server" : "worker";
}

/** The part of `roleOf` that needs no guess. Null unless the service is a job or has a schedule. */
export function declaredRole(spec: ServiceSpec | undefined): "step" | "scheduled job" | null {
  const { isJob, schedule } = readService(spec);
  if (schedule !== null) return "scheduled job";
  return isJob ? "step" : null;
}

export function runsContinuously(spec: ServiceSpec | undefined): boolean {
  return declaredRole(spec) === null;
}

/** Whether the last task has exited with 0, and is not meant to start again. */
function hasFinished(view: StateView, { id, spec }: Named): boolean {
  const { isCompose, startsFirst } = readService(spec);
  // `once` means that a task that exits with 0 is not followed by another.
  if (lifetimeOf(spec) !== "once") return false;
  // With the update order start-first, an earlier task may still serve although the last one has ended.
  // That does not matter in a compose project, where a server with this order never has the lifetime
  // `once`.
  if (startsFirst && !isCompose) return false;
  const [last] = view.tasksOfService(id).toSorted((a, b) => b.createdAtMs - a.createdAtMs);
  return last?.status.state === "complete" && !isUnexpectedExit(view, last);
}

/**
 * Whether a task that exited with 0 was a server or worker rather than a step, and nothing restarts it. A
 * stopped database exits with 0 too. The task counts as no step if it ran for `STEP_MS` and has had
 * clients, or if it ran for `LONGEST_STEP_MS`.
 */
export function isUnexpectedExit(view: StateView, task: Task): boolean {
  if (task.status.state !== "complete" || ranMs(task) < STEP_MS) return false;
  const spec = specOfTask(view, task)?.spec;
  const service = readService(spec);
  const { isJob, isCompose, stateful } = service;
  const hadClients = hasCallers(service, { keepsData: stateful, tasks: isCompose ? [task] : [] });
  const wasNoStep = hadClients || ranMs(task) >= LONGEST_STEP_MS;
  // A job is meant to end. With a lifetime other than `once`, the task is restarted anyway.
  return wasNoStep && !isJob && lifetimeOf(spec) === "once";
}

/** Whether the service looks like a migration, but is not a job, so that no release waits for its end. */
export function mayBeUndeclaredStep(spec: ServiceSpec): boolean {
  const service = readService(spec);
  return runsContinuously(spec) && service.restart.condition === "none" && !hasCallers(service);
}
