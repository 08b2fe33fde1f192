import { EventEmitter } from "node:events";
import type { Writable } from "node:stream";
import { pack } from "tar-stream";
import { withSignal } from "../base/async.ts";
import type { EngineBody } from "../engine/docker-engine.ts";
import { type PageRead, PageReader } from "./page-reader.ts";

const PAGE_BYTES = 256 * 1024;
/** tar(5) fills the last block of each file with zeros, and ends with two empty blocks. */
const BLOCK_BYTES = 512;
const END = Buffer.alloc(2 * BLOCK_BYTES);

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
 * together.
 */
export class ArchiveWriter extends EventEmitter implements EngineBody {
  readonly #files: readonly ArchiveFile[];
  readonly #ended = new AbortController();
  readonly #reader = new PageReader(PAGE_BYTES);
  #pageBytes = 0;
  #reads: PageRead[] = [];

  constructor(files: readonly ArchiveFile[]) {
    super();
    this.#files = files;
  }

  /** Writes the archive into a request or response, and ends it. Emits an error if it is cut short. */
  pipe(receiver: Writable): void {
    this.#writeAll(receiver)
      .finally(() => this.#reader.close())
      .then(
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
      const length = Math.min(part.length - at, PAGE_BYTES - this.#pageBytes);
      if (Buffer.isBuffer(part)) part.copy(this.#reader.page, this.#pageBytes, at, at + length);
      else this.#reads.push({ path: part.path, position: at, at: this.#pageBytes, length });
      at += length;
      this.#pageBytes += length;
      if (this.#pageBytes === PAGE_BYTES) await this.#flush(receiver);
    }
  }

  async #flush(receiver: Writable): Promise<void> {
    await this.#reader.fill(this.#reads);
    const bytes = this.#reader.page.subarray(0, this.#pageBytes);
    const written = new Promise<void>((resolve, reject) => {
      receiver.write(bytes, error => (error ? reject(error) : resolve()));
    });
    await withSignal(written, this.#ended.signal);
    this.#reads = [];
    this.#pageBytes = 0;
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
