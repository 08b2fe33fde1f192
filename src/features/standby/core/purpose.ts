import type { Standby } from "../../../model/state/standby-rows.ts";
import type { StateView } from "../../../model/state/view.ts";
import { homesOf } from "../../../model/volumes/homes.ts";
import { MOVED_AT_ONCE_MAX } from "../../../model/volumes/moves.ts";
import {
  isCurrent,
  namesAtHome,
  standbyGroups,
  standbysOf,
} from "../../../model/volumes/standbys.ts";
import { usersOf } from "../../../model/volumes/users.ts";

/** Which standbys the services ask for, and what becomes of those that exist. */

/**
 * - `wanted`: services ask for it.
 * - `unused`: its services were removed, and may return. The copy stays up to date.
 * - `unwanted`: its services no longer ask for a standby. The volumes leave the pool.
 * - `merged`: its volumes now belong to another standby.
 * - `stale`: the volumes were removed, or have another home.
 */
export interface Purpose {
  readonly state: "wanted" | "unused" | "unwanted" | "merged" | "stale";
  /** The volumes that the standby must have now. */
  readonly names: readonly string[];
}

export function purposeOf(view: StateView, row: Standby): Purpose {
  if (!isCurrent(view, row)) return { state: "stale", names: row.names };
  const own = namesAtHome(view, row.homeId, row.names);
  const groups = standbyGroups(view);
  const group = own.map(name => groups.get(name)).find(names => names !== undefined);
  if (group === undefined) {
    const isUsed = own.every(name => usersOf(view, name).length > 0);
    return { state: isUsed ? "unwanted" : "unused", names: own };
  }
  const names = namesAtHome(view, row.homeId, group);
  return { state: standbysOf(view, names)[0]?.id === row.id ? "wanted" : "merged", names };
}

/**
 * The groups of volumes that need a standby, and have one home but no standby yet. A group that is too
 * large is cut to the limit plus one volume, which is enough for its standby to report the excess.
 */
export function missingStandbys(view: StateView): readonly Pick<Standby, "homeId" | "names">[] {
  return [...new Set(standbyGroups(view).values())].flatMap(group => {
    const [homeId, other] = new Set(
      group.flatMap(name => homesOf(view, name)).map(home => home.nodeId),
    );
    if (homeId === undefined || other !== undefined || standbysOf(view, group).length > 0)
      return [];
    return { homeId, names: namesAtHome(view, homeId, group).slice(0, MOVED_AT_ONCE_MAX + 1) };
  });
}
