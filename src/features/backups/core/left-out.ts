import type { LeftOut } from "../../../model/node/volume-work.ts";
import type { Backup } from "../../../model/state/bucket-rows.ts";
import { isDirectory } from "../../../model/volumes/directories.ts";

interface Cause {
  /** The directories that the node has named as the cause. */
  readonly blamed: LeftOut | null;
  /** Whether the bucket had answered, and no container has disturbed the copy. */
  readonly isOfNode: boolean;
}

/**
 * The directories of a failed backup that stay out of their project's backups, until they have succeeded
 * alone. Otherwise a path that cannot be copied would end the backups of the volumes, and stop releases.
 *
 * A directory that has never had a backup is suspected of any failure on its node. One that has had backups
 * fails like a volume, unless the node blames it.
 */
export function leftOutAfter(
  rows: readonly Backup[],
  { blamed, isOfNode }: Cause,
): ReadonlyMap<string, "data" | "no data"> {
  const leftOut = new Map<string, "data" | "no data">();
  for (const { id, last, failure } of rows.filter(row => isDirectory(row.id))) {
    if (blamed?.names.includes(id)) leftOut.set(id, blamed.hasData ? "data" : "no data");
    else if (failure?.leftOut) leftOut.set(id, failure.leftOut);
    else if (blamed === null && isOfNode && last === null) leftOut.set(id, "data");
  }
  return leftOut;
}
