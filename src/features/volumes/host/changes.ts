import type { Stats } from "node:fs";
import { lstat, realpath, unlink, utimes } from "node:fs/promises";
import type { Writable } from "node:stream";
import { orMissing } from "../../../base/errors.ts";
import {
  BLOCK_BYTES,
  LOST_TIME_S,
  NOT_IN_COPY,
  noteLaterFiles,
  pathIn,
  pathList,
} from "./file-list.ts";
import { failureOf, runProgram, WITH_DAEMON } from "./programs.ts";

/** What a whole copy needs to equal its source again. Paths are as in a list of files. */
export interface Changes {
  /** Entries of the copy that go, with all below them. The other lists may bring them back. */
  readonly cleared: readonly string[];
  /** The regular files whose content must be compared, each with all its hard links. */
  readonly files: readonly { readonly path: string; readonly holes: number }[];
  /** Other entries to copy. Of a directory, only the attributes are. */
  readonly others: readonly string[];
}

/** A removal counts too, because it changes a directory. */
export function isEmpty({ files, others }: Changes): boolean {
  return files.length + others.length === 0;
}

/** More calls at once would hold up the daemon's other use of files. */
const CALLS_AT_ONCE = 32;

export async function forEachFile<T>(
  items: readonly T[],
  visit: (item: T) => Promise<void>,
  signal: AbortSignal,
): Promise<void> {
  for (let at = 0; at < items.length; at += CALLS_AT_ONCE) {
    signal.throwIfAborted();
    await Promise.all(items.slice(at, at + CALLS_AT_ONCE).map(visit));
  }
}

export function parentOf(path: string): string {
  return path.slice(0, path.lastIndexOf("/"));
}

/**
 * Prepares a copy for rsync to fetch the changes: removes what is in the way, and makes it compare the
 * files that stay. Returns the bytes of holes that the files have gained.
 */
export async function clearChanges(
  copy: string,
  { cleared, files }: Changes,
  { keepsFiles }: { readonly keepsFiles: boolean },
  signal: AbortSignal,
): Promise<number> {
  const root = await realpath(copy);
  await noteLaterFiles(
    root,
    files.map(({ path }) => path),
  );
  await remove(root, cleared, signal);
  const outdated: string[] = [];
  let addedHoles = 0;
  const invalidate = async ({ path, holes }: Changes["files"][number]): Promise<void> => {
    const found = await entryIn(root, path);
    // A write in place would reach all hard links, which may be separate files in the source by now.
    const stays = keepsFiles && found?.isFile() === true && found.nlink === 1;
    if (stays) await utimes(pathIn(root, path), found.atime, LOST_TIME_S);
    else if (found !== null) outdated.push(path);
    const oldHoles = stays ? Math.max(0, found.size - found.blocks * BLOCK_BYTES) : 0;
    addedHoles += Math.max(0, holes - oldHoles);
  };
  await forEachFile(files, invalidate, signal);
  await remove(root, outdated, signal);
  return addedHoles;
}

/** Null if the copy lacks the entry. One behind a symbolic link does not count: it may be any of the host. */
async function entryIn(root: string, path: string): Promise<Stats | null> {
  if (!/^\/(.*\/)?(?!\.\.?$)[^/]+$/s.test(path)) return null;
  const found = await orMissing(lstat(pathIn(root, path)), NOT_IN_COPY);
  const parent = pathIn(root, parentOf(path));
  return found !== null && parent.equals(await realpath(parent, "buffer")) ? found : null;
}

async function remove(root: string, paths: readonly string[], signal: AbortSignal): Promise<void> {
  const directories: string[] = [];
  const removeOne = async (path: string): Promise<void> => {
    const found = await entryIn(root, path);
    if (found?.isDirectory()) directories.push(`.${path}`);
    else if (found !== null) await unlink(pathIn(root, path));
  };
  await forEachFile(paths, removeOne, signal);
  if (directories.length === 0) return;
  const write = async (input: Writable): Promise<void> => void input.write(pathList(directories));
  const command = [...WITH_DAEMON, "xargs", "-0", "rm", "-rf"];
  const end = await runProgram(command, { signal, cwd: root, write });
  if (end.code !== 0) throw failureOf("rm", end);
}
