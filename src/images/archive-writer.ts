import { EventEmitter } from "node:events";
import { close, constants, open, read } from "node:fs";
import type { Writable } from "node:stream";
import { promisify } from "node:util";
import { pack } from "tar-stream";
import { withSignal } from "../base/async.ts";
import { SwarmError } from "../base/errors.ts";
import type { EngineBody } from "../engine/docker-engine.ts";

// The callback API: for small files, it takes a third of the time of node:fs/promises.
const file = { open: promisify(open), read: promisify(read), close: promisify(close) };

const PAGE_BYTES = 256 * 1024;
/** tar(5) fills the last block of each file with zeros, and ends with two empty blocks. */
const BLOCK_BYTES = 512;
const END = Buffer.alloc(2 * BLOCK_BYTES);
/** Neither follow links nor block: a file may have been replaced by a link or a pipe. */
const FILE_ONLY = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK;

/** Bytes, or the content of a file of this host. */
export type Part = Buffer | { readonly path: string | Buffer; readonly length: number };

/** A file of an archive. */
export interface ArchiveFile {
  readonly name: string;
  readonly sizeBytes: number;
  readonly parts: () => Iterable<Part> | AsyncIterable<Part>;
}

/**
 * Writes a tar archive from files of this host. It reuses one buffer, because the garbage of a new buffer
 * for each chunk, as with tar-stream, would stall the daemon. Small files that share the buffer are read
 * concurrently.
 */
export class ArchiveWriter extends EventEmitter implements EngineBody {
  readonly #files: readonly ArchiveFile[];
  readonly #ended = new AbortController();
  readonly #page = Buffer.allocUnsafeSlow(PAGE_BYTES);
  #pageBytes = 0;
  #reads: Promise<void>[] = [];

  constructor(files: readonly ArchiveFile[]) {
    super();
    this.#files = files;
  }

  /** Writes the archive into a request or response, and ends it. Emits an error if it is cut short. */
  pipe(receiver: Writable): void {
    this.#writeAll(receiver).then(
      () => receiver.end(),
      error => {
        if (!this.#ended.signal.aborted) this.emit("error", error);
      },
    );
  }

  destroy(): void {
    this.#ended.abort();
  }

  async #writeAll(receiver: Writable): Promise<void> {
    for (const { name, sizeBytes, parts } of this.#files) {
      await this.#add(receiver, await headerOf(name, sizeBytes));
      for await (const part of parts()) await this.#add(receiver, part);
      const paddingBytes = (BLOCK_BYTES - (sizeBytes % BLOCK_BYTES)) % BLOCK_BYTES;
      await this.#add(receiver, END.subarray(0, paddingBytes));
    }
    await this.#add(receiver, END);
    await this.#flush(receiver);
  }

  /** Appends a part to the buffer, and writes the buffer out each time it is full. */
  async #add(receiver: Writable, part: Part): Promise<void> {
    for (let at = 0; at < part.length;) {
      const place = this.#page.subarray(this.#pageBytes, this.#pageBytes + part.length - at);
      if (Buffer.isBuffer(part)) part.copy(place, 0, at);
      else this.#read(place, part.path, at);
      at += place.length;
      this.#pageBytes += place.length;
      if (this.#pageBytes === PAGE_BYTES) await this.#flush(receiver);
    }
  }

  #read(place: Buffer, path: string | Buffer, position: number): void {
    const reading = readInto(place, path, position);
    // Avoid an unhandled rejection. `#flush` throws the error later.
    reading.catch(() => undefined);
    this.#reads.push(reading);
  }

  async #flush(receiver: Writable): Promise<void> {
    await Promise.all(this.#reads);
    const bytes = this.#page.subarray(0, this.#pageBytes);
    const written = new Promise<void>((resolve, reject) => {
      receiver.write(bytes, error => (error ? reject(error) : resolve()));
    });
    await withSignal(written, this.#ended.signal);
    this.#reads = [];
    this.#pageBytes = 0;
  }
}

/** Fills `place` from this position of a file. */
async function readInto(place: Buffer, path: string | Buffer, position: number): Promise<void> {
  const opened = await file.open(path, FILE_ONLY);
  try {
    for (let at = 0; at < place.length;) {
      const { bytesRead } = await file.read(opened, place, at, place.length - at, position + at);
      if (bytesRead === 0) throw new SwarmError("data_loss", `${path} is too short`);
      at += bytesRead;
    }
  } finally {
    await file.close(opened);
  }
}

/** The header blocks of a file. tar-stream only formats them: the entry never gets its content. */
async function headerOf(name: string, size: number): Promise<Buffer> {
  const archive = pack();
  // The pax record is for files above 8 GiB, whose size does not fit in the header.
  const header = { name, size, pax: { size } };
  archive.entry(header);
  // All blocks of the header are queued at once.
  await new Promise<void>(resolve => archive.once("readable", resolve));
  const blocks: Buffer[] = [];
  for (let block = archive.read(); Buffer.isBuffer(block); block = archive.read())
    blocks.push(block);
  return Buffer.concat(blocks);
}
