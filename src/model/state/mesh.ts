import { listed } from "../../base/text.ts";
import type { Cluster, Node } from "./rows.ts";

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

/** Whether the cluster is unencrypted only because it is older than that default. */
export function isUndecided(cluster: Pick<Cluster, "encryptsAll" | "hasOptedOut">): boolean {
  return !cluster.encryptsAll && !cluster.hasOptedOut;
}

/** Why an undecided cluster refuses these hosts. */
export function publicJoinRefusal(hosts: readonly string[]): string {
  return (
    `${listed(hosts)} would join at a public address, and this cluster does not encrypt the traffic ` +
    "between its hosts. First run `swarmd update --encrypt-all` on a manager, or " +
    "`swarmd update --encrypt-all=false` if that is intended"
  );
}

/** The limit for a node's trial, including its wait for those of other nodes that join at the same time. */
export const TRIAL_TIMEOUT_MS = 300_000;

/** Whether the node is joining, and has not shown yet that it passes encrypted packets. */
export function isOnTrial({ admitAs, spec }: Node): boolean {
  return Boolean(admitAs) && spec.Availability === "pause";
}
