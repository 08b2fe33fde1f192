import { type Change, patchOf } from "../../../model/state/change.ts";
import { occupiesNode } from "../../../model/state/serving.ts";
import type { StateView } from "../../../model/state/view.ts";
import type { LostWrites, VolumeFields, VolumeMove } from "../../../model/state/volume-rows.ts";
import { newGeneration } from "../../../model/volumes/backups.ts";
import { isDirectory } from "../../../model/volumes/directories.ts";
import {
  forgetRuns,
  homesOf,
  leaveChanges,
  lineageOn,
  putVolume,
  recordOn,
} from "../../../model/volumes/homes.ts";
import { lostWritesOf } from "../../../model/volumes/lost-writes.ts";
import { isInterruptedBy, MOVE_KINDS } from "../../../model/volumes/moves.ts";
import { AS_HOME, AS_LEFT, ownedBy } from "../../../model/volumes/read-volume.ts";
import { slotVolumeId } from "../../../model/volumes/slot-volumes.ts";
import { hasAllWrites, standbysAfter } from "../../../model/volumes/standbys.ts";
import { supersede } from "../../../model/volumes/superseded.ts";
import { usersOf } from "../../../model/volumes/users.ts";
import { patchMove } from "../../../orchestrator/core/move-planner.ts";
import { isGone, nodeOf } from "../../../orchestrator/core/nodes.ts";
import { givenUp } from "../../../orchestrator/core/slot-release.ts";
import { kindOf, rankOf } from "../../../orchestrator/core/volume-records.ts";

/**
 * The changes to the volume records at the end of a move. A *record* says that a node has a copy of a
 * volume. The copy is either the *home*, which tasks use, or *left*, which they do not. Copies with the
 * same *lineage* are states of the same data, so a later move may overwrite the older one
 * (docs/design/volumes.md).
 */

/** The volume's new record on the move's target. It keeps the volume's current owner. */
function targetRecord(
  view: StateView,
  { fromId, toId }: Pick<VolumeMove, "fromId" | "toId">,
  name: string,
): VolumeFields {
  const place = { id: slotVolumeId(toId, name), name, nodeId: toId, ...AS_HOME };
  const known = recordOn(view, fromId, name) ?? homesOf(view, name)[0];
  if (known !== undefined) {
    const { serviceName, slot, kind, serviceId } = known;
    return { ...place, serviceName, slot, ...(kind && { kind }), ...(serviceId && { serviceId }) };
  }
  const [user] = usersOf(view, name).toSorted(
    (a, b) => rankOf(view, b.service, name) - rankOf(view, a.service, name),
  );
  // No service mounts the volume. A `plain` record does not ask for its data to be kept.
  if (user === undefined) return { ...place, serviceName: "", slot: 1, kind: "plain" };
  const serviceName = user.service.spec.Name;
  return {
    ...place,
    serviceName,
    slot: user.slot ?? 1,
    ...ownedBy(kindOf(view, user.service, name)),
  };
}

function lineageOf(view: StateView, move: VolumeMove, name: string): string {
  return lineageOn(view, move.fromId, name) ?? move.id;
}

/**
 * Records the target's copies as left, before they receive data. If the move then fails, no task
 * mistakes them for the home, and the next move may overwrite them.
 */
export function announceCopies(view: StateView, move: VolumeMove): readonly Change[] {
  return move.names.flatMap((name): readonly Change[] => {
    const lineage = lineageOf(view, move, name);
    const copy = { ...targetRecord(view, move, name), ...AS_LEFT, lineage };
    const source = recordOn(view, move.fromId, name);
    return [...(source ? [patchOf("volumes", source, { lineage })] : []), putVolume(view, copy)];
  });
}

/** Records the volume `keptAs`, which is about to receive the old data of volume `name`, as left. */
export function recordReplaced(
  view: StateView,
  nodeId: string,
  { name, keptAs }: { readonly name: string; readonly keptAs: string },
  lostWrites = lostWritesOf(recordOn(view, nodeId, name)),
): Change {
  const { serviceName, slot } = targetRecord(view, { fromId: "", toId: nodeId }, name);
  const place = { id: slotVolumeId(nodeId, keptAs), name: keptAs, nodeId };
  const left = { ...AS_LEFT, ...(lostWrites && { lostWrites }) };
  return putVolume(view, { ...place, serviceName, slot, kind: "kept", ...left });
}

/**
 * Whether the move abandons the copy on this node. A move from a source node abandons only the source's
 * copy. Other kinds, such as a restore, abandon every copy but the target's.
 */
function abandonsCopyOn({ kind, fromId, toId }: VolumeMove, nodeId: string): boolean {
  return MOVE_KINDS[kind].result === "new home" ? nodeId === fromId : nodeId !== toId;
}

/**
 * Forgets that tasks ran on the abandoned copies, so that those tasks do not draw their slots back there.
 * These changes are committed before `commitChanges`, because there may be many, and they do no harm if the
 * move fails.
 */
export function forgetChanges(view: StateView, move: VolumeMove): readonly Change[] {
  const nodes = [...view.table("nodes").all()].filter(({ id }) => abandonsCopyOn(move, id));
  return nodes.flatMap(({ id }) => forgetRuns(view, id, move.names));
}

/** Ends the tasks on former homes that went down during the move, so that they stop when the node returns. */
function endSilentTasks(
  view: StateView,
  move: VolumeMove,
  former: readonly VolumeFields[],
): readonly Change[] {
  const down = new Set(former.map(({ nodeId }) => nodeId).filter(id => isGone(nodeOf(view, id))));
  return [...down]
    .flatMap(id => view.tasksOfNode(id))
    .filter(task => occupiesNode(task) && isInterruptedBy(view, task, move))
    .map(task =>
      givenUp(task, "its volume got other data while this node was down", move.updatedAtMs),
    );
}

/**
 * The single transaction that makes the target the home. There are three cases:
 *
 * - A move into or out of the pool works `in place`, and changes no record of a volume.
 * - A copy from the old home (`wasCopied`) gives both copies the same lineage.
 * - Otherwise, as in a restore or a failover, the target has other data than the old homes. The backups
 *   begin a new generation, and the tasks on old homes that are down are given up.
 */
export function commitChanges(view: StateView, move: VolumeMove): readonly Change[] {
  const done = [...standbysAfter(view, move), patchMove(move, { phase: "done", message: "" })];
  const { result } = MOVE_KINDS[move.kind];
  if (result === "in place") return done;
  const wasCopied = result === "new home";
  const former = move.names
    .flatMap(name => homesOf(view, name))
    .filter(({ nodeId }) => abandonsCopyOn(move, nodeId));
  const left = former.flatMap((home): readonly Change[] => {
    const isRemoved = view.table("nodes").get(home.nodeId) === undefined;
    if (isRemoved) return [supersede(view, home)];
    if (wasCopied) return leaveChanges(view, home, { lineage: lineageOf(view, move, home.name) });
    // In a failover, the former home may have writes that the standby lacks. Record that.
    const standby = view.table("standbys").get(move.standbyId ?? "");
    if (!standby?.copy) return leaveChanges(view, home);
    const lostWrites: LostWrites = {
      name: home.name,
      toId: move.toId,
      atMs: move.updatedAtMs,
      dataAtMs: standby.copy.atMs,
      ...(hasAllWrites(standby) && { cause: "shutdown" }),
      ...(standby.isHomeEmpty && { wasDamaged: true }),
    };
    return leaveChanges(view, home, { lostWrites });
  });
  const homes = move.names
    .filter(name => !isDirectory(name))
    .map(name => {
      const lineage = wasCopied ? { lineage: lineageOf(view, move, name) } : {};
      const isSameData = wasCopied || move.kind === "failover";
      const hasFailedInit =
        isSameData && former.some(home => home.name === name && home.hasFailedInit);
      const known = { ...lineage, ...(hasFailedInit && { hasFailedInit }) };
      return putVolume(view, { ...targetRecord(view, move, name), ...known });
    });
  const backups = wasCopied ? [] : newGeneration(view, move.names, move.updatedAtMs);
  const ends = wasCopied ? [] : endSilentTasks(view, move, former);
  return [...ends, ...left, ...homes, ...backups, ...done];
}
