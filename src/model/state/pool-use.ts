import { boundedText, countOf, fieldsOf, itemsOf } from "../api/untrusted.ts";

/**
 * What a node reports about its *pool*: the btrfs file system, in one file, that holds its volumes with a
 * standby and its standby copies for other nodes (docs/design/pool.md).
 */

/** What a node reports about its pool (docs/design/pool.md). */
export interface PoolUse {
  /** The path of the file with the pool. */
  readonly file: string;
  readonly sizeBytes: number;
  /** How much can still be written to the pool, including the disk space by which it may grow. */
  readonly roomBytes: number;
  /**
   * `low`: the pool accepts no copies. `was-full`: it was full within the last minute. Absent: it has
   * room.
   */
  readonly shortage?: Shortage;
  /** The names of the Engine's volumes whose data it has. */
  readonly volumes: readonly string[];
  /** The ids of the standbys whose last snapshot did not fit into the pool. */
  readonly stopped: readonly string[];
  /** What fills it, the largest first. It is measured only while room is short. */
  readonly largest: readonly PoolItem[];
}

export interface PoolItem {
  /** The name of a volume, or the id of a standby if these are its snapshots. */
  readonly name: string;
  readonly isCopy: boolean;
  readonly bytes: number;
}

const SHORTAGES = ["low", "was-full", "full"] as const;
export type Shortage = (typeof SHORTAGES)[number];

/** Limits each list, because a node's description is stored in a row of the state. */
export const POOL_NAMES_MAX = 200;
export const POOL_ITEMS_MAX = 6;

export function decodePoolUse(value: unknown): { readonly pool?: PoolUse } {
  const fields = fieldsOf(value);
  if (typeof fields["file"] !== "string") return {};
  const namesOf = (list: unknown): readonly string[] =>
    itemsOf(list, POOL_NAMES_MAX, item => boundedText(item) || null);
  const shortage = SHORTAGES.find(known => known === fields["shortage"]);
  const largest = itemsOf(fields["largest"], POOL_ITEMS_MAX, item => {
    const { name, isCopy, bytes } = fieldsOf(item);
    return { name: boundedText(name), isCopy: isCopy === true, bytes: countOf(bytes) };
  });
  return {
    pool: {
      file: boundedText(fields["file"]),
      sizeBytes: countOf(fields["sizeBytes"]),
      roomBytes: countOf(fields["roomBytes"]),
      ...(shortage && { shortage }),
      volumes: namesOf(fields["volumes"]),
      stopped: namesOf(fields["stopped"]),
      largest,
    },
  };
}
