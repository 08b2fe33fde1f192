import { SortedSet } from "../../base/sorted-set.ts";
import type { Task } from "../../model/state/rows.ts";
import { isWanted } from "../../model/state/task-state.ts";
import type { StateView } from "../../model/state/view.ts";
import { hasFailed } from "./failures.ts";

/**
 * Whether the task waits for the scheduler. Two kinds of pending task do not yet: a companion (a sidecar)
 * until it gets the node of its main task, and a task whose volumes are still being searched for on the
 * nodes.
 */
export function awaitsScheduler(task: Task): boolean {
  if (task.mainTaskId !== undefined && task.nodeId === "") return false;
  if (task.seeksVolumes === true) return false;
  return task.status.state === "pending" && isWanted(task.desiredState);
}

/** The waiting tasks of one spec version, in order of slot and id. */
export interface VersionQueue {
  readonly specVersion: number;
  /** Tasks that may run on any node. */
  readonly free: SortedSet<Task>;
  /** Tasks that have a node already. */
  readonly bound: SortedSet<Task>;
}

function newTasks(): SortedSet<Task> {
  return new SortedSet((a, b) => (a.slot === b.slot ? a.id < b.id : a.slot < b.slot));
}

/**
 * The waiting tasks of a service, and its failed tasks, which show the nodes to avoid. They are read from
 * the state once, in portions, and then updated with each change.
 */
export class ServiceQueue {
  readonly #versions = new Map<number, VersionQueue>();
  readonly #failed = new Map<string, Task>();
  /** Tasks with a higher id were not read yet; null if all were. */
  #unreadAfter: string | null = "";

  /** Whether all tasks have been read. */
  get complete(): boolean {
    return this.#unreadAfter === null;
  }

  /** How many tasks wait. */
  get waiting(): number {
    let waiting = 0;
    for (const { free, bound } of this.#versions.values()) waiting += free.size + bound.size;
    return waiting;
  }

  /** In order of spec version. */
  versions(): readonly VersionQueue[] {
    return [...this.#versions.values()].sort((a, b) => a.specVersion - b.specVersion);
  }

  /** Failed and rejected tasks, in no order. */
  failed(): Iterable<Task> {
    return this.#failed.values();
  }

  /** Reads up to `tasksMax` further tasks of the service. Returns how many it read. */
  read(view: StateView, serviceId: string, tasksMax: number): number {
    if (this.#unreadAfter === null) return 0;
    const tasks = view.tasksOfService(serviceId);
    const start = firstAfter(tasks, this.#unreadAfter);
    const end = Math.min(tasks.length, start + tasksMax);
    for (let i = start; i < end; i++) {
      const task = tasks[i];
      if (task === undefined) continue;
      this.#unreadAfter = task.id;
      this.#add(task);
    }
    if (end === tasks.length) this.#unreadAfter = null;
    return end - start;
  }

  /** Applies a change of one of the service's tasks. */
  observe(id: string, before: Task | null, after: Task | null): void {
    // The task has not been read yet, so reading it will include this change.
    if (this.#unreadAfter !== null && id > this.#unreadAfter) return;
    if (before !== null) this.#remove(before);
    if (after !== null) this.#add(after);
  }

  #add(task: Task): void {
    if (hasFailed(task)) this.#failed.set(task.id, task);
    if (awaitsScheduler(task)) this.#setOf(task).add(task);
  }

  #remove(task: Task): void {
    this.#failed.delete(task.id);
    if (!awaitsScheduler(task)) return;
    this.#setOf(task).remove(task);
    const version = this.#versions.get(task.specVersion);
    if (version?.free.size === 0 && version.bound.size === 0) {
      this.#versions.delete(task.specVersion);
    }
  }

  #setOf({ specVersion, nodeId }: Task): SortedSet<Task> {
    const version = this.#versions.getOrInsertComputed(specVersion, () => ({
      specVersion,
      free: newTasks(),
      bound: newTasks(),
    }));
    return nodeId === "" ? version.free : version.bound;
  }
}

/** The position of the first task after this id. Tasks are in order of id. */
function firstAfter(tasks: readonly Task[], id: string): number {
  let low = 0;
  let high = tasks.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((tasks[middle]?.id ?? "") <= id) low = middle + 1;
    else high = middle;
  }
  return low;
}
