import type { Cluster } from "./rows.ts";

/**
 * The *mesh* is the set of WireGuard tunnels between hosts that carries encrypted overlay networks. Each
 * rotation of its keys begins a new generation.
 */

/** The most hosts that a node reports as lacking the latest keys. A full list may be incomplete. */
export const MESH_LAGGING_MAX = 256;

export type MeshState = NonNullable<Cluster["mesh"]>;

/** The state before the first rotation: the first key of each node, and no shared key. */
export const FIRST_MESH: MeshState = {
  generation: 1,
  psk: "",
  previousPsk: "",
  settled: true,
  startedAtMs: 0,
};

export function meshOf(cluster: Pick<Cluster, "mesh">): MeshState {
  return cluster.mesh ?? FIRST_MESH;
}
