import { FIRST_MESH, MESH_LAGGING_MAX, type MeshState } from "../../../model/state/mesh.ts";
import { hostnameOf, isEncrypted, type Node } from "../../../model/state/rows.ts";
import { carriesTraffic, networksInUse } from "../../../model/state/serving.ts";
import type { StateView } from "../../../model/state/view.ts";
import { isIngress } from "../conflicts/references.ts";

/**
 * Keys of the encrypted mesh have generations. Every node with an encrypted network has a WireGuard
 * device for the present generation, with its own key pair and the shared key. A rotation adds a
 * device for the next generation. Two nodes switch to it after their first handshake. When
 * all have moved, the old devices are removed. At every moment each pair of hosts has a working
 * generation, so no packet is lost. Pure.
 */
/** Lifetime of a generation (SwarmKit changes its gossip keys as often). */
export const MESH_ROTATION_MS = 12 * 3_600_000;

export function nextMesh(current: MeshState, psk: string, nowMs: number): MeshState {
  const { generation, psk: previousPsk } = current;
  return { generation: generation + 1, psk, previousPsk, settled: false, startedAtMs: nowMs };
}

/** Milliseconds until the next rotation. 0 if there is no shared key yet. */
export function untilRotation({ psk, startedAtMs }: MeshState, nowMs: number): number {
  if (psk === "") return 0;
  // If the clock was set back, the rotation is delayed by one period at most.
  return Math.min(MESH_ROTATION_MS, Math.max(0, startedAtMs + MESH_ROTATION_MS - nowMs));
}

/**
 * The nodes that still need the older generation. A node that cannot rotate its key stays in the first
 * generation, so it counts as long as the rotation to the second one runs.
 */
export function meshLaggards(view: StateView, { generation }: MeshState): readonly Node[] {
  const members = meshMembers(view);
  const hasNewKey = ({ description }: Node): boolean =>
    (description?.overlay?.meshKeys ?? []).some(key => key.generation === generation);
  // A node without the new key cannot be reached. Blame only that node, and not its peers.
  const prepared = new Set(members.filter(hasNewKey).map(({ id }) => id));
  const late = members.filter(({ id, description }) => {
    // `lagging` has the peers that the node cannot reach with the new keys. A full list may be cut off.
    const { lagging = [] } = description?.overlay ?? {};
    if (!prepared.has(id) || lagging.length >= MESH_LAGGING_MAX) return true;
    return lagging.some(other => prepared.has(other));
  });
  return generation === FIRST_MESH.generation + 1 ? [...late, ...nodesWithoutRotation(view)] : late;
}

/** The nodes with encrypted traffic. Any other node gets the present keys when it needs them again. */
function meshMembers(view: StateView): readonly Node[] {
  const networks = view.table("networks").unordered();
  const isEverywhere = networks.some(network => isIngress(network) && isEncrypted(network));
  return [...view.table("nodes").all()].filter(node => {
    const { meshKeys = [] } = node.description?.overlay ?? {};
    if (!carriesTraffic(node) || meshKeys.length === 0) return false;
    return isEverywhere || networksInUse(view, view.tasksOfNode(node.id)).some(isEncrypted);
  });
}

/**
 * The nodes whose release knows only one key. New keys would cut them off, so there is no
 * rotation until they are upgraded.
 */
export function nodesWithoutRotation(view: StateView): readonly Node[] {
  return [...view.table("nodes").all()].filter(node => {
    const { publicKey = "", changesKeys, meshKeys } = node.description?.overlay ?? {};
    if (!carriesTraffic(node) || publicKey === "") return false;
    return changesKeys !== true && meshKeys === undefined;
  });
}

export function namesOf(nodes: readonly Node[]): readonly string[] {
  return nodes.map(node => hostnameOf(node) || node.id);
}

export function hasEncryptedNetwork(view: StateView): boolean {
  return [...view.table("networks").all()].some(isEncrypted);
}
