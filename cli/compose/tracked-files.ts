import { spawnSync } from "node:child_process";
import { posix } from "node:path";
import { MIB } from "../../src/base/units.ts";

const OUTPUT_MAX_BYTES = 256 * MIB;

/**
 * What git tracks below a directory, with the directories on the way: for each, whether git has it as
 * executable. Without git or a repository nothing is tracked, so that nothing is ever deleted.
 */
export function trackedIn(directory: string): ReadonlyMap<string, boolean> {
  const args = ["-c", "core.fsmonitor=false", "ls-files", "--stage", "-z"];
  const options = { cwd: directory, encoding: "utf8", maxBuffer: OUTPUT_MAX_BYTES } as const;
  const { status, stdout } = spawnSync("git", args, options);
  const tracked = new Map<string, boolean>();
  if (status !== 0) return tracked;
  for (const [, mode, path = ""] of stdout.matchAll(/(\d+) \w+ \d\t([^\0]*)\0/g)) {
    tracked.set(path, mode === "100755");
    for (let dir = posix.dirname(path); dir !== "."; dir = posix.dirname(dir))
      tracked.set(dir, true);
  }
  return tracked;
}
