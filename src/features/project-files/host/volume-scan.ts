import { opendir, readdir } from "node:fs/promises";
import { posix } from "node:path";
import type { FileEntry } from "../../../model/node/file-entry.ts";
import type { InnerPath } from "../../../model/node/path-volumes.ts";
import { type FileTree, parentOf } from "../../../model/project-files/fill-plan.ts";
import { FILES_MAX } from "../../../model/service/options/project-files.ts";
import type { Directory } from "./directory.ts";
import { type FileState, hashesOf, statesOf } from "./file-states.ts";
import type { KnownHashes } from "./known-hashes.ts";
import { hashOf } from "./new-files.ts";
import { OWN_PREFIX } from "./volume-manifest.ts";

/** Stands for an entry that is in none of the known trees, and so is not read. */
const UNKNOWN: FileEntry = { kind: "other", hash: "", bytes: 0, mode: 0 };

export interface VolumeScan {
  readonly tree: FileTree;
  /** The state of each entry before it was read. */
  readonly stats: ReadonlyMap<string, FileState>;
}

/** Ways for a scan to avoid reading files. */
export interface ScanShortcuts {
  /** The entry to assume for a regular file whose content does not matter. */
  assume?(path: string): FileEntry | undefined;
  /** A cache of hashes. With it, the scan hashes every known file, as a report to a client needs. */
  readonly hashes?: KnownHashes;
}

/** Scans a volume, but reads only the paths that are in one of the `known` trees. The rest may be large. */
export async function scanVolume(
  root: Directory,
  known: readonly ReadonlyMap<string, FileEntry | null>[],
  { assume, hashes }: ScanShortcuts,
): Promise<VolumeScan> {
  const tree = new Map<string, FileEntry>();
  const versionsOf = (path: string): readonly FileEntry[] =>
    known.flatMap(files => files.get(path) ?? []);
  // First list the directories. The entries that matter are then read together.
  const paths: string[] = [];
  const visit = async (dir: Directory, prefix: string): Promise<void> => {
    for (const listed of await readdir(dir.path, { withFileTypes: true })) {
      const path = prefix + listed.name;
      if (path.startsWith(OWN_PREFIX)) continue;
      const isKnown = known.some(files => files.get(path));
      const assumed = isKnown ? listed.isFile() && assume?.(path) : UNKNOWN;
      if (assumed) {
        tree.set(path, assumed);
        continue;
      }
      paths.push(path);
      if (listed.isDirectory()) await dir.below(listed.name, inner => visit(inner, `${path}/`));
    }
  };
  await visit(root, "");
  const stats = new Map<string, FileState>();
  const unread: ScannedFile[] = [];
  for (const [i, found] of (await statesOf(root, paths)).entries()) {
    const path = paths[i];
    if (found === null || path === undefined) continue;
    const { kind, target, size, mode } = found;
    const entry = { kind, hash: target && hashOf(target), bytes: Number(size), mode: Number(mode) };
    stats.set(path, found);
    tree.set(path, entry);
    // Before the node writes a deployment's files, it knows all versions that matter. A file with none of
    // their sizes differs from them all, and needs no hash. A scan for a report (with `hashes`) always needs
    // one, because the client compares it with a version that the node has not seen yet.
    const needsHash = hashes || versionsOf(path).some(({ bytes }) => bytes === entry.bytes);
    if (kind === "file" && needsHash) unread.push({ path, found, entry });
  }
  const sums = await (hashes?.of(unread, rest => hashesOf(root, rest)) ?? hashesOf(root, unread));
  for (const [i, { path, entry }] of unread.entries())
    tree.set(path, { ...entry, hash: sums[i] ?? "" });
  return { tree, stats };
}

interface ScannedFile {
  readonly path: string;
  readonly found: FileState;
  readonly entry: FileEntry;
}

/**
 * Which of the `inner` paths contain files that were modified since the path's `sinceMs`. An inner path
 * lies in this volume but has had a volume of its own, such as `uploads` below `./app`. The search of each
 * path stops after `FILES_MAX` entries.
 */
export async function occupiedPaths(
  root: Directory,
  inner: readonly InnerPath[],
): Promise<readonly string[]> {
  const occupied: string[] = [];
  for (const { path, sinceMs } of inner) {
    let seen = 0;
    // A file that was moved in keeps its old mtime, so the content of a modified directory counts as new.
    const hasNewFiles = async (
      dir: Directory,
      name: string,
      isInNew: boolean,
    ): Promise<boolean> => {
      const found = await dir.stat(name);
      seen += 1;
      if (found === null) return false;
      const isNew = isInNew || found.mtimeMs >= sinceMs;
      // An empty file at the path itself is only the mount point that the Engine has created.
      const isMountPoint = seen === 1 && found.size === 0n;
      if (!found.isDirectory()) return isNew && !isMountPoint;
      const search = async (below: Directory): Promise<boolean> => {
        for await (const entry of await opendir(below.path)) {
          if (await hasNewFiles(below, entry.name, isNew)) return true;
          if (seen > FILES_MAX) break;
        }
        return false;
      };
      return (await dir.below(name, search)) === true;
    };
    if (await root.below(parentOf(path), dir => hasNewFiles(dir, posix.basename(path), false)))
      occupied.push(path);
  }
  return occupied;
}
