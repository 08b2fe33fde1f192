import { ifValid } from "../../base/errors.ts";
import { KNOWN_REQUESTS, KNOWN_ROUTES, routerOf } from "../routes/known-requests.ts";

const READ_ROUTES = routerOf(KNOWN_ROUTES.filter(({ isLogged }) => isLogged === true));

const isRead = (method: string): boolean => method === "GET" || method === "HEAD";

/** Quickly finds most reads that get no line when they are accepted. */
export function isPlainRead(method: string, path: string): boolean {
  return isRead(method) && ifValid(() => READ_ROUTES.match(method, path)) === null;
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
  const match = ifValid(() => KNOWN_REQUESTS.match(method, path));
  const route = match?.handler.pattern ?? path;
  const { ref, name = "" } = match?.params ?? {};
  return {
    route,
    ref: ref ?? name,
    isLogged: match?.handler.isLogged ?? !isRead(method),
  };
}
