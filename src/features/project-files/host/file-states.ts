import type { BigIntStats } from "node:fs";
import type { FileEntry } from "../../../model/node/file-entry.ts";
import { FILES_MAX_BYTES } from "../../../model/service/options/project-files.ts";
import type { Directory } from "./directory.ts";
import { type FileCalls, forEachFile } from "./file-batch.ts";

/** Reads many entries of a volume. No link is followed. */

export interface FileState
  extends Pick<BigIntStats, "dev" | "ino" | "ctimeNs" | "size" | "mode" | "uid" | "gid"> {
  readonly kind: FileEntry["kind"];
  /** Of a link; otherwise empty. */
  readonly target: string;
}

/** Null for each path that is missing. */
export function statesOf(
  root: Directory,
  paths: readonly string[],
): Promise<readonly (FileState | null)[]> {
  const items = paths.map(path => ({ path }));
  return forEachFile(root, items, readState);
}

/** Null for each path that is not a regular file, or is larger than a project's file can be. */
export function hashesOf(
  root: Directory,
  files: readonly { readonly path: string }[],
): Promise<readonly (string | null)[]> {
  const items = files.map(({ path }) => ({ path, maxBytes: FILES_MAX_BYTES }));
  return forEachFile(root, items, hashFile);
}

/** A step of `forEachFile`. */
async function readState(calls: FileCalls, place: string): Promise<FileState | null> {
  const found = await calls.lstat(place, { bigint: true }).catch(error => {
    if (error.code !== "ENOENT") throw error;
  });
  if (found === undefined) return null;
  const { dev, ino, ctimeNs, size, mode, uid, gid } = found;
  const state = { dev, ino, ctimeNs, size, mode, uid, gid, target: "" };
  if (found.isFile()) return { ...state, kind: "file" };
  if (found.isDirectory()) return { ...state, kind: "directory" };
  if (!found.isSymbolicLink()) return { ...state, kind: "other" };
  return { ...state, kind: "link", target: await calls.readlink(place) };
}

/** A step of `forEachFile`. It opens the file as `Directory.read` does. */
async function hashFile(
  calls: FileCalls,
  path: string,
  { maxBytes }: { readonly maxBytes: number },
): Promise<string | null> {
  const { O_NOFOLLOW } = process.getBuiltinModule("node:fs").constants;
  const [onlyPath, partBytes] = [0o10000000, 2 ** 20];
  const place = await calls.open(path, onlyPath | O_NOFOLLOW).catch(error => {
    if (error.code !== "ENOENT") throw error;
  });
  if (place === undefined) return null;
  const opened = [place];
  try {
    const found = await calls.fstat(place);
    if (!found.isFile() || found.size > maxBytes) return null;
    const file = await calls.open(`/proc/self/fd/${place}`, "r");
    opened.push(file);
    const hash = process.getBuiltinModule("node:crypto").createHash("sha256");
    const part = Buffer.allocUnsafe(Math.min(found.size, partBytes));
    for (let at = 0; at < found.size;) {
      const count = await calls.read(file, part, 0, part.length, at);
      if (count === 0) break;
      hash.update(part.subarray(0, count));
      at += count;
    }
    return hash.digest("hex");
  } finally {
    for (const fd of opened) await calls.close(fd);
  }
}
