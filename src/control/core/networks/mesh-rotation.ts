import { FIRST_MESH, MESH_LAGGING_MAX, type MeshState } from "../../../model/state/mesh.ts";
import { isEncrypted, type Node } from "../../../model/state/rows.ts";
import type { StateView } from "../../../model/state/view.ts";

/**
 * Keys of the encrypted mesh have generations. Every node with an encrypted network has a WireGuard
 * device for the present generation, with its own key pair and the shared key. A rotation adds a
 * device for the next generation. Two nodes move their route to it when they have met there. When
 * all have moved, the old devices are removed. At every moment each pair of hosts has a working
 * generation, so no packet is lost. Pure.
 */
/** Lifetime of a generation (SwarmKit changes its gossip keys as often). */
export const MESH_ROTATION_MS = 12 * 3_600_000;

export function nextMesh(now: MeshState, psk: string, nowMs: number): MeshState {
  const { generation, psk: previousPsk } = now;
  return { generation: generation + 1, psk, previousPsk, settled: false, startedAtMs: nowMs };
}

/** Milliseconds until the next rotation; none without a shared key. */
export function untilRotation({ psk, startedAtMs }: MeshState, nowMs: number): number {
  if (psk === "") return 0;
  // If the clock was set back, the rotation is delayed by one period at most.
  return Math.min(MESH_ROTATION_MS, Math.max(0, startedAtMs + MESH_ROTATION_MS - nowMs));
}

/**
 * Host names of nodes that still need the older generation. A node with a single key uses the first
 * generation only, even if it joined while the second one began.
 */
export function meshLaggards(view: StateView, { generation }: MeshState): readonly string[] {
  const live = new Map<string, Node>();
  for (const node of view.table("nodes").all()) {
    // A node that is away does not delay the rotation. It gets everything when it returns.
    const keys = node.description?.overlay?.meshKeys ?? [];
    if (node.status.state === "ready" && keys.length > 0) live.set(node.id, node);
  }
  const late = [...live.values()].filter(({ description }) => {
    const { meshKeys = [], lagging = [] } = description?.overlay ?? {};
    if (!meshKeys.some(key => key.generation === generation)) return true;
    return lagging.length >= MESH_LAGGING_MAX || lagging.some(id => live.has(id));
  });
  const names = late.map(node => node.description?.hostname || node.id);
  return generation === FIRST_MESH.generation + 1 ? [...names, ...nodesOfOneKey(view)] : names;
}

/**
 * Host names of nodes whose release knows only one key. New keys would cut them off, so there is no
 * rotation until they are upgraded.
 */
export function nodesOfOneKey(view: StateView): readonly string[] {
  const nodes = [...view.table("nodes").all()].filter(({ status, description }) => {
    const { publicKey = "", changesKeys, meshKeys } = description?.overlay ?? {};
    if (status.state !== "ready" || publicKey === "") return false;
    return changesKeys !== true && meshKeys === undefined;
  });
  return nodes.map(node => node.description?.hostname || node.id);
}

export function hasEncryptedNetwork(view: StateView): boolean {
  return [...view.table("networks").all()].some(isEncrypted);
}
