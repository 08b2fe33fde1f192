import { spawnSync } from "node:child_process";
import { basename, dirname, posix } from "node:path";
import { MIB } from "../../src/base/units.ts";

const OUTPUT_MAX_BYTES = 256 * MIB;

/** Null without git or a repository. */
function listFiles(cwd: string, words: readonly string[]): string | null {
  const args = ["-c", "core.fsmonitor=false", "--literal-pathspecs", "ls-files", "-z", ...words];
  const { status, stdout } = spawnSync("git", args, {
    cwd,
    encoding: "utf8",
    maxBuffer: OUTPUT_MAX_BYTES,
  });
  return status === 0 ? stdout : null;
}

/** The files below a directory that git does not ignore. Null without git or a repository. */
export function unignoredIn(directory: string): readonly string[] | null {
  return (
    listFiles(directory, ["--cached", "--others", "--exclude-standard"])
      ?.split("\0")
      .slice(0, -1) ?? null
  );
}

/** What git ignores below a directory: files, and folders with a slash. */
export function ignoredIn(directory: string): ReadonlySet<string> {
  const words = ["--others", "--ignored", "--exclude-standard", "--directory"];
  return new Set(listFiles(directory, words)?.split("\0"));
}

export function isTrackedFile(path: string): boolean {
  return listFiles(dirname(path), ["--", basename(path)]) === `${basename(path)}\0`;
}

/**
 * What git tracks below a directory, with the directories on the way: for each, whether git has it as
 * executable. Without git or a repository nothing is tracked, so that nothing is ever deleted.
 */
export function trackedIn(directory: string): ReadonlyMap<string, boolean> {
  const tracked = new Map<string, boolean>();
  const stdout = listFiles(directory, ["--stage"]) ?? "";
  for (const [, mode, path = ""] of stdout.matchAll(/(\d+) \w+ \d\t([^\0]*)\0/g)) {
    tracked.set(path, mode === "100755");
    for (let dir = posix.dirname(path); dir !== "."; dir = posix.dirname(dir))
      tracked.set(dir, true);
  }
  return tracked;
}
