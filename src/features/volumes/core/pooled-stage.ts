import type { PooledStage } from "../../../model/node/standby-work.ts";
import { readService } from "../../../model/service/read-service.ts";
import { releasesOf } from "../../../model/state/releases.ts";
import type { StateView } from "../../../model/state/view.ts";
import type { VolumeMove } from "../../../model/state/volume-rows.ts";
import { MOVED_AT_ONCE_MAX } from "../../../model/volumes/moves.ts";
import { standbyGroups, standbysOf } from "../../../model/volumes/standbys.ts";

/**
 * Decides whether a move puts the volume's new data straight into the target's *pool*, the btrfs file
 * system for volumes with a standby. If so, returns the parameters for creating the stage (the temporary
 * volume that collects the data) there. Undefined if the stage belongs on the ordinary disk.
 */
export function pooledStageOf(
  view: StateView,
  move: VolumeMove,
  name: string,
): PooledStage | undefined {
  // The volumes that share a standby with this one. Undefined if it has none.
  const group = standbyGroups(view).get(name);
  if (group === undefined || group.length > MOVED_AT_ONCE_MAX) return undefined;
  const cannotHavePool = view.table("nodes").get(move.toId)?.description?.standbyLack;
  if (cannotHavePool || undoesStandby(view, move)) return undefined;
  // Only an existing standby copy proves that a pool can store these files.
  if (move.kind === "move" && !standbysOf(view, [name])[0]?.copy) return undefined;
  const { length = move.bytes, copyOf } = move.backups?.[move.names.indexOf(name)] ?? {};
  // An empty `copyOf` restores the volume as empty.
  // Keep such a volume outside: the Engine gives it the image's owner only if it is not a link.
  if (copyOf === "") return undefined;
  const staying = group.filter(volume => !move.names.includes(volume));
  return { group, staying, bytes: Math.max(0, Math.min(length, move.bytes - move.copiedBytes)) };
}

/** Whether the move belongs to a restore that returns to a release without standbys. */
function undoesStandby(view: StateView, { project }: VolumeMove): boolean {
  const target =
    project && releasesOf(view, project.stack).find(({ number }) => number === project.returnsTo);
  return target?.services.every(spec => !readService(spec).hasStandby) === true;
}
