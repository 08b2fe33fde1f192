import { deepEqual } from "../../base/deep-equal.ts";
import type { ServiceSpec } from "../api/service-spec.ts";
import { recreated } from "../service/edit-spec.ts";
import { filesOf, splitRank } from "../service/options/project-files.ts";
import { readService } from "../service/read-service.ts";
import { runsContinuously } from "../service/role.ts";
import { sameTasks } from "../service/spec-equality.ts";
import type { Service, Task } from "../state/rows.ts";
import { hasRun, isTerminal, isWanted } from "../state/task-state.ts";
import { type StateView, specOfTask } from "../state/view.ts";

/**
 * A task fills its volumes with the project's files when it starts, even while other tasks use them. If
 * the service then returns to the spec of such an older task, no update would replace that task, and
 * the files of the withdrawn version would stay.
 */

/** Returns `next`, with a forced update if it would otherwise keep a task whose files were overwritten. */
export function refillingFiles<S extends ServiceSpec>(
  view: StateView,
  service: Service,
  next: S,
): S {
  if (!runsContinuously(next) || !haveOtherFiles(service.spec, next)) return next;
  const staying = view.tasksOfService(service.id).filter(task => {
    const isAlive = isWanted(task.desiredState) && !isTerminal(task.status.state) && hasRun(task);
    return isAlive && sameTasks(specOf(view, task), next, task.slot);
  });
  // Any service may have filled the volume, such as a job with a migration.
  const isOverwritten = ({ nodeId, createdAtMs }: Task): boolean =>
    view
      .tasksOfNode(nodeId)
      .some(
        other => mayHaveFilled(other, createdAtMs) && haveOtherFiles(specOf(view, other), next),
      );
  return staying.some(isOverwritten) ? recreated(next) : next;
}

function specOf(view: StateView, task: Task): ServiceSpec {
  return specOfTask(view, task)?.spec ?? {};
}

/**
 * Whether the task may have filled its volumes since `sinceMs`. A task that was told to run counts,
 * because it may start before its node hears of the change.
 */
function mayHaveFilled(task: Task, sinceMs: number): boolean {
  const { desiredState, status, runningSinceMs, endedAtMs } = task;
  // The task has run, and filled its volumes at its start.
  if (runningSinceMs > 0) return runningSinceMs >= sinceMs;
  // It has ended without running. If it got a container, it may have filled them before its end.
  if (isTerminal(status.state)) return status.containerId !== "" && endedAtMs >= sinceMs;
  // It has not started yet. The desired state `ready` still holds it back.
  return desiredState !== "ready";
}

/** Whether both specs fill the same volume, and with different files. */
function haveOtherFiles(a: ServiceSpec, b: ServiceSpec): boolean {
  const fills = fillsOf(a);
  return [...fillsOf(b)].some(
    ([volume, labels]) => fills.has(volume) && !deepEqual(fills.get(volume), labels),
  );
}

/** By the name of a volume: the labels that describe its files, without the one that differs by mount. */
function fillsOf(spec: ServiceSpec): ReadonlyMap<string | undefined, unknown> {
  const { mounts, oneOff } = readService(spec);
  // The task of `compose run` fills a copy, not the volume itself.
  if (oneOff !== null) return new Map();
  const filled = mounts.filter(mount => mount.Type === "volume" && filesOf(mount) !== null);
  return new Map(
    filled.map(({ Source, VolumeOptions }) => [Source, splitRank(VolumeOptions?.Labels).labels]),
  );
}
