import { deepEqual } from "../../base/deep-equal.ts";
import type { ServiceSpec } from "../api/service-spec.ts";
import { frontOf, isWildcard, wildcardOf } from "../state/edge.ts";
import type { HostProtocol } from "../state/host-protocol.ts";
import type { Service } from "../state/rows.ts";
import type { StateView } from "../state/view.ts";
import { concernsTool, toolIn, understands } from "./foreign-labels.ts";
import { type HostGuard, isGuarded } from "./options/host-guard.ts";
import { type HostRoute, routeKey } from "./options/host-names.ts";
import { addressesAt } from "./options/publish-address.ts";
import { TRAEFIK_RULES } from "./options/traefik-labels.ts";
import { readService } from "./read-service.ts";

/**
 * Decides which service gets the requests to each host name and path of the *edge*, the reverse proxy. A
 * host name with an optional path is a *site*, and a *route* leads a site to a port of a service. Here,
 * `host` always means such a name, and never a server of the cluster.
 */

/** Requests to a name and path go to a port of a service's containers. */
export interface EdgeRoute extends HostRoute, HostGuard {
  readonly protocol: HostProtocol;
  /** Why the edge does not serve the route. Empty if it does. */
  readonly refusal: string;
}

const NONE: readonly EdgeRoute[] = [];
const OWN_ROUTES = new WeakMap<ServiceSpec, readonly EdgeRoute[]>();
/**
 * Why a Traefik route with an allow-list or a redirect is not served. An earlier release served no such
 * route, and an upgrade must not change that until a user enables these rules (`TRAEFIK_RULES`).
 */
const NEW_RULES =
  "its middlewares count after you run swarmd update --foreign-labels again, on upgraded managers";

/**
 * Reads the routes of services from swarmd's labels. A service without those may have labels for Traefik,
 * which count if the cluster is set to read them (`--foreign-labels`) and Traefik itself does not run in
 * it.
 */
export class HostRoutes {
  readonly #view: StateView;
  /** Caches each spec's routes by host name, because `at` is called once for each of its names. */
  readonly #byHost = new Map<ServiceSpec, ReadonlyMap<string, readonly EdgeRoute[]>>();
  /** Whether labels of Traefik count. Null until it is first needed. */
  #usesTraefik: boolean | null = null;

  constructor(view: StateView) {
    this.#view = view;
  }

  /** All routes of a service, including those that are refused. */
  all(spec: ServiceSpec): readonly EdgeRoute[] {
    const { hostRoutes, hostProtocol: protocol, hostGuard, traefikRoutes } = readService(spec);
    if (hostRoutes.length > 0) {
      return OWN_ROUTES.getOrInsertComputed(spec, () =>
        hostRoutes.map(route => ({ ...route, ...hostGuard, protocol, refusal: "" })),
      );
    }
    if (traefikRoutes.length === 0) return NONE;
    this.#usesTraefik ??= whyNoTraefik(this.#view) === null;
    if (!this.#usesTraefik) return NONE;
    return traefikRoutes.map(({ hasRules, ...route }) => {
      const hasDisabledRules = hasRules === true && !understands(this.#view, TRAEFIK_RULES);
      return {
        ...route,
        ...hostGuard,
        refusal: route.refusal || (hasDisabledRules ? NEW_RULES : ""),
      };
    });
  }

  served(spec: ServiceSpec): readonly EdgeRoute[] {
    return this.all(spec).filter(({ refusal }) => refusal === "");
  }

  /**
   * The routes of exactly this name, each with its service. If several services claim a path, the
   * oldest gets it. Validation refuses such conflicts, but Traefik labels may predate that rule.
   */
  at(
    host: string,
    among: readonly Service[] = this.#view.servicesNaming(host),
  ): readonly OwnedRoute[] {
    const byPath = new Map<string, OwnedRoute>();
    for (const service of [...among].sort((a, b) => a.createdAtMs - b.createdAtMs)) {
      const byHost = this.#byHost.getOrInsertComputed(service.spec, () =>
        Map.groupBy(this.served(service.spec), route => route.host),
      );
      for (const route of byHost.get(host) ?? [])
        byPath.getOrInsert(route.path, { route, service });
    }
    return [...byPath.values()];
  }

  /** The service that gets a site. `site` is a name with its path, as in `routeKey`. */
  ownerOf(site: string, among?: readonly Service[]): Service | undefined {
    const [host = ""] = site.split("/", 1);
    return this.at(host, among).find(({ route }) => routeKey(route) === site)?.service;
  }
}

export interface OwnedRoute {
  readonly route: EdgeRoute;
  readonly service: Service;
}

/** The host names in the labels of a service, whether they are served or not. */
export function labelledHosts(service: Service | null): readonly string[] {
  // Checks the label keys first, so that followers need not parse the specs of all other services.
  const mayHave = Object.keys(service?.spec.Labels ?? {}).some(key =>
    /^(swarmd\.host|traefik\.)/i.test(key),
  );
  if (service === null || !mayHave) return [];
  const { hostRoutes, traefikRoutes } = readService(service.spec);
  return [...hostRoutes, ...traefikRoutes].map(({ host }) => host);
}

/** Whether this change of a service may affect whether Traefik labels count. */
export function concernsTraefik(before: Service | null, after: Service | null): boolean {
  if (before?.spec === after?.spec && before?.pendingDelete === after?.pendingDelete) return false;
  return [before, after].some(row => row !== null && concernsTool(row, "traefik"));
}

/** Whether the change of a service may change which names are served. */
export function changesNames(before: Service | null, after: Service | null): boolean {
  const [was, is] = [before, after].map(row => {
    const { hostRoutes, traefikRoutes } = readService(row?.pendingDelete ? undefined : row?.spec);
    return [hostRoutes, traefikRoutes];
  });
  return concernsTraefik(before, after) || !deepEqual(was, is);
}

/** Whether connections from outside reach the service, by a published port or a host name. */
export function usesIngressIn(view: StateView, spec: ServiceSpec): boolean {
  return readService(spec).usesIngress || new HostRoutes(view).served(spec).length > 0;
}

function isLoopback(address: string): boolean {
  return address.startsWith("127.") || address === "::1";
}

/** A warning if visitors can bypass the service's password or allow-list by a published port. Else null. */
export function publishedBypass(spec: ServiceSpec): string | null {
  const { hostGuard, traefikRoutes, ports: all, publishAddresses } = readService(spec);
  const ports = all.filter(port => {
    // A port without addresses answers at every address of the host.
    const addresses = addressesAt(publishAddresses, port);
    return addresses.length === 0 || !addresses.every(isLoopback);
  });
  if (ports.length === 0 || ![hostGuard, ...traefikRoutes].some(isGuarded)) return null;
  const list = [...new Set(ports.map(({ TargetPort }) => TargetPort))].join(", ");
  return `the service publishes port ${list} of its containers, where no password or allow-list applies`;
}

/** Why host names in labels of Traefik have no effect. Null if they do. */
export function whyNoTraefik(view: StateView): string | null {
  const tool = toolIn(view, "traefik");
  if (tool !== null) return `handled by service ${tool.spec.Name}, which runs Traefik`;
  return understands(view, "traefik") ? null : "not in use: swarmd update --foreign-labels traefik";
}

/** The routes that get the requests to a name: its own, or else those of its wildcard. */
export function routesAt<Route extends Pick<HostRoute, "host">>(
  routes: readonly Route[],
  host: string,
): readonly Route[] {
  const own = routes.filter(route => route.host === host);
  return own.length > 0 ? own : routes.filter(route => route.host === wildcardOf(host));
}

/** The route that gets requests to a path: the one whose own path is the longest prefix of it. */
export function mostSpecific<Route extends Pick<HostRoute, "path">>(
  routes: readonly Route[],
  path: string,
): Route | undefined {
  const above = routes.filter(route => `${path}/`.startsWith(`${route.path}/`));
  return above.sort((a, b) => b.path.length - a.path.length)[0];
}

/**
 * The host names whose certificates swarmd orders. Wildcards are left out, because an authority issues
 * those only after a DNS challenge, which swarmd cannot answer.
 */
export function wantedNames(view: StateView): ReadonlySet<string> {
  if (frontOf(view).noCertificates) return new Set();
  const services = [...view.table("services").all()].filter(({ pendingDelete }) => !pendingDelete);
  const routes = new HostRoutes(view);
  const names = services.flatMap(({ spec }) => routes.served(spec).map(({ host }) => host));
  return new Set(names.filter(name => !isWildcard(name)));
}
