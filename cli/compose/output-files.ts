import { createHash } from "node:crypto";
import {
  chmodSync,
  closeSync,
  lchownSync,
  lstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  readlinkSync,
  readSync,
  renameSync,
  rmdirSync,
  rmSync,
  type Stats,
} from "node:fs";
import { mkdtempDisposable, open } from "node:fs/promises";
import { basename, dirname, join, posix } from "node:path";
import { Readable } from "node:stream";
import { MIB } from "../../src/base/units.ts";
import type { FileEntry } from "../../src/model/node/file-entry.ts";
import { MANIFEST } from "../../src/model/project-files/fill-manifest.ts";
import { type FileTree, isInAny, SINGLE_FILE } from "../../src/model/project-files/fill-plan.ts";
import { renamed } from "../container/archive.ts";
import { unpack } from "../container/unpack.ts";
import { changedOutput } from "./changed-output.ts";

/**
 * Brings what a command has written in its copy of a path to the path itself. Calls block where they can,
 * which is several times quicker for small files.
 */

const STAGE_PREFIX = ".swarmd-run-";
const STAGED = "output";
const PERMISSIONS = 0o777;
const EXECUTABLE = 0o111;
/** Syncs that overlap share their waits for the disk. Node.js has four threads for them. */
const AT_ONCE = { concurrency: 4 };

export interface SentPath {
  readonly path: string;
  readonly isFile: boolean;
  /** What the command has got. */
  readonly sent: FileTree;
  /** Relative paths at which it had other mounts. */
  readonly covered: readonly string[];
}

export interface TakenOutput {
  /** What has also changed on this machine, each with the place of the command's version. */
  readonly beside: readonly (readonly [path: string, other: string])[];
  /** Relative paths that the command has deleted. They stay on this machine. */
  readonly deleted: readonly string[];
}

/**
 * Takes the export of the copy's volume. Nothing changes before the whole archive has arrived. A file is
 * replaced only if it is as it was sent.
 */
export async function takeOutput(
  openArchive: () => Promise<Readable>,
  { path: root, isFile, sent, covered }: SentPath,
): Promise<TakenOutput> {
  await using stage = await mkdtempDisposable(join(isFile ? dirname(root) : root, STAGE_PREFIX));
  const suffix = `.run-${basename(stage.path).slice(STAGE_PREFIX.length)}`;
  const beside: [string, string][] = [];
  const seen = new Set<string>();
  const changedDirectories = new Set([dirname(stage.path)]);
  const take = (path: string, from: string, to: string): void => {
    if (path === MANIFEST || isInAny(covered, path)) return;
    seen.add(path);
    const [before, here] = [contentOfSent(sent.get(path)), contentAt(to)];
    const after = contentAt(from, { isCompared: before !== "" || here !== "" });
    if (after !== DIRECTORY && after === before) return;
    const isFree = to.includes(suffix) || here === after || (here === before && here !== DIRECTORY);
    // The user has removed a directory, which comes back only with something new in it.
    const isRemoved = here !== DIRECTORY && before === DIRECTORY && after === DIRECTORY;
    const place = isFree || (isRemoved && here === "") ? to : to + suffix;
    if (here !== after) changedDirectories.add(dirname(place));
    if (after !== DIRECTORY) {
      if (here !== after) replace(from, place);
    } else {
      if (here !== DIRECTORY) makeDirectory(from, place);
      for (const name of readdirSync(from))
        take(posix.join(path, name), join(from, name), join(place, name));
      if (isRemoved && readdirSync(place).length === 0) {
        changedDirectories.delete(place);
        rmdirSync(place);
        return;
      }
    }
    if (place !== to) beside.push([to, place]);
  };
  const { archive, unchanged } = changedOutput(await openArchive(), sent);
  await unpack(archive, stage.path, renamed(STAGED));
  // The cluster's copy is removed next, so the files must be on the disk.
  const staged = readdirSync(stage.path, { recursive: true, withFileTypes: true });
  await syncAll(staged.flatMap(one => (one.isFile() ? join(one.parentPath, one.name) : [])));
  if (isFile) {
    if (!unchanged.has(SINGLE_FILE)) take(SINGLE_FILE, join(stage.path, STAGED, SINGLE_FILE), root);
  } else
    for (const name of readdirSync(join(stage.path, STAGED)))
      take(name, join(stage.path, STAGED, name), join(root, name));
  await syncAll(changedDirectories);
  const deleted = [...sent].flatMap(([path, { kind }]) =>
    kind === "directory" || seen.has(path) || unchanged.has(path) || isInAny(covered, path)
      ? []
      : path,
  );
  return { beside, deleted };
}

const DIRECTORY = "directory ";

/** The kind and the hash. Empty if there is nothing. */
function contentOfSent(entry: Pick<FileEntry, "kind" | "hash"> | undefined): string {
  return entry === undefined ? "" : `${entry.kind} ${entry.hash}`;
}

/** A file that is compared with nothing needs no hash. */
function contentAt(path: string, { isCompared = true } = {}): string {
  const found = lstatSync(path, { throwIfNoEntry: false });
  if (found === undefined) return "";
  if (found.isDirectory()) return DIRECTORY;
  const hash = createHash("sha256");
  if (found.isFile() && !isCompared) return "file ";
  if (found.isSymbolicLink()) return `link ${hash.update(readlinkSync(path)).digest("hex")}`;
  if (!found.isFile()) return "other ";
  const part = Buffer.allocUnsafe(Math.min(found.size + 1, MIB));
  const file = openSync(path, "r");
  try {
    for (let count = readSync(file, part); count > 0; count = readSync(file, part))
      hash.update(part.subarray(0, count));
  } finally {
    closeSync(file);
  }
  return `file ${hash.digest("hex")}`;
}

/** Takes the place of a file that is as it was sent. */
function makeDirectory(like: string, path: string): void {
  rmSync(path, { force: true });
  mkdirSync(path, { mode: lstatSync(like).mode & PERMISSIONS });
}

function replace(from: string, to: string): void {
  const [next, old] = [lstatSync(from), lstatSync(to, { throwIfNoEntry: false })];
  if (next.isFile() && old?.isFile()) keepAccess(from, next, old);
  renameSync(from, to);
}

/** The command has not seen the owner and the whole mode that the file has on this machine. */
function keepAccess(path: string, next: Stats, old: Stats): void {
  chmodSync(path, (old.mode | (next.mode & EXECUTABLE)) & PERMISSIONS);
  if (process.getuid?.() === 0) lchownSync(path, old.uid, old.gid);
}

function syncAll(paths: Iterable<string>): Promise<void> {
  return Readable.from(paths).forEach(async path => {
    await using handle = await open(path, "r");
    await handle.sync();
  }, AT_ONCE);
}
