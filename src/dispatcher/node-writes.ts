import { type ErrorCode, SwarmError } from "../base/errors.ts";
import type { Change } from "../model/state/change.ts";
import type { StateStore } from "../state/ports.ts";

/**
 * The most writes in one transaction. It is small, because at the commit all their callers continue at
 * once, and block the event loop meanwhile.
 */
const MAX_BATCH_WRITES = 32;
/** Writes that may wait for the log. Beyond that, nodes must connect again later. */
const MAX_WAITING_WRITES = 16_384;

/** Errors that refuse one change. The other changes of its batch are tried again. */
const REFUSALS: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  "already_exists",
  "invalid_argument",
  "not_found",
  "out_of_sequence",
]);

interface Waiting {
  readonly nodeId: string;
  readonly change: Change | null;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

/**
 * Writes changes of nodes in few transactions. While one transaction is in the log, further changes
 * wait and share the next. So a thousand nodes that connect need some dozens of transactions.
 * Changes of one node keep their order.
 */
export class NodeWrites {
  readonly #store: StateStore;
  readonly #signal: AbortSignal;
  readonly #waiting: Waiting[] = [];
  /** Number of uncommitted changes, by node. */
  readonly #pending = new Map<string, number>();
  #isBusy = false;

  constructor(deps: { readonly store: StateStore; readonly signal: AbortSignal }) {
    this.#store = deps.store;
    this.#signal = deps.signal;
  }

  /** Whether a change of the node is not in the state yet. */
  isPending(nodeId: string): boolean {
    return this.#pending.has(nodeId);
  }

  /**
   * Resolves when the change is in the state. `null` changes nothing, and resolves when a quorum
   * has accepted an entry of this term, which proves that this manager leads. Rejects as
   * StateStore.submit does, for this change only.
   */
  submit(nodeId: string, change: Change | null): Promise<void> {
    if (this.#waiting.length >= MAX_WAITING_WRITES) {
      return Promise.reject(
        new SwarmError("resource_exhausted", "too many changes of nodes wait for the log"),
      );
    }
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    this.#waiting.push({ nodeId, change, resolve, reject });
    if (change !== null) this.#pending.set(nodeId, (this.#pending.get(nodeId) ?? 0) + 1);
    if (!this.#isBusy) void this.#work();
    return promise;
  }

  async #work(): Promise<void> {
    this.#isBusy = true;
    while (this.#waiting.length > 0) {
      await this.#commit(this.#waiting.splice(0, MAX_BATCH_WRITES));
    }
    this.#isBusy = false;
  }

  async #commit(batch: readonly Waiting[]): Promise<void> {
    const changes = batch.map(({ change }) => change).filter(change => change !== null);
    try {
      await this.#store.submit(changes, this.#signal);
      for (const waiting of batch) {
        this.#settled(waiting);
        waiting.resolve();
      }
    } catch (error) {
      // One refused change fails the whole transaction. Write each alone, so that only that one fails.
      if (batch.length > 1 && isRefusal(error)) {
        for (const waiting of batch) await this.#commit([waiting]);
        return;
      }
      for (const waiting of batch) {
        this.#settled(waiting);
        waiting.reject(error);
      }
    }
  }

  #settled({ nodeId, change }: Waiting): void {
    if (change === null) return;
    const left = (this.#pending.get(nodeId) ?? 0) - 1;
    if (left > 0) this.#pending.set(nodeId, left);
    else this.#pending.delete(nodeId);
  }
}

function isRefusal(error: unknown): boolean {
  return error instanceof SwarmError && REFUSALS.has(error.code);
}
