import { Router } from "../http/router.ts";
import type { RouteTraits } from "../route.ts";
import { ENGINE_ROUTES } from "./engine-routes.ts";
import { API_ROUTES } from "./table.ts";

export const KNOWN_ROUTES: readonly RouteTraits[] = [...API_ROUTES, ...ENGINE_ROUTES];

/** Finds the traits of a request. */
export function routerOf(routes: readonly RouteTraits[]): Router<RouteTraits> {
  return new Router(routes.map(route => ({ ...route, handler: route })));
}

export const KNOWN_REQUESTS = routerOf(KNOWN_ROUTES);
