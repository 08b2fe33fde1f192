import { assert } from "../../base/errors.ts";

/** Consecutive entries in one record, stored under the index of the first. */
export interface Block {
  readonly first: number;
  /**
   * The chain value of the previous record. A record's chain value is its checksum, which also covers the
   * previous record's checksum (see `record.ts`).
   */
  readonly previousChain: number;
  readonly chain: number;
}

/** An index in memory of the blocks that make up the stored log, without a gap. It holds no entries. */
export class BlockLog {
  #blocks: Block[] = [];
  #lastIndex = 0;
  /** The chain value before the first block. */
  #startChain = 0;

  /** The first index of the first block, or the next index to be appended if there are no blocks. */
  get firstIndex(): number {
    return this.#blocks[0]?.first ?? this.#lastIndex + 1;
  }

  get lastIndex(): number {
    return this.#lastIndex;
  }

  get lastChain(): number {
    return this.#blocks.at(-1)?.chain ?? this.#startChain;
  }

  get blocks(): readonly Block[] {
    return this.#blocks;
  }

  /** Removes all blocks. The next block begins after `index`, and continues the checksum `chain`. */
  reset(index: number, chain: number): void {
    this.#blocks = [];
    this.#lastIndex = index;
    this.#startChain = chain;
  }

  /** The block that contains `index`, or undefined. */
  find(index: number): Block | undefined {
    if (index > this.#lastIndex) return undefined;
    let low = 0;
    let high = this.#blocks.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#blocks[middle]?.first ?? 0) <= index) low = middle + 1;
      else high = middle;
    }
    return this.#blocks[low - 1];
  }

  /** Removes and returns the blocks from index `first` on. `first` must begin a block or be past the end. */
  cut(first: number): readonly Block[] {
    const at = this.#blocks.findIndex(block => block.first >= first);
    if (at < 0) return [];
    const cut = this.#blocks.splice(at);
    assert(cut[0]?.first === first, `a block begins at ${first}`);
    if (at === 0) this.#startChain = cut[0].previousChain;
    this.#lastIndex = first - 1;
    return cut;
  }

  append(block: { readonly first: number; readonly last: number; readonly chain: number }): void {
    assert(
      block.first === this.#lastIndex + 1,
      `block ${block.first} follows entry ${this.#lastIndex}`,
    );
    const { first, chain } = block;
    this.#blocks.push({ first, chain, previousChain: this.lastChain });
    this.#lastIndex = block.last;
  }

  /** Removes the blocks that end before `index`. */
  dropBefore(index: number): void {
    const containing = this.find(Math.min(index, this.#lastIndex));
    const at = containing === undefined ? -1 : this.#blocks.indexOf(containing);
    if (at > 0) this.#blocks = this.#blocks.slice(at);
  }
}
