import { readlink, stat } from "node:fs/promises";
import { dirname, join, relative } from "node:path";
import { orMissing, SwarmError } from "../base/errors.ts";
import { removeTree } from "../system/files/remove-tree.ts";
import type { EngineVolume } from "./volumes.ts";

/**
 * The *pool* is a node's btrfs file system for volumes that have a standby (docs/design/pool.md). The
 * folder `_data` of such a volume is a symbolic link into the pool. If the pool is not mounted, the link
 * is broken, and the Engine refuses to start the volume's containers instead of starting them without
 * data.
 */

/** The pool is mounted beside the Engine's root, because the Engine may mount over that or unmount it. */
const MOUNT_SUFFIX = "-pool";

/** The image file that holds the pool, and its mount point. */
export interface PoolPaths {
  readonly file: string;
  readonly mount: string;
}

export function poolPathsOf(engineRoot: string): PoolPaths {
  return { file: join(engineRoot, "swarmd-pool.img"), mount: engineRoot + MOUNT_SUFFIX };
}

export async function isMountPoint(path: string): Promise<boolean> {
  const found = await orMissing(stat(path), ["ENOENT", "EACCES"]);
  return found !== null && found.dev !== (await stat(dirname(path))).dev;
}

export interface PoolPlace {
  /** The path of the subvolume, which the volumes of one standby share. */
  readonly subvolume: string;
  /** The name of the volume's folder in it, which contains `_data`. */
  readonly folder: string;
}

/** A link's target, relative to the pool: SUBVOLUME/FOLDER/_data. */
const PLACE = /^(data-\w+)\/(\w+)\/_data$/;

export function dataPathOf({ subvolume, folder }: PoolPlace): string {
  return join(subvolume, folder, "_data");
}

/** Where a volume is in the pool. Null if it is not, including links that users have made to other places. */
export async function poolPlaceOf({ Driver, Mountpoint }: EngineVolume): Promise<PoolPlace | null> {
  if (Driver !== "local") return null;
  const target = await orMissing(readlink(Mountpoint), ["EINVAL", "ENOENT", "EACCES"]);
  if (target === null) return null;
  // `Mountpoint` is ROOT/volumes/NAME/_data.
  const engineRoot = join(Mountpoint, "../../..");
  const { mount } = poolPathsOf(engineRoot);
  const [, subvolume, folder] = PLACE.exec(relative(mount, target)) ?? [];
  return subvolume && folder ? { subvolume: join(mount, subvolume), folder } : null;
}

/** The real folder of a volume's data, with a pool link resolved, because `find` would not follow it. */
export async function dataFolderOf(volume: EngineVolume): Promise<string> {
  const place = await poolPlaceOf(volume);
  if (place === null) return volume.Mountpoint;
  const path = dataPathOf(place);
  if ((await orMissing(stat(path))) !== null) return path;
  // The data is missing. Name the likely cause first: a pool that is not mounted.
  await checkMounted(place);
  const text = `the data of volume ${volume.Name} is in the node's pool, but ${path} is missing`;
  throw new SwarmError("failed_precondition", text);
}

/** Deletes a volume's pooled data before its removal. The Engine deletes nothing outside its own folders. */
export async function removePooledData(place: PoolPlace): Promise<void> {
  await checkMounted(place);
  await removeTree(dirname(dataPathOf(place)));
}

/** Throws if the pool exists but is not mounted, because its data would then seem to be gone. */
async function checkMounted(place: PoolPlace): Promise<void> {
  const engineRoot = dirname(place.subvolume).slice(0, -MOUNT_SUFFIX.length);
  const { file, mount } = poolPathsOf(engineRoot);
  if (!(await isMountPoint(mount)) && (await orMissing(stat(file))) !== null)
    throw new SwarmError(
      "failed_precondition",
      `the volume's data is in ${file}, which is not mounted`,
    );
}
