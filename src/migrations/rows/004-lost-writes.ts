import { patchOf } from "../../model/state/change.ts";
import { isHome } from "../../model/volumes/homes.ts";
import type { RowStep } from "./step.ts";

/**
 * Release 0.4 noted the lost writes of a failover only in the row of the standby, where the next failover
 * replaces them. The records of the old home's volumes need them, to keep those from being overwritten.
 */
export const lostWrites: RowStep = {
  what: "record the lost writes of failovers with their volumes",
  changes: view => {
    const failovers = [...view.table("standbys").all()].flatMap(({ failover }) => failover ?? []);
    return [...view.table("volumes").all()].flatMap(record => {
      if (isHome(record) || record.lostWrites !== undefined) return [];
      // Once the old home has returned, its copies have the names in `keptAs`: `NAME.before-…`.
      const failover = failovers.find(
        ({ fromId, names, keptAs = names }) =>
          fromId === record.nodeId && keptAs.includes(record.name),
      );
      if (failover === undefined) return [];
      const { names, toId, atMs, dataAtMs } = failover;
      const name = names.find(own => record.name.startsWith(`${own}.before-`)) ?? record.name;
      return patchOf("volumes", record, { lostWrites: { name, toId, atMs, dataAtMs } });
    });
  },
};
