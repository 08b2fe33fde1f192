import type { ServiceSpec } from "../api/service-spec.ts";
import type { HostProtocol } from "../state/edge.ts";
import type { Service } from "../state/rows.ts";
import type { StateView } from "../state/view.ts";
import { toolIn, understands } from "./foreign-labels.ts";
import { type HostRoute, routeKey } from "./options/host-names.ts";
import { readService } from "./read-service.ts";

/** Requests to a name and path go to a port of a service's containers. */
export interface EdgeRoute extends HostRoute {
  readonly protocol: HostProtocol;
  /** Why the edge does not serve the route. Empty if it does. */
  readonly refusal: string;
}

const NONE: readonly EdgeRoute[] = [];

/**
 * Reads the routes of services from swarmd's labels, and from those of Traefik if the cluster
 * understands them and Traefik does not run in it.
 */
export class HostRoutes {
  readonly #view: StateView;
  /** Whether labels of Traefik count. Null until a service has some. */
  #usesTraefik: boolean | null = null;

  constructor(view: StateView) {
    this.#view = view;
  }

  /** All routes, with those that are refused. */
  all(spec: ServiceSpec): readonly EdgeRoute[] {
    const { hostRoutes, hostProtocol: protocol, traefikRoutes } = readService(spec);
    if (hostRoutes.length > 0) {
      return hostRoutes.map(route => ({ ...route, protocol, refusal: "" }));
    }
    if (traefikRoutes.length === 0) return NONE;
    this.#usesTraefik ??= whyNoTraefik(this.#view) === "";
    return this.#usesTraefik ? traefikRoutes : NONE;
  }

  served(spec: ServiceSpec): readonly EdgeRoute[] {
    return this.all(spec).filter(({ refusal }) => refusal === "");
  }

  /**
   * The service of each name and path. New labels cannot take a name from another service, but labels
   * of Traefik may be older than that rule: the oldest service has the name.
   */
  owners(
    among: Iterable<Service> = this.#view.table("services").all(),
  ): ReadonlyMap<string, Service> {
    const owners = new Map<string, Service>();
    const services = [...among].filter(one => !one.pendingDelete);
    services.sort((a, b) => a.createdAtMs - b.createdAtMs);
    for (const service of services) {
      for (const route of this.served(service.spec)) {
        const key = routeKey(route);
        if (!owners.has(key)) owners.set(key, service);
      }
    }
    return owners;
  }
}

/** Whether connections from outside reach the service, by a published port or a host name. */
export function usesIngressIn(view: StateView, spec: ServiceSpec): boolean {
  return readService(spec).usesIngress || new HostRoutes(view).served(spec).length > 0;
}

/** Why host names in labels of Traefik have no effect. Empty if they do. */
export function whyNoTraefik(view: StateView): string {
  const tool = toolIn(view, "traefik");
  if (tool !== null) return `handled by service ${tool.spec.Name}, which runs Traefik`;
  return understands(view, "traefik") ? "" : "not in use: swarmd update --foreign-labels traefik";
}

/** The route that gets requests to a path: the one with the longest path above it. */
export function mostSpecific<Route extends Pick<HostRoute, "path">>(
  routes: readonly Route[],
  path: string,
): Route | undefined {
  const above = routes.filter(route => `${path}/`.startsWith(`${route.path}/`));
  return above.sort((a, b) => b.path.length - a.path.length)[0];
}
