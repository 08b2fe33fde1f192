import { createHash } from "node:crypto";
import { createWriteStream } from "node:fs";
import { pipeline } from "node:stream/promises";
import { SwarmError } from "../../../base/errors.ts";
import { KIB, MB, MIB } from "../../../base/units.ts";
import type { TarEntry } from "../../../images/tar-entries.ts";
import type { FileEntry } from "../../../model/node/file-entry.ts";
import { parentOf } from "../../../model/project-files/fill-plan.ts";
import {
  FILES_MAX,
  FILES_MAX_BYTES,
  FILES_PATH,
} from "../../../model/service/options/project-files.ts";
import { hashOf, PRIVATE_FILE } from "./new-files.ts";

/** The top-level entry of the Engine's archive. */
export const ROOT = FILES_PATH.slice(1);
/** The bits of a mode that are kept: not setuid, setgid and the sticky bit. */
const PERMISSIONS = 0o777;
const WRITE_BYTES = 256 * KIB;

/** What an entry is made from. The content of a file is a range of the file that `unpack` has written. */
export type Origin =
  | { readonly kind: "file"; readonly start: number; readonly end: number }
  | { readonly kind: "link"; readonly target: string }
  | { readonly kind: "directory" };

export interface ImageEntry {
  /** It begins with `ROOT`. */
  readonly path: string;
  readonly entry: FileEntry;
  readonly origin: Origin;
}

/**
 * Splits the Engine's archive of an image's files into a list of its entries, and one new file with all
 * their content, which it syncs. The archive is untrusted: anybody with the role `deploy` can make such an
 * image.
 */
export async function unpack(
  archive: AsyncIterable<TarEntry>,
  contentFile: string,
): Promise<readonly ImageEntry[]> {
  const entries = new Map<string, ImageEntry>();
  const options = { flags: "wx", mode: PRIVATE_FILE, highWaterMark: MIB, flush: true };
  await pipeline(contentOf(archive, entries), createWriteStream(contentFile, options));
  if (entries.size === 0) throw invalid(`it lacks ${FILES_PATH}`);
  return [...entries.values()];
}

/** Yields the content of all files, and adds each entry to `entries`. */
async function* contentOf(
  archive: AsyncIterable<TarEntry>,
  entries: Map<string, ImageEntry>,
): AsyncGenerator<Buffer, void> {
  let end = 0;
  // A write for each small file would cost a trip through the thread pool.
  const unwritten: Buffer[] = [];
  let written = 0;
  for await (const { header, chunks } of archive) {
    const { type, size: bytes = 0, linkname } = header;
    const path = header.name.replace(/\/$/, "");
    // Require a parent directory that the archive has had, so that no path leads through a link.
    const isPlaced =
      path === ROOT ? type !== "symlink" : entries.get(parentOf(path))?.entry.kind === "directory";
    const endsWithoutName = /\/\.{0,2}$/.test(path);
    if (!isPlaced || endsWithoutName || entries.has(path))
      throw invalid(`${path} is not a valid entry`);
    if (end + bytes > FILES_MAX_BYTES) throw invalid(`it has more than ${FILES_MAX_BYTES / MB} MB`);
    if (entries.size > FILES_MAX) throw invalid(`it has more than ${FILES_MAX} files`);
    const mode = (header.mode ?? 0) & PERMISSIONS;
    const add = (origin: Origin, entry: Omit<FileEntry, "kind">): unknown =>
      entries.set(path, { path, entry: { kind: origin.kind, ...entry }, origin });
    if (type === "file") {
      const [hash, start] = [createHash("sha256"), end];
      for await (const chunk of chunks) {
        hash.update(chunk);
        end += chunk.length;
        unwritten.push(chunk);
        if (end - written < WRITE_BYTES) continue;
        written = end;
        yield Buffer.concat(unwritten.splice(0));
      }
      add({ kind: "file", start, end }, { hash: hash.digest("hex"), bytes, mode });
    } else if (type === "directory") {
      add({ kind: "directory" }, { hash: "", bytes: 0, mode });
    } else if (type === "symlink" && linkname) {
      const entry = { hash: hashOf(linkname), bytes: 0, mode: PERMISSIONS };
      add({ kind: "link", target: linkname }, entry);
    } else throw invalid(`${path} is not a file, directory or symbolic link`);
  }
  yield Buffer.concat(unwritten);
}

function invalid(reason: string): SwarmError {
  return new SwarmError("invalid_argument", `invalid image of project files: ${reason}`);
}
