import type { Change } from "../state/change.ts";
import type { Failover } from "../state/standby-rows.ts";
import type { StateView } from "../state/view.ts";
import type { LostWrites, VolumeFields } from "../state/volume-rows.ts";
import { hostOfVolume, isHome, recordOn } from "./homes.ts";

/**
 * After a failover, the old home still has the last writes that never reached the standby: the *lost
 * writes*. They exist nowhere else, so that copy must not be overwritten.
 */

/** The failover whose lost writes this copy has, if any. The record says so until the copy is removed. */
export function lostWritesOf(record: VolumeFields | undefined): LostWrites | undefined {
  return record === undefined || isHome(record) ? undefined : record.lostWrites;
}

export function exportCommand(view: StateView, record: VolumeFields): string {
  return `swarmd volume export ${hostOfVolume(view, record)}/${record.name} > ~/${record.name}.tar`;
}

/**
 * Why the copy must not be overwritten, with the remedy. Null unless it has the last writes before a
 * failover.
 */
export function whyIrreplaceable(view: StateView, nodeId: string, name: string): string | null {
  const record = recordOn(view, nodeId, name);
  if (record === undefined || lostWritesOf(record) === undefined) return null;
  const what = `volume ${name} on node ${hostOfVolume(view, record)} has the last writes before a failover`;
  return `${what}: save them with ${exportCommand(view, record)}`;
}

/**
 * Copies a failover's lost writes to the records of its volumes. STORED(0.4): that release noted them
 * only in the row of the standby, where the next failover replaces them.
 */
export function adoptLostWrites(view: StateView, failover: Failover): readonly Change[] {
  const { fromId, toId, atMs, dataAtMs, names, keptAs } = failover;
  // Once the old home has returned, its copies have the names in `keptAs`: `NAME.before-…`.
  return (keptAs ?? names).flatMap((kept): readonly Change[] => {
    const record = recordOn(view, fromId, kept);
    if (record === undefined || isHome(record) || record.lostWrites !== undefined) return [];
    const name = names.find(original => kept.startsWith(`${original}.before-`)) ?? kept;
    const fields = { lostWrites: { name, toId, atMs, dataAtMs } };
    return [{ op: "patch", table: "volumes", id: record.id, fields, ifVersion: record.version }];
  });
}
