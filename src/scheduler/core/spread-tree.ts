import type { Strategy } from "../../model/service/options/strategy.ts";
import { Heap, type HeapItem } from "./heap.ts";
import {
  type Candidate,
  type Compare,
  comparatorFor,
  randomComparator,
  SICK_RANK,
} from "./rank.ts";

type Item = Candidate & HeapItem;

/**
 * Nodes grouped by the values of the spread preferences, outermost first (SwarmKit's decision tree). With
 * the preferences `zone` and `rack`, the root has a branch for each zone, and each of those has a leaf for
 * each rack, which contains the nodes. Nodes without the label share the branch of the empty value.
 *
 * A node "has room" if it can run a further task, and a branch if one of its nodes has. A task goes to the
 * branch with room that has the fewest tasks of its service; among equal branches, to the one with the
 * better node.
 */
export class SpreadTree<T extends Item> implements HeapItem {
  /** The position in the parent's heap, which the heap maintains. -1 while it is not in the heap. */
  at = -1;
  /** Tasks of the service on all nodes of the branch, including nodes without room. */
  #tasks = 0;
  readonly #parent: SpreadTree<T> | null;
  readonly #strategy: Strategy;
  readonly #children = new Map<string, SpreadTree<T>>();
  /** Children with room. The next one to use is on top. */
  readonly #open: Heap<SpreadTree<T>>;
  /** In a leaf: nodes with room, best first. */
  readonly #candidates: Heap<T>;
  #best: T | undefined;

  constructor(strategy: Strategy, parent: SpreadTree<T> | null = null) {
    this.#parent = parent;
    this.#strategy = strategy;
    const compare = comparatorFor(strategy);
    this.#candidates = new Heap<T>(compare);
    this.#open = new Heap<SpreadTree<T>>((a, b) => compareBranches(a, b, compare));
  }

  get tasks(): number {
    return this.#tasks;
  }

  /** The node that gets the next task in this branch; undefined if no node has room. */
  get best(): T | undefined {
    return this.#best;
  }

  /** Returns the leaf for these values, and creates it if necessary. */
  leaf(values: readonly string[]): SpreadTree<T> {
    let branch: SpreadTree<T> = this;
    for (const value of values) branch = branch.#child(value);
    return branch;
  }

  #child(value: string): SpreadTree<T> {
    return this.#children.getOrInsertComputed(value, () => new SpreadTree<T>(this.#strategy, this));
  }

  /**
   * Called on a leaf when one of its nodes has a new rank, gains or loses room, or has `moreTasks`
   * more tasks of the service. The node may be new.
   */
  changed(candidate: T, hasRoom: boolean, moreTasks: number): void {
    const inHeap = candidate.at >= 0;
    if (hasRoom && inHeap) this.#candidates.changed(candidate);
    else if (hasRoom) this.#candidates.push(candidate);
    else if (inHeap) this.#candidates.remove(candidate);
    this.#updateAncestors(moreTasks);
  }

  #updateAncestors(moreTasks: number): void {
    let branch: SpreadTree<T> = this;
    for (;;) {
      branch.#tasks += moreTasks;
      branch.#best = branch.#candidates.peek() ?? branch.#open.peek()?.best;
      const parent = branch.#parent;
      if (parent === null) return;
      parent.#reorder(branch);
      branch = parent;
    }
  }

  #reorder(child: SpreadTree<T>): void {
    const inHeap = child.at >= 0;
    if (child.best === undefined) {
      if (inHeap) this.#open.remove(child);
    } else if (inHeap) this.#open.changed(child);
    else this.#open.push(child);
  }

  /** The node for this task. */
  choose(taskId: string): T | undefined {
    return this.#strategy === "random" ? this.#bestBy(randomComparator(taskId)) : this.best;
  }

  /**
   * The best node for the random strategy, whose order differs for each task. The heaps cannot keep that
   * order, so this reads all nodes of the branches with the fewest tasks.
   */
  #bestBy(compare: Compare): T | undefined {
    let best = least(this.#candidates.items(), compare);
    let fewest = Number.POSITIVE_INFINITY;
    for (const child of this.#open.items()) {
      if (loadOf(child) > fewest) continue;
      const candidate = child.#bestBy(compare);
      if (candidate === undefined) continue;
      if (loadOf(child) < fewest || best === undefined || compare(candidate, best) < 0) {
        best = candidate;
      }
      fewest = loadOf(child);
    }
    return best;
  }
}

/** The branch's rank: its number of tasks. A branch in which only sick hosts have room comes last. */
function loadOf<T extends Item>({ tasks, best }: SpreadTree<T>): number {
  return best?.penalty === SICK_RANK ? SICK_RANK : tasks;
}

function compareBranches<T extends Item>(
  a: SpreadTree<T>,
  b: SpreadTree<T>,
  compare: Compare,
): number {
  const fewer = loadOf(a) - loadOf(b);
  if (fewer !== 0) return fewer;
  return a.best === undefined || b.best === undefined ? 0 : compare(a.best, b.best);
}

function least<T extends Item>(items: readonly T[], compare: Compare): T | undefined {
  let best: T | undefined;
  for (const item of items) if (best === undefined || compare(item, best) < 0) best = item;
  return best;
}
