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
