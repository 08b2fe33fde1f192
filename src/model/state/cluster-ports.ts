import { portOf } from "../text/ip.ts";
import { ENCRYPTED_PORT, MESH_PORT } from "./overlay.ts";
import { isEncrypted } from "./rows.ts";
import type { StateView } from "./view.ts";

/**
 * A port that swarmd itself uses. No service may publish it, because a published port takes all
 * connections to its number on every host.
 */

interface ClusterPort {
  readonly Protocol: "tcp" | "udp";
  readonly PublishedPort: number;
  readonly use: string;
}

export const ENCRYPTION_PORTS = [ENCRYPTED_PORT, MESH_PORT, MESH_PORT + 1].map(port =>
  udp(port, "encrypted networks"),
);

function tcp(PublishedPort: number, use: string): ClusterPort {
  return { Protocol: "tcp", PublishedPort, use };
}

function udp(PublishedPort: number, use: string): ClusterPort {
  return { Protocol: "udp", PublishedPort, use };
}

/** The `ENCRYPTION_PORTS` in use. A single server has no tunnels, so it may run a VPN at WireGuard's port. */
export function encryptionPorts(view: StateView): readonly ClusterPort[] {
  const encrypted = view.table("networks").unordered().filter(isEncrypted);
  if (encrypted.length === 0) return [];
  const isSingle = view.table("nodes").size <= 1;
  if (!isSingle || encrypted.some(({ spec }) => isEncrypted({ spec }))) return ENCRYPTION_PORTS;
  return ENCRYPTION_PORTS.filter(port => port.PublishedPort === ENCRYPTED_PORT);
}

/** The ports that this cluster uses now. */
export function clusterPorts(view: StateView): readonly ClusterPort[] {
  const nodes = view
    .table("nodes")
    .unordered()
    .flatMap(({ description }) => description ?? []);
  const members = view.table("members").unordered();
  const clusterAddrs = [...members.map(({ addr }) => addr), ...nodes.map(node => node.listenAddr)];
  const portsOf = (addrs: readonly (string | undefined)[], use: string): readonly ClusterPort[] =>
    [...new Set(addrs.flatMap(addr => portOf(addr ?? "") ?? []))].map(port => tcp(port, use));
  return [
    ...portsOf(clusterAddrs, "connections between its nodes"),
    ...portsOf(
      nodes.map(node => node.apiAddr),
      "its API (api-addr)",
    ),
    ...portsOf(
      nodes.map(node => node.httpAddr),
      "its metrics (http-addr)",
    ),
    ...view
      .table("cluster")
      .unordered()
      .map(row => udp(row.dataPathPort, "overlay networks")),
    ...encryptionPorts(view),
  ];
}
