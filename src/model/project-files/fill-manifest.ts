import { boundedText, fieldsOf } from "../api/untrusted.ts";
import type { FileEntry } from "../node/file-entry.ts";
import { type FillManifest, NO_MANIFEST } from "./fill-plan.ts";

/** Reads and writes a manifest, the file that records which files a volume has got from its project. */

/** The manifest's name at the top of a copy or an archive of the volume. */
export const MANIFEST = ".swarmd-files.json";
const DIFFERENCES_MAX_CHARS = 1_000;

export function manifestText({ sent, pending, ...rest }: FillManifest): string {
  return JSON.stringify({ ...rest, sent: [...sent], pending: [...pending] });
}

/**
 * Parses a manifest, which is untrusted: anybody can put one into an archive. If it is invalid, no file
 * counts as sent by the project.
 */
export function readManifest(text: string): FillManifest {
  try {
    // STORED(0.3): its manifests have no `data`, and no traits of entries.
    const {
      image,
      sent,
      pending,
      data = [],
      differences,
      added,
      leftBy,
    } = fieldsOf(JSON.parse(text));
    const { to, paths } = fieldsOf(added);
    // A null entry is a pending removal. The casts are unchecked: a wrong form throws a TypeError.
    const entries = (list: unknown): [string, FileEntry | null][] =>
      (list as [unknown, unknown][]).map(([path, item]) => [
        String(path),
        item === null ? null : entryOf(item),
      ]);
    return {
      image: String(image),
      sent: new Map(entries(sent).filter((pair): pair is [string, FileEntry] => pair[1] !== null)),
      pending: new Map(entries(pending)),
      data: (data as unknown[]).map(String),
      differences: String(differences).slice(0, DIFFERENCES_MAX_CHARS),
      ...(Array.isArray(leftBy) && { leftBy: leftBy.map(String) }),
      ...(Array.isArray(paths) && { added: { to: String(to), paths: paths.map(String) } }),
    };
  } catch (error) {
    if (!(error instanceof SyntaxError || error instanceof TypeError)) throw error;
    return NO_MANIFEST;
  }
}

function entryOf(value: unknown): FileEntry {
  const { kind, hash, bytes, mode, isTracked, isSeed, sender, access } = fieldsOf(value);
  if (kind !== "file" && kind !== "directory" && kind !== "link")
    throw new TypeError("invalid kind");
  return {
    kind,
    hash: String(hash),
    bytes: Number(bytes),
    mode: Number(mode),
    ...(isTracked === true && { isTracked }),
    ...(isSeed === true && { isSeed }),
    ...(sender !== undefined && { sender: boundedText(sender) }),
    ...(access !== undefined && { access: boundedText(access) }),
  };
}
