import { once } from "node:events";
import { close, constants, open, read } from "node:fs";
import { promisify } from "node:util";
import { Worker } from "node:worker_threads";
import { SwarmError } from "../base/errors.ts";

// The callback API: for small files, it takes a third of the time of node:fs/promises.
const file = { open: promisify(open), read: promisify(read), close: promisify(close) };

/** Neither follow links nor block: a file may have been replaced by a link or a pipe. */
const FILE_ONLY = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK;
/** Up to this many reads, the thread's start takes longer than it saves. */
const FEW_READS = 500;
/** A page with fewer reads has large files, which gain nothing from the thread. */
const SMALL_READS_MIN = 4;

/** Asks for `length` bytes from a `position` of a file, to be put `at` a place in the page. */
export interface PageRead {
  readonly path: string | Buffer;
  readonly position: number;
  readonly at: number;
  readonly length: number;
}

/**
 * Reads files into one buffer, the *page*, again and again. For a small file, the trips through Node's
 * thread pool cost several times as much as its system calls. So many small files are read with blocking
 * calls, in a thread of their own, where a hanging disk does not stop the daemon.
 */
export class PageReader {
  readonly page: Buffer;
  #smallReads = 0;
  #thread: Worker | null = null;

  constructor(pageBytes: number) {
    this.page = Buffer.from(new SharedArrayBuffer(pageBytes));
  }

  /** Calls must not overlap. */
  async fill(reads: readonly PageRead[]): Promise<void> {
    const areSmall = reads.length >= SMALL_READS_MIN;
    if (areSmall) this.#smallReads += reads.length;
    const done = areSmall && this.#smallReads > FEW_READS ? await this.#fillInThread(reads) : 0;
    await Promise.all(reads.slice(done).map(one => readInto(this.page, one)));
  }

  /** Ends the thread. */
  close(): void {
    void this.#thread?.terminate();
  }

  /** Returns how many of the first reads have succeeded. */
  async #fillInThread(reads: readonly PageRead[]): Promise<number> {
    const workerData = { page: this.page, flags: FILE_ONLY };
    this.#thread ??= new Worker(`(${serveReads})()`, { eval: true, execArgv: [], workerData });
    // A message would copy the whole pool from which a small buffer comes.
    this.#thread.postMessage(
      reads.map(one => ({ ...one, path: Buffer.from(one.path).toString("latin1") })),
    );
    const [done] = await once(this.#thread, "message");
    return done;
  }
}

/** The thread gets this function as source text, so it must use nothing from this module. */
function serveReads(): void {
  const fs = process.getBuiltinModule("node:fs");
  const { parentPort, workerData } = process.getBuiltinModule("node:worker_threads");
  const { page, flags }: { readonly page: Uint8Array; readonly flags: number } = workerData;
  parentPort?.on("message", (reads: readonly (PageRead & { readonly path: string })[]) => {
    let done = 0;
    try {
      for (const { path, position, at, length } of reads) {
        const opened = fs.openSync(Buffer.from(path, "latin1"), flags);
        try {
          if (fs.readSync(opened, page, at, length, position) < length) break;
        } finally {
          fs.closeSync(opened);
        }
        done += 1;
      }
    } catch {
      // `fill` repeats this read, and so gets the error with all its fields.
    }
    parentPort.postMessage(done);
  });
}

async function readInto(page: Buffer, { path, position, at, length }: PageRead): Promise<void> {
  const opened = await file.open(path, FILE_ONLY);
  try {
    for (let done = 0; done < length;) {
      const { bytesRead } = await file.read(
        opened,
        page,
        at + done,
        length - done,
        position + done,
      );
      if (bytesRead === 0) throw new SwarmError("data_loss", `${path} is too short`);
      done += bytesRead;
    }
  } finally {
    await file.close(opened);
  }
}
