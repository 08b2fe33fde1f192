import { type Change, patchOf } from "../../../model/state/change.ts";
import type { StateView } from "../../../model/state/view.ts";
import type { SlotVolume } from "../../../model/state/volume-rows.ts";
import { backupOf, newGeneration } from "../../../model/volumes/backups.ts";
import { readVolume } from "../../../model/volumes/read-volume.ts";

/**
 * What to record when a node's disk has gone back in time, for example because the server was booted from
 * its provider's snapshot. The leader notices that by the *stamp*, a time that it regularly has the node
 * write to the disk (disk-stamps.ts).
 */

/** The homes (the copies that tasks use) whose data users have asked to keep. The rest are `plain`. */
export function keptHomes(view: StateView): readonly SlotVolume[] {
  return view
    .table("volumes")
    .unordered()
    .filter(row => {
      const { state, owner } = readVolume(row);
      return state === "home" && owner !== "plain";
    });
}

/**
 * Records that the node's disk has gone back to the stamp `toMs`. Each backup begins before the stamp
 * that is written for it, so a backup that began after `toMs` is newer than the disk.
 */
export function wentBackChanges(
  view: StateView,
  nodeId: string,
  toMs: number,
  nowMs: number,
): readonly Change[] {
  return keptHomes(view)
    .filter(home => home.nodeId === nodeId && !home.wentBack?.hasNewerBackup)
    .flatMap(home => {
      // If the volume moved to this node after the stamp, the disk has an old copy of unknown age.
      const dataAtMs = home.lineage !== undefined && home.updatedAtMs > toMs ? 0 : toMs;
      const hasNewerBackup = (backupOf(view, home.name)?.last?.atMs ?? 0) > dataAtMs;
      return [
        patchOf("volumes", home, { wentBack: { byMs: nowMs - toMs, hasNewerBackup } }),
        ...newGeneration(view, hasNewerBackup ? [home.name] : [], nowMs),
      ];
    });
}
