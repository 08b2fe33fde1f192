import type { BigIntStats } from "node:fs";
import {
  link,
  lstat,
  mkdir,
  readdir,
  readFile,
  realpath,
  rename,
  rm,
  rmdir,
  unlink,
} from "node:fs/promises";
import { dirname, join, posix } from "node:path";
import { errnoOf, orMissing, SwarmError } from "../../../base/errors.ts";
import { parentOf } from "../../../model/project-files/fill-plan.ts";
import { SQLITE } from "../../../model/service/known-programs.ts";
import { syncDir } from "../../../system/files/durable.ts";
import { removeTree } from "../../../system/files/remove-tree.ts";
import { Directory } from "./directory.ts";
import { copyManifest, manifestPathOf } from "./manifest-place.ts";
import {
  createDirectory,
  createFile,
  hashOf,
  type Ownership,
  PRIVATE_DIRECTORY,
} from "./new-files.ts";
import { OWN_PREFIX } from "./volume-manifest.ts";

const SQLITE_PAGE_MIN = 512n;
const PERMISSIONS = 0o7777;
const PARTIAL = ".partial";
const SUFFIX_CHARS = 8;

type Listing = ReadonlyMap<string, BigIntStats>;

/** The initial state of a copy. It is stored so that the command's writes are found after a restart too. */
interface CopyRecord {
  /**
   * What the volume has but the task's project files lack, so that it was removed from the copy.
   * STORED(0.6): its records lack this field.
   */
  readonly removed?: readonly (readonly [path: string, inode: string])[];
  readonly volume: string;
  readonly databases: readonly string[];
  /** For each path of the copy: its `fingerprintOf`, and the inode that the volume had at that path. */
  readonly entries: readonly (readonly [path: string, stamp: string, inode: string])[];
}

export interface RunCopy {
  /** The real path of the copy, with symbolic links resolved. */
  readonly copy: string;
  /**
   * The volume's SQLite databases. The task must not open them through the copy (`runLayers`): SQLite
   * creates its journal beside the file, where the services would not see it.
   */
  readonly databases: readonly string[];
}

/**
 * Gives a one-off task a copy of a volume, so that it can see other project files than the services do.
 * The copy consists of hard links: it has all the data, and writes to existing files are shared at
 * once. Files that the command creates, replaces or deletes reach the volume after the command has
 * ended. Calls for the same volume must not overlap.
 */
export class RunCopies {
  readonly #dir: string;

  /** @param dir - where the records of the copies are kept. */
  constructor(dir: string) {
    this.#dir = dir;
  }

  /** Creates the task's copy of the directory `volume`, unless it exists. `fill` adds the task's files. */
  async create(
    taskId: string,
    volume: string,
    fill: (copy: string) => Promise<void>,
  ): Promise<RunCopy> {
    const copy = copyOf(volume, taskId);
    const record = this.#recordOf(taskId, volume);
    if (await this.has(taskId, volume))
      return { copy: await realpath(copy), databases: (await readRecord(record)).databases };
    try {
      return await this.#make(taskId, volume, fill);
    } catch (error) {
      // The copy has no record yet, so nothing else would remove it.
      await removeTree(copy);
      throw error;
    }
  }

  async #make(
    taskId: string,
    volume: string,
    fill: (copy: string) => Promise<void>,
  ): Promise<RunCopy> {
    const copy = copyOf(volume, taskId);
    const record = this.#recordOf(taskId, volume);
    await removeTree(copy);
    await mkdir(dirname(copy), { recursive: true, mode: PRIVATE_DIRECTORY });
    const [inodes, databases] = await Directory.use(volume, root => linkAll(root, copy));
    await copyManifest(volume, copy);
    await fill(copy).finally(() => rm(manifestPathOf(copy), { force: true }));
    const listing = await Directory.use(copy, listAll);
    const removed = [...inodes].filter(([path]) => !listing.has(path));
    const entries = [...listing].map(([path, found]) => {
      const inode = inodes.get(path) ?? "";
      return [path, fingerprintOf(found, inode), inode] as const;
    });
    await mkdir(dirname(record), { recursive: true, mode: PRIVATE_DIRECTORY });
    await rm(`${record}${PARTIAL}`, { force: true });
    const text = JSON.stringify({ volume, databases, entries, removed } satisfies CopyRecord);
    await createFile(`${record}${PARTIAL}`, [Buffer.from(text)], null);
    await rename(`${record}${PARTIAL}`, record);
    await syncDir(dirname(record));
    return { copy: await realpath(copy), databases };
  }

  async has(taskId: string, volume: string): Promise<boolean> {
    return (await orMissing(lstat(this.#recordOf(taskId, volume)))) !== null;
  }

  /** Writes an ended task's changes back to its volumes and removes the copies. `inTurn` locks a volume. */
  async finish(
    taskId: string,
    inTurn: (volume: string, work: () => Promise<void>) => Promise<void>,
  ): Promise<void> {
    const dir = join(this.#dir, taskId);
    const names = await orMissing(readdir(dir));
    if (names === null) return;
    for (const name of names.filter(entry => !entry.endsWith(PARTIAL))) {
      const record = await readRecord(join(dir, name));
      const copy = copyOf(record.volume, taskId);
      await inTurn(record.volume, async () => {
        // Rename before removing: a half-removed copy would look as if the command had deleted files.
        const done = `${copy}${PARTIAL}`;
        if ((await orMissing(readdir(copy))) !== null) {
          await Directory.use(copy, from =>
            Directory.use(record.volume, to => writeBack(from, to, record, taskId)),
          );
          await rename(copy, done);
          await syncDir(dirname(copy));
        }
        await removeTree(done);
      });
    }
    await rm(dir, { recursive: true });
  }

  #recordOf(taskId: string, volume: string): string {
    return join(this.#dir, taskId, hashOf(volume));
  }
}

async function readRecord(path: string): Promise<CopyRecord> {
  return JSON.parse(await readFile(path, "utf8"));
}

/** The path of a task's copy. It is next to the data: on the same file system, but hidden from containers. */
function copyOf(volume: string, taskId: string): string {
  return join(dirname(volume), "swarmd-runs", taskId);
}

/**
 * A fingerprint of an entry in the copy, which changes if the entry must be written back. A file that is
 * still a hard link to the volume's is always `shared`, because writes to it have reached the volume
 * already.
 */
function fingerprintOf(found: BigIntStats, inodeInVolume: string): string {
  if (found.isDirectory()) return "directory";
  const { ino, mtimeNs, size } = found;
  return String(ino) === inodeInVolume ? "shared" : `${ino} ${mtimeNs} ${size}`;
}

function ownershipOf({ uid, gid, mode }: Pick<BigIntStats, "uid" | "gid" | "mode">): Ownership {
  return { uid: Number(uid), gid: Number(gid), mode: Number(mode) & PERMISSIONS };
}

/** Walks the tree. A directory comes before its content. */
async function walk(
  dir: Directory,
  visit: (dir: Directory, path: string, found: BigIntStats) => Promise<unknown>,
  prefix = "",
): Promise<void> {
  for (const name of await readdir(dir.path)) {
    const found = await dir.stat(name);
    if (found === null) continue;
    const path = `${prefix}${name}`;
    await visit(dir, path, found);
    if (found.isDirectory()) await dir.below(name, inner => walk(inner, visit, `${path}/`));
  }
}

/** All entries by path, except swarmd's own files. */
async function listAll(root: Directory): Promise<Listing> {
  const listing = new Map<string, BigIntStats>();
  await walk(root, async (_, path, found) => {
    if (!path.startsWith(OWN_PREFIX)) listing.set(path, found);
  });
  return listing;
}

/**
 * Hard-links all files of the volume into the copy, and returns the volume's inodes and SQLite
 * databases. Plain paths are safe in the copy, because no container can write to it yet.
 */
async function linkAll(
  root: Directory,
  copy: string,
): Promise<readonly [ReadonlyMap<string, string>, readonly string[]]> {
  const inodes = new Map<string, string>();
  const databases: string[] = [];
  await createDirectory(copy, ownershipOf(await root.handle.stat({ bigint: true })));
  await walk(root, async (dir, path, found) => {
    const name = posix.basename(path);
    const place = join(copy, path);
    inodes.set(path, String(found.ino));
    if (found.isDirectory()) return createDirectory(place, ownershipOf(found));
    if (await isSqlite(dir, name, found)) databases.push(path);
    // link(2) follows no symbolic link.
    return orMissing(link(dir.at(name), place));
  });
  return [inodes, databases];
}

async function isSqlite(dir: Directory, name: string, found: BigIntStats): Promise<boolean> {
  if (!found.isFile() || found.size === 0n || found.size % SQLITE_PAGE_MIN !== 0n) return false;
  const { bytes } = SQLITE.signature;
  const start = await dir.read(name, Number.POSITIVE_INFINITY, async content => {
    for await (const chunk of content) return chunk.toString("latin1", 0, bytes.length);
    return "";
  });
  return start === bytes;
}

/** Writes the changes in the copy back into the volume. Safe to repeat after a crash. */
async function writeBack(
  from: Directory,
  to: Directory,
  { entries, removed }: CopyRecord,
  taskId: string,
): Promise<void> {
  const before = new Map(entries.map(([path, stamp, inode]) => [path, { stamp, inode }]));
  const onlyInVolume = new Map(removed);
  const now = await listAll(from);
  // The volume's directories that must be synced at the end.
  const changed = new Set<string>();
  // First remove what the command has deleted or given another kind. Content goes before its directory.
  for (const [path, stamp, inode] of entries.toReversed()) {
    const wasDirectory = stamp === "directory";
    const hasSameKind = now.get(path)?.isDirectory() === wasDirectory;
    if (hasSameKind) continue;
    await to.below(parentOf(path), dir => removeIfSame(dir, posix.basename(path), inode));
    changed.add(parentOf(path));
  }
  /** The fallback name for an entry whose name a service has taken meanwhile. Both versions are kept. */
  const fallbackName = (name: string): string => `${name}.run-${taskId.slice(0, SUFFIX_CHARS)}`;
  /**
   * Runs `work` in a directory of the volume, and creates it first if only the copy has it. `below` returns
   * null for a missing directory.
   */
  const inVolume = async (path: string, work: (dir: Directory) => Promise<void>): Promise<void> => {
    changed.add(path);
    if ((await to.below(path, work)) !== null) return;
    const found = now.get(path);
    const name = posix.basename(path);
    await inVolume(parentOf(path), async dir => {
      const isFree = (await dir.stat(name))?.isDirectory() ?? true;
      const free = isFree ? name : fallbackName(name);
      if (found && (await dir.stat(free)) === null)
        await createDirectory(dir.at(free), ownershipOf(found));
      const done = await dir.below(free, async inner => {
        await work(inner);
        await inner.handle.sync();
      });
      if (done !== null) return;
      throw new SwarmError("failed_precondition", `the volume's ${path} is not a directory`);
    });
  };
  // Then move what the command has created or replaced into the volume.
  for (const [path, found] of now) {
    const { stamp, inode = onlyInVolume.get(path) ?? "" } = before.get(path) ?? {};
    if (fingerprintOf(found, inode) === stamp) continue;
    const name = posix.basename(path);
    // For a directory, the call only creates it. Its content follows in later turns of the loop.
    if (found.isDirectory()) await inVolume(path, async () => undefined);
    else {
      await inVolume(parentOf(path), async dir => {
        const existing = await dir.stat(name);
        const isFree =
          existing === null || (String(existing.ino) === inode && !existing.isDirectory());
        const free = isFree ? name : fallbackName(name);
        await from.below(parentOf(path), source => rename(source.at(name), dir.at(free)));
      });
    }
  }
  for (const path of changed) await to.below(path, dir => dir.handle.sync());
}

/** Removes an entry, unless a service has replaced it, or it is a directory that still has content. */
async function removeIfSame(dir: Directory, name: string, inode: string): Promise<void> {
  const existing = await dir.stat(name);
  if (existing === null || String(existing.ino) !== inode) return;
  await (existing.isDirectory() ? rmdir : unlink)(dir.at(name)).catch((error: unknown) => {
    if (errnoOf(error) !== "ENOTEMPTY") throw error;
  });
}
