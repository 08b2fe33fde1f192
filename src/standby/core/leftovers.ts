import type { StateView } from "../../model/state/view.ts";
import { moveOf } from "../../model/volumes/moves.ts";
import { standbyGroups } from "../../model/volumes/standbys.ts";

export interface Leftover {
  readonly nodeId: string;
  readonly name: string;
}

/**
 * The volumes that are in a pool without a reason, such as the old data of a failover. An old copy of a
 * volume that has a standby is not among them: it shares its blocks with the standby's snapshots.
 */
export function leftoversOf(view: StateView): readonly Leftover[] {
  const rows = view.table("standbys").unordered();
  const needed = new Set([
    ...standbyGroups(view).keys(),
    ...rows.flatMap(({ names, failover }) =>
      failover === undefined || failover.keptAs ? names : [...names, ...failover.names],
    ),
  ]);
  return [...view.table("nodes").all()].flatMap(({ id, status, description }) =>
    (status.state === "ready" ? (description?.pool?.volumes ?? []) : [])
      .filter(name => !needed.has(name) && moveOf(view, name) === undefined)
      .map(name => ({ nodeId: id, name })),
  );
}
