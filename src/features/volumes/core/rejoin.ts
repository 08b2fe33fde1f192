import type { FoundVolume } from "../../../model/node/volume-work.ts";
import type { Change } from "../../../model/state/change.ts";
import { hostnameOf, type Node } from "../../../model/state/rows.ts";
import type { StateView } from "../../../model/state/view.ts";
import type { SlotVolume } from "../../../model/state/volume-rows.ts";
import {
  forgetRuns,
  homesOf,
  hostOfVolume,
  recordOn,
  tasksMounting,
} from "../../../model/volumes/homes.ts";
import { lostWritesOf } from "../../../model/volumes/lost-writes.ts";
import { moveOf } from "../../../model/volumes/moves.ts";
import { readVolume } from "../../../model/volumes/read-volume.ts";
import { slotVolumeId } from "../../../model/volumes/slot-volumes.ts";
import { isDormant } from "../../../model/volumes/superseded.ts";
import { isKept } from "../../../model/volumes/users.ts";

/**
 * A host that leaves the cluster and joins again becomes a new node, but still has its volumes. These
 * functions transfer the records of such volumes from the old node id to the new one. rejoins.ts asks the
 * nodes and calls them.
 */

export interface Rejoin {
  readonly volume: SlotVolume;
  /** A node with the host name of the volume's node. It may be the same host. */
  readonly node: Node;
}

/**
 * The records of lost nodes whose host may have joined again. If the old node is down but not removed, the
 * record of a volume whose data must be kept stays with it, because its tasks may still be running there.
 */
export function possibleRejoins(view: StateView): readonly Rejoin[] {
  return view
    .table("volumes")
    .unordered()
    .flatMap(volume => {
      const { nodeId, name, hostname = "" } = volume;
      const old = view.table("nodes").get(nodeId);
      const isPlain = readVolume(volume).owner === "plain" && !isKept(view, name);
      // Two records need no such care: a `plain` one, whose data nobody has asked to keep, and the copy
      // that a failover has left behind, with lost writes.
      const mayFollow = isPlain || lostWritesOf(volume) !== undefined;
      const isLost = old === undefined || (old.status.state === "down" && mayFollow);
      if (!isLost || isDormant(view, volume)) return [];
      return view
        .nodesByHostname(old === undefined ? hostname : hostnameOf(old))
        .filter(
          ({ id, status }) => status.state === "ready" && recordOn(view, id, name) === undefined,
        )
        .map(node => ({ volume, node }));
    });
}

/** Transfers the record to the node that turned out to have the volume. */
export function rejoinChanges(view: StateView, { volume, node }: Rejoin): readonly Change[] {
  const { version, createdAtMs, updatedAtMs, hostname, ...fields } = volume;
  const { newerOn, ...rest } = fields;
  // After a restore of the state, `newerOn` names a node that seemed to have a newer copy. If that is this
  // node, the copy is the volume itself under the host's new node id. So drop that result, and have it
  // verified again.
  const known = newerOn === node.id ? { ...rest, trust: "unverified" as const } : fields;
  const row = { ...known, id: slotVolumeId(node.id, volume.name), nodeId: node.id };
  return [
    ...forgetRuns(view, volume.nodeId, [volume.name]),
    { op: "delete", table: "volumes", id: volume.id, ifVersion: version },
    { op: "create", table: "volumes", row },
  ];
}

/**
 * Recognizes an outdated copy that a removed host brings back, so that no task takes it for the *home*, the
 * copy that tasks use. The state keeps a hidden (*dormant*) record of such a copy, and this transfers it to
 * the node that has reported the copy.
 *
 * The copy is recognized by its *mark*, even on a renamed host. That is a file beside the data, with the
 * index of the state at which the copy became the home or was left. Volumes of docker compose have no mark,
 * and are recognized by the host name.
 */
export function returnedCopyChanges(
  view: StateView,
  node: Node,
  { name, mark }: FoundVolume,
): readonly Change[] {
  const dormant = view.volumesNamed(name).filter(row => isDormant(view, row));
  if (dormant.length === 0 || recordOn(view, node.id, name) || moveOf(view, name)) return [];
  const isOfHost = (row: SlotVolume): boolean => hostOfVolume(view, row) === hostnameOf(node);
  const mayBeHome =
    homesOf(view, name).some(isOfHost) || tasksMounting(view, node.id, [name]).length > 0;
  if (mayBeHome) return [];
  // Index 0 does not identify a copy.
  const hasSameMark = (row: SlotVolume) =>
    mark?.index && row.mark?.index === mark.index && row.mark.isLeft === mark.isLeft;
  // If the recorded copy had a mark and this one has none, it is a new volume with the same name.
  const hasLostMark = (row: SlotVolume): boolean => row.mark !== undefined && mark === undefined;
  const volume =
    dormant.find(hasSameMark) ?? dormant.find(row => isOfHost(row) && !hasLostMark(row));
  return volume === undefined ? [] : rejoinChanges(view, { volume, node });
}
