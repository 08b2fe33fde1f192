import type { AssignedTask, AssignmentChange } from "../../model/node/assignment.ts";
import type { TaskStatus } from "../../model/state/rows.ts";
import { compareTaskStates } from "../../model/state/task-state.ts";
import type { FoundContainer } from "./container-view.ts";

/** What an assignment means for a task of this node. */
export type TaskAction =
  /** A new task. The Engine may still have its container. */
  | { readonly kind: "add"; readonly assigned: AssignedTask }
  /** A known task with a newer desired state. */
  | { readonly kind: "update"; readonly assigned: AssignedTask }
  /** The task no longer belongs to this node: stop its container and forget it. */
  | { readonly kind: "drop"; readonly taskId: string };

/**
 * Compares assignments with the known tasks. With `complete`, known tasks that are missing are
 * dropped. Otherwise only the given changes count.
 */
export function planAssignments(
  known: Pick<ReadonlyMap<string, unknown>, "has" | "keys">,
  changes: readonly AssignmentChange[],
  complete: boolean,
): readonly TaskAction[] {
  /** The last change of each task; null for a removal. */
  const wanted = new Map<string, AssignedTask | null>();
  for (const change of changes) {
    if (change.kind !== "task") continue;
    if (change.action === "remove") wanted.set(change.id, null);
    else wanted.set(change.item.task.id, change.item);
  }
  const actions: TaskAction[] = [];
  for (const [taskId, assigned] of wanted) {
    if (assigned !== null) {
      actions.push({ kind: known.has(taskId) ? "update" : "add", assigned });
    } else if (known.has(taskId)) actions.push({ kind: "drop", taskId });
  }
  if (complete) {
    for (const taskId of known.keys()) {
      if (!wanted.has(taskId)) actions.push({ kind: "drop", taskId });
    }
  }
  return actions;
}

/** The containers of tasks, and those without a task. */
export interface Ownership {
  readonly containers: ReadonlyMap<string, FoundContainer>;
  readonly orphans: readonly FoundContainer[];
}

/**
 * Groups containers by the task that created them, and finds the orphans. A task creates at most one.
 *
 * @param idsOf - for each task that uses the creator's container, the container id in its status.
 */
export function planOwnership(
  idsOf: (creatorId: string) => readonly string[],
  found: readonly FoundContainer[],
): Ownership {
  const containers = new Map<string, FoundContainer>();
  const orphans: FoundContainer[] = [];
  for (const container of found) {
    const known = idsOf(container.taskId);
    // A container that is not named like a task may be a user's, unless a task knows its id.
    if (container.hasOtherName && !known.includes(container.id)) continue;
    if (known.length > 0) containers.set(container.taskId, container);
    else orphans.push(container);
  }
  return { containers, orphans };
}

/** Returns the later of this node's status and the managers' status. */
export function laterStatus(kept: TaskStatus, reported: TaskStatus): TaskStatus {
  return compareTaskStates(reported.state, kept.state) > 0 ? reported : kept;
}
