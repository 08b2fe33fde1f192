import { GIB, MIB, MS_PER_S } from "../../../base/units.ts";

/**
 * Computes how large a pool should be (docs/design/pool.md). The pool is a btrfs file system inside a
 * file on the node's disk, which grows and shrinks with its content. It has *live* volumes, which
 * containers use, and *copies* of other nodes' volumes.
 *
 * - *free*: the space that is free inside the pool now.
 * - *room*: that, plus what the pool could gain by growing.
 * - *reserve*: the free space that the pool tries to keep, because growing takes time.
 * - *floor*: the room that copies must leave for live volumes.
 * - *chunks*: the large blocks in which btrfs allocates space. *Gaps* are their unused parts.
 */

/** The smallest size to which btrfs can be resized. */
export const SMALLEST_BYTES = 256 * MIB;
/** Disk space that the pool never takes, because a manager needs it to vote. */
export const SPARE_BYTES = 64 * MIB;
/** A pool with less free space counts as full, because a fast write can fail. */
export const FULL_BYTES = 96 * MIB;
/** The pool's size changes in multiples of this. */
const STEP_BYTES = 16 * MIB;
/** The pool's free reserve, which is what a program can allocate at once, as a share of the room. */
const RESERVE = { share: 1 / 16, min: GIB, max: 16 * GIB };
/** The reserve of a pool that has only copies. It is small, because an arriving copy waits for growth. */
const COPIES_RESERVE_BYTES = 256 * MIB;
/** Space that the pool keeps unallocated, because new metadata needs new chunks. */
const UNALLOCATED_BYTES = 256 * MIB;
const SLACK_BYTES_MAX = 256 * MIB;
/** The room that copies must leave for live data, as a share of the disk. */
const FLOOR = { share: 1 / 16, min: 128 * MIB, max: 8 * GIB };
/** A btrfs chunk is a tenth of the file system's size, but at most this large. */
const CHUNK_BYTES_MAX = GIB;
/** The interval of size checks. A bulk import must not use up the smallest reserve between two of them. */
export const SIZE_CHECK_MS = 100;

export interface PoolSpace {
  readonly size: number;
  /** The bytes of the pool that belong to no chunk of btrfs. */
  readonly unallocated: number;
  /** Free space within the data chunks. Writes that are still in the page cache count as used. */
  readonly dataGaps: number;
  readonly metadataGaps: number;
  readonly diskFree: number;
  readonly diskTotal: number;
}

export interface PoolDemand {
  /** Whether the pool has volumes, and not only copies. */
  readonly isLive: boolean;
  /** The bytes that are about to be copied into the pool. */
  readonly incoming: number;
  /** What programs will probably write before the pool can grow again. */
  readonly burst: number;
  /** Lowers the reserve while data leaves the pool for the same disk. */
  readonly reserveMax: number;
}

export function freeOf({ unallocated, dataGaps }: PoolSpace): number {
  return unallocated + dataGaps;
}

/** What can still be written into the pool, if it grows as far as it may. */
export function roomOf(space: PoolSpace): number {
  return freeOf(space) + Math.max(0, space.diskFree - SPARE_BYTES);
}

/** What can be copied out of the pool onto its disk, if it shrinks as far as it can. */
export function exitRoomOf(space: PoolSpace): number {
  const cut = Math.min(freeOf(space), space.size - SMALLEST_BYTES);
  return Math.max(0, space.diskFree + cut - SPARE_BYTES);
}

/**
 * The room below which no copy is accepted. While the room is less than twice this floor, host/arrivals.ts
 * limits how much each copy may grow.
 */
export function floorOf(diskTotal: number): number {
  return shareOf(diskTotal, FLOOR);
}

/**
 * The free space that the pool should have: the incoming data, plus the reserve or the expected burst,
 * whichever is larger. When room is short, the reserve takes at most half of it, so that other files on the
 * disk can still grow.
 */
export function wantedFree(space: PoolSpace, demand: PoolDemand): number {
  const rest = Math.max(0, freeOf(space) + space.diskFree - SPARE_BYTES - demand.incoming);
  const usual = demand.isLive ? shareOf(rest, RESERVE) : COPIES_RESERVE_BYTES;
  const reserve = Math.min(usual, rest / 2, demand.reserveMax);
  return demand.incoming + Math.max(reserve, Math.min(demand.burst, 0.75 * rest));
}

/**
 * How long the next size check of an idle pool may wait. More free space lasts longer if a program starts
 * to write. A pool with only copies can wait longest, because copies wait for the pool to grow.
 */
export function safeForMs(free: number, isLive: boolean): number {
  const ms = isLive ? SIZE_CHECK_MS * Math.max(1, free / RESERVE.min) : MS_PER_S;
  return Math.min(ms, MS_PER_S);
}

/** The bytes by which the pool must grow now. */
export function growthOf(space: PoolSpace, demand: PoolDemand): number {
  const { surplus, slack } = balanceOf(space, demand);
  if (surplus >= 0) return 0;
  const wanted = Math.ceil((slack - surplus) / STEP_BYTES) * STEP_BYTES;
  return Math.min(wanted, roundDownToStep(space.diskFree - SPARE_BYTES));
}

/** The bytes to cut off now. A large surplus is cut in halves, so that an interruption undoes less. */
export function cutOf(space: PoolSpace, demand: PoolDemand): number {
  const { surplus, slack } = balanceOf(space, demand);
  if (surplus < 2 * slack + STEP_BYTES) return 0;
  const all = Math.min(surplus - slack, space.size - SMALLEST_BYTES);
  return roundDownToStep(all > 2 * CHUNK_BYTES_MAX ? all / 2 : all);
}

/**
 * Whether a running shrink may continue, although the pool cannot grow meanwhile. A quarter of the
 * reserve is enough, because data that is being relocated counts twice.
 */
export function mayGoOnShrinking(space: PoolSpace, demand: PoolDemand, incoming: number): boolean {
  const forMetadata = Math.max(0, space.unallocated) + space.metadataGaps;
  // If metadata is running out of space, stop shrinking so that the pool can grow. On a full disk it
  // cannot, so the shrink continues: its compaction is then the only way to make room for metadata.
  const mustGrow = forMetadata < STEP_BYTES / 2 && growthOf(space, demand) > 0;
  return freeOf(space) >= incoming + wantedFree(space, demand) / 4 && !mustGrow;
}

/** Which kinds of chunks have enough gaps to be worth compacting. The last chunks always have some gaps. */
export function sparseChunks(
  space: PoolSpace,
  demand: PoolDemand,
): { readonly data: boolean; readonly metadata: boolean } {
  const chunk = Math.min(CHUNK_BYTES_MAX, space.size / 10);
  const isLarge = space.size > SMALLEST_BYTES;
  return {
    data: isLarge && Math.min(space.dataGaps, freeOf(space) - wantedFree(space, demand)) > chunk,
    // btrfs becomes read-only if it runs out of space while it moves metadata.
    metadata: space.metadataGaps > 2 * chunk + UNALLOCATED_BYTES && space.unallocated > chunk,
  };
}

/**
 * `surplus`: the bytes that the pool could give up, negative if it lacks space. `slack`: the margin
 * that it keeps when it is resized.
 */
function balanceOf(
  space: PoolSpace,
  demand: PoolDemand,
): { readonly surplus: number; readonly slack: number } {
  const wanted = wantedFree(space, demand);
  const unallocated = Math.min(UNALLOCATED_BYTES, wanted / 2);
  return {
    surplus: Math.min(freeOf(space) - wanted, space.unallocated - unallocated),
    slack: Math.min(SLACK_BYTES_MAX, wanted / 8),
  };
}

/** A share of `bytes`, limited to the range from `min` to `max`. */
function shareOf(bytes: number, { share, min, max }: typeof RESERVE): number {
  return Math.min(max, Math.max(min, bytes * share));
}

function roundDownToStep(bytes: number): number {
  return Math.max(0, Math.floor(bytes / STEP_BYTES)) * STEP_BYTES;
}
