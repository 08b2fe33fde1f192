import type { Readable } from "node:stream";
import { MS_PER_S } from "../../../base/units.ts";
import type { VolumeSize } from "../../../model/node/volume-work.ts";
import { onlyFilesVanished } from "./folders.ts";
import { failureOf, runProgram } from "./programs.ts";

/** The unit of `%b`. */
const BLOCK_BYTES = 512;
/** `%Ts` would make find look up the time zone for each file, which takes longer than the walk. */
const FORMAT = "%y %n %D:%i %b %s %T@\\n";

export interface Survey extends VolumeSize {
  /** The sum of the lengths of the files, including their holes. */
  readonly length: number;
}

/**
 * Measures a folder in one walk, where `du` would need one for each figure. Like `du`, it counts
 * directories too, and a file with several names once. Files that vanish meanwhile are left out.
 */
export async function surveyFolder(dir: string, signal: AbortSignal): Promise<Survey> {
  const sum = { bytes: 0, length: 0, files: 0, changedAtMs: 0 };
  const linked = new Set<string>();
  const add = (line: string): void => {
    const [type, links, inode = "", blocks, length, seconds] = line.split(" ");
    if (type !== "d" && links !== "1") {
      if (linked.has(inode)) return;
      linked.add(inode);
    }
    sum.bytes += Number(blocks) * BLOCK_BYTES;
    sum.length += Number(length);
    sum.files += 1;
    sum.changedAtMs = Math.max(sum.changedAtMs, Math.floor(Number(seconds)) * MS_PER_S);
  };
  const read = async (output: Readable): Promise<void> => {
    let rest = "";
    for await (const chunk of output.setEncoding("latin1")) {
      const lines = `${rest}${chunk}`.split("\n");
      rest = lines.pop() ?? "";
      lines.forEach(add);
    }
  };
  const end = await runProgram(["find", dir, "-printf", FORMAT], { signal, read });
  if (sum.files === 0 || (end.code !== 0 && !onlyFilesVanished(end))) throw failureOf("find", end);
  return sum;
}
