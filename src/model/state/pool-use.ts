import * as json from "../api/decoders.ts";

/**
 * What a node reports about its *pool*: the btrfs file system, in one file, that holds its volumes with a
 * standby and its standby copies for other nodes (docs/design/pool.md).
 */

/** Limits each list, because a node's description is stored in a row of the state. */
export const POOL_NAMES_MAX = 200;
export const POOL_ITEMS_MAX = 6;

export interface PoolItem extends json.Decoded<typeof decodePoolItem> {}
const decodePoolItem = json.object({
  /** The name of a volume, or the id of a standby if these are its snapshots. */
  name: json.text(),
  isCopy: json.boolean,
  bytes: json.count(),
});

/** What a node reports about its pool (docs/design/pool.md). */
export interface PoolUse extends json.Decoded<typeof decodePoolUse> {}
export const decodePoolUse = json.object({
  /** The path of the file with the pool. */
  file: json.required(json.text(), json.isString),
  sizeBytes: json.count(),
  /** How much can still be written to the pool, including the disk space by which it may grow. */
  roomBytes: json.count(),
  /**
   * `low`: the pool accepts no copies. `was-full`: it was full within the last minute. Absent: it has
   * room.
   */
  shortage: json.oneOf(["low", "was-full", "full"]),
  /** The names of the Engine's volumes whose data it has. */
  volumes: json.names(POOL_NAMES_MAX),
  /** The ids of the standbys whose last snapshot did not fit into the pool. */
  stopped: json.names(POOL_NAMES_MAX),
  /** What fills it, the largest first. It is measured only while room is short. */
  largest: json.list(POOL_ITEMS_MAX, decodePoolItem),
});

export type Shortage = NonNullable<PoolUse["shortage"]>;
