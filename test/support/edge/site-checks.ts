import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { createServer } from "node:http";
import { Agent } from "node:https";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import t from "tap";
import { encodePage, PAGE_BYTES_MAX, type SiteLogins } from "../../../src/model/state/edge.ts";
import { eventually, NO_TIMEOUT } from "../eventually.ts";
import { exactly } from "../exactly.ts";
import { browserBlocker, launchBrowser } from "../page-browser.ts";
import {
  answers,
  certificate,
  echoAt,
  ProxyRig,
  refusals,
  routeTo,
  visit,
  visitWithHeaders,
} from "./proxy-rig.ts";

/** The rules of sites. `test/integration/edge-proxy.test.ts` runs these tests in namespaces of their own. */

const [dir = ""] = process.argv.slice(2);
const [SHOP, WWW, STAGING] = ["example.com", "www.example.com", "staging.example.com"];
const PEM = certificate("shop");
/** Each character means something to HAProxy. */
const ODD = `%[src] \${HOME} "a' \\ # ; ü:,)`;
t.setTimeout(NO_TIMEOUT);

function logins(salt: string, ...lines: readonly string[]): SiteLogins {
  const hashes = lines.map(line => createHash("sha256").update(`${salt}:${line}`).digest("hex"));
  return { salt, hashes };
}

const [shop, staging, other] = await Promise.all([
  echoAt("shop", 1),
  echoAt("staging", 2),
  echoAt("other", 3),
]);
const rig = new ProxyRig(dir);
rig.setAccount("thumb");
rig.set(SHOP, PEM, shop);
await answers(`https://${SHOP}/`, "shop");
await eventually(() => rig.processes().length === 2, { what: "a master and its worker run" });
const firstProcesses = rig.processes();

t.test("a redirect keeps path and query, takes one step, and is soon forgotten", async t => {
  rig.set(WWW, PEM, { ...shop, redirect: SHOP });
  await answers(`https://${WWW}/`, 308);
  for (const scheme of ["http", "https"]) {
    t.match(await visitWithHeaders(`${scheme}://${WWW}/a%20b/?c=%25[d]&e`), {
      status: 308,
      text: `https://${SHOP}/a%20b/?c=%25[d]&e`,
      headers: { "cache-control": "max-age=300" },
    });
  }
});

t.test("a password", async t => {
  const url = `https://${STAGING}/`;
  rig.set("other.example.com", PEM, { ...other, users: logins("b", "eve:secret") });
  rig.set(STAGING, PEM, { ...staging, users: logins("a", "ann:secret", `bo:${ODD}`) });
  await answers(url, 401);
  t.match((await visitWithHeaders(url)).headers, { "www-authenticate": /^Basic realm="/ });
  for (const auth of ["ann:secret", `bo:${ODD}`]) {
    t.match(await visit(url, { auth }), { status: 200, text: /^staging (?!.*authorization)/ });
  }
  for (const auth of ["ann:wrong", "ann:", ":", "bo:secret", "eve:secret"]) {
    t.equal((await visit(url, { auth })).status, 401, JSON.stringify(auth));
  }
  t.equal((await visit(url, { headers: { Authorization: "Basic !" } })).status, 401);
  t.equal((await visit(`http://${STAGING}/`)).status, 308, "nobody is asked over HTTP");
  const [refused] = await rig.logged(STAGING, ({ status }) => status === 401);
  t.match(refused, { problem: /password/ });
  const headers = { Origin: "https://page.example.com", "Access-Control-Request-Method": "PUT" };
  t.strictSame(
    await visit(url, { method: "OPTIONS", headers }),
    { status: 204, text: "" },
    "a preflight",
  );
  t.equal((await visit(url, { method: "OPTIONS" })).status, 401);
  t.equal((await visit(url, { headers })).status, 401);
  rig.set(STAGING, PEM, { ...staging, users: logins("c", "ann:next") });
  await answers(url, 200, { auth: "ann:next" });
  t.equal((await visit(url, { auth: "ann:secret" })).status, 401);
  rig.set(STAGING, PEM, { ...staging, users: logins("c") });
  await answers(url, 503, { auth: "ann:next" });
});

t.test("a request with a password waits for its program, while the users are the same", async t => {
  const host = "late.example.com";
  rig.set(host, PEM, { ...staging, address: "127.128.0.21", users: logins("e", "ann:a") });
  await answers(`https://${host}/`, 401);
  const before = refusals();
  const waiting = visit(`https://${host}/`, { auth: "ann:a" });
  await eventually(() => refusals() >= before + 3, { what: "connections are refused" });
  await echoAt("late", 21);
  t.match(await waiting, { status: 200, text: /^late (?!.*authorization)/ });

  const retried = (salt: string): Promise<string> => {
    // A header of the PROXY protocol, up to its unique id of one byte.
    const header = "0d0a0d0a000d0a515549540a211100107f0000017f00000100010001050001";
    const request = `${salt}GET / HTTP/1.0\r\nHost: ${host}\r\n\r\n`;
    const socket = connect(`${rig.dir}/jail/retry`);
    socket.write(Buffer.concat([Buffer.from(header, "hex"), Buffer.from(request)]));
    return text(socket);
  };
  t.match(await retried("e"), /^HTTP\S+ 200/);
  t.match(await retried("f"), /^HTTP\S+ 401/, "checked against other users");
  t.match(await retried("-"), /^HTTP\S+ 401/, "not checked");
});

t.test("programs of a site without a password get the header Authorization", async t => {
  t.match((await visit(`https://${SHOP}/`, { auth: "ann:a" })).text, btoa("ann:a"));
});

t.test("a page of another origin calls with a password", { skip: browserBlocker() }, async t => {
  const [api, origin] = ["https://api.example.com/", "https://page.example.com"];
  const methods = new Set<string | undefined>();
  const server = createServer(({ method }, response) => {
    methods.add(method);
    response.setHeader("Access-Control-Allow-Origin", origin).end("api");
  });
  rig.set("page.example.com", PEM, staging);
  rig.set("api.example.com", PEM, {
    ...(await routeTo(server, 20)),
    users: logins("d", "ann:a"),
  });
  await answers(api, 401);
  const browser = await launchBrowser("MAP *.example.com 127.0.0.1");
  t.teardown(() => browser.close());
  const page = await browser.newPage({ ignoreHTTPSErrors: true });
  await page.goto(origin);
  const call = (method: string, login: string, credentials = "same-origin"): Promise<string> => {
    const headers = { Authorization: `Basic ${btoa(login)}`, "Content-Type": "application/json" };
    const options = JSON.stringify({ method, headers, credentials });
    return page.evaluate(`fetch("${api}", ${options}).then(one => one.text(), () => "refused")`);
  };
  t.equal(await call("PUT", "ann:a"), "api");
  await call("PATCH", "ann:wrong");
  await call("DELETE", "ann:a", "include");
  t.strictSame([...methods], ["PUT"], "nothing else reaches the program");
});

t.test("a browser follows the redirect and logs in", { skip: browserBlocker() }, async t => {
  rig.set(`www.${STAGING}`, PEM, { ...staging, redirect: STAGING });
  rig.set(STAGING, PEM, { ...staging, users: logins("a", "änn:pässword") });
  await answers(`https://${STAGING}/`, 200, { auth: "änn:pässword" });
  const browser = await launchBrowser("MAP *.example.com 127.0.0.1");
  t.teardown(() => browser.close());
  const open = async (password: string) => {
    const httpCredentials = { username: "änn", password };
    const page = await browser.newPage({ httpCredentials, ignoreHTTPSErrors: true });
    const response = await page.goto(`http://www.${STAGING}/cart?item=7`);
    return [response?.status(), page.url(), await page.textContent("body")];
  };
  const url = `https://${STAGING}/cart?item=7`;
  t.match(await open("pässword"), exactly([200, url, /^staging \/cart\?item=7 /]));
  t.match(await open("wrong"), exactly([401, url, /^unauthorized/]));
});

t.test("an allow-list, of both families", async t => {
  const url = `https://${STAGING}/`;
  const inside = ["127.0.2.0", "127.0.3.255", "127.9.9.9", "2001:db8:8000::1"];
  const outside = ["127.0.1.255", "127.0.4.0", "127.9.9.8", "2001:db8:7fff::1", "7f00:200::1"];
  const hasIpv6 = execFileSync("ip", ["-6", "addr"], { encoding: "utf8" }) !== "";
  const statusFrom = async (localAddress: string): Promise<number> => {
    if (!localAddress.includes(":")) return (await visit(url, { localAddress })).status;
    execFileSync("ip", ["addr", "replace", localAddress, "dev", "lo", "nodad"]);
    return (await visit(url, { localAddress, hostname: "::1" })).status;
  };
  const allow = ["127.0.2.0/23", "127.9.9.9/32", "2001:db8:8000::/33"];
  rig.set("other.example.com", PEM, { ...other, allow: ["0.0.0.0/0"] });
  rig.set(STAGING, PEM, { ...staging, allow });
  await answers(url, 403);
  for (const address of [...inside, ...outside].filter(one => hasIpv6 || !one.includes(":"))) {
    t.equal(await statusFrom(address), inside.includes(address) ? 200 : 403, address);
  }
  t.equal((await visit("https://other.example.com/")).status, 200);
  rig.set(STAGING, PEM, { ...staging, allow, users: logins("a", "ann:secret") });
  await answers(url, 401, { localAddress: "127.9.9.9" });
  t.equal((await visit(url, { auth: "ann:secret" })).status, 403, "a visitor must pass both");
});

t.test("maintenance, and its page while no task is ready", async t => {
  const url = `https://${STAGING}/`;
  const html = Buffer.alloc(PAGE_BYTES_MAX, ".");
  html.write(`<h1>Back soon</h1>\r\n\n${ODD}\n`);
  const page = encodePage(html.toString());
  const shown = html.toString().replace(/[\r\n]/g, " ");
  const retry = { "retry-after": "60", "content-type": "text/html; charset=utf-8" };
  rig.setSite({ id: STAGING, pem: PEM, routes: [staging], isInMaintenance: true });
  await answers(url, 503);
  t.match(await visitWithHeaders(url), { text: /<h1>This site is unavailable/, headers: retry });
  rig.setSite({ id: STAGING, pem: PEM, routes: [staging], isInMaintenance: true, page });
  await answers(url, "<h1>Back soon");
  t.strictSame(await visit(url), { status: 503, text: shown });
  const unready = { ...other, path: "/unready", port: 61_009 };
  rig.setSite({ id: STAGING, pem: PEM, routes: [staging, unready], page });
  await answers(url, "staging");
  const waited = await visitWithHeaders(`${url}unready`);
  t.match(waited, { status: 503, text: shown, headers: retry });
  t.match(
    await rig.logged(STAGING, ({ path }) => path === "/unready"),
    exactly([{ problem: /no task/ }]),
  );
});

t.test("a wildcard covers one level, and a full name wins", async t => {
  rig.set("api.example.com", PEM, { ...shop, path: "/v1" });
  rig.set("*.example.com", PEM, other);
  await answers("https://any.example.com/", "other");
  await answers("http://any.example.com/a", "https://any.example.com/a");
  t.match((await visit("https://api.example.com/v1")).text, /^shop/);
  t.equal((await visit("https://api.example.com/")).status, 404);
  t.equal((await visit("https://a.b.example.com/", { servername: SHOP })).status, 404);
  rig.remove("api.example.com");
  await answers("https://api.example.com/", "other");
});

t.test("requests and errors are counted for each site, and for no other name", async t => {
  const site = "count.example.com";
  rig.set(site, PEM, shop, { ...staging, path: "/a=b/c" });
  await eventually(async () => (await visit(`https://${site}/a=b/c`)).text.startsWith("staging"), {
    what: "the routes",
  });
  for (const status of [200, 404, 500, 503]) await visit(`https://${site}/status/${status}`);
  await visit("http://stranger.example.org/");
  rig.setSite({ id: `closed.${site}`, pem: PEM, routes: [shop], isInMaintenance: true });
  await answers(`https://closed.${site}/`, 503);
  const expected = [
    { site, requests: 4, errors: 2 },
    { site: `${site}/a=b/c`, requests: 1, errors: 0 },
  ];
  for (const all of [(await rig.proxy.recentTraffic()).sites, await rig.proxy.totalTraffic()]) {
    const own = all.filter(one => /^(count|closed|stranger)/.test(one.site));
    t.strictSame(
      own
        .map(({ site, requests, errors }) => ({ site, requests, errors }))
        .sort((a, b) => b.requests - a.requests),
      expected,
    );
  }
  t.strictSame(rig.processes(), firstProcesses, "no rule has needed a reload");
});

t.test("a reading up to now has a failure that has just followed another reading", async t => {
  const [site, path] = ["count.example.com", "/status/504"];
  await rig.proxy.recentTraffic({ isUpToNow: true });
  await visit(`https://${site}${path}`);
  await rig.logged(site, request => request.path === path);
  const { sites } = await rig.proxy.recentTraffic({ isUpToNow: true });
  t.match(sites.find(one => one.site === site)?.failures?.at(-1), { path });
});

t.test("a program's 503 with Retry-After is not counted, but the proxy's own is", async t => {
  const site = "planned.example.com";
  const [planned, refused] = ["/status/503/later", "/closed/"];
  rig.set(site, PEM, shop, { ...shop, path: "/closed", users: { salt: "", hashes: [] } });
  await answers(`https://${site}${planned}`, 503);
  // A GET and a POST take different ways through the proxy.
  await visit(`https://${site}${planned}`, { method: "POST" }, "a body");
  for (const path of ["/", "/status/503", "/status/500/later"])
    await visit(`https://${site}${path}`);
  const { status, headers } = await visitWithHeaders(`https://${site}${refused}`);
  t.strictSame([status, headers["retry-after"]], [503, "60"]);
  await rig.logged(site, ({ path }) => path === refused);
  const { sites } = await rig.proxy.recentTraffic({ isUpToNow: true });
  const counted = (key: string) => {
    const { requests, errors, failures } = sites.find(one => one.site === key) ?? {};
    return [requests, errors, failures?.map(({ path }) => path)];
  };
  t.strictSame(counted(site), [3, 2, ["/status/503", "/status/500/later"]]);
  t.strictSame(counted(`${site}/closed`), [1, 1, [refused]]);
});

t.test("a connection that an old process keeps gets new rules", async t => {
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  t.equal((await visit(`https://${SHOP}/`, { agent })).status, 200);
  rig.setAccount("next");
  await answers(`http://${SHOP}/.well-known/acme-challenge/abc`, "abc.next");
  rig.set(SHOP, PEM, { ...shop, users: logins("a", "ann:secret") });
  await answers(`https://${SHOP}/`, 401);
  t.equal((await visit(`https://${SHOP}/`, { agent })).status, 401);
  agent.destroy();
  await rig.proxy.clear();
  await rig.end();
});
