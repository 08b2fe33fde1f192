import { MB, MIB } from "../../base/units.ts";
import { type Disk, inodePercent, RELIEF_PERCENT } from "../../model/state/disk.ts";

/**
 * Why a host gets an image. That decides how much of the disk the transfer may take.
 * - `need`: for a task, or as a copy that the cluster cannot do without.
 * - `inspection`: a manager reads its configuration for a deployment, and may never run it.
 * - `spare`: for a failover, or for its assets.
 * - `history`: for a rollback to an older release.
 */
export type Purpose = "need" | "inspection" | "spare" | "history";

/** The disk space that is left for containers and everything else. */
export const RESERVE_BYTES = 256 * MIB;
/** A safety margin, because an Engine keeps writing for a moment after a pull is canceled. */
const CANCEL_MARGIN = { share: 0.05, minBytes: 100 * MB, maxBytes: 1_000 * MB };
/** Images of older releases are removed until this share of the disk is available for a spare. */
export const SPARE_SHARE = 0.1;
/** More than `SPARE_SHARE`, so that a manager does not fetch again what it has just given up. */
const HISTORY_GAP_SHARE = 0.15;
/** An inspection must leave at most this share of the free space, so a small image fits on a full disk. */
const INSPECTION_LEAVES_SHARE = 0.5;

/** Whether the image is fetched only in case it is needed later. */
export function isPrecaution(purpose: Purpose): boolean {
  return purpose === "spare" || purpose === "history";
}

/** The free bytes that a transfer must leave, given the disk at its start. */
export function floorOf(purpose: Purpose, { totalBytes, freeBytes }: Disk): number {
  if (purpose === "need") return 0;
  const { share, minBytes, maxBytes } = CANCEL_MARGIN;
  const margin = Math.min(maxBytes, Math.max(minBytes, totalBytes * share));
  if (purpose === "inspection")
    return Math.min(RESERVE_BYTES + margin, freeBytes * INSPECTION_LEAVES_SHARE);
  // A precaution must keep the disk below `RELIEF_PERCENT`, the usage above which images are removed.
  const gap = purpose === "history" ? HISTORY_GAP_SHARE : 0;
  return totalBytes * (1 - RELIEF_PERCENT / 100 + gap) + margin;
}

/** The bytes that a transfer may still write. Negative if it must stop. */
export function roomFor(purpose: Purpose, now: Disk, atStart: Disk = now): number {
  if (isPrecaution(purpose) && inodePercent(now) > RELIEF_PERCENT) return -1;
  return now.freeBytes - floorOf(purpose, atStart);
}
