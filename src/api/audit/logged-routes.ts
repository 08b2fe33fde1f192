import { isSwarmError } from "../../base/errors.ts";
import type { Router } from "../http/router.ts";
import type { RouteTraits } from "../route.ts";
import { KNOWN_REQUESTS, KNOWN_ROUTES, routerOf } from "../routes/known-requests.ts";

const READ_ROUTES = routerOf(KNOWN_ROUTES.filter(({ isLogged }) => isLogged === true));

const isRead = (method: string): boolean => method === "GET" || method === "HEAD";

/** Quickly finds most reads that get no line when they are accepted. */
export function isPlainRead(method: string, path: string): boolean {
  return isRead(method) && matchOf(READ_ROUTES, method, path) === null;
}

export interface LoggedRoute {
  readonly route: string;
  /** The name or the id of the object. Empty: none. */
  readonly ref: string;
  /** Whether requests get a line even if they are accepted. */
  readonly isLogged: boolean;
}

/** @param path - without version and query. */
export function loggedRoute(method: string, path: string): LoggedRoute {
  const match = matchOf(KNOWN_REQUESTS, method, path);
  const route = match?.handler.pattern ?? path;
  const { ref, name = "" } = match?.params ?? {};
  return {
    route,
    ref: ref ?? name,
    isLogged: match?.handler.isLogged ?? !isRead(method),
  };
}

/** Null also for a path that the API refuses because of a wrong escape. */
function matchOf(
  routes: Router<RouteTraits>,
  method: string,
  path: string,
): ReturnType<Router<RouteTraits>["match"]> {
  try {
    return routes.match(method, path);
  } catch (error) {
    if (isSwarmError(error, "invalid_argument")) return null;
    throw error;
  }
}
