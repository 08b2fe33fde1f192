import type { ServiceSpec } from "../../../model/api/service-spec.ts";
import { readService } from "../../../model/service/read-service.ts";
import { publishedKey } from "../../../model/service/service-port.ts";
import {
  clusterPorts,
  ENCRYPTION_PORTS,
  encryptionPorts,
} from "../../../model/state/cluster-ports.ts";
import { EDGE_ID } from "../../../model/state/edge.ts";
import type { StateView } from "../../../model/state/view.ts";
import { rpcError } from "../errors.ts";
import { visibleServices } from "../lookup.ts";
import { isIngress } from "./references.ts";

/** The edge answers at these ports of its hosts. */
const EDGE_PORTS: readonly number[] = [80, 443];

/** A published port that the edge needs; null if the service has none. */
function edgePortOf(spec: ServiceSpec): number | null {
  const ports = readService(spec).ports.filter(({ Protocol }) => Protocol === "tcp");
  return ports.find(port => EDGE_PORTS.includes(port.PublishedPort))?.PublishedPort ?? null;
}

function publishedKeys(spec: ServiceSpec): ReadonlySet<string | null> {
  return new Set(readService(spec).ports.map(publishedKey));
}

/**
 * Refuses new published ports that the cluster uses itself, or that it cannot publish. Ports that the
 * service already has are accepted. `present` is its spec before an update.
 */
export function checkNewPorts(view: StateView, spec: ServiceSpec, present: ServiceSpec = {}): void {
  const port = edgePortOf(spec);
  const isEdgeOn = view.table("edge").get(EDGE_ID) !== undefined;
  if (isEdgeOn && port !== null && edgePortOf(present) === null) {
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
    used => asked.has(publishedKey(used)) && !had.has(publishedKey(used)),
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
  if (encryptionPorts(view).length === ENCRYPTION_PORTS.length) return;
  for (const { spec } of visibleServices(view)) {
    const published = publishedKeys(spec);
    const port = ENCRYPTION_PORTS.find(other => published.has(publishedKey(other)));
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
