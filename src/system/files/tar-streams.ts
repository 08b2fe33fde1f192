import { Readable } from "node:stream";

/**
 * Makes a stream of Node.js from one of tar-stream or tar-fs, whose streams are of another library. The
 * result fails if the source is destroyed before its end.
 */
export function asReadable(source: AsyncIterable<unknown>): Readable {
  return Readable.from(source, { objectMode: false });
}
