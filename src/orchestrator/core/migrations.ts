import { readService } from "../../model/service/read-service.ts";
import { sameTasks } from "../../model/service/spec-equality.ts";
import { withStateOf } from "../../model/service/stopping.ts";
import { fallbackOf, releasesOf } from "../../model/state/releases.ts";
import type { Service, Task } from "../../model/state/rows.ts";
import { isFit } from "../../model/state/serving.ts";
import { stackOf } from "../../model/state/stack-names.ts";
import { isTerminal, isWanted } from "../../model/state/task-state.ts";
import { type StateView, specOfTask } from "../../model/state/view.ts";
import { writableKeptVolumes } from "../../model/volumes/users.ts";

/**
 * Protects data migrations from rollbacks. A new version may convert its data before it serves, and the old
 * version may then be unable to read it. From outside, a long migration looks like a broken program. So a
 * task that misses its deadline and may be migrating is reported, but never stopped.
 */

/** Whether a migration may explain why the task is not ready at its deadline. */
export function mayAwaitMigration(view: StateView, { spec }: Service, task: Task): boolean {
  // Whether the task must open certain ports or answer certain requests to count as ready.
  const awaitsChecks = task.awaitedPorts !== undefined || task.awaitedAnswers !== undefined;
  if (!isAlive(task)) return false;
  // The mark means that its health check has failed while data may have been migrating.
  if (task.awaitsMigration) return true;
  // The task may itself be converting a kept volume, one whose tasks wait for its data.
  if (writableKeptVolumes(view, spec).length > 0)
    return awaitsChecks || readService(spec).keepsUnhealthy;
  // Or it may be waiting for another service of its project that does.
  return awaitsChecks && mayBeMigrating(view, stackOf(spec.Labels));
}

/**
 * Whether an unhealthy or late task must not fail its release or update. This holds while the task, or
 * another task of its project, is still starting on a kept volume. A health check cannot tell a migration
 * from a fault.
 */
export function mayExcuseUnhealthy(view: StateView, task: Task): boolean {
  const service = view.table("services").get(task.serviceId);
  if (service === undefined || !readService(service.spec).keepsUnhealthy || !isProcessRunning(task))
    return false;
  const releases = releasesOf(view, stackOf(service.spec.Labels));
  const last = releases.at(-1);
  // Only a deployment that can roll back, or a running update, acts on a failure.
  const mayRollBack = last?.state === "deploying" && fallbackOf(releases) !== undefined;
  if (!mayRollBack && service.updateStatus?.state !== "updating") return false;
  return (
    task.awaitsMigration ??
    (last?.services ?? []).some(({ Name }) => isStartingOnKeptVolume(view, Name))
  );
}

function isStartingOnKeptVolume(view: StateView, name: string): boolean {
  const service = view.serviceByName(name);
  if (service === undefined || writableKeptVolumes(view, service.spec).length === 0) return false;
  return view
    .tasksOfService(service.id)
    .some(task => isProcessRunning(task) && task.runningSinceMs === 0);
}

/** Whether the release that is being deployed runs a new version of a service on a kept volume. */
export function mayBeMigrating(view: StateView, stack: string): boolean {
  const releases = releasesOf(view, stack);
  if (releases.at(-1)?.state !== "deploying") return false;
  return (fallbackOf(releases)?.services ?? []).some(proven => {
    const service = view.serviceByName(proven.Name);
    if (service === undefined || writableKeptVolumes(view, service.spec).length === 0) return false;
    return view.tasksOfService(service.id).some(task => {
      const spec = specOfTask(view, task)?.spec ?? proven;
      return isAlive(task) && !sameTasks(spec, withStateOf(proven, spec));
    });
  });
}

function isProcessRunning({ status, desiredState, siteFailure }: Task): boolean {
  return status.pid > 0 && isWanted(desiredState) && !isTerminal(status.state) && !siteFailure;
}

/** Whether the task's process runs, and is healthy or excused by a migration. */
function isAlive(task: Task): boolean {
  return isProcessRunning(task) && (isFit(task.status) || task.awaitsMigration === true);
}
