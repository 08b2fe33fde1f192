import { createHash } from "node:crypto";
import type { BigIntStats } from "node:fs";
import { opendir, readlink } from "node:fs/promises";
import { posix } from "node:path";
import { allOf } from "../../../base/async.ts";
import type { FileEntry } from "../../../model/node/file-entry.ts";
import type { InnerPath } from "../../../model/node/path-volumes.ts";
import { type FileTree, parentOf } from "../../../model/project-files/fill-plan.ts";
import { FILES_MAX, FILES_MAX_BYTES } from "../../../model/service/options/project-files.ts";
import type { Directory } from "./directory.ts";
import type { KnownHashes } from "./known-hashes.ts";
import { hashOf } from "./new-files.ts";
import { OWN_PREFIX } from "./volume-manifest.ts";

/** Stands for an entry that is in none of the known trees, and so is not read. */
const UNKNOWN: FileEntry = { kind: "other", hash: "", bytes: 0, mode: 0 };
/** Files are read concurrently, because on a busy host every single call waits for a CPU. */
const READS_AT_ONCE = 32;

export interface VolumeScan {
  readonly tree: FileTree;
  /** The state of each entry before it was read. */
  readonly stats: ReadonlyMap<string, BigIntStats>;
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
  const stats = new Map<string, BigIntStats>();
  const versionsOf = (path: string): readonly FileEntry[] =>
    known.flatMap(files => files.get(path) ?? []);
  const visit = async (dir: Directory, prefix: string): Promise<void> => {
    const names: string[] = [];
    for await (const listed of await opendir(dir.path)) {
      const path = prefix + listed.name;
      if (path.startsWith(OWN_PREFIX)) continue;
      if (versionsOf(path).length === 0) {
        tree.set(path, UNKNOWN);
        continue;
      }
      const assumed = listed.isFile() ? assume?.(path) : undefined;
      if (assumed) tree.set(path, assumed);
      else names.push(listed.name);
    }
    const read = async (name: string): Promise<void> => {
      const path = prefix + name;
      const found = await dir.stat(name);
      if (found === null) return;
      stats.set(path, found);
      tree.set(path, await entryOf({ dir, name, found }, versionsOf(path), hashes));
    };
    for (let at = 0; at < names.length; at += READS_AT_ONCE)
      await allOf(names.slice(at, at + READS_AT_ONCE).map(read));
    for (const name of names.filter(child => stats.get(prefix + child)?.isDirectory()))
      await dir.below(name, inner => visit(inner, `${prefix}${name}/`));
  };
  await visit(root, "");
  return { tree, stats };
}

interface Found {
  readonly dir: Directory;
  readonly name: string;
  readonly found: BigIntStats;
}

async function entryOf(
  { dir, name, found }: Found,
  versions: readonly FileEntry[],
  hashes: KnownHashes | undefined,
): Promise<FileEntry> {
  const entry = { hash: "", bytes: Number(found.size), mode: Number(found.mode) };
  if (found.isDirectory()) return { ...entry, kind: "directory" };
  if (found.isSymbolicLink())
    return { ...entry, kind: "link", hash: hashOf(await readlink(dir.at(name))) };
  if (!found.isFile()) return { ...entry, kind: "other" };
  // Before the node writes a deployment's files, it knows all versions that matter. A file with none of
  // their sizes differs from them all, and needs no hash. A scan for a report (with `hashes`) always needs
  // one, because the client compares it with a version that the node has not seen yet.
  const hasKnownSize = versions.some(({ bytes }) => bytes === entry.bytes);
  if (!hasKnownSize && hashes === undefined) return { ...entry, kind: "file" };
  const read = (): Promise<string | null> =>
    dir.read(name, FILES_MAX_BYTES, async content => {
      const sum = createHash("sha256");
      for await (const chunk of content) sum.update(chunk);
      return sum.digest("hex");
    });
  return { ...entry, kind: "file", hash: (await (hashes?.of(found, read) ?? read())) ?? "" };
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
