import {
  destinationOf,
  type EdgeSettings,
  isWildcard,
  type Site,
  type SiteRoute,
  wildcardOf,
} from "../../../model/state/edge.ts";
import { familyOf, parseCidr, prefixBitsOf } from "../../../model/text/ip.ts";

/**
 * The maps of HAProxy: lookup tables with lines `KEY VALUE`. Everything that users choose is data in these
 * maps, not configuration, so it can change without a reload. A *site* is a host name, and each of its
 * *routes* leads a path to a *destination*, the local address and port of a service.
 */

export const MAPS = {
  /** The flags that are set. */
  flags: "flags.map",
  /** The networks of trusted proxies in front of the cluster, such as a CDN. */
  trusted: "trusted.map",
  /** `ADDRESS/PORT/DIGITS/PREFIX` for each network that may visit a destination. See `hexPrefixes`. */
  allowed: "allowed.map",
  /** The hashes of all logins. */
  logins: "logins.map",
  /** From a name to its page for 503, in base64. */
  pages: "pages.map",
  /** From `NAME/PATH/` to the fields of `ROUTE_FIELDS`. */
  routes: "routes.map",
  /** The names that have a certificate. */
  secure: "secure.map",
} as const;
export type MapName = keyof typeof MAPS;

export type Flag =
  | "behind-proxy"
  | "proxy-protocol"
  | "trusted-only"
  | "no-certificates"
  | "no-compression"
  | "drained";

/**
 * The fields of a value in the routes map, which slashes separate. `salt` is that of the password hashes,
 * and `redirect` a host name to redirect to. `name` is last, because the path follows it, which may have
 * slashes.
 */
export const ROUTE_FIELDS = [
  "address",
  "port",
  "protocol",
  "rules",
  "salt",
  "redirect",
  "name",
] as const;
/** The placeholder for an empty field. */
export const NO_VALUE = "-";

/** The letters in the field `rules`. */
export const RULES = {
  allowList: "a",
  password: "p",
  /** Denies all visitors, because the site needs a password and its user list is unknown. */
  closed: "c",
  maintenance: "m",
  /** No service has the path. */
  missing: "x",
} as const;

const HEX_BITS = 4;
/** Caches the lines of each site, because a change of one site plans all sites again. */
const ROUTE_LINES = new WeakMap<Site, readonly string[]>();

export function settingLines({
  front,
  isDrained,
}: EdgeSettings): Readonly<Record<"flags" | "trusted", readonly string[]>> {
  const { trusted = [], proxyProtocol, trustedOnly, noCertificates, noCompression } = front ?? {};
  const flags: Readonly<Record<Flag, boolean | undefined>> = {
    "behind-proxy": trusted.length > 0,
    "proxy-protocol": proxyProtocol,
    "trusted-only": trustedOnly,
    "no-certificates": noCertificates,
    "no-compression": noCompression,
    drained: isDrained,
  };
  const set = Object.entries(flags)
    .filter(([, isSet]) => isSet === true)
    .map(([flag]) => flag);
  return { flags: setLines(set), trusted: setLines(trusted) };
}

export function siteLines(
  sites: readonly Site[],
): Readonly<Record<"allowed" | "logins" | "pages" | "routes", readonly string[]>> {
  const wildcards = new Set(sites.filter(({ id }) => isWildcard(id)).map(({ id }) => id));
  // The allow lists by destination, because all routes of a service share one list.
  const lists = new Map<string, readonly string[]>();
  const logins: string[] = [];
  const pages: string[] = [];
  const routes: string[] = [];
  for (const site of sites) {
    for (const route of site.routes) {
      if (route.allow) lists.set(destinationText(route), route.allow);
      if (route.users) logins.push(...route.users.hashes);
    }
    if (site.page !== undefined) pages.push(`${site.id} ${site.page}\n`);
    const isBelowWildcard = wildcards.size > 0 && wildcards.has(wildcardOf(site.id));
    routes.push(...routeLines(site, isBelowWildcard));
  }
  return {
    allowed: setLines(
      [...lists].flatMap(([to, list]) =>
        list.flatMap(hexPrefixes).map(prefix => `${to}/${prefix}`),
      ),
    ),
    logins: setLines(logins),
    pages,
    routes,
  };
}

/** The lines of a map that is used as a set: only the keys matter. */
export function setLines(keys: Iterable<string>): readonly string[] {
  return [...new Set(keys)].map(key => `${key} 1\n`);
}

function destinationText(route: SiteRoute): string {
  const { address, port } = destinationOf(route);
  return `${address}/${port}`;
}

/** The lines of a site in the routes map. Keys end with a slash, so that `/api` does not match `/apiary`. */
function routeLines(site: Site, isBelowWildcard: boolean): readonly string[] {
  const { id, routes } = site;
  const lineOf = (route: SiteRoute): string => {
    const { path, protocol, users, redirect = NO_VALUE } = route;
    const rules = `${rulesOf(site, route)}/${users?.salt ?? NO_VALUE}/${redirect}`;
    return `${id}${path}/ ${destinationText(route)}/${protocol}/${rules}/${id}${path}\n`;
  };
  const lines = ROUTE_LINES.getOrInsertComputed(site, () => routes.map(lineOf));
  if (!isBelowWildcard || routes.some(({ path }) => path === "")) return lines;
  // Adds a catch-all line, so that other paths of this name get 404 instead of the wildcard's service.
  return [...lines, `${id}/ -/-/-/${RULES.missing}/-/-/${id}\n`];
}

function rulesOf({ isInMaintenance }: Site, { allow, users, isDown }: SiteRoute): string {
  const letters = [
    allow === undefined ? "" : RULES.allowList,
    users === undefined ? "" : RULES.password,
    users?.hashes.length === 0 ? RULES.closed : "",
    isInMaintenance || isDown ? RULES.maintenance : "",
  ];
  return letters.join("") || NO_VALUE;
}

/**
 * Turns a network into up to eight prefixes of the form `DIGITS/HEX`, where DIGITS is 8 for IPv4 and 32
 * for IPv6. For example, 10.0.0.0/7 becomes `8/0A` and `8/0B`. HAProxy cannot choose a list of networks
 * per request, so one map holds the lists of all services, and is matched by string prefix.
 */
export function hexPrefixes(cidr: string): readonly string[] {
  const network = parseCidr(cidr);
  if (network === null) return [];
  const digits = familyOf(cidr) === "ipv4" ? 8 : 32;
  const bits = prefixBitsOf(network);
  const kept = Math.ceil(bits / HEX_BITS);
  const first = network.base >> BigInt((digits - kept) * HEX_BITS);
  return Array.from({ length: 2 ** (kept * HEX_BITS - bits) }, (_, i) => {
    const hex = (first + BigInt(i)).toString(16).toUpperCase().padStart(kept, "0");
    return `${digits}/${hex.slice(hex.length - kept)}`;
  });
}
