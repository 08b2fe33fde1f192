import type { Change } from "../state/change.ts";
import { hostnameOf } from "../state/rows.ts";
import type { StateView } from "../state/view.ts";
import { isHome } from "./homes.ts";
import { lostWritesOf } from "./lost-writes.ts";
import { readVolume } from "./read-volume.ts";
import { supersede } from "./superseded.ts";
import { isKept } from "./users.ts";

/**
 * Updates the records of a node's volumes when the node is removed:
 * - The home (the copy in use) of a kept volume stays, so that its tasks keep waiting for the data. So do
 *   lost writes, the last ones before a failover, if they were set aside under another name.
 * - An old copy of a kept or stateful volume is marked as superseded, in case the host joins again.
 * - All other records are deleted, so stateful replicas start with new volumes.
 */
export function recordsAfterRemoval(view: StateView, nodeId: string): readonly Change[] {
  const node = view.table("nodes").get(nodeId);
  const volumes = [...view.table("volumes").all()].filter(row => row.nodeId === nodeId);
  return volumes.map((row): Change => {
    const { id, name } = row;
    const { state, owner } = readVolume(row);
    // Lost writes are remembered only if they were set aside. Under the volume's own name, they could
    // not be told from a later copy on a host of that name.
    const originalName = lostWritesOf(row)?.name ?? name;
    const isSetAside = originalName !== name;
    const isKeptHome =
      state === "home" && owner !== "stateful" && (owner === "kept" || isKept(view, name));
    const stays = isSetAside || isKeptHome;
    const isOld = state === "left" || state === "moved";
    // A superseded record has the owner "plain", whatever it was before.
    const wasKeptOrStateful = owner !== "plain" || row.isSuperseded;
    if (!stays && isOld && wasKeptOrStateful) return supersede(view, row);
    if (!stays || node === undefined) return { op: "delete", table: "volumes", id };
    return {
      op: "patch",
      table: "volumes",
      id,
      fields: { kind: "kept", hostname: hostnameOf(node) },
    };
  });
}

/** The volumes of stateful replicas on the node. If it is removed, those replicas start with new volumes. */
export function lostWithNode(view: StateView, nodeId: string): readonly string[] {
  return [...view.table("volumes").all()]
    .filter(row => row.nodeId === nodeId && readVolume(row).owner === "stateful" && isHome(row))
    .map(({ name }) => name);
}
