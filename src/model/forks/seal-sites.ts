import type { Labels, NamedSpec } from "../api/service-spec.ts";
import { FORK_SITE_LABEL } from "../service/options/fork.ts";
import { USERS_LABEL } from "../service/options/host-guard.ts";
import {
  HOST_LABEL,
  HOST_PROTOCOL_LABEL,
  type HostRoute,
  routeKey,
} from "../service/options/host-names.ts";
import { INTERNAL_LABEL } from "../service/options/internal.ts";
import { labelsWith } from "../service/options/option.ts";
import { readService } from "../service/read-service.ts";
import { isWildcard } from "../state/edge.ts";
import type { Fork } from "../state/fork-rows.ts";
import { scoped } from "../state/stack-names.ts";
import { SITE_USERS } from "./fork.ts";

/** Takes production's host names from the services of a fork, and gives one site the fork's own name. */

export function siteUsersSecret({ id }: Pick<Fork, "id">): string {
  return scoped(id, SITE_USERS);
}

/** The sites that the service has in production, whether or not it is sealed already. */
function sitesOf(spec: NamedSpec): readonly HostRoute[] {
  const { forkRoutes, hostRoutes, traefikRoutes, oneOff } = readService(spec);
  const ofTraefik = traefikRoutes.filter(({ refusal }) => refusal === "");
  const routes = [forkRoutes, hostRoutes, ofTraefik].find(list => list.length > 0) ?? [];
  const served = routes.filter(({ redirect }) => redirect === undefined && oneOff === null);
  return [...new Map(served.map(route => [routeKey(route), route])).values()];
}

/** The host name of production that the fork's name stands for: a whole site rather than a path of one. */
export function firstSite(specs: readonly NamedSpec[]): string | undefined {
  const rank = ({ host, path }: HostRoute): number =>
    Number(isWildcard(host)) * 2 + Number(path !== "");
  return specs
    .toSorted((a, b) => (a.Name < b.Name ? -1 : 1))
    .flatMap(sitesOf)
    .sort((a, b) => rank(a) - rank(b))[0]?.host;
}

function routesText(routes: readonly HostRoute[]): string {
  return routes.map(({ host, target, path }) => `${host}:${target}${path}`).join(",");
}

/** The labels that say who reaches a site. Those about its protocol and its check stay. */
const OF_VISITORS = /^swarmd\.(?:host(?:\.redirect|\.allow|\.users)?|internal|fork\.site)$/;

/** The service's labels with sealed sites. `site` is the result of `firstSite`. */
export function sealSites(spec: NamedSpec, fork: Fork, site: string | undefined): Labels {
  const { labels, hostRoutes, forkRoutes, traefikRoutes, networks } = readService(spec);
  const kept = labelsWith(labels, key => !OF_VISITORS.test(key));
  const sites = sitesOf(spec);
  if (sites.length === 0) return kept;
  const isOfTraefik = hostRoutes.length + forkRoutes.length === 0;
  const protocol = isOfTraefik
    ? traefikRoutes.find(({ refusal }) => refusal === "")?.protocol
    : undefined;
  // Only a task on a sealed network can take visitors without getting a way out.
  const mayServe = fork.host !== "" && networks.some(({ Target }) => Target !== "none");
  const served = sites.filter(({ host }) => mayServe && host === site);
  return {
    ...kept,
    [FORK_SITE_LABEL]: routesText(sites),
    ...(protocol && { [HOST_PROTOCOL_LABEL]: protocol }),
    ...(served.length > 0 && {
      [HOST_LABEL]: routesText(served.map(route => ({ ...route, host: fork.host }))),
      [USERS_LABEL]: siteUsersSecret(fork),
      [INTERNAL_LABEL]: "true",
    }),
  };
}
