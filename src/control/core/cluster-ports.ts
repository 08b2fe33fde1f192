import type { ServiceSpec } from "../../model/api/service-spec.ts";
import { readService } from "../../model/service/read-service.ts";
import { publishedKey } from "../../model/service/service-port.ts";
import { EDGE_ID } from "../../model/state/edge.ts";
import { ENCRYPTED_PORT, MESH_PORT } from "../../model/state/overlay.ts";
import { isEncrypted } from "../../model/state/rows.ts";
import type { StateView } from "../../model/state/view.ts";
import { portOf } from "../../model/text/ip.ts";
import { rpcError } from "./errors.ts";
import { visibleServices } from "./lookup.ts";
import { isIngress } from "./references.ts";

/** A published port takes all connections to its number on every host, also those meant for swarmd. */

interface ClusterPort {
  readonly Protocol: "tcp" | "udp";
  readonly PublishedPort: number;
  readonly use: string;
}

const ENCRYPTION_PORTS = [ENCRYPTED_PORT, MESH_PORT, MESH_PORT + 1].map(port =>
  udp(port, "encrypted networks"),
);

function tcp(PublishedPort: number, use: string): ClusterPort {
  return { Protocol: "tcp", PublishedPort, use };
}

function udp(PublishedPort: number, use: string): ClusterPort {
  return { Protocol: "udp", PublishedPort, use };
}

/** The ports that this cluster uses now. */
function clusterPorts(view: StateView): readonly ClusterPort[] {
  const nodes = view
    .table("nodes")
    .unordered()
    .flatMap(({ description }) => description ?? []);
  const members = view.table("members").unordered();
  const clusterAddrs = [...members.map(({ addr }) => addr), ...nodes.map(one => one.listenAddr)];
  const of = (addrs: readonly (string | undefined)[], use: string): readonly ClusterPort[] =>
    [...new Set(addrs.flatMap(addr => portOf(addr ?? "") ?? []))].map(port => tcp(port, use));
  return [
    ...of(clusterAddrs, "connections between its nodes"),
    ...of(
      nodes.map(one => one.apiAddr),
      "its API (api-addr)",
    ),
    ...of(
      nodes.map(one => one.httpAddr),
      "its metrics (http-addr)",
    ),
    ...view
      .table("cluster")
      .unordered()
      .map(row => udp(row.dataPathPort, "overlay networks")),
    ...(view.table("networks").unordered().some(isEncrypted) ? ENCRYPTION_PORTS : []),
  ];
}

/** The edge answers at these ports of its hosts. */
const EDGE_PORTS: readonly number[] = [80, 443];

/** A published port that the edge needs; null if the service has none. */
function edgePortOf(spec: ServiceSpec): number | null {
  const ports = readService(spec).ports.filter(({ Protocol }) => Protocol === "tcp");
  return ports.find(one => EDGE_PORTS.includes(one.PublishedPort))?.PublishedPort ?? null;
}

function publishedKeys(spec: ServiceSpec): ReadonlySet<string | null> {
  return new Set(readService(spec).ports.map(publishedKey));
}

/**
 * Refuses new published ports that the cluster uses itself, or that it cannot publish. A service keeps
 * what it has. `present` is its spec before an update.
 */
export function checkNewPorts(view: StateView, spec: ServiceSpec, present: ServiceSpec = {}): void {
  const port = edgePortOf(spec);
  if (
    view.table("edge").get(EDGE_ID) !== undefined &&
    port !== null &&
    edgePortOf(present) === null
  ) {
    throw rpcError(
      "failed_precondition",
      `port ${port} belongs to the edge: instead of publishing it, give the service a host name ` +
        "(--label swarmd.host=NAME:PORT), or run `swarmd edge off`",
    );
  }
  const needsIngress = readService(spec).usesIngress && !readService(present).usesIngress;
  if (needsIngress && !view.table("networks").unordered().some(isIngress)) {
    throw rpcError(
      "failed_precondition",
      "service needs ingress network, but no ingress network is present: create one with " +
        "`docker network create -d overlay --ingress ingress`",
    );
  }
  const [asked, had] = [publishedKeys(spec), publishedKeys(present)];
  if ([...asked].every(key => had.has(key))) return;
  const taken = clusterPorts(view).find(
    port => asked.has(publishedKey(port)) && !had.has(publishedKey(port)),
  );
  if (taken === undefined) return;
  throw rpcError(
    "invalid_argument",
    `port ${taken.PublishedPort}/${taken.Protocol} is in use by the cluster for ${taken.use}: ` +
      "publish another port",
  );
}

/** Refuses the first encrypted network while a service publishes one of its ports. */
export function checkEncryptionPorts(view: StateView): void {
  if (view.table("networks").unordered().some(isEncrypted)) return;
  for (const { spec } of visibleServices(view)) {
    const published = publishedKeys(spec);
    const port = ENCRYPTION_PORTS.find(one => published.has(publishedKey(one)));
    if (port === undefined) continue;
    throw rpcError(
      "failed_precondition",
      `encrypted networks need port ${port.PublishedPort}/udp, which service ${spec.Name} publishes: ` +
        "give that service another port",
    );
  }
}

/** Refuses to switch the edge on while a service publishes its ports. */
export function checkEdgePorts(view: StateView): void {
  for (const { spec } of visibleServices(view)) {
    const port = edgePortOf(spec);
    if (port === null) continue;
    throw rpcError(
      "failed_precondition",
      `service ${spec.Name} publishes port ${port}, which the edge needs: ` +
        `swarmd service update --publish-rm ${port} ${spec.Name}`,
    );
  }
}
