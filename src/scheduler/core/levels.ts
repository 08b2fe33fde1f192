const BITS = 32;

interface Level {
  readonly bits: Uint32Array;
  count: number;
}

/**
 * An index of the nodes by their number of tasks, so that a survey can begin with the emptiest ones. A
 * node's "level" is its number of tasks, and its "place" is its position in the order of ids. Each level has
 * a bit set of places, so moving a node and finding the next one are both fast.
 */
export class NodeLevels {
  readonly #words: number;
  readonly #levelOf: Int32Array;
  readonly #levels = new Map<number, Level>();
  #highest = -1;
  /** Caches the level that was used last, which is usually needed again. */
  #last: { readonly level: number; readonly at: Level } | null = null;

  constructor(nodes: number) {
    this.#words = Math.ceil(nodes / BITS);
    this.#levelOf = new Int32Array(nodes).fill(-1);
  }

  /** Records that the node at `place` now has `level` tasks. */
  move(place: number, level: number): void {
    const before = this.#levelOf[place] ?? -1;
    if (before === level) return;
    this.#remove(place, before);
    this.#levelOf[place] = level;
    const to = this.#levelFor(level);
    const word = place >>> 5;
    to.bits[word] = (to.bits[word] ?? 0) | (1 << (place & 31));
    to.count += 1;
    this.#highest = Math.max(this.#highest, level);
  }

  /**
   * The first node at or after `place` on `level`, else on a higher level. Null if none is left.
   */
  next(level: number, place: number): { readonly level: number; readonly place: number } | null {
    let from = place;
    for (let at = Math.max(0, level); at <= this.#highest; at++, from = 0) {
      const bits = this.#levels.get(at)?.bits;
      const found = bits === undefined ? -1 : firstBit(bits, from);
      if (found >= 0) return { level: at, place: found };
    }
    return null;
  }

  #remove(place: number, level: number): void {
    if (level < 0) return;
    const from = this.#levels.get(level);
    if (from === undefined) return;
    const word = place >>> 5;
    from.bits[word] = (from.bits[word] ?? 0) & ~(1 << (place & 31));
    from.count -= 1;
    if (from.count > 0) return;
    this.#levels.delete(level);
    this.#last = null;
    if (level === this.#highest) this.#highest = Math.max(-1, ...this.#levels.keys());
  }

  #levelFor(level: number): Level {
    if (this.#last?.level === level) return this.#last.at;
    const at = this.#levels.getOrInsertComputed(level, () => ({
      bits: new Uint32Array(this.#words),
      count: 0,
    }));
    this.#last = { level, at };
    return at;
  }
}

/** The position of the first bit that is set, from `place` on; -1 if there is none. */
function firstBit(bits: Uint32Array, place: number): number {
  let word = place >>> 5;
  let value = (bits[word] ?? 0) & (-1 << (place & 31));
  while (value === 0) {
    word += 1;
    if (word >= bits.length) return -1;
    value = bits[word] ?? 0;
  }
  // `value & -value` keeps only the lowest bit that is set.
  return word * BITS + (31 - Math.clz32(value & -value));
}
