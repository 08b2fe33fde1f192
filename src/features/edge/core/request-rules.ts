import { HEALTH_PATH } from "../../../model/state/edge.ts";
import { compressionRules, EXEMPTION } from "./compression.ts";
import { healthRules, MUST_REACH } from "./health-path.ts";
import { type Flag, MAPS, type MapName, NO_VALUE, ROUTE_FIELDS, RULES } from "./maps.ts";
import { OWN_ANSWER, PLANNED_RULES } from "./request-log.ts";
import { TRAFFIC_TABLE } from "./traffic.ts";

/**
 * Generates HAProxy's rules for requests, for the two stages that haproxy.ts describes. The front
 * identifies the visitor, and the back checks access. So access rules stay current after a reload, when
 * an old front keeps its connections but uses the new back. The rules pass values to each other in
 * HAProxy's variables `txn.*`; `txn.to` is the request's line in the routes map (maps.ts).
 */

/** The requested name as in the maps: without port, in lower case, without a dot at the end. */
const HOST = "req.hdr(host),field(1,:),lower,rtrim(.)";
/** The wildcard that covers the requested name: `*.example.com` for `www.example.com`. */
const WILDCARD = "var(txn.host),regsub(^[a-z0-9_-]+[.],*.)";

/** Matches forwarding headers with any separator, because many programs read `_` like `-`. */
const FORWARDING_HEADERS = "^(forwarded|x[^a-z0-9]forwarded[^a-z0-9].*|x[^a-z0-9]real[^a-z0-9]ip)$";
/** The headers in which CDNs name the visitor. Programs behind a CDN may trust them. */
const CDN_HEADERS = "^(cf[^a-z0-9]connecting|true[^a-z0-9]client)[^a-z0-9]ip$";
/** The entries of X-Forwarded-For that are followed through trusted proxies, counted from the right. */
const HOPS = [1, 2, 3, 4];

/** `[2001:db8::1]:51234`, which HAProxy does not read as an address. */
const IPV6_IN_BRACKETS = "^[[]([0-9A-Fa-f:.]+)[]](:[0-9]+)?$";
/** A proxy with one socket for both families names IPv4 addresses with this prefix. */
const MAPPED_IPV4 = "^::ffff:";

/**
 * The proxy's response to a CORS preflight, which never has a password. The program must not get that
 * request, because many treat OPTIONS like GET. The response lets a page send a password explicitly,
 * but no cookie or password that the browser has stored.
 */
const PREFLIGHT_ANSWER =
  "status 204 hdr access-control-allow-origin * hdr access-control-allow-methods * " +
  "hdr access-control-allow-headers *,authorization";

/** The address that Cloudflare reports as the visitor for requests from any customer's Worker. */
const CLOUDFLARE_WORKERS = "2a06:98c0:3600::103";

const DEFAULT_PAGE =
  "<!doctype html><title>Unavailable</title><h1>This site is unavailable</h1>" +
  "<p>Please try again in a few minutes.";
const RETRY_AFTER_S = 60;
/** How long browsers may cache a redirect. Without a limit, they would loop if the two names are swapped. */
const REDIRECT_CACHE_S = 300;

/** The HAProxy expression for a field of the request's route. */
export function route(name: (typeof ROUTE_FIELDS)[number]): string {
  return `var(txn.to),field(${ROUTE_FIELDS.indexOf(name) + 1},/)`;
}

function hasRule(rule: keyof typeof RULES): string {
  return `{ ${route("rules")} -m sub ${RULES[rule]} }`;
}

function isSet(variable: string): string {
  return `{ var(txn.${variable}) -m found }`;
}

function plainAnswer(status: number, text: string, condition: string, headers = ""): string {
  const content = `content-type text/plain string "${text}\\n"${headers}`;
  return `  http-request return status ${status} ${content} if ${condition}`;
}

/** Counts the request for its site, except during maintenance, whose 503s would look like failures. */
const COUNT =
  `  http-request track-sc0 var(txn.to),field(${ROUTE_FIELDS.length},/,0) table ${TRAFFIC_TABLE} ` +
  `unless ${hasRule("maintenance")}`;

export class RequestRules {
  readonly #dir: string;
  readonly #thumbprint: string;

  constructor(dir: string, thumbprint: string) {
    this.#dir = dir;
    this.#thumbprint = thumbprint;
  }

  front(scheme: "http" | "https"): readonly string[] {
    return [
      `  acl trusted src,map_ip(${this.#map("trusted")}) -m found`,
      `  tcp-request connection expect-proxy layer4 if trusted ${this.#flag("proxy-protocol")}`,
      ...this.#routeLookup(),
      ...this.#ownPaths(),
      ...this.#visitor(scheme),
      COUNT,
      ...this.#redirects(),
      `  http-request del-header ${FORWARDING_HEADERS} -m reg`,
      `  http-request del-header ${CDN_HEADERS} -m reg if ${this.#flag("behind-proxy")} !trusted`,
      "  http-request add-header X-Forwarded-For %[var(txn.client)]",
      "  http-request add-header X-Real-IP %[var(txn.client)]",
      "  http-request add-header X-Forwarded-Proto %[var(txn.scheme)]",
      "  http-request add-header X-Forwarded-Host %[req.hdr(host)]",
      ...this.#login(),
      ...compressionRules(this.#flag("no-compression"), hasRule("allowList")),
      ...PLANNED_RULES,
    ];
  }

  /** For requests that have passed the front of an old process. */
  successor(): readonly string[] {
    return [
      ...this.#routeLookup(),
      "  http-request set-var(txn.client) req.hdr(x-real-ip)",
      COUNT,
      EXEMPTION.removed,
      ...PLANNED_RULES,
    ];
  }

  back(): readonly string[] {
    const page = `${route("name")},map_str(${this.#map("pages")},${btoa(DEFAULT_PAGE)}),b64dec`;
    const unavailable =
      `status 503 content-type "text/html; charset=utf-8" lf-string "%[${page}]" ` +
      `hdr retry-after ${RETRY_AFTER_S} hdr cache-control no-store`;
    return [
      ...OWN_ANSWER.failures,
      `  http-error ${unavailable}${OWN_ANSWER.mark("503")}`,
      ...this.#routeLookup(),
      plainAnswer(404, "no service has this name", `!${isSet("to")} || ${hasRule("missing")}`),
      ...this.#allowList(),
      `  http-request return ${unavailable}${OWN_ANSWER.mark("maintenance")} if ${hasRule("maintenance")}`,
      `  http-request return ${unavailable}${OWN_ANSWER.mark("closed")} if ${hasRule("closed")}`,
      ...this.#password(),
      ...EXEMPTION.given,
    ];
  }

  #map(name: MapName): string {
    return `${this.#dir}/${MAPS[name]}`;
  }

  #flag(flag: Flag): string {
    return `{ str(${flag}),map_str(${this.#map("flags")}) -m found }`;
  }

  /** Sets `txn.to` to the request's route. A full name wins over a wildcard. */
  #routeLookup(): readonly string[] {
    const lookUp = `concat(,txn.path,/),map_beg(${this.#map("routes")})`;
    return [
      "  http-request set-var(txn.path) path",
      `  http-request set-var(txn.host) ${HOST}`,
      `  http-request set-var(txn.to) var(txn.host),${lookUp}`,
      `  http-request set-var(txn.to) ${WILDCARD},${lookUp} if !${isSet("to")}`,
    ];
  }

  /**
   * Answers two kinds of requests without a service, for every visitor and name: ACME challenges, which a
   * CDN may send to either port, and `HEALTH_PATH`, which load balancers poll. If such a poll must first
   * reach a task (`MUST_REACH`, health-path.ts), it skips the remaining rules.
   */
  #ownPaths(): readonly string[] {
    const isHealth = `{ path ${HEALTH_PATH} }`;
    const challenges = "/.well-known/acme-challenge/";
    return [
      `  http-request return status 200 content-type text/plain ` +
        `lf-string "%[path,field(4,/)].${this.#thumbprint}" ` +
        `if { path_beg ${challenges} } { path -m reg ^/[^/]+/[^/]+/[A-Za-z0-9_-]+$ }`,
      `  http-request set-log-level silent if ${isHealth}`,
      plainAnswer(503, "drained", `${isHealth} ${this.#flag("drained")}`),
      ...healthRules(this.#dir),
      `  http-request allow if ${MUST_REACH} { method GET HEAD OPTIONS } !body`,
      plainAnswer(200, "ok", isHealth),
    ];
  }

  /**
   * Sets `txn.client` and `txn.scheme`, the visitor's address and scheme. If a proxy in front has named the
   * scheme, `txn.told` has it too. The ACL `proxied` means that the request came through a trusted proxy,
   * `relayed` that the address found so far is another such proxy, and `worker` that it is a Cloudflare
   * Worker, which anybody can run.
   */
  #visitor(scheme: "http" | "https"): readonly string[] {
    const proto = "req.hdr(x-forwarded-proto,-1),lower";
    return [
      "  http-request set-var(txn.client) src",
      // With the PROXY protocol, `src` is already the visitor, so `trusted` does not match the proxy.
      `  http-request set-var(txn.proxied) bool(1) if trusted || { fc_rcvd_proxy }`,
      `  acl proxied var(txn.proxied) -m found`,
      plainAnswer(403, "forbidden", `!proxied ${this.#flag("trusted-only")}`),
      `  http-request replace-value x-forwarded-for '${IPV6_IN_BRACKETS}' '\\1' if proxied`,
      // Reads X-Forwarded-For from the right, up to the first untrusted address. The visitor wrote the rest.
      `  acl relayed var(txn.client),map_ip(${this.#map("trusted")}) -m found`,
      `  acl worker var(txn.client) -m ip ${CLOUDFLARE_WORKERS}`,
      ...HOPS.flatMap(hop => {
        const [entry, address] = ["hdr", "hdr_ip"].map(
          fetch => `req.${fetch}(x-forwarded-for,-${hop})`,
        );
        // Refuses an entry that is not an address: with an unclosed quote, a visitor could pass for the
        // proxy.
        const isInvalid = `{ ${entry} -m found } !{ ${address} -m found }`;
        return [
          plainAnswer(400, "invalid X-Forwarded-For", `proxied relayed !worker ${isInvalid}`),
          `  http-request set-var(txn.client) ${address} if proxied relayed !worker`,
        ];
      }),
      `  http-request set-var(txn.client) var(txn.client),regsub(${MAPPED_IPV4},) ` +
        `if proxied { var(txn.client) -m reg ${MAPPED_IPV4}[0-9]+[.] }`,
      // The PROXY protocol has no scheme, so derive it from the load balancer's port.
      ...(scheme === "http"
        ? [
            "  http-request set-var(txn.told) str(http) if { fc_rcvd_proxy } { dst_port 80 }",
            "  http-request set-var(txn.told) str(https) if { fc_rcvd_proxy } { dst_port 443 }",
          ]
        : []),
      `  http-request set-var(txn.told) ${proto} if proxied trusted { ${proto} -m str http https }`,
      `  http-request set-var(txn.scheme) str(${scheme})`,
      "  http-request set-var(txn.scheme) var(txn.told) if proxied",
    ];
  }

  /**
   * Redirects to HTTPS and to a route's redirect name, both in one step. The Host header is echoed only
   * for names that the proxy serves. The ACL `secure` means that the name has a certificate, and `leads`
   * that the route has a redirect name. `txn.stays` is set for a request that remains on HTTP.
   */
  #redirects(): readonly string[] {
    const secure = `map_str(${this.#map("secure")}) -m found`;
    const redirectTo = (scheme: string, condition: string): string =>
      `  http-request return status 308 hdr location ${scheme}://%[${route("redirect")}]%[pathq] ` +
      `hdr cache-control max-age=${REDIRECT_CACHE_S} if ${condition}`;
    const stays = `  http-request set-var(txn.stays) bool(1) if plain ${this.#flag("no-certificates")} !told`;
    return [
      "  acl plain var(txn.scheme) -m str http",
      "  acl told var(txn.told) -m found",
      `  acl secure var(txn.host),${secure}`,
      `  acl secure ${WILDCARD},${secure}`,
      `  acl leads ${route("redirect")} -m len gt ${NO_VALUE.length}`,
      // Stays on HTTP behind a proxy that names no scheme: it may have terminated TLS, and a redirect
      // would loop.
      `${stays} proxied`,
      `${stays} !secure`,
      redirectTo("http", `leads ${isSet("stays")}`),
      redirectTo("https", "leads"),
      "  http-request redirect code 308 location https://%[var(txn.host)]%[pathq] " +
        `if plain !${isSet("stays")} secure || plain told ${isSet("to")}`,
      plainAnswer(503, "there is no certificate for this name yet", `plain !${isSet("stays")}`),
    ];
  }

  /**
   * Refuses visitors who are not on the route's allow list. It looks up `ADDRESS/PORT/DIGITS/HEX`: the
   * route's destination, and the visitor's address in hexadecimal with its length (`hexPrefixes` in
   * maps.ts).
   */
  #allowList(): readonly string[] {
    const key = "var(txn.to),field(1,/,2),concat(/,txn.digits,/),concat(,txn.hex)";
    const isListed = `{ ${key},map_beg(${this.#map("allowed")}) -m found }`;
    return [
      `  acl listed ${route("rules")} -m sub ${RULES.allowList}`,
      "  http-request set-var(txn.hex) req.hdr_ip(x-real-ip),hex if listed",
      "  http-request set-var(txn.digits) var(txn.hex),length if listed",
      plainAnswer(403, "forbidden", `listed !${isListed}`, OWN_ANSWER.mark("address")),
    ];
  }

  /**
   * Defines the ACL `known`, which looks up the hash of the login in a map. HAProxy's own user lists
   * would run crypt(3) for each request, and need a reload.
   */
  #login(): readonly string[] {
    const hash = `${route("salt")},concat(:,txn.user),concat(:,txn.password),sha2(256),hex,lower`;
    return [
      `  acl locked ${route("rules")} -m sub ${RULES.password}`,
      "  http-request set-var(txn.user) http_auth_user if locked",
      "  http-request set-var(txn.password) http_auth_pass if locked",
      `  acl known ${hash},map_str(${this.#map("logins")}) -m found`,
    ];
  }

  #password(): readonly string[] {
    const isPreflight = "METH_OPTIONS { req.hdr(access-control-request-method) -m found }";
    const ask = ` hdr www-authenticate 'Basic realm="restricted", charset="UTF-8"'`;
    return [
      ...this.#login(),
      // A request that tried to skip the back arrives without its password, which the front has checked and
      // removed. The front sends the salt of the user list instead. Accept that if the list is still the
      // same.
      "  http-request set-var(txn.checked) fc_pp_unique_id if locked",
      `  acl known ${route("salt")},strcmp(txn.checked) eq 0`,
      `  http-request return ${PREFLIGHT_ANSWER} if locked ${isPreflight} !known`,
      plainAnswer(401, "unauthorized", "locked !known", ask + OWN_ANSWER.mark("password")),
      "  http-request del-header authorization if locked",
    ];
  }
}
