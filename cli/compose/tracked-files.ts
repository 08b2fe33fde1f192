import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, statSync } from "node:fs";
import { basename, dirname, join, posix } from "node:path";
import { errnoOf } from "../../src/base/errors.ts";
import { MIB } from "../../src/base/units.ts";
import { gitEnvironment } from "../git-environment.ts";

const OUTPUT_MAX_BYTES = 256 * MIB;
const CHECKOUT_ID_CHARS = 16;
const SUBMODULE_MODE = "160000";

/** There is a repository, but git has not answered. So it is not known what is tracked or ignored. */
export class GitError extends Error {}

/** Null without a repository. Throws GitError, as all functions of this file do. */
function git(cwd: string, words: readonly string[], goodCodes = [0]): string | null {
  const { env, hasRepository } = gitEnvironment(cwd);
  if (!hasRepository) return null;
  const { status, signal, stdout, stderr, error } = spawnSync(
    "git",
    ["-c", "core.fsmonitor=false", ...words],
    {
      cwd,
      env,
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
 * Identifies the checkout of a project by the inodes of its directory and of git's, so that a copy, or a
 * fresh clone in the same place, is another one. Undefined if git tracks nothing there, and if the file
 * system has no times of creation, without which a reused inode would look the same.
 */
export function checkoutOf(project: string): string | undefined {
  if (!listFiles(project, [])) return undefined;
  const repository = git(project, ["rev-parse", "--absolute-git-dir"])?.slice(0, -1) ?? project;
  const found = [repository, project].map(path => statSync(path, { bigint: true }));
  if (found[0]?.birthtimeNs === 0n) return undefined;
  const identity = found.flatMap(({ ino, birthtimeNs }) => [ino, birthtimeNs]).join();
  return createHash("sha256").update(identity).digest("hex").slice(0, CHECKOUT_ID_CHARS);
}

interface IndexEntry {
  readonly path: string;
  readonly mode: string;
}

/**
 * A submodule that is checked out is replaced by its files. Before git 2.36, `--recurse-submodules` cannot
 * show their modes.
 */
function indexOf(directory: string): readonly IndexEntry[] {
  const stdout = listFiles(directory, ["--stage"]) ?? "";
  return [...stdout.matchAll(/(\d+) \w+ \d\t([^\0]*)\0/g)].flatMap(([, mode = "", path = ""]) => {
    if (mode !== SUBMODULE_MODE || !existsSync(join(directory, path, ".git")))
      return { path, mode };
    return indexOf(join(directory, path)).map(entry => ({
      ...entry,
      path: `${path}/${entry.path}`,
    }));
  });
}

/** The submodules below a directory that are not checked out. */
export function missingSubmodulesIn(directory: string): readonly string[] {
  return indexOf(directory).flatMap(({ path, mode }) => (mode === SUBMODULE_MODE ? path : []));
}

/**
 * What git tracks below a directory, with the directories on the way: for each, whether git has it as
 * executable. Without a repository nothing is tracked, so that nothing is ever deleted.
 */
export function trackedIn(directory: string): ReadonlyMap<string, boolean> {
  const tracked = new Map<string, boolean>();
  for (const { path, mode } of indexOf(directory)) {
    tracked.set(path, mode === "100755");
    for (let dir = posix.dirname(path); dir !== "." && !tracked.has(dir); dir = posix.dirname(dir))
      tracked.set(dir, true);
  }
  return tracked;
}
