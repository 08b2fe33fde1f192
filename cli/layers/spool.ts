import { createWriteStream } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";

export interface SpooledFile {
  readonly path: string;
  readonly length: number;
}

/** An image without its first layers. A layer may be compressed. */
export interface UpperLayers {
  readonly config: SpooledFile;
  readonly layers: readonly SpooledFile[];
}

/** Stores a part of an image. Docker says only at the end which part is which layer. */
export type Spool = (content: Readable) => Promise<SpooledFile>;

export async function withSpool(
  signal: AbortSignal,
  use: (spool: Spool) => Promise<void>,
): Promise<void> {
  const dir = await mkdtemp(join(tmpdir(), "swarmd-image-"));
  let count = 0;
  try {
    await use(async content => {
      count += 1;
      const path = join(dir, String(count));
      const file = createWriteStream(path);
      await pipeline(content, file, { signal });
      return { path, length: file.bytesWritten };
    });
  } finally {
    await rm(dir, { recursive: true, force: true });
  }
}
