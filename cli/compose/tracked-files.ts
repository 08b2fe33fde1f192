import { spawnSync } from "node:child_process";
import { statSync } from "node:fs";
import { basename, dirname, join, posix } from "node:path";
import { errnoOf } from "../../src/base/errors.ts";
import { MIB } from "../../src/base/units.ts";

const OUTPUT_MAX_BYTES = 256 * MIB;

/** There is a repository, but git has not answered. So it is not known what is tracked or ignored. */
export class GitError extends Error {}

/** Git has the same exit code for a missing repository as for one that it refuses. */
function isInRepository(directory: string): boolean {
  try {
    statSync(join(directory, ".git", "HEAD"));
    return true;
  } catch (error) {
    // `.git` is a file in a worktree, and may be closed to this user.
    if (errnoOf(error) !== "ENOENT") return true;
    return dirname(directory) !== directory && isInRepository(dirname(directory));
  }
}

/** Null without a repository. Throws GitError, as all functions of this file do. */
function git(cwd: string, words: readonly string[], goodCodes = [0]): string | null {
  if (!process.env["GIT_DIR"] && !isInRepository(cwd)) return null;
  const { status, signal, stdout, stderr, error } = spawnSync(
    "git",
    ["-c", "core.fsmonitor=false", ...words],
    {
      cwd,
      encoding: "utf8",
      maxBuffer: OUTPUT_MAX_BYTES,
    },
  );
  if (error !== undefined)
    throw new GitError(errnoOf(error) === "ENOENT" ? "git is not installed" : error.message);
  if (status !== null && goodCodes.includes(status)) return stdout;
  throw new GitError(stderr.trim() || `git has ended with ${signal ?? status}`);
}

function listFiles(cwd: string, words: readonly string[]): string | null {
  return git(cwd, ["--literal-pathspecs", "ls-files", "-z", ...words]);
}

/** Whether git would ignore a new file of any name in the directory. */
export function ignoresNewFiles(directory: string): boolean {
  return Boolean(git(directory, ["check-ignore", "any-name"], [0, 1]));
}

/** The files below a directory that git does not ignore. Null without a repository. */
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
 * executable. Without a repository nothing is tracked, so that nothing is ever deleted.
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
