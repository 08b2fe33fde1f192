import type { StateView } from "../../../model/state/view.ts";
import { recordOn } from "../../../model/volumes/homes.ts";
import { lostWritesOf } from "../../../model/volumes/lost-writes.ts";
import { moveOf } from "../../../model/volumes/moves.ts";
import { standbyGroups } from "../../../model/volumes/standbys.ts";

export interface Leftover {
  readonly nodeId: string;
  readonly name: string;
}

/**
 * The volumes that are in a pool needlessly, such as the old data of a restore. Not included:
 * - old copies of a volume that has a standby, which share their blocks with the standby's snapshots;
 * - the old data of a failover, which is safe from `docker volume prune` in the pool.
 */
export function leftoversOf(view: StateView): readonly Leftover[] {
  const rows = view.table("standbys").unordered();
  const needed = new Set([
    ...standbyGroups(view).keys(),
    ...rows.flatMap(({ names, failover }) => {
      // `keptAs` is set once the old home has renamed its volumes. Until then, their names are needed.
      const awaitsRenaming = failover !== undefined && !failover.keptAs;
      return awaitsRenaming ? [...names, ...failover.names] : names;
    }),
  ]);
  return [...view.table("nodes").all()].flatMap(({ id, status, description }) =>
    (status.state === "ready" ? (description?.pool?.volumes ?? []) : [])
      .filter(name => !needed.has(name) && moveOf(view, name) === undefined)
      .filter(name => lostWritesOf(recordOn(view, id, name)) === undefined)
      .map(name => ({ nodeId: id, name })),
  );
}
