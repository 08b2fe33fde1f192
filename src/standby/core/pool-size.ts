import { GIB, MIB } from "../../base/units.ts";

/** How large the file of a pool is. Its blocks are reserved, so that a full disk cannot damage it. */

export const FIRST_BYTES = 256 * MIB;
/** Left for the host's other work. */
const SPARE_BYTES = 64 * MIB;
/** Snapshots keep the blocks that were overwritten since, so the free part grows with the data. */
const FREE_SHARE = 0.2;
const FREE_BYTES_MIN = GIB;
const STEP_BYTES = 32 * MIB;

/** The free disk space that a growth by so much needs. */
export function neededFor(bytes: number): number {
  return bytes + STEP_BYTES + SPARE_BYTES;
}

export interface PoolSpace {
  readonly size: number;
  /** Negative if data is about to come that does not fit yet. */
  readonly poolFree: number;
  readonly diskFree: number;
}

/** The bytes to add now. When space is short, the pool and the rest of the disk share it equally. */
export function growthOf({ size, poolFree, diskFree }: PoolSpace): number {
  const wanted = Math.max(FREE_BYTES_MIN, size * FREE_SHARE);
  if (poolFree >= wanted) return 0;
  const share = (diskFree - SPARE_BYTES - poolFree) / 2;
  const steps = Math.floor(Math.min(1.25 * wanted - poolFree, share) / STEP_BYTES);
  return Math.max(0, steps, Math.ceil(-poolFree / STEP_BYTES)) * STEP_BYTES;
}
