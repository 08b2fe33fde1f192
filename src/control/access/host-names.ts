import type { Person, Role } from "../../model/access/person.ts";
import { isAtLeast, roleOn } from "../../model/access/projects.ts";
import { mostSpecific, routesAt } from "../../model/service/host-routes.ts";
import { type HostRoute, routeKey } from "../../model/service/options/host-names.ts";
import { readService } from "../../model/service/read-service.ts";
import { visibleServices } from "../core/lookup.ts";
import type { Asked } from "./powers.ts";
import { hostInUse, hostOutside } from "./refusals.ts";

/**
 * A route that a service has. A name such as `api.shop.example.com` suits two projects, so it belongs to
 * the project that already uses it.
 */

interface UsedRoute extends HostRoute {
  /** Whether the person has the role for the route's service. */
  readonly isOwn: boolean;
}

export function usedRoutes({ view, person }: Asked, least: Role): readonly UsedRoute[] {
  return [...visibleServices(view)].flatMap(({ spec }) => {
    const { name, hostRoutes, traefikRoutes } = readService(spec);
    const isOwn = isAtLeast(roleOn(person, name), least);
    const routes = [...hostRoutes, ...traefikRoutes.filter(({ refusal }) => refusal === "")];
    return routes.map(route => ({ ...route, isOwn }));
  });
}

/** Whether the project is one part of the host name, such as `shop` in `shop.example.com`. */
export function suits(project: string, host: string): boolean {
  return project === "" || host.split(".").includes(project.toLowerCase());
}

export function suitsPerson({ rights }: Person, host: string, least: Role): boolean {
  return rights.some(({ role, project }) => isAtLeast(role, least) && suits(project, host));
}

/** The projects in which the person cannot deploy. */
export function otherProjects(person: Person): readonly string[] {
  return (person.projects ?? []).filter(project => !isAtLeast(roleOn(person, project), "deploy"));
}

/** Refuses new routes of a service, unless they take requests only from the person's own services. */
export function checkRoutes(asked: Asked, keys: readonly string[], least: Role): void {
  const used = keys.length === 0 ? [] : usedRoutes(asked, least);
  for (const key of keys) {
    const [host = ""] = key.split("/", 1);
    const atHost = routesAt(used, host);
    const present = mostSpecific(atHost, key.slice(host.length));
    const rivals = atHost.filter(route => routeKey(route) === (present && routeKey(present)));
    if (rivals.length > 0 && rivals.every(({ isOwn }) => isOwn)) continue;
    if (!suitsPerson(asked.person, host, least)) throw hostOutside(asked.person, key);
    if (atHost.some(({ isOwn }) => !isOwn)) throw hostInUse(host);
  }
}

/** Whether the name is a site of others, or suits only their projects. */
export function takesHostName(asked: Asked, name: string): boolean {
  if (!name.includes(".")) return false;
  const atHost = routesAt(usedRoutes(asked, "deploy"), name);
  if (atHost.length > 0) return atHost.some(({ isOwn }) => !isOwn);
  const { person } = asked;
  return (
    !suitsPerson(person, name, "deploy") && otherProjects(person).some(other => suits(other, name))
  );
}
