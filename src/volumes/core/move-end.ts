import type { Change } from "../../model/state/change.ts";
import type { StateView } from "../../model/state/view.ts";
import type { VolumeFields, VolumeMove } from "../../model/state/volume-rows.ts";
import {
  forgetRuns,
  homesOf,
  leaveChanges,
  putVolume,
  recordOn,
} from "../../model/volumes/homes.ts";
import { slotVolumeId } from "../../model/volumes/slot-volumes.ts";
import { usersOf } from "../../model/volumes/users.ts";
import { patchMove } from "../../orchestrator/core/move-planner.ts";
import { kindOf, rankOf } from "../../orchestrator/core/volume-records.ts";

/** The records at the end of a move. */

/** The record of the volume on the move's target, with the owner that it has now. */
function targetRecord(view: StateView, { fromId, toId }: VolumeMove, name: string): VolumeFields {
  const place = { id: slotVolumeId(toId, name), name, nodeId: toId, releasedTask: null };
  const known = recordOn(view, fromId, name) ?? homesOf(view, name)[0];
  if (known !== undefined) {
    const { serviceName, slot, kind, serviceId } = known;
    return { ...place, serviceName, slot, ...(kind && { kind }), ...(serviceId && { serviceId }) };
  }
  const [user] = usersOf(view, name).toSorted((a, b) => rankOf(b.service) - rankOf(a.service));
  if (user === undefined) return { ...place, serviceName: "", slot: 1, kind: "plain" };
  const serviceName = user.service.spec.Name ?? "";
  return { ...place, serviceName, slot: user.slot ?? 1, ...kindOf(user.service) };
}

function lineageOf(view: StateView, move: VolumeMove, name: string): string {
  return recordOn(view, move.fromId, name)?.lineage || move.id;
}

/**
 * Records the copies on the target as old ones, before they get their data. If the move then fails, no
 * task takes them for the home, and the next move may replace them.
 */
export function announceCopies(view: StateView, move: VolumeMove): readonly Change[] {
  const changes = move.names.flatMap((name): readonly Change[] => {
    const lineage = lineageOf(view, move, name);
    const copy = { ...targetRecord(view, move, name), releasedTask: "", lineage };
    const id = slotVolumeId(move.fromId, name);
    return [{ op: "patch", table: "volumes", id, fields: { lineage } }, putVolume(view, copy)];
  });
  return [...changes, patchMove(move, { phase: move.phase })];
}

/** Whether the move gives up the copy on this node. Replicas on other nodes keep their own. */
function isFormer({ kind, fromId, toId }: VolumeMove, nodeId: string): boolean {
  return kind === "move" ? nodeId === fromId : nodeId !== toId;
}

/** These changes come before `commitChanges`. They may be many, and do no harm if the move fails. */
export function forgetChanges(view: StateView, move: VolumeMove): readonly Change[] {
  const nodes = [...view.table("nodes").all()].filter(({ id }) => isFormer(move, id));
  return nodes.flatMap(({ id }) => forgetRuns(view, id, move.names));
}

/** The one transaction after which the target is the home. */
export function commitChanges(view: StateView, move: VolumeMove): readonly Change[] {
  const isCopy = move.kind === "move";
  const former = move.names
    .flatMap(name => homesOf(view, name))
    .filter(({ nodeId }) => isFormer(move, nodeId));
  const left = former.flatMap((home): readonly Change[] => {
    const isRemoved = view.table("nodes").get(home.nodeId) === undefined;
    if (isRemoved) return [{ op: "delete", table: "volumes", id: home.id }];
    return leaveChanges(view, home, isCopy ? { lineage: lineageOf(view, move, home.name) } : {});
  });
  const homes = move.names.map(name => {
    const lineage = isCopy ? { lineage: lineageOf(view, move, name) } : {};
    return putVolume(view, { ...targetRecord(view, move, name), ...lineage });
  });
  return [...left, ...homes, patchMove(move, { phase: "done", message: "" })];
}
