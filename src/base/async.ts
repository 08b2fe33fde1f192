import { assert, SwarmError } from "./errors.ts";
import { firstOf } from "./first-of.ts";
import { LinkedController } from "./linked-controller.ts";

/**
 * Rejects with the signal's reason if the signal aborts first. Otherwise settles like `promise`.
 */
export function withSignal<T>(promise: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const onAbort = (): void => reject(signal.reason);
    if (signal.aborted) onAbort();
    signal.addEventListener("abort", onAbort, { once: true });
    const done = (): void => signal.removeEventListener("abort", onAbort);
    promise.then(
      value => {
        done();
        resolve(value);
      },
      (error: unknown) => {
        done();
        reject(error);
      },
    );
  });
}

/** Resolves when the signal aborts. Its listener stays until then, so do not call it in a loop. */
export function aborted(signal: AbortSignal): Promise<void> {
  if (signal.aborted) return Promise.resolve();
  return new Promise(resolve => {
    signal.addEventListener("abort", () => resolve(), { once: true });
  });
}

export interface BoundedQueueOptions<T> {
  readonly maxItems: number;
  /**
   * Limit of bytes of all queued items together. An empty queue accepts a larger item. Absent: no
   * limit.
   */
  readonly maxBytes?: number;
  readonly bytesOf?: (item: T) => number;
}

/**
 * A first-in, first-out queue with a limit, for one consumer. When it is full, `push` refuses the
 * item, and the caller decides what to do. After `close`, the consumer still gets the queued items.
 */
export class BoundedQueue<T> implements AsyncIterable<T> {
  readonly #items: T[] = [];
  readonly #maxItems: number;
  readonly #maxBytes: number;
  readonly #bytesOf: (item: T) => number;
  #bytes = 0;
  #waiter: PromiseWithResolvers<void> | null = null;
  #closed = false;
  #error: unknown = null;

  constructor(options: BoundedQueueOptions<T>) {
    assert(options.maxItems > 0, "a queue needs room");
    this.#maxItems = options.maxItems;
    this.#maxBytes = options.maxBytes ?? Number.POSITIVE_INFINITY;
    this.#bytesOf = options.bytesOf ?? (() => 0);
  }

  get closed(): boolean {
    return this.#closed;
  }

  /** Whether the queue has `maxItems` items. */
  get isFull(): boolean {
    return this.#items.length >= this.#maxItems;
  }

  /** Returns false, and queues nothing, if the queue is full or closed. */
  push(item: T): boolean {
    if (this.#closed || this.isFull) return false;
    const bytes = this.#bytesOf(item);
    if (this.#items.length > 0 && this.#bytes + bytes > this.#maxBytes) return false;
    this.#items.push(item);
    this.#bytes += bytes;
    this.#wake();
    return true;
  }

  /** May be called twice. With an error, the consumer gets the queued items and then the error. */
  close(error: unknown = null): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#error = error;
    this.#wake();
  }

  #wake(): void {
    this.#waiter?.resolve();
    this.#waiter = null;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<T, void> {
    for (;;) {
      const item = this.#items.shift();
      if (item !== undefined) {
        this.#bytes -= this.#bytesOf(item);
        yield item;
        continue;
      }
      if (this.#closed) {
        if (this.#error !== null) throw this.#error;
        return;
      }
      this.#waiter ??= Promise.withResolvers();
      await this.#waiter.promise;
    }
  }
}

export interface GroupOptions<T> {
  /** Resolves when a group must stop waiting for more items, for example after one turn of the event loop. */
  readonly turn: () => Promise<unknown>;
  /** A group ends when its items together have this size. */
  readonly maxSize: number;
  readonly sizeOf: (item: T) => number;
}

/**
 * Yields items that arrive together as one group, so that many small items need few messages. It reads
 * one item ahead of what it has yielded.
 */
export async function* grouped<T>(
  source: AsyncIterable<T>,
  { turn, maxSize, sizeOf }: GroupOptions<T>,
): AsyncGenerator<readonly T[], void> {
  const iterator = source[Symbol.asyncIterator]();
  const read = (): Promise<IteratorResult<T, unknown>> => {
    const reading = iterator.next();
    // Avoid an unhandled rejection if the consumer stops before this item.
    reading.catch(() => undefined);
    return reading;
  };
  let next = read();
  try {
    for (let item = await next; !item.done; item = await next) {
      const group = [item.value];
      let size = sizeOf(item.value);
      next = read();
      const pause = turn().then(() => null);
      while (size < maxSize) {
        // On an error, yield this group first. The outer loop then throws it.
        const more = await firstOf([next, pause]).catch(() => null);
        if (more === null || more.done) break;
        group.push(more.value);
        size += sizeOf(more.value);
        next = read();
      }
      yield group;
    }
  } finally {
    // Not awaited, because a generator that waits for its next item returns only after that item.
    void iterator.return?.().catch(() => undefined);
  }
}

/**
 * Runs tasks together: if one fails, the group aborts the others. `close` waits for all of them.
 * `close` and `done` throw the first failure.
 */
export class TaskGroup {
  readonly #controller: LinkedController;
  readonly #running = new Set<Promise<void>>();
  readonly #finished = Promise.withResolvers<void>();
  #failure: unknown = null;
  #failed = false;

  /** The group aborts when `parent` aborts. */
  constructor(parent?: AbortSignal) {
    // Avoid an unhandled rejection if nobody waits for `done`.
    this.#finished.promise.catch(() => undefined);
    this.#controller = new LinkedController(...(parent === undefined ? [] : [parent]));
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  /** Rejects as soon as a task fails. Never resolves before `close`. */
  get done(): Promise<void> {
    return this.#finished.promise;
  }

  /** Resolves when the group aborts, and rejects if a failed task is the reason. */
  ended(): Promise<void> {
    return firstOf([this.done, aborted(this.signal)]);
  }

  /**
   * Starts a task. If it fails, the group aborts. A failure after the group has aborted is ignored, because
   * the abort is its likely cause.
   */
  start(name: string, run: (signal: AbortSignal) => Promise<void>): void {
    const task = run(this.signal).catch((error: unknown) => {
      if (this.signal.aborted) return;
      this.#failed = true;
      this.#failure = error;
      this.#finished.reject(error);
      this.#controller.abort(new SwarmError("canceled", `${name} failed`, {}, error));
    });
    this.#running.add(task);
    void task.finally(() => this.#running.delete(task));
  }

  /** Aborts the running tasks and waits for their end. Throws the first failure. */
  async close(): Promise<void> {
    if (!this.signal.aborted) {
      this.#controller.abort(new SwarmError("canceled", "shutting down"));
    }
    while (this.#running.size > 0) await Promise.all([...this.#running]);
    if (this.#failed) throw this.#failure;
    this.#finished.resolve();
  }
}

/** Waits for all promises, then rejects with the first error. */
export async function allOf(work: readonly Promise<unknown>[]): Promise<void> {
  for (const result of await Promise.allSettled(work)) {
    if (result.status === "rejected") throw result.reason;
  }
}
