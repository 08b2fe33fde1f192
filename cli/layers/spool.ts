import { randomUUID } from "node:crypto";
import { closeSync, openSync, readSync, unlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { MIB } from "../../src/base/units.ts";
import { CliError } from "../errors.ts";

const PRIVATE_FILE = 0o600;

export interface SpooledFile {
  readonly length: number;
  /** Its content, in parts of up to 1 MiB. */
  parts(): Iterable<Buffer>;
}

/** An image without its first layers. A layer may be compressed. */
export interface UpperLayers {
  readonly config: SpooledFile;
  readonly layers: readonly SpooledFile[];
}

/** Stores a part of an image. Docker says only at the end which part is which layer. */
export type Spool = (content: AsyncIterable<Buffer>) => Promise<SpooledFile>;

/**
 * The files have no names, so the system frees them however the process ends. They are read and written
 * synchronously, which is quicker, and leaves no call under way when they are closed.
 */
export async function withSpool<T>(
  interrupt: AbortSignal,
  use: (spool: Spool) => Promise<T>,
): Promise<T> {
  const closed = new AbortController();
  const signal = AbortSignal.any([interrupt, closed.signal]);
  const files: number[] = [];
  try {
    return await use(async content => {
      signal.throwIfAborted();
      const path = join(tmpdir(), `swarmd-image-${randomUUID()}`);
      const file = openSync(path, "wx+", PRIVATE_FILE);
      files.push(file);
      unlinkSync(path);
      let length = 0;
      for await (const bytes of content) {
        signal.throwIfAborted();
        writeFileSync(file, bytes);
        length += bytes.length;
      }
      return { length, parts: () => partsOf(file, length, signal) };
    });
  } finally {
    closed.abort();
    for (const file of files) closeSync(file);
  }
}

function* partsOf(file: number, length: number, signal: AbortSignal): Generator<Buffer> {
  for (let at = 0; at < length;) {
    signal.throwIfAborted();
    const part = Buffer.allocUnsafe(Math.min(MIB, length - at));
    const count = readSync(file, part, 0, part.length, at);
    if (count === 0) throw new CliError("a temporary file is too short");
    at += count;
    yield part.subarray(0, count);
  }
}
