import type { SwarmError } from "../../../base/errors.ts";
import type { ServiceSpec } from "../../../model/api/service-spec.ts";
import { HostRoutes, routesAt } from "../../../model/service/host-routes.ts";
import { type HostRoute, routeKey, siteName } from "../../../model/service/options/host-names.ts";
import { readService } from "../../../model/service/read-service.ts";
import { EDGE_ID } from "../../../model/state/edge.ts";
import type { Service } from "../../../model/state/rows.ts";
import type { StateView } from "../../../model/state/view.ts";
import { rpcError } from "../errors.ts";
import { visibleServices } from "../lookup.ts";

/**
 * Refuses host names of other services, and host names while the edge is off. A service keeps what it
 * has. `present` is its spec before an update. `others` are the other services as they will be, if
 * some change at the same time.
 */
export function checkHostNames(
  view: StateView,
  { id, spec }: Pick<Service, "id" | "spec">,
  present: ServiceSpec = {},
  others?: readonly Service[],
): void {
  const isOn = view.table("edge").get(EDGE_ID) !== undefined;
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

export function noHostName(name: string): SwarmError {
  return rpcError("not_found", `no service has the host name ${name}: see \`swarmd edge ls\``);
}

/** The routes that get the requests to a name, each with its service. */
export function routesOfName(
  view: StateView,
  name: string,
): readonly (HostRoute & { readonly service: Service })[] {
  const routes = new HostRoutes(view);
  const all = [...visibleServices(view)].flatMap(service =>
    routes.served(service.spec).map(route => ({ ...route, service })),
  );
  return routesAt(all, siteName(name) ?? "");
}

/** The services that get the requests to a name, each for some of its paths. */
export function servicesAt(view: StateView, name: string): readonly Service[] {
  return [...new Set(routesOfName(view, name).map(({ service }) => service))];
}
