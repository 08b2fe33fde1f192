import type { Readable } from "node:stream";
import { readLines } from "../base/lines.ts";

/** No valid line of the Engine is longer. */
export const MAX_LINE_CHARS = 1024 * 1024;

/** Reads a stream with one JSON value on each line (events, progress of a pull). */
export async function* readJsonLines(stream: Readable): AsyncGenerator<unknown, void> {
  for await (const line of readLines(stream, MAX_LINE_CHARS)) yield JSON.parse(line);
}
