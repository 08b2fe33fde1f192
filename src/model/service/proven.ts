import { isNamedIn } from "../state/rehearsal-name.ts";
import { releasesOf } from "../state/releases.ts";
import type { Service, Task } from "../state/rows.ts";
import { stackOf } from "../state/stack-names.ts";
import { isTerminal, isWanted } from "../state/task-state.ts";
import { type StateView, specOfTask } from "../state/view.ts";
import { sameContainers } from "./kept-containers.ts";
import { hasCrashed } from "./lifetime.ts";
import { readService } from "./read-service.ts";

/**
 * Decides when a command need not wait for the monitor period after it starts a compose service: if the
 * same version has already worked with the same data.
 */

/** The last time at which a volume of the project moved to another node or got other data. 0: never. */
export function dataChangedAtMs(view: StateView, stack: string): number {
  return view
    .table("volumes")
    .unordered()
    .filter(({ serviceName }) => isNamedIn(stack, serviceName))
    .reduce((ms, { updatedAtMs }) => Math.max(ms, updatedAtMs), 0);
}

/**
 * Whether the last release only restarts the project unchanged after `compose down`, and no task of the
 * service has ended or been replaced since.
 */
export function isRepeated(view: StateView, { id, spec }: Service): boolean {
  const isAlive = ({ desiredState, status }: Task): boolean =>
    isWanted(desiredState) && !isTerminal(status.state);
  return (
    releasesOf(view, stackOf(spec.Labels)).at(-1)?.isRepetition === true &&
    view.tasksOfService(id).every(isAlive)
  );
}

/**
 * Whether the present version of a compose service has already worked with the present data. A command
 * that starts it again then needs no monitor period, which judges new versions.
 */
export function isProven(view: StateView, service: Service, nowMs: number): boolean {
  const { spec, updateStatus } = service;
  const { isCompose, update } = readService(spec);
  const isRollback = updateStatus?.state.startsWith("rollback") === true;
  if (!isCompose || isRollback) return false;
  const stack = stackOf(spec.Labels);
  const release = releasesOf(view, stack).at(-1);
  const tasks = view.tasksOfService(service.id);
  const hasFailed = tasks.some(
    task => task.specVersion === service.specVersion && hasCrashed(view, task),
  );
  if (hasFailed || release?.state === "deploying") return false;
  const changedAtMs = dataChangedAtMs(view, stack);
  // A task has worked if it ran for a whole monitor period, and still ran when the data last changed.
  const hasWorked = (task: Task): boolean => {
    const untilMs = isTerminal(task.status.state) ? task.endedAtMs : nowMs;
    return (
      task.runningSinceMs > 0 &&
      untilMs >= Math.max(task.runningSinceMs + update.monitorMs, changedAtMs)
    );
  };
  const isSame = (task: Task): boolean => sameContainers(specOfTask(view, task)?.spec, spec);
  // In an update from outside a release, the first new replica does not vouch for the others.
  const isNewVersion =
    updateStatus?.state === "updating" && !sameContainers(service.previousSpec ?? undefined, spec);
  return !isNewVersion && tasks.some(task => isSame(task) && hasWorked(task));
}
