import { PORT_MAX } from "../../../base/units.ts";
import type { Labels } from "../../api/service-spec.ts";
import type { HostProtocol } from "../../state/host-protocol.ts";
import { parseNetworks } from "../../text/address-list.ts";
import { readWwwRedirect, type WwwRedirect } from "../traefik-redirect.ts";
import { readRule } from "../traefik-rule.ts";
import { ALLOWED_MAX, USERS_LABEL } from "./host-guard.ts";
import { type HostRoute, routeKey } from "./host-names.ts";
import { GO_TRUE, NO_CONFLICTS, OPTION_DEFAULTS, type ServiceOption } from "./option.ts";

/**
 * Reads the labels with which users of Traefik give services their host names. A service with an option
 * that swarmd does not know is not served, because that option may protect a page.
 *
 * In these labels, a *router* has a rule that matches host names and paths, and listens at *entry points*
 * such as `websecure`. It passes requests through *middlewares* to a Traefik *service*, which names the
 * port. Each name and path that a router matches becomes one *route* of swarmd's reverse proxy.
 */

export interface TraefikRoute extends HostRoute {
  readonly protocol: HostProtocol;
  /** Why swarmd does not serve the route. Empty if it does. */
  readonly refusal: string;
  /** The networks from which visitors may come. Absent: all. */
  readonly allow?: readonly string[];
  /** Whether a router of the service has an allow-list or a redirect to another name. */
  readonly hasRules?: true;
}

/**
 * The entry of the cluster's `foreignLabels` that enables Traefik's allow-lists and redirects.
 * STORED(0.2): release 0.2 served no service with such rules, and an upgrade must not change that.
 */
export const TRAEFIK_RULES = "traefik-rules";

type Options = ReadonlyMap<string, string>;

const LABEL = /^traefik\.http\.(routers|services|middlewares)\.([^.]+)\.(.+)$/;
const PLAIN_ENTRIES = ["web", "http"];
const TLS_ENTRIES = ["websecure", "https"];
const ROUTER_OPTIONS =
  /^(rule|entrypoints|service|middlewares|tls|tls\.certresolver|tls\.domains.*)$/;
const SERVICE_OPTIONS =
  /^loadbalancer\.(server\.port|server\.scheme|passhostheader|healthcheck\..*|responseforwarding\..*)$/;
/** Middlewares that are safe to ignore: swarmd always redirects to HTTPS, and compression is optional. */
const MIDDLEWARE_OPTIONS = /^(redirectscheme\.(scheme|permanent|port)|compress(\..*)?)$/;
const ALLOW_OPTION = /^ip(allow|white)list\.sourcerange$/;
const REDIRECT_OPTIONS = /^redirectregex\.(regex|replacement|permanent)$/;
const DEFAULT_PORT = "80";

function read(labels: Labels): readonly TraefikRoute[] {
  if (!GO_TRUE.includes(labels["traefik.enable"])) return [];
  const parts = partsOf(labels);
  const routers = [...parts.routers].map(([name, options]) => routerOf(name, options, parts));
  const secure = routers.filter(({ isPlain }) => !isPlain).flatMap(({ routes }) => routes);
  // If a route has routers for both HTTP and HTTPS, the HTTPS router wins. The other one only redirects.
  const plain = routers.filter(({ isPlain }) => isPlain).flatMap(({ routes }) => routes);
  const all = new Map([...plain, ...secure].map(route => [routeKey(route), route]));
  // One refused route refuses all. If only `/admin` were dropped for its unknown password middleware, the
  // route of the whole site would serve that path without a password.
  const routes = [...all.values()];
  const refusal = routes.find(route => route.refusal !== "")?.refusal ?? differentLists(routes);
  const hasRules = routers.some(router => router.hasRules);
  return routes.map(route => ({
    ...route,
    refusal: route.refusal || refusal,
    ...(hasRules && { hasRules }),
  }));
}

/** The refusal if the routes have different allow-lists, because swarmd has only one for each service. */
function differentLists(routes: readonly TraefikRoute[]): string {
  const served = routes.filter(({ redirect }) => redirect === undefined);
  const lists = new Set(served.map(({ allow }) => allow?.toSorted().join()));
  return lists.size > 1 ? "its routers allow different addresses: give all the same list" : "";
}

interface Parts {
  readonly routers: ReadonlyMap<string, Options>;
  readonly services: ReadonlyMap<string, Options>;
  readonly middlewares: ReadonlyMap<string, Options>;
}

/** Groups the labels by router, service and middleware. Keys are lowercased, because Traefik ignores case. */
function partsOf(labels: Labels): Parts {
  const parts = {
    routers: new Map<string, Map<string, string>>(),
    services: new Map<string, Map<string, string>>(),
    middlewares: new Map<string, Map<string, string>>(),
  };
  for (const [key, value] of Object.entries(labels)) {
    const [, kind, name = "", option = ""] = LABEL.exec(key.toLowerCase()) ?? [];
    if (kind === undefined) continue;
    const part = parts[kind as keyof Parts];
    part.getOrInsert(name, new Map()).set(option, value);
  }
  return parts;
}

interface Router {
  /** Whether it serves HTTP without TLS. */
  readonly isPlain: boolean;
  readonly hasRules: boolean;
  readonly routes: readonly TraefikRoute[];
}

/**
 * Converts one router to routes. They all get the first refusal that is found; an empty string means none.
 */
function routerOf(name: string, options: Options, parts: Parts): Router {
  const entries = listOf(options.get("entrypoints"));
  const hasTls = [...options].some(([key, value]) => /^tls(\.|$)/.test(key) && value !== "false");
  const isPlain =
    !hasTls && entries.length > 0 && entries.every(entry => PLAIN_ENTRIES.includes(entry));
  const service = serviceOf(name, options, parts);
  const target = Number(service?.get("loadbalancer.server.port") ?? DEFAULT_PORT);
  const scheme = service?.get("loadbalancer.server.scheme")?.toLowerCase() ?? "http";
  const protocol = (["http", "https", "h2c"] as const).find(known => known === scheme);
  const rule = readRule(options.get("rule") ?? "");
  const isUnreadable = typeof rule === "string";
  const middlewares = middlewaresOf(options, parts);
  const refusal =
    (isUnreadable ? rule : "") ||
    unknownEntry(entries) ||
    unknownOption("routers", name, options, ROUTER_OPTIONS) ||
    middlewares.refusal ||
    (service === undefined ? "its service is not in the labels" : "") ||
    unknownOption("services", name, service ?? new Map(), SERVICE_OPTIONS) ||
    (protocol === undefined ? `swarmd does not support the scheme ${scheme}` : "") ||
    (target > 0 && target <= PORT_MAX ? "" : "its port is not a valid port number");
  // An unreadable rule yields no host name, so the router's name is shown instead.
  const found = isUnreadable ? [{ host: name, path: "" }] : rule;
  const { allow, redirects } = middlewares;
  const routes = found.map((match): TraefikRoute => {
    // A redirect that does not apply to a name returns that name.
    const redirect = redirects
      .map(redirectOf => redirectOf(match.host))
      .find(host => host !== match.host);
    const route = { ...match, target, protocol: protocol ?? "http", refusal };
    if (redirect !== undefined) return { ...route, redirect };
    return allow === undefined ? route : { ...route, allow };
  });
  return { isPlain, hasRules: allow !== undefined || redirects.length > 0, routes };
}

/**
 * The options of a router's service. If the router names none, Traefik takes the only service in the
 * labels. Of several, the one with the router's name is used. Undefined if the service is not there.
 */
function serviceOf(router: string, options: Options, { services }: Parts): Options | undefined {
  const name = options.get("service")?.toLowerCase();
  if (name !== undefined) return services.get(withoutProvider(name));
  if (services.size > 1) return services.get(router);
  return [...services.values()][0] ?? new Map();
}

function unknownEntry(entries: readonly string[]): string {
  const known = [...PLAIN_ENTRIES, ...TLS_ENTRIES];
  const entry = entries.find(name => !known.includes(name));
  return entry === undefined ? "" : `swarmd does not support the entry point ${entry}`;
}

function unknownOption(kind: string, name: string, options: Options, known: RegExp): string {
  const option = [...options.keys()].find(key => !known.test(key));
  return option === undefined
    ? ""
    : `swarmd does not support traefik.http.${kind}.${name}.${option}`;
}

/** What the middlewares of a router do. */
interface Middlewares {
  allow?: readonly string[];
  readonly redirects: WwwRedirect[];
  refusal: string;
}

/**
 * Collects a router's first allow-list, and its redirects that add or remove `www.`. Any other middleware,
 * also a second allow-list, causes a refusal unless it is safe to ignore.
 */
function middlewaresOf(router: Options, { middlewares }: Parts): Middlewares {
  const found: Middlewares = { redirects: [], refusal: "" };
  for (const name of listOf(router.get("middlewares"))) {
    const options: Options = middlewares.get(withoutProvider(name)) ?? new Map();
    const hasOnly = (known: RegExp): boolean =>
      options.size > 0 && [...options.keys()].every(key => known.test(key));
    const allow = hasOnly(ALLOW_OPTION) && parseNetworks([...options.values()].join(), ALLOWED_MAX);
    const [regex = "", replacement = ""] = ["regex", "replacement"].map(key =>
      options.get(`redirectregex.${key}`),
    );
    const redirect = hasOnly(REDIRECT_OPTIONS) && readWwwRedirect(regex, replacement);
    if (allow && found.allow === undefined) found.allow = allow;
    else if (redirect) found.redirects.push(redirect);
    else if (!hasOnly(MIDDLEWARE_OPTIONS)) found.refusal ||= unknownMiddleware(name, options);
  }
  return found;
}

function unknownMiddleware(name: string, options: Options): string {
  const text = `swarmd does not support the middleware ${name}`;
  if (![...options.keys()].some(key => key.startsWith("basicauth."))) return text;
  return `${text}: replace it with the label ${USERS_LABEL}, which names a secret with user:password lines`;
}

function listOf(text = ""): readonly string[] {
  const items = text.split(",").map(item => item.trim().toLowerCase());
  return items.filter(item => item !== "");
}

/** Strips `@swarm` or `@docker`, which refer to these labels. Other providers, such as `@file`, stay. */
function withoutProvider(name: string): string {
  return name.replace(/@(docker|swarm)$/, "");
}

/** The routes of Traefik's labels. They have an effect only with the cluster's setting `--foreign-labels`. */
export const TRAEFIK_LABELS: ServiceOption<readonly TraefikRoute[]> = {
  ...OPTION_DEFAULTS,
  claims: routes =>
    routes
      .filter(({ refusal }) => refusal === "")
      .map(route => ({ kind: "host name", name: routeKey(route) })),
  conflicts: NO_CONFLICTS,
  labels: [],
  read,
};
