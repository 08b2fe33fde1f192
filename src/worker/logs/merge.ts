import { BoundedQueue } from "../../base/async.ts";

/**
 * Merges async iterators. A source is asked for its next item only after its last one was read. So
 * a slow reader slows the sources down, and nothing accumulates.
 */
type Source<T> = AsyncGenerator<T, void>;

interface Arrival<T> {
  readonly source: Source<T>;
  readonly result: IteratorResult<T, void>;
}

/**
 * Yields items as they arrive. `stop` is called before the sources are closed. It must end the
 * pending reads, because a generator cannot be closed during a read.
 */
export async function* mergeArrivals<T>(
  sources: readonly Source<T>[],
  stop: () => void,
): AsyncGenerator<T, void> {
  // A queue instead of Promise.race, which leaks memory on every item while a slow source is pending.
  const arrived = new BoundedQueue<Arrival<T>>({ maxItems: Math.max(1, sources.length) });
  const read = async (source: Source<T>): Promise<void> => {
    try {
      arrived.push({ source, result: await source.next() });
    } catch (error) {
      arrived.close(error);
    }
  };
  const reads = new Map(sources.map(source => [source, read(source)]));
  try {
    if (reads.size === 0) return;
    for await (const { source, result } of arrived) {
      if (result.done) reads.delete(source);
      else {
        yield result.value;
        reads.set(source, read(source));
      }
      if (reads.size === 0) return;
    }
  } finally {
    stop();
    await closeAll(sources, [...reads.values()]);
  }
}

/** The unread rest of a source's latest batch. */
interface Head<T> {
  readonly source: Source<readonly T[]>;
  readonly batch: readonly T[];
  at: number;
  /** The key of the item at `at`. */
  key: bigint;
}

/**
 * Yields batches whose items are in the order of their keys. Each source must have that order already.
 * A batch ends when a source must be read again.
 */
export async function* mergeSorted<T>(
  sources: readonly Source<readonly T[]>[],
  keyOf: (item: T) => bigint,
): AsyncGenerator<readonly T[], void> {
  /** The sources that have not ended. The one with the least key is the last. */
  const heads: Head<T>[] = [];
  const insert = (head: Head<T>): void => {
    heads.splice(heads.findLastIndex(({ key }) => key > head.key) + 1, 0, head);
  };
  const advance = async (source: Head<T>["source"]): Promise<void> => {
    for (let next = await source.next(); !next.done; next = await source.next()) {
      const [first] = next.value;
      if (first !== undefined)
        return insert({ source, batch: next.value, at: 0, key: keyOf(first) });
    }
  };
  try {
    await Promise.all(sources.map(advance));
    let merged: T[] = [];
    for (let head = heads.pop(); head !== undefined; head = heads.pop()) {
      // Take the items that come before those of all other sources.
      const limit = heads.at(-1)?.key;
      let item = head.batch[head.at];
      while (item !== undefined && (limit === undefined || keyOf(item) <= limit)) {
        merged.push(item);
        item = head.batch[++head.at];
      }
      if (item === undefined) {
        yield merged;
        merged = [];
        await advance(head.source);
      } else {
        head.key = keyOf(item);
        insert(head);
      }
    }
  } finally {
    await closeAll(sources, []);
  }
}

/** Pending reads may fail when their source is closed. Their items are not needed. */
async function closeAll<T>(
  sources: readonly Source<T>[],
  pending: readonly Promise<unknown>[],
): Promise<void> {
  const closing = sources.map(source => source.return());
  await Promise.allSettled(pending);
  await Promise.allSettled(closing);
}
