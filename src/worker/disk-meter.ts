import { statfs } from "node:fs/promises";
import { errnoOf } from "../base/errors.ts";
import {
  type Disk,
  inodePercent,
  isUnderPressure,
  lacksRoom,
  spacePercent,
  usedPercent,
} from "../model/state/disk.ts";

/** Each report is a write of the cluster's state, so smaller changes are not reported. */
const STEP_PERCENT = 1;
/** Errors to ignore: the Engine may report paths that this process cannot see. */
const INACCESSIBLE = ["ENOENT", "EACCES"];

/** The fullest of the file systems with these paths. Null if none can be seen. */
export async function fullestDisk(paths: readonly string[]): Promise<Disk | null> {
  const disks = (await Promise.all(paths.map(readDisk))).filter(disk => disk !== null);
  return disks.sort((a, b) => usedPercent(b) - usedPercent(a))[0] ?? null;
}

export async function readDisk(path: string): Promise<Disk | null> {
  try {
    const { bsize, blocks, bfree, bavail, files, ffree } = await statfs(path);
    // Blocks that are reserved for root count neither as used nor as free, as in `df`.
    const totalBytes = (blocks - bfree + bavail) * bsize;
    return { totalBytes, freeBytes: bavail * bsize, totalInodes: files, freeInodes: ffree };
  } catch (error) {
    if (INACCESSIBLE.includes(errnoOf(error))) return null;
    throw error;
  }
}

/** The disk usage to report: the last reported one, unless the usage has changed enough since. */
export function steadied(reported: Disk | null, now: Disk | null): Disk | null {
  if (reported === null || now === null) return now ?? reported;
  const isNear = [spacePercent, inodePercent].every(
    percent => Math.abs(percent(now) - percent(reported)) < STEP_PERCENT,
  );
  // Report new pressure at once, but its end only after a full step, so that reports do not flap.
  const isWorse = [lacksRoom, isUnderPressure].some(isBad => isBad(now) && !isBad(reported));
  return isNear && !isWorse ? reported : now;
}
