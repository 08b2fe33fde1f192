import { createHash } from "node:crypto";
import { lstat, rename } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { isDiskFull, orMissing, orNull, SwarmError } from "../../../base/errors.ts";
import { Turns } from "../../../base/turns.ts";
import { MS_PER_HOUR } from "../../../base/units.ts";
import { poolPlaceOf, removePooledData } from "../../../engine/pool-links.ts";
import { type EngineVolume, inspectVolume, whyNotPlainFolder } from "../../../engine/volumes.ts";
import { TRASH_PREFIX } from "../../../model/volumes/directories.ts";
import { syncDir } from "../../../system/files/durable.ts";
import { type Engine, isEmptyFolder, plainVolume } from "./folders.ts";
import { outputOf } from "./programs.ts";

/**
 * Removes volumes. The Engine deletes a volume's files under a lock that all its calls about local volumes
 * need, even the start of a container. So the folder first moves into a *trash*, a volume of its own, and
 * its files are deleted there once the Engine has removed the original (docs/design/volumes.md#removals).
 */

/** Marks a trash. Its value is the name of the original. */
const TRASH_LABEL = "swarmd.trash";
const HASH_CHARS = 16;
/** The Engine still deletes the files of a folder that cannot be moved, and those may be millions. */
const REMOVAL_TIMEOUT_MS = MS_PER_HOUR;
/** A folder cannot be moved if it is gone, a link or a mount point, or if the disk is full. */
const IMMOVABLE = ["ENOENT", "EISDIR", "EBUSY", "EXDEV", "ENOSPC", "EDQUOT", "EACCES"];

/** By trash: a sweep must not empty it while a removal may still put the folder back. */
const TURNS = new WeakMap<Engine, Turns>();

function inTurn<T>(engine: Engine, trash: string, work: () => Promise<T>): Promise<T> {
  return TURNS.getOrInsertComputed(engine, () => new Turns()).take(trash, work);
}

export type DeleteFiles = (signal: AbortSignal) => Promise<void>;

const NO_FILES: DeleteFiles = async () => undefined;

/** Removes a volume with its files, if it exists. Throws `already_exists` if a container has it. */
export async function removeVolume(
  engine: Engine,
  name: string,
  signal: AbortSignal,
): Promise<void> {
  const deleteFiles = await detachVolume(engine, name, signal);
  await deleteFiles(signal);
}

/** The quick part of `removeVolume`, after which the Engine lacks the volume. Returns the slow part. */
export async function detachVolume(
  engine: Engine,
  name: string,
  signal: AbortSignal,
): Promise<DeleteFiles> {
  const volume = await inspectVolume(engine, name, signal);
  if (volume === null) return NO_FILES;
  const place = await poolPlaceOf(volume);
  const needsTrash = place === null && (await hasFiles(volume));
  if (needsTrash || place !== null) await checkNoContainer(engine, name, signal);
  if (place !== null) await removePooledData(place);
  const Name = needsTrash ? await trashNameOf(dirname(volume.Mountpoint)) : null;
  if (Name === null) return removeFromEngine(engine, name, signal).then(() => NO_FILES);
  return inTurn(engine, Name, async () => {
    const trash = await createTrash(engine, Name, name, signal);
    if (trash === null) return removeFromEngine(engine, name, signal).then(() => NO_FILES);
    try {
      // No empty folder takes its place, so a container that comes in between cannot start without data.
      await orMissing(rename(volume.Mountpoint, trash.Mountpoint), IMMOVABLE);
      await removeFromEngine(engine, name, signal);
    } catch (error) {
      await emptyTrash(engine, trash, signal);
      throw error;
    }
    return inner => inTurn(engine, Name, () => emptyTrash(engine, trash, inner));
  });
}

/** Finishes the removals that a crash or an error has interrupted, or takes them back. */
export async function sweepTrash(engine: Engine, signal: AbortSignal): Promise<void> {
  const { Volumes }: { readonly Volumes: readonly EngineVolume[] | null } = await engine
    .docker(signal)
    .listVolumes({ filters: { label: [TRASH_LABEL] } });
  // Check the name too, because users can put any label on their own volumes.
  const all = (Volumes ?? []).filter(({ Name }) => Name.startsWith(TRASH_PREFIX));
  const sweeps = all.map(trash =>
    inTurn(engine, trash.Name, () => emptyTrash(engine, trash, signal)),
  );
  await Promise.all(sweeps);
}

async function hasFiles(volume: EngineVolume): Promise<boolean> {
  if (whyNotPlainFolder(volume) !== null) return false;
  return (await orMissing(isEmptyFolder(volume.Mountpoint), ["ENOENT", "EACCES"])) === false;
}

async function checkNoContainer(engine: Engine, name: string, signal: AbortSignal): Promise<void> {
  const filters = { volume: [name] };
  const [user] = await engine.docker(signal).listContainers({ all: true, filters });
  if (user !== undefined)
    throw new SwarmError("already_exists", `remove ${name}: volume is in use - [${user.Id}]`);
}

async function removeFromEngine(engine: Engine, name: string, signal: AbortSignal): Promise<void> {
  const docker = engine.docker(signal, REMOVAL_TIMEOUT_MS);
  await orNull(docker.getVolume(encodeURIComponent(name)).remove());
}

/**
 * The trash for the volume with this directory, or null if that is gone. A later volume of the same name
 * has another one.
 */
async function trashNameOf(root: string): Promise<string | null> {
  const found = await orMissing(lstat(root));
  if (found === null) return null;
  const hash = createHash("sha256").update(`${basename(root)} ${found.ino} ${found.birthtimeMs}`);
  return TRASH_PREFIX + hash.digest("hex").slice(0, HASH_CHARS);
}

/** Null on a full disk, where the removal may be the way to get room. */
async function createTrash(
  engine: Engine,
  Name: string,
  original: string,
  signal: AbortSignal,
): Promise<EngineVolume | null> {
  try {
    await engine.docker(signal).createVolume({ Name, Labels: { [TRASH_LABEL]: original } });
  } catch (error) {
    if (isDiskFull(error)) return null;
    throw error;
  }
  return plainVolume(engine, Name, signal);
}

/**
 * Removes the trash. If the original still exists, it first gets its folder back. The disk decides that,
 * because the Engine may be the one that has failed.
 */
async function emptyTrash(engine: Engine, trash: EngineVolume, signal: AbortSignal): Promise<void> {
  const { Name, Mountpoint: dir, Labels } = trash;
  const root = join(dir, "../..", Labels?.[TRASH_LABEL] ?? "");
  const place = join(root, basename(dir));
  if ((await trashNameOf(root)) === Name && (await orMissing(lstat(place))) === null) {
    // The original may vanish meanwhile, if the Engine has received the order to remove it.
    await orMissing(rename(dir, place).then(() => syncDir(root)));
  }
  if (await hasFiles(trash)) await outputOf(["find", dir, "-mindepth", "1", "-delete"], signal);
  await removeFromEngine(engine, Name, signal);
}
