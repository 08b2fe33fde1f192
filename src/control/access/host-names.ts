import type { Person, Role } from "../../model/access/person.ts";
import { isAtLeast, roleOn } from "../../model/access/projects.ts";
import { mostSpecific, routesAt } from "../../model/service/host-routes.ts";
import { type HostRoute, routeKey } from "../../model/service/options/host-names.ts";
import { readService } from "../../model/service/read-service.ts";
import { visibleServices } from "../core/lookup.ts";
import type { Asked } from "./powers.ts";
import { hostInUse, hostOutside } from "./refusals.ts";

/**
 * Decides which host names a user may give to services. A name suits a project if the project's name is one
 * of its labels. `api.shop.example.com` suits both `api` and `shop`, so it belongs to the project that uses
 * it first.
 */

/** A route of an existing service. */
interface UsedRoute extends HostRoute {
  /** Whether the person has the role for the route's service. */
  readonly isOwn: boolean;
}

export function usedRoutes({ view, person }: Asked, minRole: Role): readonly UsedRoute[] {
  return [...visibleServices(view)].flatMap(({ spec }) => {
    const { name, hostRoutes, traefikRoutes } = readService(spec);
    const isOwn = isAtLeast(roleOn(person, name), minRole);
    const routes = [...hostRoutes, ...traefikRoutes.filter(({ refusal }) => refusal === "")];
    return routes.map(route => ({ ...route, isOwn }));
  });
}

/** Whether the project is one part of the host name, such as `shop` in `shop.example.com`. "" suits all. */
export function suits(project: string, host: string): boolean {
  return project === "" || host.split(".").includes(project.toLowerCase());
}

export function suitsPerson({ rights }: Person, host: string, minRole: Role): boolean {
  return rights.some(({ role, project }) => isAtLeast(role, minRole) && suits(project, host));
}

/** The projects in which the person cannot deploy. */
export function otherProjects(person: Person): readonly string[] {
  return (person.projects ?? []).filter(project => !isAtLeast(roleOn(person, project), "deploy"));
}

/**
 * Refuses new routes (`HOST/PATH`) at a name that does not suit the user's projects, or that another project
 * uses. A route that takes requests only from the user's own services is always accepted.
 */
export function checkRoutes(asked: Asked, keys: readonly string[], minRole: Role): void {
  const used = keys.length === 0 ? [] : usedRoutes(asked, minRole);
  for (const key of keys) {
    const [host = ""] = key.split("/", 1);
    const atHost = routesAt(used, host);
    const matching = mostSpecific(atHost, key.slice(host.length));
    // The routes that now get the requests which the new route would take.
    const displaced = matching ? atHost.filter(one => routeKey(one) === routeKey(matching)) : [];
    if (displaced.length > 0 && displaced.every(({ isOwn }) => isOwn)) continue;
    if (!suitsPerson(asked.person, host, minRole)) throw hostOutside(asked.person, key);
    if (atHost.some(({ isOwn }) => !isOwn)) throw hostInUse(host);
  }
}

/** Whether a network alias with this name would capture connections to another project's site. */
export function takesHostName(asked: Asked, name: string): boolean {
  if (!name.includes(".")) return false;
  const atHost = routesAt(usedRoutes(asked, "deploy"), name);
  if (atHost.length > 0) return atHost.some(({ isOwn }) => !isOwn);
  const { person } = asked;
  return (
    !suitsPerson(person, name, "deploy") && otherProjects(person).some(other => suits(other, name))
  );
}
