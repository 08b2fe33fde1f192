import type { AssignedTask } from "../../model/node/assignment.ts";
import { taskName } from "../../model/service/task-context.ts";
import type { TaskStatus } from "../../model/state/rows.ts";
import { compareByAge } from "../../model/state/task-age.ts";
import { isTerminal } from "../../model/state/task-state.ts";
import type { FoundContainer } from "./container-view.ts";
import { type Goal, isEndingGoal } from "./task-machine.ts";

/** What decides a container's name: the service's `container_name`, or else the name of the current task. */

export interface NamedTask {
  readonly assigned: AssignedTask;
  readonly goal: Goal;
  readonly status: TaskStatus;
}

export interface Rename {
  readonly containerId: string;
  readonly name: string;
}

/**
 * Returns the needed renames, ordered so that a name is freed before another container takes it.
 *
 * @param tasks - for each container, the task that owns it now.
 */
export function planNames(
  tasks: readonly NamedTask[],
  found: readonly FoundContainer[],
): readonly Rename[] {
  const names = new Map(found.map(({ id, name }) => [id, name]));
  const present = tasks.filter(({ status }) => names.has(status.containerId));
  // Later entries of a map replace earlier ones, so the strongest claim holds each name.
  const nameHolders = new Map(
    present.toSorted(compareClaims).map(task => [task.assigned.containerName, task]),
  );
  const wanted = present.map(task => {
    const { containerName } = task.assigned;
    const takesContainerName =
      containerName !== undefined && nameHolders.get(containerName) === task;
    const name = takesContainerName ? containerName : taskName(task.assigned.task);
    const { containerId } = task.status;
    return { containerId, name, takesContainerName };
  });
  return wanted
    .filter(({ containerId, name }) => names.get(containerId) !== name)
    .sort((a, b) => Number(a.takesContainerName) - Number(b.takesContainerName))
    .map(({ containerId, name }) => ({ containerId, name }));
}

/** Sorts tasks by their claim to the `container_name`, the strongest last. */
function compareClaims(a: NamedTask, b: NamedTask): number {
  const left = a.assigned.task;
  const right = b.assigned.task;
  return claimOf(a) - claimOf(b) || right.slot - left.slot || compareByAge(left, right);
}

/**
 * Ranks a task's claim to the name, from weak to strong: ended, without a process, stopping, started. So in
 * an update, the new container has the name as soon as `up -d` returns, and a migration runs in the new code.
 */
function claimOf({ goal, status: { state, pid } }: NamedTask): number {
  if (isTerminal(state)) return 0;
  if (pid === 0) return 1;
  return isEndingGoal(goal) ? 2 : 3;
}
