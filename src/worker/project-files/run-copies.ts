import type { BigIntStats } from "node:fs";
import {
  link,
  lstat,
  mkdir,
  readdir,
  readFile,
  readlink,
  rename,
  rm,
  rmdir,
  unlink,
} from "node:fs/promises";
import { dirname, join, posix } from "node:path";
import { errnoOf, SwarmError } from "../../base/errors.ts";
import { syncDir } from "../../files/durable.ts";
import { parentOf } from "../../model/volumes/fill-plan.ts";
import { Directory } from "./directory.ts";
import {
  createDirectory,
  createFile,
  createLink,
  hashOf,
  type Ownership,
  orMissing,
  PRIVATE_DIRECTORY,
} from "./new-files.ts";
import { OWN_PREFIX, removeTemporary, TEMPORARY } from "./volume-manifest.ts";

/** SQLite keeps its journal beside the file to which a symbolic link leads, so all users share it. */
const SQLITE = "SQLite format 3\0";
const SQLITE_PAGE_MIN = 512n;
const PERMISSIONS = 0o7777;
const PARTIAL = ".partial";
const SUFFIX_CHARS = 8;

type Listing = ReadonlyMap<string, BigIntStats>;

/** What is needed to find the writes of a command, also after a restart of swarmd. */
interface CopyRecord {
  readonly volume: string;
  readonly mountedAt: string;
  /** For each path of the copy: its `stampOf`, and the inode that the volume had there. */
  readonly entries: readonly (readonly [path: string, stamp: string, inode: string])[];
}

export interface CopyOrder {
  readonly taskId: string;
  /** The directory of the volume. */
  readonly volume: string;
  /** Where the container has the volume itself. Empty for a single file, whose journal is never shared. */
  readonly mountedAt: string;
}

/**
 * Gives a one-off task other files than the services have. Its copy of the volume consists of hard links,
 * so it has all data, and writes into files are shared at once. What the command creates, replaces or
 * deletes reaches the volume when it has ended. Only one call may run for a volume.
 */
export class RunCopies {
  readonly #dir: string;

  /** @param dir - for the records. */
  constructor(dir: string) {
    this.#dir = dir;
  }

  /** Returns the directory of the copy. `fill` gives it the task's files. */
  async create(order: CopyOrder, fill: (copy: string) => Promise<void>): Promise<string> {
    const { taskId, volume, mountedAt } = order;
    const [copy, record] = [copyOf(volume, taskId), this.#recordOf(taskId, volume)];
    if (await this.has(taskId, volume)) return copy;
    await rm(copy, { recursive: true, force: true });
    await mkdir(dirname(copy), { recursive: true, mode: PRIVATE_DIRECTORY });
    const inodes = await Directory.use(volume, root => linkAll(root, copy, mountedAt));
    await fill(copy);
    const entries = [...(await Directory.use(copy, listAll))].map(([path, found]) => {
      const inode = inodes.get(path) ?? "";
      return [path, stampOf(found, inode), inode] as const;
    });
    await mkdir(dirname(record), { recursive: true, mode: PRIVATE_DIRECTORY });
    await rm(`${record}${PARTIAL}`, { force: true });
    const text = JSON.stringify({ volume, mountedAt, entries } satisfies CopyRecord);
    await createFile(`${record}${PARTIAL}`, [Buffer.from(text)], null);
    await rename(`${record}${PARTIAL}`, record);
    await syncDir(dirname(record));
    return copy;
  }

  async has(taskId: string, volume: string): Promise<boolean> {
    return (await orMissing(lstat(this.#recordOf(taskId, volume)))) !== null;
  }

  /** Moves the writes of a task that has ended into its volumes. `inTurn` locks one of them. */
  async finish(
    taskId: string,
    inTurn: (volume: string, work: () => Promise<void>) => Promise<void>,
  ): Promise<void> {
    const dir = join(this.#dir, taskId);
    const names = await orMissing(readdir(dir));
    if (names === null) return;
    for (const name of names.filter(one => !one.endsWith(PARTIAL))) {
      const record: CopyRecord = JSON.parse(await readFile(join(dir, name), "utf8"));
      const copy = copyOf(record.volume, taskId);
      await inTurn(record.volume, async () => {
        // A half removed copy would look as if the command had deleted files.
        const done = `${copy}${PARTIAL}`;
        if ((await orMissing(readdir(copy))) !== null) {
          await Directory.use(copy, from =>
            Directory.use(record.volume, async to => {
              await resolveDatabases(from, to, record);
              await writeBack(from, to, record, taskId);
            }),
          );
          await rename(copy, done);
          await syncDir(dirname(copy));
        }
        await rm(done, { recursive: true, force: true });
      });
    }
    await rm(dir, { recursive: true });
  }

  #recordOf(taskId: string, volume: string): string {
    return join(this.#dir, taskId, hashOf(volume));
  }
}

/** Beside the volume's data: on the same file system, and where no other container reaches. */
function copyOf(volume: string, taskId: string): string {
  return join(dirname(volume), "swarmd-runs", taskId);
}

/** Changes if the command has done something that the volume does not have yet. */
function stampOf(found: BigIntStats, inodeInVolume: string): string {
  if (found.isDirectory()) return "directory";
  const { ino, mtimeNs, size } = found;
  return String(ino) === inodeInVolume ? "shared" : `${ino} ${mtimeNs} ${size}`;
}

function ownershipOf({ uid, gid, mode }: Pick<BigIntStats, "uid" | "gid" | "mode">): Ownership {
  return { uid: Number(uid), gid: Number(gid), mode: Number(mode) & PERMISSIONS };
}

/** A directory comes before its content. */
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

async function listAll(root: Directory): Promise<Listing> {
  const listing = new Map<string, BigIntStats>();
  await walk(
    root,
    async (_, path, found) => path.startsWith(OWN_PREFIX) || listing.set(path, found),
  );
  return listing;
}

/** Returns the inodes of the volume. Nobody else can write to the copy yet. */
async function linkAll(
  root: Directory,
  copy: string,
  mountedAt: string,
): Promise<ReadonlyMap<string, string>> {
  const inodes = new Map<string, string>();
  await createDirectory(copy, ownershipOf(await root.handle.stat({ bigint: true })));
  await walk(root, async (dir, path, found) => {
    const [name, place] = [posix.basename(path), join(copy, path)];
    inodes.set(path, String(found.ino));
    if (found.isDirectory()) return createDirectory(place, ownershipOf(found));
    if (mountedAt !== "" && (await isSqlite(dir, name, found)))
      return createLink(place, posix.join(mountedAt, path), ownershipOf(found));
    // link(2) follows no symbolic link.
    return orMissing(link(dir.at(name), place));
  });
  return inodes;
}

async function isSqlite(dir: Directory, name: string, found: BigIntStats): Promise<boolean> {
  if (!found.isFile() || found.size === 0n || found.size % SQLITE_PAGE_MIN !== 0n) return false;
  const start = await dir.read(name, Number.POSITIVE_INFINITY, async content => {
    for await (const chunk of content) return chunk.toString("latin1", 0, SQLITE.length);
    return "";
  });
  return start === SQLITE;
}

/**
 * A command that renames or copies a database may have taken only its symbolic link. Such a name gets the
 * database itself, before the old name is removed from the volume.
 */
async function resolveDatabases(
  copy: Directory,
  volume: Directory,
  { mountedAt, entries }: CopyRecord,
): Promise<void> {
  const stamps = new Map(entries.map(([path, stamp]) => [path, stamp]));
  for (const [path, found] of await listAll(copy)) {
    const stamp = stampOf(found, "");
    if (mountedAt === "" || !found.isSymbolicLink() || stamps.get(path) === stamp) continue;
    await copy.below(parentOf(path), async dir => {
      const place = dir.at(posix.basename(path));
      const target = await readlink(place);
      const database = target.slice(mountedAt.length + 1);
      if (target !== `${mountedAt}/${database}` || !stamps.has(database)) return;
      const name = posix.basename(database);
      await volume.below(parentOf(database), async source => {
        const real = await source.stat(name);
        if (real === null || !(await isSqlite(source, name, real))) return;
        await removeTemporary(copy);
        if (stamps.get(database) === stamp) await link(source.at(name), copy.at(TEMPORARY));
        else {
          await source.read(name, Number.POSITIVE_INFINITY, content =>
            createFile(copy.at(TEMPORARY), content, ownershipOf(real)),
          );
        }
        await rename(copy.at(TEMPORARY), place);
        await dir.handle.sync();
      });
    });
  }
}

/** It can be repeated after a crash. */
async function writeBack(
  from: Directory,
  to: Directory,
  { entries }: CopyRecord,
  taskId: string,
): Promise<void> {
  const before = new Map(entries.map(([path, stamp, inode]) => [path, { stamp, inode }]));
  const now = await listAll(from);
  const changed = new Set<string>();
  for (const [path, stamp, inode] of entries.toReversed()) {
    if (now.get(path)?.isDirectory() === (stamp === "directory")) continue;
    await to.below(parentOf(path), dir => removeIfSame(dir, posix.basename(path), inode));
    changed.add(parentOf(path));
  }
  /** If a service has taken the name meanwhile, both versions stay. */
  const beside = (name: string): string => `${name}.run-${taskId.slice(0, SUFFIX_CHARS)}`;
  /** The task's own files may have directories that the volume lacks. */
  const inVolume = async (path: string, work: (dir: Directory) => Promise<void>): Promise<void> => {
    changed.add(path);
    if ((await to.below(path, work)) !== null) return;
    const [found, name] = [now.get(path), posix.basename(path)];
    await inVolume(parentOf(path), async dir => {
      const isFree = (await dir.stat(name))?.isDirectory() ?? true;
      const free = isFree ? name : beside(name);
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
  for (const [path, found] of now) {
    const { stamp, inode = "" } = before.get(path) ?? {};
    if (stampOf(found, inode) === stamp) continue;
    const name = posix.basename(path);
    if (found.isDirectory()) await inVolume(path, async () => undefined);
    else {
      await inVolume(parentOf(path), async dir => {
        const there = await dir.stat(name);
        const isFree = there === null || (String(there.ino) === inode && !there.isDirectory());
        const free = isFree ? name : beside(name);
        await from.below(parentOf(path), source => rename(source.at(name), dir.at(free)));
      });
    }
  }
  for (const path of changed) await to.below(path, dir => dir.handle.sync());
}

async function removeIfSame(dir: Directory, name: string, inode: string): Promise<void> {
  const there = await dir.stat(name);
  if (there === null || String(there.ino) !== inode) return;
  await (there.isDirectory() ? rmdir : unlink)(dir.at(name)).catch((error: unknown) => {
    if (errnoOf(error) !== "ENOTEMPTY") throw error;
  });
}
