import type { SwarmError } from "../../base/errors.ts";
import { HostRoutes } from "../../model/service/host-routes.ts";
import { hostName, routeKey } from "../../model/service/options/host-names.ts";
import { readService } from "../../model/service/read-service.ts";
import type { ServiceSpec } from "../../model/service/service-spec.ts";
import { EDGE_ID } from "../../model/state/edge.ts";
import type { Service } from "../../model/state/rows.ts";
import type { StateView } from "../../model/state/view.ts";
import { rpcError } from "./errors.ts";
import { visibleServices } from "./lookup.ts";

/** The edge answers at these ports of its hosts. */
const EDGE_PORTS: readonly number[] = [80, 443];

/** A published port that the edge needs; null if the service has none. */
function edgePortOf(spec: ServiceSpec): number | null {
  const ports = readService(spec).ports.filter(({ Protocol }) => Protocol === "tcp");
  return ports.find(one => EDGE_PORTS.includes(one.PublishedPort))?.PublishedPort ?? null;
}

/**
 * Refuses host names of other services, host names while the edge is off, and published ports that
 * belong to the edge. A service keeps what it has. `present` is its spec before an update.
 * `others` are the other services as they will be, if some change at the same time.
 */
export function checkHostNames(
  view: StateView,
  { id, spec }: Pick<Service, "id" | "spec">,
  present: ServiceSpec = {},
  others?: readonly Service[],
): void {
  const isOn = view.table("edge").get(EDGE_ID) !== undefined;
  const port = edgePortOf(spec);
  if (isOn && port !== null && edgePortOf(present) === null) {
    throw rpcError(
      "failed_precondition",
      `port ${port} belongs to the edge: instead of publishing it, give the service a host name ` +
        "(--label swarmd.host=NAME:PORT), or run `swarmd edge off`",
    );
  }
  const had = new Set(readService(present).hostRoutes.map(routeKey));
  const added = readService(spec).hostRoutes.filter(route => !had.has(routeKey(route)));
  if (added.length === 0) return;
  if (!isOn) throw rpcError("failed_precondition", "the edge is off: run `swarmd edge on` first");
  const owners = new HostRoutes(view).owners(others);
  for (const route of added) {
    const owner = owners.get(routeKey(route));
    if (owner === undefined || owner.id === id) continue;
    const text = `${routeKey(route)} belongs to service ${owner.spec.Name}`;
    throw rpcError("already_exists", text);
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

export function noHostName(name: string): SwarmError {
  return rpcError("not_found", `no service has the host name ${name}: see \`swarmd edge ls\``);
}

/** The services that have a host name, each for some of its paths. */
export function servicesAt(view: StateView, name: string): readonly Service[] {
  const host = hostName(name);
  const routes = new HostRoutes(view);
  return [...visibleServices(view)].filter(({ spec }) =>
    routes.served(spec).some(route => route.host === host),
  );
}
