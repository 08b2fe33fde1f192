import { ifValid } from "../../base/errors.ts";
import { Router } from "../http/router.ts";
import type { RequestRule, RouteTraits } from "../route.ts";
import { ENGINE_ROUTES } from "./engine-routes.ts";

/** What the audit log needs to know about a request. */
export interface LoggedRoute {
  /** The route's pattern, such as `/services/{ref}`, or the path if no route matches. */
  readonly route: string;
  /** The name or the id of the object in the path. Null if the path has none. */
  readonly ref: string | null;
  /** Whether accepted requests are logged. Refused requests of remote users always are. */
  readonly isLogged: boolean;
}

const isRead = (method: string): boolean => method === "GET" || method === "HEAD";

function routerOf(routes: readonly RouteTraits[]): Router<RouteTraits> {
  return new Router(routes.map(route => ({ ...route, handler: route })));
}

/**
 * Looks up the access rule of a request, and whether it goes to the audit log. It knows the routes of
 * swarmd and those of the Engine. Paths are without version and query.
 */
export class KnownRequests {
  readonly #all: Router<RouteTraits>;
  readonly #loggedReads: Router<RouteTraits>;

  constructor(own: readonly RouteTraits[]) {
    const routes = [...own, ...ENGINE_ROUTES];
    this.#all = routerOf(routes);
    this.#loggedReads = routerOf(routes.filter(({ isLogged }) => isLogged === true));
  }

  /** The access rule of a request. Only admins may send an unknown request. */
  rule(method: string, path: string): RequestRule {
    return this.#all.match(method, path)?.handler.access ?? "admin";
  }

  /** A quick test for reads that get no line in the audit log if they are accepted. */
  isPlainRead(method: string, path: string): boolean {
    return isRead(method) && ifValid(() => this.#loggedReads.match(method, path)) === null;
  }

  logged(method: string, path: string): LoggedRoute {
    const match = ifValid(() => this.#all.match(method, path));
    const { ref, name } = match?.params ?? {};
    return {
      route: match?.handler.pattern ?? path,
      ref: ref ?? name ?? null,
      isLogged: match?.handler.isLogged ?? !isRead(method),
    };
  }
}
