import { IncomingMessage, ServerResponse } from "node:http";
import { Socket } from "node:net";
import type { Duplex, Readable, Writable } from "node:stream";
import { KIB } from "../../base/units.ts";

/** A socket is paused while the other one has this much left to write. */
const MAX_UNWRITTEN_BYTES = 256 * KIB;

/**
 * Connects two streams in both directions, including ends and failures. Other listeners for their data
 * must not keep a chunk.
 *
 * @param onLost - ends `a` after `b` has failed. It may be called twice.
 */
export function joinStreams(a: Duplex, b: Duplex, onLost = (): void => void a.destroy()): void {
  pipeOneWay(a, b, () => void b.destroy());
  pipeOneWay(b, a, onLost);
}

function pipeOneWay(from: Duplex, to: Duplex, onLost: () => void): void {
  // A stream that is already destroyed emits no further event.
  if (from.destroyed) {
    onLost();
    return;
  }
  pipeBulk(from, to);
  from.on("error", onLost);
  from.on("close", () => {
    if (!from.readableEnded) onLost();
  });
}

/**
 * Like `pipe`, with less CPU time for bulk data. TLS delivers chunks of 16 KiB, so those of one turn of the
 * event loop share a write. Each chunk is freed once it is written. Left to the garbage collector, they
 * would make it scan the daemon's whole heap several times a second. Returns a function that unpipes.
 */
export function pipeBulk(
  from: Duplex | IncomingMessage,
  to: Duplex | ServerResponse,
  { end = true } = {},
): () => void {
  // Other streams may share a chunk with their writer or reader.
  const isOfSocket = (stream: object): boolean =>
    [Socket, IncomingMessage, ServerResponse].some(kind => stream instanceof kind);
  if (isOfSocket(from) && isOfSocket(to)) return pipeSockets(from, to, end);
  from.pipe(to, { end });
  return () => void from.unpipe(to);
}

function pipeSockets(from: Readable, to: Writable, end: boolean): () => void {
  const flush = (): void => to.uncork();
  const detach = (): void => {
    to.off("error", detach).off("close", detach);
    from.off("data", pass).pause();
  };
  const pass = (chunk: Buffer<ArrayBuffer>): void => {
    if (!to.writable) {
      detach();
      return;
    }
    if (to.writableCorked === 0) {
      to.cork();
      setImmediate(flush);
    }
    const hasRoom = to.write(chunk, error => {
      const ownsMemory = chunk.length === chunk.buffer.byteLength;
      if (!error && ownsMemory) chunk.buffer.transfer(0);
    });
    if (!hasRoom && to.writableLength >= MAX_UNWRITTEN_BYTES) from.pause();
  };
  to.on("drain", () => from.resume())
    .prependListener("error", detach)
    .prependListener("close", detach);
  // The last bytes before a failure often say why.
  from.on("data", pass).on("error", flush).on("close", flush);
  if (end && from.readableEnded) to.end();
  else if (end) from.on("end", () => to.end());
  from.resume();
  return detach;
}

/**
 * Reads the first bytes of a stream, and leaves the rest in it. Returns null if the stream ends
 * before.
 */
export async function readExactly(stream: Duplex, size: number): Promise<Buffer | null> {
  const parts: Buffer[] = [];
  for (let left = size; left > 0;) {
    // Read whatever is buffered. Otherwise `readable` would fire again at once, and starve the I/O.
    const part = stream.read(Math.min(left, stream.readableLength || left)) as Buffer | null;
    if (part !== null) {
      parts.push(part);
      left -= part.length;
    } else if (stream.readableEnded || stream.destroyed) return null;
    else await nextEvent(stream);
  }
  return Buffer.concat(parts);
}

const EVENTS = ["readable", "end", "close", "error"] as const;

/** Resolves when there may be more to read, or when the stream has ended. */
export function nextEvent(stream: Duplex): Promise<void> {
  return new Promise(resolve => {
    const done = (): void => {
      for (const event of EVENTS) stream.off(event, done);
      resolve();
    };
    for (const event of EVENTS) stream.on(event, done);
  });
}
