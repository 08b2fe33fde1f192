import net from "node:net";
import type { Duplex } from "node:stream";
import { TLSSocket } from "node:tls";
import type { OnRead } from "../base/on-read.ts";

/**
 * Pipes a client of the API and the Engine into each other, for bulk data, through a few reused buffers.
 * With a new buffer for each read, the garbage collector would scan the daemon's whole heap for every 64 MB.
 */

const CHUNK_BYTES = 64 * 1024;
/**
 * Number of buffers for each direction. With several, both sides can continue while one is slow.
 */
const CHUNKS = 16;
const MAX_IN_FLIGHT_BYTES = CHUNKS * CHUNK_BYTES;

/** The buffers of one direction. A buffer that is being written is never read into. */
class BufferPool {
  readonly #free: Buffer[] = [];
  #made = 0;

  get hasRoom(): boolean {
    return this.#free.length > 0 || this.#made < CHUNKS;
  }

  /** Returns a buffer, even beyond the limit: Node.js may request one more while reading is paused. */
  take(): Buffer {
    const free = this.#free.pop();
    if (free !== undefined) return free;
    this.#made += 1;
    return Buffer.allocUnsafeSlow(CHUNK_BYTES);
  }

  give(chunk: Buffer): void {
    this.#free.push(chunk);
  }
}

/** Writes to the other side, and calls `done` when the buffer is free again. False if that side is closed. */
type Write = (bytes: Buffer, done: () => void) => boolean;

/** Writes a source's chunks to the other side, and pauses and resumes the source. */
export class Sink {
  readonly #chunks = new BufferPool();
  readonly #to: Write;
  readonly #resume: () => void;

  /** The socket option that makes Node.js read into buffers of the pool instead of new ones. */
  readonly onread: OnRead = {
    buffer: (): Buffer => this.#chunks.take(),
    callback: (bytes: number, buffer: Uint8Array): boolean => this.#write(bytes, buffer as Buffer),
  };

  constructor(to: Write, resume: () => void) {
    this.#to = to;
    this.#resume = resume;
  }

  /** Passes on the bytes that were read into `buffer`. Returns false to pause the source. */
  #write(bytes: number, buffer: Buffer): boolean {
    const isTaken = this.#to(buffer.subarray(0, bytes), () => {
      const wasFull = !this.#chunks.hasRoom;
      this.#chunks.give(buffer);
      if (wasFull) this.#resume();
    });
    return isTaken && this.#chunks.hasRoom;
  }
}

function writerTo(side: () => Duplex | null): Write {
  return (bytes, done) => {
    const to = side();
    if (to === null || to.destroyed || to.writableEnded) return false;
    to.write(bytes, done);
    return true;
  };
}

/** The option `handle` of a socket also accepts a native handle, which its type does not say. */
type Handle = NonNullable<net.SocketConstructorOpts["handle"]>;

function isNativeHandle(value: unknown): value is Handle {
  return typeof value === "object" && value !== null && "useUserBuffer" in value;
}

/**
 * Takes the native handle out of a socket, for a new socket to use. Node.js accepts `onread` only when a
 * socket is constructed, so an accepted socket cannot get it otherwise. Null if that is not possible.
 */
function takeHandle(socket: net.Socket): Handle | null {
  // The data of a TLS socket is encrypted below its handle.
  if (socket instanceof TLSSocket) return null;
  const handle: unknown = Reflect.get(socket, "_handle");
  if (!isNativeHandle(handle)) return null;
  Reflect.set(socket, "_handle", null);
  // Without its handle, this closes no connection. It only makes the server stop counting the old socket.
  socket.destroy();
  return handle;
}

/**
 * Opens a connection to the Engine, whose data goes directly to the client.
 *
 * @param client - returns null while there is no client. Nothing is read then.
 */
export function connectInto(path: string, client: () => Duplex | null): net.Socket {
  const sink = new Sink(writerTo(client), () => upstream.resume());
  const upstream = net.connect({ path, allowHalfOpen: true, onread: sink.onread });
  upstream.on("end", () => client()?.end());
  return upstream;
}

/**
 * Replaces the accepted connection with one whose data goes directly to the Engine. The caller must
 * first take any data that the old socket has buffered.
 */
export function acceptInto(accepted: net.Socket, upstream: () => Duplex | null): net.Socket {
  const handle = takeHandle(accepted);
  if (handle === null) return pipeWithBackpressure(accepted, upstream);
  const sink = new Sink(writerTo(upstream), () => client.resume());
  const client = new net.Socket({ handle, allowHalfOpen: true, onread: sink.onread });
  client.on("end", () => upstream()?.end());
  return client;
}

/** Pipes a stream with ordinary backpressure. The fallback for a stream whose handle cannot be taken. */
function pipeWithBackpressure<T extends Duplex>(from: T, to: () => Duplex | null): T {
  let inFlightBytes = 0;
  from.on("data", (chunk: Buffer) => {
    inFlightBytes += chunk.length;
    to()?.write(chunk, () => {
      inFlightBytes -= chunk.length;
      if (from.isPaused() && inFlightBytes < MAX_IN_FLIGHT_BYTES) from.resume();
    });
    if (inFlightBytes >= MAX_IN_FLIGHT_BYTES) from.pause();
  });
  from.on("end", () => to()?.end());
  from.pause();
  return from;
}
