import t from "tap";
import { PRODUCT_VERSION } from "../../../../src/base/version.ts";
import { EdgeSites } from "../../../../src/dispatcher/core/edge-sites.ts";
import { edgeView } from "../../../../src/features/edge/core/edge-view.ts";
import { hexPrefixes, settingLines } from "../../../../src/features/edge/core/maps.ts";
import { planOrders } from "../../../../src/features/edge/core/orders.ts";
import { askTraffic, withTraffic } from "../../../../src/features/edge/core/site-traffic.ts";
import type { Labels } from "../../../../src/model/api/service-spec.ts";
import { readNodeDescription } from "../../../../src/model/node/node-report.ts";
import { withHostNamesOf } from "../../../../src/model/service/edit-spec.ts";
import { publishedBypass } from "../../../../src/model/service/host-routes.ts";
import { EDGE_ID, type EdgeSettings } from "../../../../src/model/state/edge.ts";
import { STACK_LABEL } from "../../../../src/model/state/stack-names.ts";
import { aSpec, create, never, refusal, refused } from "../../../support/control-calls.ts";
import { controlRig } from "../../../support/control-rig.ts";
import { exactly } from "../../../support/exactly.ts";
import { aNode, aService, aStatus, aTask, createService } from "../../../support/rows.ts";

const HOST = "shop.example.com";
const NAMED = { "swarmd.host": HOST };

/** A cluster with a host of this release, "new", and one of release 0.2, "old", if asked. */
async function cluster(...hosts: readonly string[]) {
  const rig = controlRig();
  const { store, client } = rig;
  await client.call("edge.on", { front: { noCertificates: true } }, never);
  for (const id of ["new", ...hosts]) {
    const version = id === "old" ? undefined : PRODUCT_VERSION;
    const description = readNodeDescription({ hostname: id, edge: "", version });
    store.put({ op: "create", table: "nodes", row: aNode({ id, description }) });
  }
  const sites = new EdgeSites(text => `<${text}>`);
  sites.reset(store.view);
  store.onCommit(commit => void sites.observe(commit, store.view));
  const endpoint = {
    spec: {},
    ports: [],
    virtualIps: [],
    edge: [{ published: 61_000, target: 80 }],
  };
  return {
    ...rig,
    serve(id: string, Labels: Labels, more = {}): void {
      const spec = { Name: id, Labels, ...more };
      store.put(...createService(aService({ id, spec, endpoint })));
      const row = aTask({ id, serviceId: id, nodeId: "new", status: aStatus("running") });
      store.put({ op: "create", table: "tasks", row });
    },
    putSecret(id: string, text: string, Labels: Labels = {}): void {
      const spec = { Name: id, Labels, Data: Buffer.from(text).toString("base64") };
      store.put({ op: "create", table: "secrets", row: { id, spec } });
    },
    sent: (node: string, id = HOST) => sites.itemsFor(store.view.table("nodes").get(node)).get(id),
    shown: (host = HOST) => edgeView(store.view, 0).sites.find(site => site.host === host),
  };
}

t.test("wrong labels are refused", async t => {
  const rig = await cluster();
  for (const [Labels, reason] of [
    [{ ...NAMED, "swarmd.host.allow": "10.0.0.0/8,office" }, /IP addresses or networks/],
    [{ ...NAMED, "swarmd.host.allow": "" }, /IP addresses or networks/],
    [{ ...NAMED, "swarmd.host.users": "ann:secret" }, /the name of a secret/],
    [{ ...NAMED, "swarmd.host.redirect": "a.example/path" }, /host names/],
    [{ ...NAMED, "swarmd.host.redirect": HOST }, /is in both/],
    [{ "swarmd.host": "*.example.com", "swarmd.host.redirect": HOST }, /needs a full name/],
    [{ "swarmd.host": "a.*.example.com" }, /host names/],
  ] as const) {
    t.match(await refused(create(rig, aSpec("web", { Labels }))), reason);
  }
});

t.test("a redirected name has an owner and a certificate, and a wildcard orders none", async t => {
  const rig = await cluster();
  await rig.client.call("edge.on", { front: { noCertificates: false } }, never);
  rig.serve("shop", { "swarmd.host": `*.${HOST},${HOST}`, "swarmd.host.redirect": `www.${HOST}` });
  t.match(rig.sent("new", `www.${HOST}`), { routes: exactly([{ path: "", redirect: HOST }]) });
  const rival = aSpec("blog", { Labels: { "swarmd.host": `www.${HOST}` } });
  t.match(await refused(create(rig, rival)), /belongs to service shop/);
  t.strictSame(planOrders(rig.store.view, 0).due, [HOST, `www.${HOST}`]);
  t.match(rig.shown(`*.${HOST}`)?.problem, `swarmd edge import '*.${HOST}'`);
  await rig.client.call("edge.on", { front: { noCertificates: true } }, never);
  t.strictSame(planOrders(rig.store.view, 0).due, []);
});

t.test("a site is closed until its secret has valid lines", async t => {
  const rig = await cluster();
  rig.serve("shop", { ...NAMED, "swarmd.host.users": "users" });
  const hashes = () => JSON.stringify(rig.sent("new")).match(/"hashes":(.*?\])/)?.[1];
  t.strictSame(
    [hashes(), rig.shown()?.problem.split(":")[0]],
    ["[]", "closed, because secret users does not exist"],
  );
  for (const [text, problem] of [
    ["ann:secret\nbo\n", /line 2 of secret users is not user:password$/],
    ["ann:$apr1$x$y\n", /line 1 of secret users has a hash/],
    ["# nobody\n", /has no line user:password$/],
  ] as const) {
    rig.putSecret("users", text);
    t.match([hashes(), rig.shown()?.problem], [/^\[\]$/, problem]);
    rig.store.put({ op: "delete", table: "secrets", id: "users" });
  }
  rig.putSecret("users", "\uFEFFann:a:b\r\n\r\n# left\nbo:c d");
  t.strictSame([hashes(), rig.shown()?.problem], ['["<<users>:ann:a:b>","<<users>:bo:c d>"]', ""]);
});

t.test("an update warns of a secret that closes the site", async t => {
  const rig = await cluster();
  const ref = await create(rig, aSpec("web"));
  rig.putSecret("users", "ann:$apr1$x$y\n");
  const { version } = await rig.client.call("service.get", { ref }, never);
  const spec = aSpec("web", { Labels: { "swarmd.host.users": "users" } });
  const rest = { fallbackName: "", registryAuth: "", registryAuthFrom: "", rollback: "" };
  t.match(await rig.client.call("service.update", { ref, version, spec, ...rest }, never), {
    warnings: exactly([/service web are closed, because line 1 of secret users has a hash/]),
  });
});

t.test("hosts that would need the PROXY protocol are named", async t => {
  const { client } = await cluster();
  const named = async (front: object) =>
    (await client.call("edge.on", { front }, never)).hostsTakenForProxies;
  t.strictSame(await named({ trusted: ["cloudflare", "10.0.0.0/24"] }), []);
  t.ok((await named({ proxyProtocol: true }))?.includes("new"));
  t.strictSame(await named({ trusted: ["10.0.0.200"] }), []);
});

t.test("a stack finds its own secret by the short name, and none of another stack", async t => {
  const rig = await cluster();
  const stack = { [STACK_LABEL]: "shop" };
  rig.putSecret("users", "ann:a");
  rig.putSecret("shop_users", "bo:b", stack);
  rig.putSecret("blog_users", "eve:e", { [STACK_LABEL]: "blog" });
  rig.serve("shop_web", { ...stack, ...NAMED, "swarmd.host.users": "users" });
  rig.serve("shop_spy", {
    ...stack,
    "swarmd.host": "spy.example",
    "swarmd.host.users": "blog_users",
  });
  t.match(rig.sent("new"), { routes: exactly([{ users: { hashes: exactly([/:bo:b>$/]) } }]) });
  t.match(rig.shown("spy.example")?.problem, /^closed/);
});

t.test("a host of release 0.2 gets no route whose rules it would ignore", async t => {
  const rig = await cluster("old");
  rig.serve("shop", NAMED);
  rig.serve("admin", { "swarmd.host": `${HOST}/admin`, "swarmd.host.allow": "192.0.2.7" });
  rig.serve("any", { "swarmd.host": "*.example.com" });
  t.match(rig.sent("new"), { routes: { length: 2 } });
  t.match(rig.sent("old"), { routes: { length: 1, 0: { path: /^$/ } } });
  t.equal(rig.sent("old", "*.example.com"), undefined);
  t.equal(rig.shown("*.example.com")?.problem, "closed on old: upgrade swarmd there");
  await rig.client.call("edge.maintenance", { name: HOST, isOn: true }, never);
  t.match(rig.sent("old"), { routes: { length: 0 } });
  await rig.client.call("edge.maintenance", { name: HOST, isOn: false }, never);
  await rig.client.call("edge.on", { front: { trusted: ["::1"], trustedOnly: true } }, never);
  t.match(rig.sent("old"), { routes: { length: 0 } });
});

t.test("ways around a rule are named", async t => {
  const rig = await cluster();
  const EndpointSpec = { Ports: [{ TargetPort: 80, PublishedPort: 8080 }] };
  rig.serve("shop", { ...NAMED, "swarmd.host.allow": "192.0.2.0/24" }, { EndpointSpec });
  rig.serve("api", { "swarmd.host": `${HOST}/api` });
  t.match(rig.shown()?.warning, /publishes port 80 .*; shop.example.com\/api .* is not protected$/);
  const local = { "swarmd.host.allow": "192.0.2.0/24", "swarmd.publish.address": "127.0.0.1" };
  t.equal(publishedBypass({ Labels: { ...NAMED, ...local }, EndpointSpec }), null);
});

t.test("a name moves between services together with its protection", async t => {
  const Labels = { ...NAMED, "swarmd.host.users": "users", "swarmd.host.allow": "::1" };
  t.strictSame(
    withHostNamesOf({ Labels: {} }, { Labels: { ...Labels, other: "" } }).Labels,
    Labels,
  );
});

t.test("the settings for a proxy in front", async t => {
  const rig = await cluster();
  const wrong = (front: object) => refusal(rig, "edge.on", { front });
  t.match(await wrong({ trusted: ["10.0.0.0/33"] }), /is not an IP address, a network/);
  t.match(await wrong({ proxyProtocol: true }), /--proxy-protocol needs .* add --trusted/);
  await rig.client.call("edge.on", { front: { trusted: ["10.1.2.3/16", "cloudflare"] } }, never);
  const { front } = await rig.client.call("edge.on", { front: { trustedOnly: true } }, never);
  t.match(front, { trusted: exactly(["10.1.0.0/16", "cloudflare"]), noCertificates: true });
  t.match(JSON.stringify(rig.sent("new", EDGE_ID)), /"10.1.0.0\/16",.*"2606:4700::\/32"/);
  t.notMatch(rig.sent("new", EDGE_ID), { isDrained: true });
  const { spec } = aNode({ id: "new" });
  const fields = { spec: { ...spec, Availability: "drain" } } as const;
  rig.store.put({ op: "patch", table: "nodes", id: "new", fields });
  t.match(rig.sent("new", EDGE_ID), { isDrained: true });
});

t.test("compression stays off until it is turned on again", async t => {
  const rig = await cluster();
  const flags = () => settingLines(rig.sent("new", EDGE_ID) as unknown as EdgeSettings).flags;
  t.strictSame(flags(), ["no-certificates 1\n"]);
  await rig.client.call("edge.on", { front: { noCompression: true } }, never);
  await rig.client.call("edge.on", { constraints: [] }, never);
  t.strictSame(flags(), ["no-certificates 1\n", "no-compression 1\n"]);
  await rig.client.call("edge.on", { front: { noCompression: false } }, never);
  t.strictSame(flags(), ["no-certificates 1\n"]);
});

t.test("maintenance keeps its page, and outlives the service", async t => {
  const rig = await cluster();
  const set = (isOn: boolean, page?: string) =>
    rig.client.call(
      "edge.maintenance",
      { name: HOST, isOn, ...(page !== undefined && { page }) },
      never,
    );
  t.match(await refused(set(true)), /no service has the host name/);
  rig.serve("shop", NAMED);
  t.match(await refused(set(true, "ü".repeat(5_000))), /10000 bytes, and the limit is 8192/);
  await set(true, "<p>\nsoon");
  t.match(rig.sent("new"), { isInMaintenance: true, page: btoa("<p> soon") });
  await set(false);
  t.strictSame(Object.keys(rig.sent("new") ?? {}), ["id", "routes", "pem", "page"]);
  rig.store.put({ op: "delete", table: "services", id: "shop" });
  await set(false, "");
  t.equal(rig.store.view.table("maintenance").size, 0);
});

t.test("the traffic of all hosts is added up, and mostly errors are a problem", async t => {
  const rig = await cluster("second", "silent", "old");
  rig.serve("shop", NAMED);
  const problem = async (requests: number, errors: number) => {
    const ask = async (id: string) => {
      if (!["new", "second", "old"].includes(id)) throw new Error("no answer");
      return { sites: [{ site: HOST, requests, errors }] };
    };
    const traffic = await askTraffic(rig.store.view, { ask }, never);
    t.hasStrict(traffic.get(HOST), { requests: 2 * requests, errors: 2 * errors });
    return edgeView(rig.store.view, 0).sites.map(site => withTraffic(site, traffic).problem)[0];
  };
  t.match(await problem(10, 9), /^90% of the responses .* 5xx: see swarmd logs shop$/);
  t.strictSame([await problem(10, 5), await problem(2, 2)], ["", ""]);
});

t.test("a network becomes prefixes of hexadecimal digits", async t => {
  t.strictSame(hexPrefixes("10.0.0.0/8"), ["8/0A"]);
  t.strictSame(hexPrefixes("0.0.0.0/0"), ["8/"]);
  t.strictSame(hexPrefixes("192.0.2.128/27"), ["8/C000028", "8/C000029"]);
  t.strictSame(hexPrefixes("fc00::/7"), ["32/FC", "32/FD"]);
  t.strictSame(hexPrefixes("::1/128"), [`32/${"1".padStart(32, "0")}`]);
});

t.test("rules in labels of Traefik count after the labels are switched on again", async t => {
  const rig = await cluster();
  const [{ id = "" } = {}] = rig.store.view.table("cluster").all();
  rig.store.put({ op: "patch", table: "cluster", id, fields: { foreignLabels: ["traefik"] } });
  rig.serve("shop", {
    "traefik.enable": "true",
    "traefik.http.routers.a.rule": `Host(\`${HOST}\`)`,
    "traefik.http.routers.a.middlewares": "office",
    "traefik.http.middlewares.office.ipallowlist.sourcerange": "192.0.2.7",
  });
  t.equal(rig.sent("new"), undefined);
  t.match(rig.shown()?.problem, /^not served: .*--foreign-labels again/);
  await rig.client.call("labels.understand", { foreign: ["traefik"] }, never);
  t.match(rig.sent("new"), { routes: exactly([{ allow: exactly(["192.0.2.7/32"]) }]) });
});

t.test("a host that loses packets keeps its visitors if the others need its data", async t => {
  const rig = await cluster("b", "c");
  rig.store.put({ op: "patch", table: "nodes", id: "new", fields: { losesPackets: true } });
  t.match(rig.sent("new", EDGE_ID), { isDrained: true });
  const row = {
    id: "v",
    name: "db",
    nodeId: "new",
    serviceName: "db",
    slot: 0,
    releasedTask: null,
  };
  rig.store.put({ op: "create", table: "volumes", row: { ...row, kind: "kept" } });
  t.notMatch(rig.sent("new", EDGE_ID), { isDrained: true });
});
