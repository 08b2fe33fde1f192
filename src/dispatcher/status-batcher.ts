import { SwarmError } from "../base/errors.ts";
import type { TaskStatusUpdate } from "../model/node/assignment.ts";
import type { Change } from "../model/state/change.ts";
import type { StateStore } from "../state/ports.ts";

/** Limits of one transaction, in statuses and in bytes. Neither exceeds the state store's own limit. */
const MAX_BATCH_UPDATES = 200;
const MAX_BATCH_BYTES = 1024 * 1024;
/** Full transactions that are written at the same time. */
const MAX_BATCHES_IN_FLIGHT = 8;
/** The most task statuses that may wait for the log. Beyond that, nodes must connect again later. */
const MAX_PENDING_UPDATES = 50_000;

interface Waiting {
  readonly updates: readonly TaskStatusUpdate[];
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

/**
 * Writes the task statuses that nodes report, in few transactions. While one transaction is being
 * committed, further reports wait and share the next. If enough wait to fill a transaction, it begins at
 * once, and the log keeps the order. A report is acknowledged after its commit.
 */
export class StatusBatcher {
  readonly #store: StateStore;
  readonly #signal: AbortSignal;
  #waiting: Waiting[] = [];
  #pendingUpdates = 0;
  #inFlight = 0;

  constructor(deps: { readonly store: StateStore; readonly signal: AbortSignal }) {
    this.#store = deps.store;
    this.#signal = deps.signal;
    // Use one abort listener for all submissions, because Node.js scans a signal's listeners each time one
    // is added.
    deps.signal.addEventListener("abort", () => this.#giveUp(), { once: true });
  }

  /** Resolves when the updates are committed. Rejects as StateStore.submit. */
  submit(updates: readonly TaskStatusUpdate[]): Promise<void> {
    if (this.#signal.aborted) return Promise.reject(this.#signal.reason);
    if (updates.length === 0) return Promise.resolve();
    if (this.#pendingUpdates + updates.length > MAX_PENDING_UPDATES) {
      return Promise.reject(
        new SwarmError("resource_exhausted", "too many task statuses wait for the log"),
      );
    }
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    this.#waiting.push({ updates, resolve, reject });
    this.#pendingUpdates += updates.length;
    this.#next();
    return promise;
  }

  #next(): void {
    while (this.#waiting.length > 0 && this.#hasTurn) {
      this.#inFlight += 1;
      void this.#commit(this.#take());
    }
  }

  /** Whether another transaction may begin: none is in flight, or enough updates wait to fill one. */
  get #hasTurn(): boolean {
    if (this.#inFlight === 0) return true;
    return this.#inFlight < MAX_BATCHES_IN_FLIGHT && this.#pendingUpdates >= MAX_BATCH_UPDATES;
  }

  async #commit(batch: readonly Waiting[]): Promise<void> {
    const changes: Change[] = batch.flatMap(({ updates }) =>
      updates.map(({ taskId, status }) => ({ op: "taskStatus" as const, id: taskId, status })),
    );
    try {
      const transactions = transactionsOf(changes);
      await Promise.all(transactions.map(part => this.#store.submit(part, this.#signal)));
      for (const waiting of batch) waiting.resolve();
    } catch (error) {
      for (const waiting of batch) waiting.reject(error);
    }
    this.#inFlight -= 1;
    this.#next();
  }

  /** Takes as many waiting reports as fit into one transaction, and at least one. */
  #take(): Waiting[] {
    let count = 0;
    let updates = 0;
    for (const next of this.#waiting) {
      if (count > 0 && updates + next.updates.length > MAX_BATCH_UPDATES) break;
      count += 1;
      updates += next.updates.length;
    }
    this.#pendingUpdates -= updates;
    return this.#waiting.splice(0, count);
  }

  /** Rejects the waiting updates. The store itself rejects transactions that are already in the log. */
  #giveUp(): void {
    for (const { reject } of this.#waiting.splice(0)) reject(this.#signal.reason);
    this.#pendingUpdates = 0;
  }
}

/**
 * Splits changes that are too many or too long for one transaction. The status of a task with thousands
 * of published ports is long.
 */
function transactionsOf(changes: readonly Change[]): readonly (readonly Change[])[] {
  const transactions: Change[][] = [];
  let current: Change[] = [];
  let bytes = 0;
  for (const change of changes) {
    const more = Buffer.byteLength(JSON.stringify(change));
    const isFull = current.length === MAX_BATCH_UPDATES || bytes + more > MAX_BATCH_BYTES;
    if (transactions.length === 0 || isFull) {
      current = [];
      bytes = 0;
      transactions.push(current);
    }
    current.push(change);
    bytes += more;
  }
  return transactions;
}
