import type { BigIntStats } from "node:fs";
import { lstat, opendir, readdir } from "node:fs/promises";
import { orMissing } from "../../../base/errors.ts";
import { BIG_NS_PER_S, MS_PER_S } from "../../../base/units.ts";
import { type Changes, forEachFile, parentOf } from "./changes.ts";
import { type InodeKey, keyOf } from "./file-events.ts";
import { BLOCK_BYTES, type Listed, NOT_IN_COPY, pathIn } from "./file-list.ts";
import type { InodeIndex } from "./inode-index.ts";
import { COARSE_TIME_MS } from "./rsync.ts";

/**
 * Turns the notes of a journal into paths. A path is *replaced* if its entry has come or gone in a listed
 * directory, and is then copied anew with all below it. Any other path has led to its listed inode all the
 * time, so it has changed only if that inode has.
 */

/** Limits the memory for the paths. */
const PATHS_MAX = 200_000;
const NS_DIGITS = 9;

/** What has happened to an inode. If nothing is set, a writer has closed it. */
export interface Noted {
  isChanged: boolean;
  /** The entries of a directory that have come or gone. */
  names: Set<string> | null;
  hasMovedDirectory: boolean;
}

interface Notes {
  readonly dir: string;
  readonly index: InodeIndex;
  readonly noted: ReadonlyMap<InodeKey, Noted>;
  readonly open: ReadonlySet<InodeKey>;
  readonly listedAtMs: number;
}

/**
 * Whether a directory is the one that overlayfs keeps beside its upper layer, as for Docker in Docker.
 * Older kernels report no writes through such a mount.
 */
export function isOverlayWork(path: string, hasNoPermissions: boolean): boolean {
  return hasNoPermissions && path.endsWith("/work");
}

/** Null if the changes are too many, or may be incomplete. */
export async function changesOf(notes: Notes, signal: AbortSignal): Promise<Changes | null> {
  const { dir, index, noted, open, listedAtMs } = notes;
  const listed = await index.find(new Set([...noted.keys(), ...open]));
  const { replaced, isStable } = replacedIn(listed, noted);
  const present = await walk(dir, replaced, signal);
  if (present === null) return null;

  const changed = new Set<InodeKey>();
  const check = async (entry: Listed): Promise<void> => {
    const { inode, type, path } = entry;
    if (noted.get(inode)?.isChanged) changed.add(inode);
    else if (type === "file" && isStable(path) && (await mayBeWritten(dir, entry, listedAtMs)))
      changed.add(inode);
  };
  await forEachFile(listed, check, signal);
  // rsync links only the names that it gets in one run.
  for (const { inode, isLinked } of present.values()) if (isLinked) changed.add(inode);
  // If a directory was swapped while the live round read a file in it, the file's other links are wrong too.
  if (listed.some(({ inode }) => noted.get(inode)?.hasMovedDirectory))
    for (const inode of index.linked) changed.add(inode);
  if (present.size + changed.size > PATHS_MAX) return null;

  const stable = (await index.find(changed)).filter(({ path }) => isStable(path));
  const paths = [...replaced, ...stable.map(({ path }) => path)];
  const add = async ({ path }: Listed): Promise<void> => {
    const entry = await entryAt(dir, path);
    if (entry !== null) present.set(path, entry);
  };
  await forEachFile(stable, add, signal);
  const directories = stable.filter(({ type }) => type === "directory").map(({ path }) => path);
  const others = new Set(replaced.map(parentOf));
  const files: Changes["files"][number][] = [];
  for (const [path, { isFile, holes }] of present) {
    if (isFile) files.push({ path, holes });
    else others.add(path);
  }
  // For the top directory itself, rsync would read all its entries. Any of them brings its attributes along.
  if (others.delete("") && others.size + files.length === 0) others.add(await anyEntryOf(dir));
  const staying = new Set([...directories, ...files.map(({ path }) => path)]);
  return { cleared: paths.filter(path => !staying.has(path)), files, others: [...others] };
}

/** What lies below the replaced directories now. Null if it is too much to tell, or changes too quickly. */
export async function belowReplaced(
  { dir, index, noted }: Pick<Notes, "dir" | "index" | "noted">,
  signal: AbortSignal,
): Promise<{ readonly count: number; readonly bytes: number } | null> {
  const { replaced } = replacedIn(await index.find([...noted.keys()]), noted);
  const present = await orMissing(walk(dir, replaced, signal), NOT_IN_COPY);
  if (present === null) return null;
  for (const path of replaced) present.delete(path);
  return {
    count: present.size,
    bytes: present.values().reduce((sum, { bytes }) => sum + bytes, 0),
  };
}

function replacedIn(
  listed: readonly Listed[],
  noted: Notes["noted"],
): { readonly replaced: readonly string[]; readonly isStable: (path: string) => boolean } {
  const named = new Set(
    listed.flatMap(({ inode, type, path }) =>
      type === "directory"
        ? [...(noted.get(inode)?.names ?? [])].map(name => `${path}/${name}`)
        : [],
    ),
  );
  const isStable = (path: string): boolean =>
    path === "" || (!named.has(path) && isStable(parentOf(path)));
  return { replaced: [...named].filter(path => isStable(parentOf(path))), isStable };
}

/** Whether a file that was open for writing may have changed without an event. */
async function mayBeWritten(dir: string, file: Listed, listedAtMs: number): Promise<boolean> {
  // A write sets the ctime when it begins, so it may have ended after the file was listed and copied.
  if (Number(file.stamp) * MS_PER_S > listedAtMs - COARSE_TIME_MS) return true;
  const { ctimeNs = 0n } = (await statOf(dir, file.path)) ?? {};
  const fraction = `${ctimeNs % BIG_NS_PER_S}`.padStart(NS_DIGITS, "0");
  return !file.stamp.startsWith(`${ctimeNs / BIG_NS_PER_S}.${fraction}`);
}

interface Entry {
  readonly inode: InodeKey;
  readonly isFile: boolean;
  readonly isDirectory: boolean;
  readonly isLinked: boolean;
  readonly hasNoPermissions: boolean;
  /** On the disk. */
  readonly bytes: number;
  readonly holes: number;
}

/** The entries at and below the paths. Null if a journal cannot cover them. */
async function walk(
  dir: string,
  paths: readonly string[],
  signal: AbortSignal,
): Promise<Map<string, Entry> | null> {
  const entries = new Map<string, Entry>();
  let isCovered = true;
  for (let level = paths; level.length > 0 && isCovered;) {
    const next: string[] = [];
    const visit = async (path: string): Promise<void> => {
      const entry = isCovered ? await entryAt(dir, path) : null;
      if (entry !== null) entries.set(path, entry);
      if (!entry?.isDirectory) return;
      for (const name of await readdir(pathIn(dir, path), "latin1")) next.push(`${path}/${name}`);
      isCovered &&=
        entries.size + next.length <= PATHS_MAX && !isOverlayWork(path, entry.hasNoPermissions);
    };
    await forEachFile(level, visit, signal);
    level = next;
  }
  return isCovered ? entries : null;
}

async function entryAt(dir: string, path: string): Promise<Entry | null> {
  const found = await statOf(dir, path);
  if (found === null) return null;
  const bytes = Number(found.blocks) * BLOCK_BYTES;
  return {
    inode: keyOf(found.ino),
    isFile: found.isFile(),
    isDirectory: found.isDirectory(),
    isLinked: !found.isDirectory() && found.nlink > 1,
    hasNoPermissions: (found.mode & 0o777n) === 0n,
    bytes,
    holes: Math.max(0, Number(found.size) - bytes),
  };
}

function statOf(dir: string, path: string): Promise<BigIntStats | null> {
  return orMissing(lstat(pathIn(dir, path), { bigint: true }));
}

/** Empty if the directory is. */
async function anyEntryOf(dir: string): Promise<string> {
  await using entries = await opendir(dir, { encoding: "latin1" });
  const entry = await entries.read();
  return entry === null ? "" : `/${entry.name}`;
}
