import { assert } from "./errors.ts";

/** Limit of items in one block. A larger block is halved. */
const BLOCK_MAX = 256;

/**
 * An ordered set, stored in blocks, that is cheap to change and to iterate from any item. The cost of a
 * change depends on the size of a block, not of the set. Two items are equal if neither is before the
 * other.
 */
export class SortedSet<T> {
  readonly #isBefore: (a: T, b: T) => boolean;
  /** In order. Each block has at least one item. */
  readonly #blocks: T[][] = [];
  #size = 0;
  /** Counts additions and removals, so that an iteration notices that its position is out of date. */
  #changes = 0;

  constructor(isBefore: (a: T, b: T) => boolean) {
    this.#isBefore = isBefore;
  }

  get size(): number {
    return this.#size;
  }

  /** Adds an item, which must not be in the set yet. */
  add(item: T): void {
    this.#size += 1;
    this.#changes += 1;
    const at = this.#blockOf(item);
    const block = this.#blocks[at];
    if (block === undefined) {
      this.#blocks.push([item]);
      return;
    }
    const place = this.#indexIn(block, item);
    // An item after the end of a full block starts a new block instead of halving it. So sorted input, such
    // as a snapshot, leaves the blocks full.
    if (block.length >= BLOCK_MAX && place === block.length) {
      this.#blocks.splice(at + 1, 0, [item]);
      return;
    }
    block.splice(place, 0, item);
    if (block.length > BLOCK_MAX) this.#blocks.splice(at + 1, 0, block.splice(BLOCK_MAX / 2));
  }

  /** Removes an item. The set must contain it, or an equal item. */
  remove(item: T): void {
    const at = this.#blockOf(item);
    const block = this.#blocks[at] ?? [];
    const place = this.#indexIn(block, item);
    assert(this.#isAt(block, place, item), "what is removed from a sorted set is in it");
    this.#size -= 1;
    this.#changes += 1;
    block.splice(place, 1);
    const next = this.#blocks[at + 1] ?? [];
    if (block.length === 0) this.#blocks.splice(at, 1);
    else if (next.length > 0 && block.length + next.length <= BLOCK_MAX / 2) {
      block.push(...next);
      this.#blocks.splice(at + 1, 1);
    }
  }

  /** The first item; undefined if the set is empty. */
  first(): T | undefined {
    return this.#blocks[0]?.[0];
  }

  /** All items in order. The set may change during the iteration. */
  [Symbol.iterator](): Generator<T> {
    return this.#from(null);
  }

  /** The items after this one, in order. The set may change during the iteration. */
  after(item: T): Generator<T> {
    return this.#from({ item });
  }

  /**
   * Iterates after `start`. If the set changes meanwhile, it searches the position of the last item again.
   */
  *#from(start: { readonly item: T } | null): Generator<T> {
    let last = start;
    // Differs from the counter on purpose, so that the first pass searches the starting position.
    let changes = this.#changes - 1;
    let at = 0;
    let place = 0;
    for (;;) {
      if (changes !== this.#changes) {
        changes = this.#changes;
        at = last === null ? 0 : this.#blockOf(last.item);
        place = last === null ? 0 : this.#indexAfter(this.#blocks[at] ?? [], last.item);
      }
      const block = this.#blocks[at];
      if (block === undefined) return;
      const next = block[place];
      if (next === undefined) {
        at += 1;
        place = 0;
        continue;
      }
      place += 1;
      yield next;
      // The set changed while the consumer had this item, so the next pass searches its position again.
      if (changes !== this.#changes) last = { item: next };
    }
  }

  /** The last block whose first item is not after `item`, else the first block. */
  #blockOf(item: T): number {
    let low = 0;
    let high = this.#blocks.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      const first = this.#blocks[middle]?.[0];
      if (first !== undefined && !this.#isBefore(item, first)) low = middle;
      else high = middle - 1;
    }
    return low;
  }

  /** The position of the first item in the block that is not before `item`. */
  #indexIn(block: readonly T[], item: T): number {
    let low = 0;
    let high = block.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const other = block[middle];
      if (other !== undefined && this.#isBefore(other, item)) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #indexAfter(block: readonly T[], item: T): number {
    const place = this.#indexIn(block, item);
    return this.#isAt(block, place, item) ? place + 1 : place;
  }

  #isAt(block: readonly T[], place: number, item: T): boolean {
    const other = block[place];
    return other !== undefined && !this.#isBefore(item, other) && !this.#isBefore(other, item);
  }
}

/** A set of strings in the order of their code units. */
export function newSortedTexts(): SortedSet<string> {
  return new SortedSet<string>((a, b) => a < b);
}
