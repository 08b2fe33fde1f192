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

/** Yields items in the order of `inOrder`. Each source must have that order already. */
export async function* mergeSorted<T>(
  sources: readonly Source<T>[],
  inOrder: (a: T, b: T) => boolean,
): AsyncGenerator<T, void> {
  /** The next item of each source that has not ended. */
  const heads: { source: Source<T>; value: T }[] = [];
  const advance = async (source: Source<T>): Promise<void> => {
    const result = await source.next();
    if (!result.done) heads.push({ source, value: result.value });
  };
  try {
    await Promise.all(sources.map(advance));
    while (heads.length > 0) {
      let best = 0;
      for (let i = 1; i < heads.length; i += 1) {
        const earliest = heads[best];
        const head = heads[i];
        if (earliest && head && !inOrder(earliest.value, head.value)) best = i;
      }
      const [next] = heads.splice(best, 1);
      if (next === undefined) return;
      yield next.value;
      await advance(next.source);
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
