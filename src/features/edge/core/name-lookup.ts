import type { SwarmError } from "../../../base/errors.ts";
import { rpcError } from "../../../control/core/errors.ts";
import { HostRoutes, routesAt } from "../../../model/service/host-routes.ts";
import { type HostRoute, siteName } from "../../../model/service/options/host-names.ts";
import { wildcardOf } from "../../../model/state/edge.ts";
import type { Service } from "../../../model/state/rows.ts";
import type { StateView } from "../../../model/state/view.ts";

export function noHostName(name: string): SwarmError {
  return rpcError("not_found", `no service has the host name ${name}: see \`swarmd edge ls\``);
}

/** The routes that get the requests to a name, each with its service. */
export function routesOfName(
  view: StateView,
  name: string,
): readonly (HostRoute & { readonly service: Service })[] {
  const routes = new HostRoutes(view);
  const host = siteName(name) ?? "";
  const services = new Set(
    [host, wildcardOf(host)].flatMap(hostName => view.servicesNaming(hostName)),
  );
  const all = [...services].flatMap(service =>
    routes.served(service.spec).map(route => ({ ...route, service })),
  );
  return routesAt(all, host);
}

/** The services that get the requests to a name, each for some of its paths. */
export function servicesAt(view: StateView, name: string): readonly Service[] {
  return [...new Set(routesOfName(view, name).map(({ service }) => service))];
}
