import t from "tap";
import { randomInt, SeededRng } from "../../../../src/base/rng.ts";
import {
  CLUSTER_NAMES_MAX,
  checkHostNames,
} from "../../../../src/control/core/conflicts/host-names.ts";
import { EdgeSites, NodeSites } from "../../../../src/dispatcher/core/edge-sites.ts";
import { readNodeDescription } from "../../../../src/model/node/node-report.ts";
import type { Commit } from "../../../../src/model/state/change.ts";
import { EDGE_ID } from "../../../../src/model/state/edge.ts";
import { MemoryStore } from "../../../support/memory-store.ts";
import { aNode, aService, createService } from "../../../support/rows.ts";
import { VirtualClock } from "../../../support/virtual-clock.ts";

function newEdge(constraints: readonly string[]): MemoryStore {
  const store = new MemoryStore(new VirtualClock());
  const row = {
    id: EDGE_ID,
    authority: "https://ca.example/dir",
    authorityRootPem: "",
    email: "",
    constraints,
    accountKeyPem: "KEY",
    thumbprint: "thumb",
    accountUrl: "",
  };
  store.put({ op: "create", table: "edge", row });
  for (const [id, edge] of [
    ["w1", ""],
    ["w2", "haproxy is missing"],
    ["old", null],
  ] as const) {
    const description = readNodeDescription({ hostname: id, edge });
    store.put({ op: "create", table: "nodes", row: aNode({ id, description }) });
  }
  const spec = { Name: "shop", Labels: { "swarmd.host": "shop.example.com:8080" } };
  const endpoint = {
    spec: {},
    ports: [],
    virtualIps: [],
    edge: [{ published: 61_000, target: 8080 }],
  };
  store.put(...createService(aService({ id: "shop", spec, endpoint })));
  return store;
}

t.test("only nodes of the edge get names and keys", async t => {
  const store = newEdge(["node.hostname != w1"]);
  const sites = new EdgeSites(String);
  sites.reset(store.view);
  const idsOf = (id: string): readonly string[] => [
    ...sites.itemsFor(store.view.table("nodes").get(id)).keys(),
  ];
  t.strictSame(
    idsOf("w2"),
    [EDGE_ID, "shop.example.com"],
    "a node without HAProxy gets the sites, because it may be installed later",
  );
  t.strictSame(idsOf("w1"), [], "a node that the constraints exclude gets no site");
  t.strictSame(idsOf("old"), [], "a node whose release does not know the edge gets no site");
});

t.test("a node is sent what has changed", async t => {
  const store = newEdge([]);
  const sites = new EdgeSites(String);
  const node = new NodeSites();
  const next = (): readonly string[] =>
    node
      .incremental(sites.itemsFor(store.view.table("nodes").get("w1")))
      .map(change => `${change.action} ${change.action === "remove" ? change.id : change.item.id}`);
  sites.reset(store.view);
  t.strictSame(next(), [`update ${EDGE_ID}`, "update shop.example.com"]);
  let mayConcern: boolean | null = null;
  store.onCommit((commit: Commit) => {
    mayConcern = sites.observe(commit, store.view);
  });
  const row = {
    id: "shop.example.com",
    certificatePem: "CERT",
    keyPem: "KEY",
    expiresAtMs: 1,
    orderAtMs: 1,
    order: null,
    failures: 0,
    problem: "",
  };
  store.put({ op: "create", table: "certificates", row });
  t.equal(mayConcern, true);
  t.strictSame(next(), ["update shop.example.com"]);
  t.strictSame(next(), []);
  const fields = { problem: "limit reached", orderAtMs: 2 };
  store.put({ op: "patch", table: "certificates", id: row.id, fields });
  t.equal(mayConcern, false, "a thousand names without address do not keep the leader busy");
  store.put({ op: "delete", table: "edge", id: EDGE_ID });
  t.strictSame(next(), [`remove ${EDGE_ID}`, "remove shop.example.com"]);
});

t.test("a name that moves keeps its route until the allocator has given the new one", async t => {
  const store = newEdge([]);
  const sites = new EdgeSites(String);
  sites.reset(store.view);
  store.onCommit(commit => void sites.observe(commit, store.view));
  const site = () => sites.itemsFor(store.view.table("nodes").get("w1")).get("shop.example.com");
  const before = site();
  const spec = { Name: "green", Labels: { "swarmd.host": "shop.example.com:3000" } };
  store.put(
    { op: "patch", table: "services", id: "shop", fields: { spec: { Name: "shop" } } },
    ...createService(aService({ id: "green", spec, allocated: false })),
  );
  t.equal(site(), before);
  const edge = [{ published: 61_001, target: 3000 }];
  const fields = { allocated: true, endpoint: { spec: {}, ports: [], virtualIps: [], edge } };
  store.put({ op: "patch", table: "services", id: "green", fields });
  t.match(site(), { routes: { length: 1, 0: { port: 61_001 } } });
});

t.test("following commits gives the same sites as reading the whole state", async t => {
  const store = newEdge([]);
  const [sites, rng] = [new EdgeSites(String), new SeededRng(7)];
  const itemsOf = (from: EdgeSites) =>
    Object.fromEntries(from.itemsFor(store.view.table("nodes").get("w1")));
  const name = () => ["a.example.com", "b.example.com", "*.example.com"][randomInt(rng, 3)] ?? "";
  sites.reset(store.view);
  store.onCommit(commit => void sites.observe(commit, store.view));
  for (let round = 0; round < 200; round += 1) {
    const [id, host] = [`s${randomInt(rng, 4)}`, name()];
    const spec = { Name: id, Labels: { "swarmd.host": `${name()},${name()}/${id}` } };
    const endpoint = {
      spec: {},
      ports: [],
      virtualIps: [],
      edge: [{ published: 61_001 + round, target: 80 }],
    };
    const fields = { spec, pendingDelete: randomInt(rng, 4) === 0 };
    if (store.view.table("services").get(id))
      store.put({ op: "patch", table: "services", id, fields });
    else store.put(...createService(aService({ id, spec, endpoint })));
    const row = {
      id: host,
      certificatePem: `${round}`,
      keyPem: "KEY",
      expiresAtMs: round,
      imported: true,
    };
    if (store.view.table("certificates").get(host))
      store.put({ op: "delete", table: "certificates", id: host });
    else store.put({ op: "create", table: "certificates", row: row as never });
    const fresh = new EdgeSites(String);
    fresh.reset(store.view);
    t.strictSame(itemsOf(sites), itemsOf(fresh));
  }
});

t.test("beyond the limit of host names, only additions are refused", async t => {
  const store = newEdge([]);
  const specOf = (Name: string, length: number) => {
    return {
      Name,
      Labels: { "swarmd.host": Array.from({ length }, (_, i) => `${Name}-${i}.test`).join() },
    };
  };
  const add = (id: string) => store.put(...createService(aService({ id, spec: specOf(id, 50) })));
  const check = (id: string, names: number) => () =>
    checkHostNames(
      store.view,
      { id, spec: specOf("other", names) },
      store.view.table("services").get(id)?.spec,
    );
  for (let i = 1; i < CLUSTER_NAMES_MAX / 50; i += 1) add(`s${i}`);
  t.doesNotThrow(check("new", 49));
  t.throws(check("new", 50), /at most 10000 host names, and this one would have 10001/);
  add("s0");
  t.doesNotThrow(check("s0", 50));
  t.throws(check("s0", 51), /at most 10000/);
});
