import t from "tap";
import type { Labels } from "../../../src/model/api/service-spec.ts";
import { readService } from "../../../src/model/service/read-service.ts";
import { readRule } from "../../../src/model/service/traefik-rule.ts";
import { exactly } from "../../support/exactly.ts";

const ON = { "traefik.enable": "true" };
const HTTP = "traefik.http.routers.shop-http";
const HTTPS = "traefik.http.routers.shop-https";
const PORT = { "traefik.http.services.shop.loadbalancer.server.port": "8080" };
const RULE = { [`${HTTPS}.rule`]: "Host(`shop.example.com`)" };

/** Returns each route as `NAME/PATH -> PROTOCOL PORT`, or with the reason why it is not served. */
function routesOf(Labels: Labels): readonly string[] {
  const { traefikRoutes } = readService({ Labels });
  return traefikRoutes.map(({ host, path, target, protocol, refusal }) =>
    refusal === "" ? `${host}${path} -> ${protocol} ${target}` : `${host}${path}: ${refusal}`,
  );
}

t.test("names, paths, ports, TLS and redirects are understood", async t => {
  // The labels of an often copied guide: its redirect is defined by the service of Traefik.
  const guide = {
    ...ON,
    ...PORT,
    ...RULE,
    "traefik.docker.network": "traefik-public",
    "traefik.constraint-label": "traefik-public",
    [`${HTTP}.rule`]: "Host(`shop.example.com`)",
    [`${HTTP}.entrypoints`]: "http",
    [`${HTTP}.middlewares`]: "https-redirect",
    [`${HTTPS}.entrypoints`]: "https",
    [`${HTTPS}.tls`]: "true",
    [`${HTTPS}.tls.certresolver`]: "le",
  };
  t.strictSame(routesOf(guide), ["shop.example.com -> http 8080"]);
  t.strictSame(
    routesOf({
      ...ON,
      "traefik.http.routers.a.rule": "Host(`A.example`) && PathPrefix(`/api/`)",
      "traefik.http.routers.a.service": "api",
      "traefik.http.routers.a.middlewares": "secure@swarm",
      "traefik.http.middlewares.secure.redirectscheme.scheme": "https",
      "traefik.http.services.api.loadbalancer.server.port": "9000",
      "traefik.http.services.api.loadbalancer.server.scheme": "h2c",
      "traefik.http.services.other.loadbalancer.server.port": "1",
    }),
    ["a.example/api -> h2c 9000"],
  );
  t.strictSame(routesOf({ ...ON, ...RULE }), ["shop.example.com -> http 80"]);
  t.strictSame(routesOf(RULE), [], "Traefik ignores it, too, in most clusters");
});

t.test("a service with something unknown is not served, because that may protect it", async t => {
  const labels = { ...ON, ...RULE, ...PORT };
  for (const [more, reason] of [
    [{ [`${HTTPS}.middlewares`]: "auth@file" }, "swarmd does not support the middleware auth@file"],
    [
      {
        [`${HTTPS}.middlewares`]: "auth",
        "traefik.http.middlewares.auth.basicauth.users": "ann:hash",
      },
      "swarmd does not support the middleware auth: replace it with the label swarmd.host.users, which " +
        "names a secret with user:password lines",
    ],
    [{ [`${HTTPS}.entrypoints`]: "internal" }, "swarmd does not support the entry point internal"],
    [
      { [`${HTTPS}.tls.options`]: "clients@file" },
      "swarmd does not support traefik.http.routers.shop-https.tls.options",
    ],
    [{ [`${HTTPS}.service`]: "api@internal" }, "its service is not in the labels"],
  ] as const) {
    t.strictSame(routesOf({ ...labels, ...more }), [`shop.example.com: ${reason}`]);
  }
  const admin = {
    "traefik.http.routers.admin.rule": "Host(`shop.example.com`) && PathPrefix(`/admin`)",
    "traefik.http.routers.admin.middlewares": "auth",
  };
  const reason = "swarmd does not support the middleware auth";
  t.strictSame(
    routesOf({ ...labels, ...admin }),
    [`shop.example.com: ${reason}`, `shop.example.com/admin: ${reason}`],
    "else the route of the whole site would open /admin",
  );
});

t.test("rules", async t => {
  const shown = (rule: string): string => {
    const targets = readRule(rule);
    if (typeof targets === "string") return targets;
    return targets.map(({ host, path }) => host + path).join(" ");
  };
  for (const [rule, answer] of [
    ["Host(`a.example`)", "a.example"],
    ["Host(`a.example`, `B.example`)", "a.example b.example"],
    ['Host("a.example") || Host(`b.example`) && PathPrefix(`/x`)', "a.example b.example/x"],
    [
      "(Host(`a.example`) || Host(`b.example`)) && (PathPrefix(`/x`) || PathPrefix(`/y`))",
      "a.example/x a.example/y b.example/x b.example/y",
    ],
    ["PathPrefix(`/x`)", "its rule has no Host"],
    ["Host(`a.example`) && !PathPrefix(`/x`)", "swarmd does not support '!' in its rule"],
    ["HostRegexp(`.+`)", "swarmd does not support HostRegexp in its rule"],
    ["Host(`a.example`) && Host(`b.example`)", "its rule asks for two names or two paths at once"],
    ["Host(`a.example`", "its rule cannot be parsed"],
    ["Host(`a b`)", "'a b' is not a valid host name"],
    ["", "it has no rule"],
    ["(".repeat(1_999), "its rule cannot be parsed"],
    ["(".repeat(9_999), "its rule is too long"],
  ] as const) {
    t.equal(shown(rule), answer, rule.slice(0, 60));
  }
});

t.test("the usual redirects between a name and its www are read", async t => {
  const leads = (regex: string, replacement: string): string => {
    const Labels = {
      ...ON,
      [`${HTTPS}.rule`]: "Host(`a.example`) || Host(`www.a.example`)",
      [`${HTTPS}.middlewares`]: "www",
      "traefik.http.middlewares.www.redirectregex.regex": regex,
      "traefik.http.middlewares.www.redirectregex.replacement": replacement.replace("@", "$"),
      "traefik.http.middlewares.www.redirectregex.permanent": "true",
    };
    const routes = readService({ Labels }).traefikRoutes;
    return routes.map(({ refusal, redirect = "-" }) => (refusal ? "refused" : redirect)).join(" ");
  };
  t.equal(leads("^https?://www\\.(.+)", "https://@{1}"), "- a.example");
  t.equal(leads("^https://www.a.example/(.*)", "https://a.example/@1"), "- a.example");
  t.equal(leads("^https?://(?:www\\.)?(.+)", "https://www.@{1}"), "www.a.example -");
  t.equal(leads("^https://a\\.example(.*)$", "https://www.a.example@{1}"), "www.a.example -");
  t.equal(leads("^https://www.a.example/(.*)", "https://b.example/@1"), "refused refused");
  t.equal(leads("^https://(.*)/old/(.*)", "https://@1/new/@2"), "refused refused");
});

t.test("an allow-list is read if it covers the whole service", async t => {
  const list = "traefik.http.middlewares.office.ipAllowList";
  const Labels = {
    ...ON,
    ...RULE,
    [`${HTTPS}.middlewares`]: "office@swarm",
    [`${list}.sourceRange`]: "10.1.0.0/16, ::1",
  };
  t.match(
    readService({ Labels }).traefikRoutes,
    exactly([{ refusal: /^$/, allow: exactly(["10.1.0.0/16", "::1/128"]) }]),
  );
  t.match(
    routesOf({ ...Labels, [`${list}.ipStrategy.depth`]: "2" }),
    exactly([/middleware office/]),
  );
  const open = { "traefik.http.routers.open.rule": "Host(`open.example.com`)" };
  t.match(
    routesOf({ ...Labels, ...open }),
    exactly([/different addresses/, /different addresses/]),
  );
});
