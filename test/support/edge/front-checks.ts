import { spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import type { RequestOptions } from "node:https";
import { join } from "node:path";
import t from "tap";
import { checkReachable } from "../../../src/features/edge/acme/reachability.ts";
import { HEALTH_PATH, NO_FRONT } from "../../../src/model/state/edge.ts";
import type { EdgeFront } from "../../../src/model/state/rows.ts";
import { trustedNetworks } from "../../../src/model/state/trusted-proxies.ts";
import { eventually, NO_TIMEOUT } from "../eventually.ts";
import { exactly } from "../exactly.ts";
import { answers, certificate, echoAt, ProxyRig, visit } from "./proxy-rig.ts";

/**
 * The edge behind a second HAProxy. `test/integration/edge-proxy.test.ts` runs these tests in namespaces
 * of their own, where each party has another loopback address.
 */

const [dir = ""] = process.argv.slice(2);
const [SHOP, BARE, OFFICE] = ["shop.example.com", "bare.example.com", "office.example.com"];
const [BALANCER, VISITOR, FORGED] = ["127.0.1.1", "127.0.2.2", "192.0.2.66"];
const PEM = certificate("shop");
/** The balancer's ports. */
const [PASSES_TLS, ENDS_TLS, PLAIN, ENDS_TLS_TCP] = [1_443, 2_443, 1_080, 3_443];
t.setTimeout(NO_TIMEOUT);

writeFileSync(join(dir, "balancer.pem"), PEM);
const tls = `ssl crt ${dir}/balancer.pem`;
writeFileSync(
  join(dir, "balancer.cfg"),
  `defaults
  timeout client 60s
  timeout server 60s
  timeout connect 5s
  source ${BALANCER}
listen passes-tls
  bind :${PASSES_TLS}
  server edge 127.0.0.1:443 send-proxy-v2
listen ends-tls
  mode http
  bind :${ENDS_TLS} ${tls}
  bind :${PLAIN}
  option forwardfor
  http-request set-header X-Forwarded-Proto %[ssl_fc,iif(https,http)]
  server edge 127.0.0.1:80
listen ends-tls-tcp
  bind :${ENDS_TLS_TCP} ${tls}
  tcp-request session set-dst-port int(443)
  server edge 127.0.0.1:80 send-proxy
`,
);
spawn("haproxy", ["-db", "-f", join(dir, "balancer.cfg")], { stdio: "ignore" }).unref();

const shop = await echoAt("shop", 1);
const rig = new ProxyRig(dir);
rig.setAccount("thumb");
rig.set(SHOP, PEM, shop);
rig.set(BARE, "", shop);
rig.set(OFFICE, PEM, { ...(await echoAt("office", 2)), allow: [`${BALANCER}/32`, `${FORGED}/32`] });
await answers(`https://${SHOP}/`, "shop");
await eventually(() => rig.processes().length === 2, { what: "a master and its worker run" });
const withoutProxy = rig.processes().at(-1)?.pid;
let behindProxy = rig.processes();

let changes = 0;
/** Returns when the proxy has the settings: a later change has arrived. */
async function setFront(front: Partial<EdgeFront>): Promise<void> {
  rig.setAccount("thumb", { front: { ...NO_FRONT, trusted: ["127.0.1.0/24"], ...front } });
  changes += 1;
  const name = `change${changes}.example.com`;
  rig.set(name, PEM, shop);
  const way = front.trustedOnly ? { localAddress: BALANCER } : {};
  await answers(`https://${name}/`, "shop", way);
}

const FORGERIES = {
  "X-Forwarded-For": FORGED,
  "X-Real-IP": FORGED,
  "X-Forwarded-Proto": "https",
  "CF-Connecting-IP": FORGED,
};
const forger = { localAddress: VISITOR, headers: FORGERIES };

/** The address and the scheme that the program learns, or else the status and the answer. */
async function seenAs(url: string, options: RequestOptions): Promise<string> {
  const { status, text } = await visit(url, options);
  if (status !== 200) return `${status} ${text.trim()}`;
  const headers = JSON.parse(text.slice(text.indexOf("{")));
  t.equal(headers["x-real-ip"], headers["x-forwarded-for"]);
  return `${headers["x-forwarded-for"]} ${headers["x-forwarded-proto"]}`;
}

t.test("a balancer ends TLS", async t => {
  await answers(`https://${SHOP}/`, 308, { port: ENDS_TLS });
  await setFront({});
  await eventually(
    () => {
      behindProxy = rig.processes();
      return behindProxy.length === 2 && behindProxy.every(({ pid }) => pid !== withoutProxy);
    },
    { what: "a worker with the longer time for idle connections has replaced the first" },
  );
  for (const name of [SHOP, BARE]) {
    t.equal(await seenAs(`https://${name}/x`, { ...forger, port: ENDS_TLS }), `${VISITOR} https`);
    t.equal(
      await seenAs(`http://${name}/x?y`, { ...forger, port: PLAIN }),
      `308 https://${name}/x?y`,
    );
  }
  const lines = await rig.logged(BARE, ({ status }) => status === 200);
  t.match(lines, exactly([{ client: VISITOR }]), "the log has the visitor");
});

t.test("nobody else can name an address or a scheme", async t => {
  t.equal(await seenAs(`https://${SHOP}/`, forger), `${VISITOR} https`);
  t.notMatch((await visit(`https://${SHOP}/`, forger)).text, FORGED);
  t.equal(await seenAs(`http://${SHOP}/`, forger), `308 https://${SHOP}/`);
  for (const port of [443, ENDS_TLS]) {
    t.equal((await visit(`https://${OFFICE}/`, { ...forger, port })).status, 403);
  }
});

t.test("X-Forwarded-For is read from the right, up to the first stranger", async t => {
  await setFront({ trusted: trustedNetworks(["127.0.1.0/24", "cloudflare"]) });
  const worker = "2a06:98c0:3600::103";
  for (const [list, expected] of [
    [`${FORGED}, 198.51.100.7, 173.245.48.1, 127.0.1.9`, "198.51.100.7 https"],
    [`${FORGED}, 2001:db8::7, 2606:4700::1`, "2001:db8::7 https"],
    [`${FORGED}, ${worker}`, `${worker} https`],
    [`${FORGED}, ::ffff:198.51.100.7, ::ffff:127.0.1.9`, "198.51.100.7 https"],
    [`${FORGED}, [2001:db8::7]:51234, [2606:4700::1]`, "2001:db8::7 https"],
    ["[::ffff:198.51.100.7]:51234", "198.51.100.7 https"],
    ["198.51.100.7:51234", "198.51.100.7 https"],
    ['[2001:db8::7]:1", 198.51.100.7', "400 invalid X-Forwarded-For"],
    [`${FORGED}:1", 198.51.100.7`, "400 invalid X-Forwarded-For"],
    ["127.0.1.9", "127.0.1.9 https"],
    [`"${FORGED}, 198.51.100.7`, "400 invalid X-Forwarded-For"],
    [`${FORGED} ", 198.51.100.7`, "400 invalid X-Forwarded-For"],
    [`${FORGED}, unknown`, "400 invalid X-Forwarded-For"],
  ] as const) {
    const options = { localAddress: BALANCER, headers: { "X-Forwarded-For": list } };
    t.equal(await seenAs(`https://${SHOP}/`, options), expected, list);
  }
  const mapped = { localAddress: BALANCER, headers: { "X-Forwarded-For": `::ffff:${FORGED}` } };
  t.equal((await visit(`https://${OFFICE}/`, mapped)).status, 200, "an allow-list knows it");
});

t.test("a balancer speaks the PROXY protocol", async t => {
  await setFront({ proxyProtocol: true });
  for (const port of [PASSES_TLS, ENDS_TLS_TCP, 443]) {
    t.equal(
      await seenAs(`https://${SHOP}/`, { ...forger, port }),
      `${VISITOR} https`,
      `port ${port}`,
    );
  }
  t.equal((await visit(`https://${SHOP}/`, { localAddress: BALANCER })).status, 0);
});

t.test("the leader's look at a name works where its own address is trusted", async t => {
  const front = { ...NO_FRONT, trusted: ["127.0.0.1/32"], proxyProtocol: true };
  rig.setAccount("thumb", { front });
  await answers(`http://${SHOP}/`, 0);
  const place = { addressesOf: async () => ["127.0.0.1"], httpPort: 80, httpsPort: 443 };
  t.equal(await checkReachable(SHOP, "thumb", new AbortController().signal, place), null);
});

t.test("others can be refused, except for challenges and health checks", async t => {
  await setFront({ trustedOnly: true });
  t.equal(await seenAs(`https://${SHOP}/`, { ...forger, port: ENDS_TLS }), `${VISITOR} https`);
  for (const scheme of ["http", "https"]) {
    t.equal(await seenAs(`${scheme}://${SHOP}/`, forger), "403 forbidden");
  }
  t.equal((await visit(`http://${SHOP}/.well-known/acme-challenge/a`, forger)).text, "a.thumb");
  t.strictSame(await visit(`http://192.0.2.1${HEALTH_PATH}`, forger), {
    status: 200,
    text: "ok\n",
  });
});

t.test("without certificates, only a proxy's word leads to HTTPS", async t => {
  await setFront({ noCertificates: true });
  t.equal(await seenAs(`http://${BARE}/`, forger), `${VISITOR} http`);
  t.equal(await seenAs(`http://${BARE}/`, { port: PLAIN }), `308 https://${BARE}/`);
  t.equal(await seenAs(`http://${SHOP}/`, forger), `308 https://${SHOP}/`, "an imported one");
  t.equal(await seenAs(`http://${SHOP}/`, { localAddress: BALANCER }), `${BALANCER} http`);
  t.equal((await visit("http://unknown.example.com/")).status, 404);
});

t.test("a drained host fails the health check, and serves on", async t => {
  rig.setAccount("thumb", { isDrained: true, front: { ...NO_FRONT, trusted: ["127.0.1.0/24"] } });
  await answers(`http://192.0.2.1${HEALTH_PATH}`, 503);
  t.equal((await visit(`https://${SHOP}/`)).status, 200);
  t.strictSame(rig.processes(), behindProxy, "no further setting has needed a reload");
  await rig.proxy.clear();
  await rig.end();
});
