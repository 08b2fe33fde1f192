import type { ServiceSpec } from "../api/service-spec.ts";
import type { Service, Task } from "../state/rows.ts";
import { compareByAge } from "../state/task-age.ts";
import { type StateView, specOfTask } from "../state/view.ts";
import { hasCallers } from "./callers.ts";
import { databaseDirectories, serverOf } from "./database-servers.ts";
import { tasksOfReplica } from "./kept-containers.ts";
import { endedByItself, lifetimeOf, rulingSpecOf } from "./lifetime.ts";
import { readService } from "./read-service.ts";
import { sameTasks } from "./spec-equality.ts";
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
  const { isCompose, startsFirst, restart } = readService(spec);
  // `once` means that a task that exits with 0 is not followed by another.
  if (lifetimeOf(spec) !== "once") return false;
  // With the update order start-first, an earlier task may still serve although the last one has ended.
  // That does not matter in a compose project, where a server with this order never has the lifetime
  // `once`.
  if (startsFirst && !isCompose) return false;
  // A script whose new version has failed for good is still a step, so a rollback does not repeat it.
  const hasFailedForGood = (task: Task): boolean =>
    restart.condition === "none" && task.status.state === "failed" && endedByItself(task);
  const last = view
    .tasksOfService(id)
    .toSorted(compareByAge)
    .findLast(task => !hasFailedForGood(task));
  return last?.status.state === "complete" && !isUnexpectedExit(view, last);
}

/**
 * Whether a task that exited with 0 was a server or worker rather than a step, and nothing restarts it. How
 * long it ran does not matter: an import may take hours, and a server may exit at once.
 */
export function isUnexpectedExit(view: StateView, task: Task): boolean {
  if (task.status.state !== "complete") return false;
  const spec = rulingSpecOf(view, task);
  // A job is meant to end. With a lifetime other than `once`, the task is restarted anyway.
  if (spec === undefined || !runsContinuously(spec) || lifetimeOf(spec) !== "once") return false;
  const service = readService(spec);
  // A step may listen too, as on a debugger's port, so a port counts only beside a second sign.
  const isCalled =
    service.stateful ||
    serverOf(service) !== undefined ||
    view.dependentsOf(task.serviceName).length > 0;
  return (
    hasCallers(service, { tasks: isCalled ? [task] : [] }) ||
    (service.mayFinish && followsRunningVersion(view, task, spec))
  );
}

/** Whether the version that the replica had before this task's never ended by itself, but was replaced. */
function followsRunningVersion(view: StateView, task: Task, spec: ServiceSpec): boolean {
  const isOfOtherVersion = (other: Task): boolean =>
    !sameTasks(specOfTask(view, other)?.spec ?? spec, spec, task.slot);
  const previous = tasksOfReplica(view, task).findLast(
    other => compareByAge(other, task) < 0 && other.runningSinceMs > 0 && isOfOtherVersion(other),
  );
  return previous !== undefined && !endedByItself(previous);
}

/** Whether the service looks like a migration, but is not a job, so that no release waits for its end. */
export function mayBeUndeclaredStep(spec: ServiceSpec): boolean {
  const service = readService(spec);
  return runsContinuously(spec) && service.restart.condition === "none" && !hasCallers(service);
}
