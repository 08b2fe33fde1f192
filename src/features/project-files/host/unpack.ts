import { join } from "node:path";
import { SwarmError } from "../../../base/errors.ts";
import { MB } from "../../../base/units.ts";
import type { TarEntry } from "../../../images/tar-entries.ts";
import type { FileEntry } from "../../../model/node/file-entry.ts";
import { type FileTree, parentOf } from "../../../model/project-files/fill-plan.ts";
import {
  FILES_MAX,
  FILES_MAX_BYTES,
  FILES_PATH,
} from "../../../model/service/options/project-files.ts";
import { flush, syncDir } from "../../../system/files/durable.ts";
import type { FileOwner } from "../../../worker/core/file-owner.ts";
import { createDirectory, createFile, createLink, hashOf } from "./new-files.ts";

/** The top-level entry of the Engine's archive. */
export const ROOT = FILES_PATH.slice(1);
/** The bits of a mode that are kept: not setuid, setgid and the sticky bit. */
const PERMISSIONS = 0o777;
/** Above this many entries, one flush of the whole file system is faster than an fsync for each. */
const SINGLE_FLUSHES_MAX = 100;

/**
 * Unpacks the Engine's archive of an image's files into a private directory, durably. Returns the
 * entries, whose paths begin with `ROOT`. The archive is untrusted: anybody with the role `deploy` can
 * make such an image.
 */
export async function unpack(
  entries: AsyncIterable<TarEntry>,
  dir: string,
  owner: FileOwner,
  signal: AbortSignal,
): Promise<FileTree> {
  const tree = new Map<string, FileEntry>();
  let total = 0;
  for await (const { header, content } of entries) {
    const { type, size: bytes = 0, linkname } = header;
    const path = header.name.replace(/\/$/, "");
    // Require a parent directory that this loop has created, so that no path leads through a link.
    const isPlaced =
      path === ROOT ? type !== "symlink" : tree.get(parentOf(path))?.kind === "directory";
    const endsWithoutName = /\/\.{0,2}$/.test(path);
    if (!isPlaced || endsWithoutName || tree.has(path))
      throw invalid(`${path} is not a valid entry`);
    total += bytes;
    if (total > FILES_MAX_BYTES) throw invalid(`it has more than ${FILES_MAX_BYTES / MB} MB`);
    if (tree.size > FILES_MAX) throw invalid(`it has more than ${FILES_MAX} files`);
    const mode = (header.mode ?? 0) & PERMISSIONS;
    const place = join(dir, path);
    if (type === "file") {
      const isDurable = tree.size < SINGLE_FLUSHES_MAX;
      const hash = await createFile(place, content, { ...owner, mode }, { isDurable });
      tree.set(path, { kind: "file", hash, bytes, mode });
    } else if (type === "directory") {
      await createDirectory(place, { ...owner, mode });
      tree.set(path, { kind: "directory", hash: "", bytes: 0, mode });
    } else if (type === "symlink" && linkname) {
      await createLink(place, linkname, owner);
      tree.set(path, { kind: "link", hash: hashOf(linkname), bytes: 0, mode: PERMISSIONS });
    } else throw invalid(`${path} is not a file, directory or symbolic link`);
  }
  if (tree.size === 0) throw invalid(`it lacks ${FILES_PATH}`);
  if (tree.size > SINGLE_FLUSHES_MAX) await flush(dir, signal);
  else
    for (const [path, { kind }] of tree) if (kind === "directory") await syncDir(join(dir, path));
  return tree;
}

function invalid(reason: string): SwarmError {
  return new SwarmError("invalid_argument", `invalid image of project files: ${reason}`);
}
