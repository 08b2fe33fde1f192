import { open } from "node:fs/promises";
import { SwarmError } from "../../../base/errors.ts";
import { flush } from "../../../system/files/durable.ts";
import type { Directory } from "./directory.ts";
import { FEW_FILES, type FileCalls, forEachFile } from "./file-batch.ts";
import type { Ownership } from "./new-files.ts";
import type { Origin } from "./unpack.ts";

/** Creates many files, and syncs them together. */

export interface NewEntry {
  readonly path: string;
  readonly origin: Origin;
  readonly ownership: Ownership;
}

interface Creation extends NewEntry {
  /** The open file to which `origin` refers. */
  readonly source: number;
  readonly syncs: boolean;
}

/**
 * Creates the entries, in a directory that lacks them. When it returns, all are on the disk.
 *
 * @param entries - a directory comes before its content.
 * @param contentFile - has the content of the files.
 */
export async function createEntries(
  root: Directory,
  entries: readonly NewEntry[],
  contentFile: string,
  signal: AbortSignal,
): Promise<void> {
  if (entries.length === 0) return;
  // An fsync waits for the disk once for each file. A flush waits only once, but also for all that others
  // have written, such as a busy database. So only many files are flushed.
  const syncs = entries.length <= FEW_FILES;
  await using content = await open(contentFile, "r");
  const creations = entries.map(entry => ({ ...entry, source: content.fd, syncs }));
  if ((await forEachFile(root, creations, create)).includes(null))
    throw new SwarmError("unavailable", `a container has removed new files in ${root.origin}`);
  if (!syncs) return flush(root.origin, signal);
  const directories = entries.filter(({ origin }) => origin.kind === "directory");
  await syncDirectories(root, ["", ...directories.map(({ path }) => path)], signal);
}

/** Syncs the names in these directories, as far as they still exist. */
export async function syncDirectories(
  root: Directory,
  paths: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  if (paths.length > FEW_FILES) return flush(root.origin, signal);
  for (const path of paths) await root.below(path, dir => dir.handle.sync());
}

/** A step of `forEachFile`. */
async function create(
  calls: FileCalls,
  place: string,
  { origin, ownership: { uid, gid, mode }, source, syncs }: Creation,
): Promise<void> {
  const { O_DIRECTORY, O_NOFOLLOW } = process.getBuiltinModule("node:fs").constants;
  const [privateFile, privateDirectory, partBytes] = [0o600, 0o700, 2 ** 20];
  // Without root, a file keeps swarmd's user, as in `setOwnership`.
  const unlessRootless = (error: NodeJS.ErrnoException): void => {
    if (error.code !== "EPERM" || process.getuid?.() === 0) throw error;
  };
  if (origin.kind === "link") {
    await calls.symlink(origin.target, place);
    return calls.lchown(place, uid, gid).catch(unlessRootless);
  }
  if (origin.kind === "directory") await calls.mkdir(place, privateDirectory);
  const flags = origin.kind === "file" ? "wx" : O_DIRECTORY | O_NOFOLLOW;
  const fd = await calls.open(place, flags, privateFile);
  try {
    if (origin.kind === "file") {
      const part = Buffer.allocUnsafe(Math.min(origin.end - origin.start, partBytes));
      for (let at = origin.start; at < origin.end;) {
        const count = await calls.read(source, part, 0, Math.min(part.length, origin.end - at), at);
        if (count === 0) throw new Error("the node's copy of the project's files is too short");
        await calls.writeFile(fd, part.subarray(0, count));
        at += count;
      }
    }
    await calls.fchown(fd, uid, gid).catch(unlessRootless);
    await calls.fchmod(fd, mode);
    if (syncs && origin.kind === "file") await calls.fsync(fd);
  } finally {
    await calls.close(fd);
  }
}
