import type { Duplex } from "node:stream";

/**
 * Connects two streams in both directions, including ends and failures.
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
  from.pipe(to);
  from.on("error", onLost);
  from.on("close", () => {
    if (!from.readableEnded) onLost();
  });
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
