import type { NamedSpec, ServiceSpec } from "../api/service-spec.ts";
import { EDGE_ID } from "../state/edge.ts";
import type { HostProtocol } from "../state/host-protocol.ts";
import { releasesOf } from "../state/releases.ts";
import type { Task } from "../state/rows.ts";
import { SITE_CHECKS_MAX, type SiteCheck } from "../state/site-check.ts";
import { stackOf, unscoped } from "../state/stack-names.ts";
import type { StateView } from "../state/view.ts";
import { serverOf } from "./database-servers.ts";
import { HostRoutes } from "./host-routes.ts";
import { type HostRoute, routeKey } from "./options/host-names.ts";
import { readService } from "./read-service.ts";

/** Replaces the `*` of a wildcard host name in a request. */
const WILDCARD_PART = "swarmd-check";

/** A route at which the tasks of a service are judged. */
interface Site extends HostRoute {
  /** As in `SiteCheck.site`. */
  readonly key: string;
  readonly protocol: HostProtocol;
  /** False for a site of production in a fork, which only checks can reach. */
  readonly isServed: boolean;
}

/**
 * The routes that the reverse proxy serves, and those that a fork has inherited. The key of an inherited one
 * names the fork, so that nothing that is known of production's site counts for it, or the other way round.
 */
export function sitesOfSpec(view: StateView, spec: ServiceSpec): readonly Site[] {
  const { forkRoutes, hostProtocol: protocol } = readService(spec);
  const served = new HostRoutes(view)
    .served(spec)
    .map(route => ({ ...route, key: routeKey(route), isServed: true }));
  const inherited = forkRoutes.map(route => {
    const key = siteInFork(stackOf(spec.Labels), routeKey(route));
    return { ...route, key, protocol, isServed: false };
  });
  return [...served, ...inherited];
}

/** The key of production's site in a fork. The path stays at its end, where nodes look for it. */
export function siteInFork(fork: string, site: string): string {
  return `[${fork}] ${site}`;
}

/** The sites that the leader judges. Those of a fork need no reverse proxy. */
export function judgedSites(view: StateView, spec: ServiceSpec): readonly Site[] {
  const isEdgeOn = view.table("edge").get(EDGE_ID) !== undefined;
  if (!isEdgeOn && readService(spec).forkRoutes.length === 0) return [];
  return sitesOfSpec(view, spec).filter(({ isServed }) => isEdgeOn || !isServed);
}

/**
 * The HTTP requests that show whether tasks of this spec serve their sites: one for each port and path.
 * `among` limits them to these sites. Redirects and sites in maintenance are not checked.
 */
export function siteChecks(
  view: StateView,
  spec: ServiceSpec,
  among?: readonly string[],
): readonly SiteCheck[] {
  const { hostCheck } = readService(spec);
  // `hostCheck` is the path to request. Null turns the checks off, and empty means each site's own path.
  if (hostCheck === null) return [];
  const checks = new Map<string, SiteCheck>();
  const routes = new HostRoutes(view);
  for (const route of judgedSites(view, spec)) {
    const { key: site, host, target: port, protocol, redirect, isServed } = route;
    const path = hostCheck || `${route.path}/`;
    const isLeftOut = among !== undefined && !among.includes(site);
    const isInMaintenance = isServed && view.table("maintenance").get(host)?.isOn === true;
    if (redirect !== undefined || isInMaintenance || isLeftOut) continue;
    const check = { site, host: host.replace("*", WILDCARD_PART), path, port, protocol };
    if (checks.has(`${port}${path}`)) continue;
    // The paths below this route that other routes serve. A redirect to one of them leaves the task.
    const otherPaths = (isServed ? routes.at(host).map(at => at.route) : routesOfFork(view, spec))
      .filter(other => other.host === host && other.path.startsWith(`${route.path}/`))
      .map(other => other.path);
    checks.set(`${port}${path}`, { ...check, ...(otherPaths.length > 0 && { otherPaths }) });
  }
  return [...checks.values()].slice(0, SITE_CHECKS_MAX);
}

/** The inherited routes of all services in the fork of this spec. */
function routesOfFork(view: StateView, spec: ServiceSpec): readonly HostRoute[] {
  const { services = [] } = releasesOf(view, stackOf(spec.Labels)).at(-1) ?? {};
  return services.flatMap(other => readService(other).forkRoutes);
}

/**
 * The requests that show whether a new version of a *backend*, a service without a site of its own, works.
 * They are those of one of its project's sites, to each port on which its `old` task listens. Only an answer
 * of that task shows whether the port speaks HTTP.
 */
export function backendChecks(view: StateView, spec: NamedSpec, old: Task): readonly SiteCheck[] {
  const settings = readService(spec);
  const { hostCheck } = settings;
  // Redis logs an HTTP request as an attack.
  const isDatabase = serverOf(settings) !== undefined;
  if (hostCheck === null || isDatabase || old.networks.length === 0) return [];
  const stack = stackOf(spec.Labels);
  const { services = [] } = releasesOf(view, stack).at(-1) ?? {};
  const dependents = view.dependentsOf(spec.Name).map(service => service.spec);
  const [ofSite] = [...dependents, ...services].flatMap(site => siteChecks(view, site));
  if (ofSite === undefined) return [];
  return (old.status.listening ?? []).slice(0, SITE_CHECKS_MAX).map(port => ({
    site: `${unscoped(stack, spec.Name)}:${port}`,
    host: ofSite.host,
    path: hostCheck || ofSite.path,
    port,
    protocol: "http",
    mustStayOpen: true,
  }));
}

/** The routes of the spec, as in `SiteCheck.site`. */
export function siteKeys(view: StateView, spec: ServiceSpec): readonly string[] {
  return sitesOfSpec(view, spec).map(({ key }) => key);
}
