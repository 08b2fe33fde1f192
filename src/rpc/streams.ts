import { withSignal } from "../base/async.ts";

/** The part of a grpc-js stream for reading. */
export interface GrpcReadable {
  read(): unknown;
  readonly readableEnded: boolean;
  on(event: "readable" | "end" | "close" | "error", listener: () => void): unknown;
  off(event: "readable" | "end" | "close" | "error", listener: () => void): unknown;
}

/** The part of a grpc-js stream for writing. */
export interface GrpcWritable {
  write(message: unknown): boolean;
  once(event: "drain", listener: () => void): unknown;
  off(event: "drain", listener: () => void): unknown;
}

/**
 * Reads the messages of a stream one by one, as the consumer asks for them. An `error` event only wakes the
 * reader: the caller records the error and returns it from `failure`, and it is thrown after the buffered
 * messages. Throws the signal's reason if it aborts. Leaving the loop early does not close the stream.
 */
export async function* readAll<T>(
  stream: GrpcReadable,
  signal: AbortSignal,
  failure: () => unknown = () => null,
): AsyncGenerator<T, void> {
  let ended = stream.readableEnded;
  let wake = Promise.withResolvers<void>();
  const onEvent = (): void => wake.resolve();
  const onEnd = (): void => {
    ended = true;
    wake.resolve();
  };
  stream.on("readable", onEvent);
  stream.on("error", onEvent);
  stream.on("end", onEnd);
  stream.on("close", onEnd);
  try {
    for (;;) {
      signal.throwIfAborted();
      const item = stream.read();
      if (item !== null) {
        yield item as T;
        continue;
      }
      const error = failure();
      if (error !== null) throw error;
      if (ended) return;
      await withSignal(wake.promise, signal);
      wake = Promise.withResolvers();
    }
  } finally {
    stream.off("readable", onEvent);
    stream.off("error", onEvent);
    stream.off("end", onEnd);
    stream.off("close", onEnd);
  }
}

/** Writes all messages of `source` to the stream, with backpressure. */
export async function pump(
  source: AsyncIterable<unknown>,
  stream: GrpcWritable,
  signal: AbortSignal,
): Promise<void> {
  const iterator = source[Symbol.asyncIterator]();
  try {
    for (;;) {
      const next = await withSignal(iterator.next(), signal);
      if (next.done) return;
      await writeOne(stream, next.value, signal);
    }
  } finally {
    // Not awaited, because a generator that is blocked in an `await` returns only when that settles.
    void iterator.return?.().catch(() => undefined);
  }
}

/** Writes a message, and resolves when the stream has room for more. */
export async function writeOne(
  stream: GrpcWritable,
  message: unknown,
  signal: AbortSignal,
): Promise<void> {
  signal.throwIfAborted();
  if (stream.write(message)) return;
  const drained = Promise.withResolvers<void>();
  const onDrain = (): void => drained.resolve();
  stream.once("drain", onDrain);
  try {
    await withSignal(drained.promise, signal);
  } finally {
    stream.off("drain", onDrain);
  }
}
