import { creatorOf } from "../model/service/kept-containers.ts";
import { compareByAge } from "../model/state/task-age.ts";
import { compareTaskStates, isTerminal } from "../model/state/task-state.ts";
import type { TaskRecord } from "./local-store.ts";

interface Runner {
  readonly record: TaskRecord;
}

/**
 * Groups the tasks of this node that have used the same container in turn. When a compose service is
 * stopped and started again, its new task *adopts* the stopped container (docs/design/containers.md). The
 * groups are indexed by the *creator*, the first task, because the container's labels name that task.
 */
export class SharedContainers<R extends Runner = Runner> {
  readonly #byCreator = new Map<string, Set<R>>();

  add(runner: R): void {
    for (const id of possibleCreators(runner.record))
      this.#byCreator.getOrInsertComputed(id, () => new Set<R>()).add(runner);
  }

  remove(runner: R): void {
    for (const id of possibleCreators(runner.record)) {
      const others = this.#byCreator.get(id);
      others?.delete(runner);
      if (others?.size === 0) this.#byCreator.delete(id);
    }
  }

  /** The tasks that have the container of this creator, or are about to adopt it. The oldest is first. */
  usersOf(creatorId: string): readonly R[] {
    return [...(this.#byCreator.get(creatorId) ?? [])]
      .filter(({ record }) => claimedCreator(record) === creatorId)
      .sort((a, b) => compareByAge(a.record.assigned.task, b.record.assigned.task));
  }

  /** All users of the container that this task has. */
  sharersOf({ record }: Runner): readonly R[] {
    return this.usersOf(claimedCreator(record));
  }

  /**
   * Whether the task has ended and another task is in charge of its container. A live task ranks first,
   * then a task that is not being removed, then the newest. So only the last task removes the
   * container.
   */
  hasPassedOn(runner: Runner): boolean {
    if (!isTerminal(runner.record.status.state)) return false;
    const owner = this.sharersOf(runner)
      .toSorted((a, b) => rankOf(a.record) - rankOf(b.record))
      .at(-1);
    return owner !== undefined && owner !== runner;
  }

  /** Whether a live task may mount the secrets and configs in the folder of this task. */
  needsFiles(taskId: string): boolean {
    const runners = [...(this.#byCreator.get(taskId) ?? [])];
    return runners.some(({ record }) => !isTerminal(record.status.state));
  }

  /** Whether an earlier task may still run in the container that this one is to adopt. */
  isOccupied(taskId: string, creatorId: string): boolean {
    return this.usersOf(creatorId).some(({ record: { assigned, status } }) => {
      const hasStarted = compareTaskStates(status.state, "starting") >= 0;
      return assigned.task.id !== taskId && hasStarted && !isTerminal(status.state);
    });
  }
}

function possibleCreators({ assigned: { task } }: TaskRecord): readonly string[] {
  return task.adopts === undefined ? [task.id] : [task.id, task.adopts.creatorId];
}

/** The creator of the container that the task has, or is about to adopt. */
function claimedCreator({ assigned: { task }, status }: TaskRecord): string {
  const isAdopting = status.containerId === "" && !isTerminal(status.state);
  return isAdopting ? (task.adopts?.creatorId ?? task.id) : creatorOf({ ...task, status });
}

function rankOf({ goal, status }: TaskRecord): number {
  if (!isTerminal(status.state)) return 2;
  return goal === "remove" || goal === "gone" ? 0 : 1;
}
