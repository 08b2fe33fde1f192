import type { Clock } from "../../src/base/clock.ts";
import { SwarmError } from "../../src/base/errors.ts";
import { silentLogger } from "../../src/base/logger.ts";
import { inStoredForm } from "../../src/model/service/stored-stops.ts";
import type { Change, Commit } from "../../src/model/state/change.ts";
import type { StateView } from "../../src/model/state/view.ts";
import { encodeTransaction } from "../../src/state/core/transaction-codec.ts";
import type { StateStore, Watch } from "../../src/state/ports.ts";
import { ReplicatedStore, type ReplicatedStoreOptions } from "../../src/state/store.ts";
import { VirtualClock } from "./virtual-clock.ts";

/**
 * The real store without Raft. It encodes, decodes and applies each transaction at once. `put` is
 * synchronous, `submit` works as in the port.
 */
export class MemoryStore implements StateStore {
  readonly clock: Clock;
  readonly #store: ReplicatedStore;
  #index = 0;
  /** If it is set, submits fail with it. */
  failWith: SwarmError | null = null;
  /** The number of transactions that were applied or refused. */
  submits = 0;

  constructor(clock: Clock = new VirtualClock(), options: ReplicatedStoreOptions = {}) {
    this.clock = clock;
    this.#store = new ReplicatedStore(options, { clock, logger: silentLogger });
  }

  get view(): StateView {
    return this.#store.view;
  }

  digest(): string {
    return this.#store.digest();
  }

  /**
   * Applies the changes at once and returns the index. Throws the error with which `submit` would
   * reject.
   */
  put(...changes: readonly Change[]): number {
    return this.#propose(changes);
  }

  /** Like `put`, but stores the changes unconverted, as a leader of the previous release does. */
  putAsStored(...changes: readonly Change[]): number {
    return this.#apply(changes);
  }

  #propose(changes: readonly Change[], by?: string): number {
    return this.#apply(
      changes.map(change => inStoredForm(this.view, change)),
      by,
    );
  }

  #apply(changes: readonly Change[], by?: string): number {
    const data = encodeTransaction({ nowMs: this.clock.nowMs(), changes, ...(by && { by }) });
    this.#index += 1;
    const result = this.#store.apply({ index: this.#index, data });
    if (!result.ok) throw new SwarmError(result.code, result.message);
    return result.index;
  }

  async submit(
    changes: readonly Change[],
    signal: AbortSignal,
    by?: string,
  ): Promise<{ readonly index: number }> {
    await Promise.resolve();
    signal.throwIfAborted();
    this.submits += 1;
    if (this.failWith !== null) throw this.failWith;
    return { index: this.#propose(changes, by) };
  }

  /** Replaces the state with that of another store, as a snapshot of the leader does. */
  async restore(other: MemoryStore): Promise<void> {
    this.#index = Math.max(this.#index, other.#index);
    await this.#store.restore(other.#store.snapshot(), this.#index);
  }

  watch(options: { readonly maxCommits: number }): Watch {
    return this.#store.watch(options);
  }

  onCommit(listener: (commit: Commit) => void): () => void {
    return this.#store.onCommit(listener);
  }

  onRestore(listener: () => void): () => void {
    return this.#store.onRestore(listener);
  }
}

/** Lets the nodes report this version of swarmd. Without ids, all nodes do. */
export function setVersion(store: MemoryStore, version: string, ...ids: readonly string[]): void {
  for (const { id, description } of store.view.table("nodes").unordered()) {
    if (description === null || (ids.length > 0 && !ids.includes(id))) continue;
    store.put({
      op: "patch",
      table: "nodes",
      id,
      fields: { description: { ...description, version } },
    });
  }
}
