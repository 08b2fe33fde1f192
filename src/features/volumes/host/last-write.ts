import type { Readable } from "node:stream";
import { MS_PER_S } from "../../../base/units.ts";
import { onlyFilesVanished } from "./folders.ts";
import { failureOf, recordsOf, runProgram } from "./programs.ts";

/**
 * The newest mtime of anything in a directory. Avoids `du --time`, which in the Rust coreutils before
 * 0.10 gives only the time of the directory itself.
 */
export async function lastWriteMs(dir: string, signal: AbortSignal): Promise<number> {
  let newestS = 0;
  const read = async (output: Readable): Promise<void> => {
    for await (const seconds of recordsOf(output)) newestS = Math.max(newestS, Number(seconds));
  };
  const end = await runProgram(["find", dir, "-printf", "%Ts\\0"], { signal, read });
  if (end.code !== 0 && !onlyFilesVanished(end)) throw failureOf("find", end);
  return newestS * MS_PER_S;
}
