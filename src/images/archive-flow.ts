import { EventEmitter } from "node:events";
import type { Duplex, Writable } from "node:stream";
import { SwarmError } from "../base/errors.ts";
import type { OnRead } from "../base/on-read.ts";
import type { EngineBody } from "../engine/docker-engine.ts";
import { Sink } from "../engine/pump.ts";
import { ArchiveFilter } from "./core/archive-filter.ts";

const HEAD_BYTES = 16 * 1024;
const END_OF_HEAD = "\r\n\r\n";

/**
 * Downloads an image archive from an Engine or a manager, and pipes it to a receiver: first call `ask`,
 * then `pipe`. It speaks HTTP on the raw socket and reuses a few buffers, because garbage collection of a
 * new buffer for each chunk would stall the daemon.
 */
export class ArchiveFlow extends EventEmitter implements EngineBody {
  readonly #filter: ArchiveFilter;
  readonly #headEnd = Promise.withResolvers<number>();
  /** The bytes that arrived before `pipe` was called. */
  #start = Buffer.alloc(0);
  #source: Duplex | null = null;
  #receiver: Writable | null = null;
  readonly #sink = new Sink(
    (bytes, done) => this.#write(bytes, done),
    () => this.#source?.resume(),
  );

  /** `isLeftOut` selects files that the receiver does not need. */
  constructor(isLeftOut: (name: string) => boolean = () => false) {
    super();
    this.#filter = new ArchiveFilter(isLeftOut);
  }

  /**
   * Requests the archive, and returns the HTTP status. Rejects with `unavailable` if there is no response.
   *
   * @param dial - opens a connection with this `onread` option of Node.js, so that it reads into our
   * buffers.
   */
  async ask(dial: (onread: OnRead) => Promise<Duplex>, path: string): Promise<number> {
    const { onread } = this.#sink;
    const source = await dial({
      buffer: () => (this.#receiver === null ? Buffer.allocUnsafe(HEAD_BYTES) : onread.buffer()),
      callback: (count, buffer) =>
        this.#receiver === null ? this.#keep(buffer, count) : onread.callback(count, buffer),
    });
    this.#source = source;
    source.on("error", () => source.destroy());
    source.on("close", () => this.#onClose());
    // HTTP/1.0 keeps the body raw: it has no chunked encoding, and ends with the connection.
    source.write(`GET ${path} HTTP/1.0\r\nHost: swarmd\r\n\r\n`);
    const end = await this.#headEnd.promise;
    return Number(this.#start.toString("latin1", 0, end).split(" ")[1]);
  }

  /** Writes the archive into a request or response, and ends it. Emits an error if it is cut short. */
  pipe(receiver: Writable): void {
    this.#receiver = receiver;
    const at = this.#start.indexOf(END_OF_HEAD) + END_OF_HEAD.length;
    this.#write(this.#start.subarray(at), () => undefined);
    if (this.#source?.destroyed === true) this.#onClose();
    else this.#source?.resume();
  }

  destroy(): void {
    this.#source?.destroy();
  }

  /** Buffers the start of the response. Returns false after the head, which pauses reading until `pipe`. */
  #keep(buffer: Uint8Array, count: number): boolean {
    this.#start = Buffer.concat([this.#start, buffer.subarray(0, count)]);
    const end = this.#start.indexOf(END_OF_HEAD);
    if (end >= 0) this.#headEnd.resolve(end);
    return end < 0;
  }

  /** Passes bytes on to the receiver, and calls `done` when their buffer may be reused. */
  #write(bytes: Buffer, done: () => void): boolean {
    const receiver = this.#receiver;
    if (receiver === null || receiver.destroyed) return false;
    const parts = this.#filter.pass(bytes);
    const last = parts.pop();
    for (const part of parts) receiver.write(part);
    if (last === undefined) done();
    else receiver.write(last, done);
    return true;
  }

  #onClose(): void {
    const error = new SwarmError("unavailable", "the connection was lost");
    if (this.#receiver === null) this.#headEnd.reject(error);
    else if (this.#filter.isComplete) this.#receiver.end();
    else this.emit("error", error);
  }
}
