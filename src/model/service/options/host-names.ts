import { PORT_MAX } from "../../../base/units.ts";
import type { Labels } from "../../api/service-spec.ts";
import { refusal } from "../../api/validate-errors.ts";
import { isWildcard } from "../../state/edge.ts";
import { HOST_PROTOCOLS, type HostProtocol } from "../../state/host-protocol.ts";
import {
  type CheckedService,
  NO_CLAIMS,
  NO_CONFLICTS,
  OPTION_DEFAULTS,
  oneOf,
  type ServiceOption,
} from "./option.ts";

/** Service label with the DNS names at which the *edge*, the cluster's reverse proxy, serves the service. */
export const HOST_LABEL = "swarmd.host";
/** Service label with further names, which redirect to the first name in `HOST_LABEL`. */
export const REDIRECT_LABEL = "swarmd.host.redirect";
/** Service label with the protocol that the containers speak. */
export const HOST_PROTOCOL_LABEL = "swarmd.host.protocol";

/** Limit of entries in one label. */
const ROUTES_MAX = 64;
/** DNS allows 253 characters, but the certificate's file name (`NAME.pem`) can have only 255. */
const HOST_LENGTH_MAX = 251;
const DEFAULT_TARGET = 80;
const ENTRY = /^([^:/\s]+)(?::([1-9][0-9]{0,4}))?(\/[^\s,]*)?$/;
const HOST_PART = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/;
/**
 * The characters of a path (RFC 3986 section 3.3), without `%`, which some programs decode twice, and
 * `:`, which would be a misplaced port.
 */
const PATH = /^(\/[A-Za-z0-9._~!$&'()*+=@-]+)*$/;

/** Requests to this name and path go to a port of the service's containers. */
export interface HostRoute {
  /** Lower case, without a dot at the end. It may be a wildcard. */
  readonly host: string;
  /** Empty for the whole site. Otherwise it begins with a slash and does not end with one. */
  readonly path: string;
  /** The port in the containers. */
  readonly target: number;
  /** The name to which visitors are sent instead. */
  readonly redirect?: string;
}

/** Reads `NAME[:PORT][/PATH]`, several with commas between them. Null for other texts. */
export function parseHostRoutes(text: string): readonly HostRoute[] | null {
  const routes = text.split(",").map(entry => parseRoute(entry.trim()));
  const known = routes.filter(route => route !== null);
  if (known.length < routes.length || known.length > ROUTES_MAX) return null;
  const repeatsRoute = new Set(known.map(routeKey)).size < known.length;
  return repeatsRoute ? null : known;
}

function parseRoute(entry: string): HostRoute | null {
  const match = ENTRY.exec(entry);
  if (match === null) return null;
  const host = siteName(match[1] ?? "");
  const target = Number(match[2] ?? DEFAULT_TARGET);
  const path = routePath(match[3] ?? "");
  return host === null || path === null || target > PORT_MAX ? null : { host, path, target };
}

/** The form in which paths are stored and compared; null if the text is not a path. */
export function routePath(text: string): string | null {
  const path = text.replace(/\/$/, "");
  const hasDotSegment = /\/\.\.?(\/|$)/.test(path);
  return PATH.test(path) && !hasDotSegment ? path : null;
}

/** The form in which names are stored and compared; null if the text is not a host name. */
export function hostName(text: string): string | null {
  const name = text.toLowerCase().replace(/\.$/, "");
  const parts = name.split(".");
  const isAddress = /^[0-9]+$/.test(parts.at(-1) ?? "");
  const isName = parts.every(part => HOST_PART.test(part));
  return isName && !isAddress && name.length <= HOST_LENGTH_MAX ? name : null;
}

/** The same as `hostName`, but also for a wildcard such as `*.example.com`. */
export function siteName(text: string): string | null {
  if (!isWildcard(text)) return hostName(text);
  const domain = hostName(text.slice(2));
  return domain === null || domain.length + 2 > HOST_LENGTH_MAX ? null : `*.${domain}`;
}

/** Reads names with commas between them. Null for other strings. */
function parseRedirects(text: string): readonly string[] | null {
  const names = text.split(",").map(entry => hostName(entry.trim()));
  const known = names.filter(name => name !== null);
  return known.length < names.length || known.length > ROUTES_MAX ? null : [...new Set(known)];
}

/** The name and path of a route, which identify a site. Each site belongs to one service. */
export function routeKey({ host, path }: Pick<HostRoute, "host" | "path">): string {
  return `${host}${path}`;
}

/**
 * The routes of `HOST_LABEL`, and one for each name in `REDIRECT_LABEL`. Those redirect to the first name
 * in `HOST_LABEL` that is not a wildcard.
 */
export function hostRoutesOf(labels: Labels): readonly HostRoute[] {
  const routes = parseHostRoutes(labels[HOST_LABEL] ?? "") ?? [];
  const first = routes.find(({ host }) => !isWildcard(host));
  if (first === undefined) return routes;
  const { host: redirect, target } = first;
  const names = parseRedirects(labels[REDIRECT_LABEL] ?? "") ?? [];
  return [...routes, ...names.map(host => ({ host, path: "", target, redirect }))];
}

function refuseRedirects({ labels }: CheckedService): void {
  const names = parseRedirects(labels[REDIRECT_LABEL] ?? "") ?? [];
  const own = (parseHostRoutes(labels[HOST_LABEL] ?? "") ?? []).map(({ host }) => host);
  if (names.length > 0 && own.every(isWildcard)) {
    throw refusal(`label ${REDIRECT_LABEL} needs a full name in ${HOST_LABEL} to lead to`);
  }
  const twice = names.find(name => own.includes(name));
  if (twice === undefined) return;
  throw refusal(`${twice} is in both ${HOST_LABEL} and ${REDIRECT_LABEL}: remove it from one`);
}

/** The host names at which the edge serves the service. */
export const HOST_NAMES: ServiceOption<readonly HostRoute[]> = {
  ...OPTION_DEFAULTS,
  claims: routes => routes.map(route => ({ kind: "host name", name: routeKey(route) })),
  refuse: refuseRedirects,
  conflicts: routes => (routes.length > 0 ? ["host names"] : []),
  labels: [
    {
      key: HOST_LABEL,
      allowed:
        `up to ${ROUTES_MAX} comma-separated host names, each as NAME, NAME:PORT or ` +
        "NAME:PORT/PATH, where PORT is the containers' port (default 80). NAME may begin with *.",
      effect:
        "The reverse proxy on the cluster's hosts serves the service at https://NAME, with a " +
        "certificate. Requires `swarmd edge on`.",
      accepts: value => parseHostRoutes(value) !== null,
    },
    {
      key: REDIRECT_LABEL,
      allowed: `up to ${ROUTES_MAX} comma-separated host names`,
      effect: `These names get certificates, and redirect to the first name of ${HOST_LABEL}.`,
      accepts: value => parseRedirects(value) !== null,
    },
  ],
  read: hostRoutesOf,
};

export const HOST_PROTOCOL: ServiceOption<HostProtocol> = {
  ...OPTION_DEFAULTS,
  claims: NO_CLAIMS,
  conflicts: NO_CONFLICTS,
  labels: [
    {
      key: HOST_PROTOCOL_LABEL,
      ...oneOf(...HOST_PROTOCOLS),
      effect:
        "The protocol between the reverse proxy and the containers: http (the default), https, or " +
        "h2c for gRPC.",
    },
  ],
  read: ({ [HOST_PROTOCOL_LABEL]: asked }) =>
    HOST_PROTOCOLS.find(protocol => protocol === asked) ?? "http",
};
