import { chmod } from "node:fs/promises";
import type { Readable } from "node:stream";
import { orMissing } from "../../../base/errors.ts";
import { MS_PER_S } from "../../../base/units.ts";
import { failureOf, recordsOf, runProgram } from "../../volumes/host/programs.ts";

/**
 * Gives the files changed since `sinceMs` a new ctime, so that restic reads them again in the next
 * backup. It does a chmod to their current mode, so nothing else may write to the directory. `touch` is
 * not used, because that of the Rust coreutils stops at the first failure.
 */
export async function renewChangeTimes(
  dir: string,
  sinceMs: number,
  signal: AbortSignal,
): Promise<void> {
  const read = async (output: Readable): Promise<void> => {
    for await (const record of recordsOf(output)) {
      signal.throwIfAborted();
      const space = record.indexOf(" ");
      const path = Buffer.from(record.slice(space + 1), "latin1");
      // EPERM means that the file is immutable or append-only.
      await orMissing(chmod(path, record.slice(0, space)), ["EPERM"]);
    }
  };
  const recent = ["-type", "f", "-newerct", `@${Math.floor(sinceMs / MS_PER_S)}`];
  const end = await runProgram(["find", dir, ...recent, "-printf", "%m %p\\0"], { signal, read });
  if (end.code !== 0) throw failureOf("find", end);
}
