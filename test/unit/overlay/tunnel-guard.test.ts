import t from "tap";
import { NetworkTables } from "../../../src/dispatcher/core/network-tables.ts";
import { seenFromAfter } from "../../../src/dispatcher/core/seen-from.ts";
import type { OverlayChange, OverlayHost } from "../../../src/model/state/overlay.ts";
import type { Node, OverlayCapability } from "../../../src/model/state/rows.ts";
import { OverlayTable } from "../../../src/overlay/core/table.ts";
import { guardTableScript } from "../../../src/overlay/core/tunnel-guard.ts";
import { eventually } from "../../support/eventually.ts";
import { MemoryStore } from "../../support/memory-store.ts";
import { endOverlay, HostTables, overlayNode, SELF } from "../../support/overlay-node.ts";
import { aNode } from "../../support/rows.ts";
import { DESCRIPTION } from "../../support/sim-node.ts";

function host(id: string, index: number, more: Partial<OverlayHost>): OverlayChange {
  const item = { id, index, addr: SELF.addr, publicKey: "", ...more };
  return { action: "update", kind: "host", item };
}

function network(id: string, vni: number, ingress = false): OverlayChange {
  const flags = { internal: false, attachable: false, ingress, encrypted: false };
  const subnets = [{ subnet: "10.0.1.0/24", gateway: "10.0.1.1" }];
  const item = { id, name: id, vni, subnets, ...flags, dataPathPort: 4_789 };
  return { action: "update", kind: "network", item };
}

const OWN = host(SELF.id, 1, { sources: [] });

t.test("the rules follow the nodes and the host's own tunnels", async t => {
  const commands = new HostTables();
  const { overlay } = await overlayNode(t, { commands, wireguard: "none" });
  t.strictSame(commands.guards, [], "without tables, the rules of an earlier daemon stay");
  const after = async (changes: readonly OverlayChange[], wanted: RegExp): Promise<string> => {
    overlay.apply({ changes, isComplete: false });
    await eventually(() => wanted.test(commands.guards.at(-1) ?? ""), { what: `${wanted}` });
    return commands.guards.at(-1) ?? "";
  };
  const first = await after([OWN, network("in", 4_096, true)], /@nodes/);
  t.notMatch(first, / 4096 /, "an ingress network without ports has no tunnel here");
  const ports = [{ protocol: "tcp", published: 8_080, target: 80 }] as const;
  const item = {
    id: "in/web",
    networkId: "in",
    serviceId: "web",
    name: "web",
    vip: "",
    aliases: [],
    ports,
  };
  await after([{ action: "update", kind: "service", item }], / 4096 counter drop/);
  const joined = host("n2", 2, { addr: "192.0.2.2", sources: ["10.0.0.2"] });
  await after([joined], /\{ 10.0.0.2, 192.0.2.1, 192.0.2.2 \}/);
  await after([host("n2", 2, { addr: "192.0.2.9", sources: [] })], /\{ 192.0.2.1, 192.0.2.9 \}/);
  // A node whose sources are unknown must not be cut off.
  await after([host("old", 3, { addr: "192.0.2.3" })], /delete table ip swarmd_tunnels\n$/);
  const removed = ["old", "n2"].map(id => ({ action: "remove", kind: "host", id }) as const);
  await after(removed, /\{ 192.0.2.1 \}/);
  await overlay.clear(new AbortController().signal);
  t.match(
    commands.guards.at(-1),
    /delete table ip swarmd_tunnels\n$/,
    "a node that leaves keeps no rules",
  );
  await endOverlay(overlay);
});

t.test("a daemon that starts leaves no tunnel unprotected", async t => {
  const commands = new HostTables();
  const table = new OverlayTable();
  table.apply([OWN, network("a", 4_097), network("b", 4_098)], true);
  const { overlay } = await overlayNode(t, {
    commands,
    wireguard: "none",
    saved: table.snapshot(),
  });
  t.equal(commands.guards.length, 1);
  t.match(commands.guards[0], / 4097 .* 4098 /s);
  await endOverlay(overlay);
});

t.test("a table has only addresses of its family", async t => {
  const rules = {
    port: 4_789,
    vnis: [4_097],
    nodes: ["192.0.2.1", "fd77::1"],
    allowed: ["10.0.0.0/8", "fd00::/64"],
  };
  t.match(guardTableScript("ipv4", rules), /ip saddr 10.0.0.0\/8 accept/);
  t.notMatch(guardTableScript("ipv4", rules), /::/);
  t.notMatch(guardTableScript("ipv6", rules), /\d\.\d/);
});

function nodeWith(overlay: Partial<OverlayCapability>, more: Partial<Node> = {}): Node {
  const own = { addr: "192.0.2.1", publicKey: "", problem: "", ...overlay };
  const row = aNode({
    id: "n",
    overlayIndex: 1,
    description: { ...DESCRIPTION, overlay: own },
    ...more,
  });
  return { ...row, version: 1, createdAtMs: 0, updatedAtMs: 0 };
}

t.test("the leader names the sources of each node, if it knows them", async t => {
  const sourcesOf = (row: Node): readonly string[] | undefined => {
    const store = new MemoryStore();
    store.put({ op: "create", table: "nodes", row });
    const tables = new NetworkTables();
    tables.reset(store.view);
    const [change] = tables.hosts();
    if (change?.action !== "update" || change.kind !== "host") throw new Error("one host");
    return change.item.sources;
  };
  t.strictSame(sourcesOf(nodeWith({})), []);
  const translated = nodeWith(
    { translated: true, ownAddrs: ["10.0.0.1"] },
    { seenFrom: ["198.51.100.1"] },
  );
  t.strictSame(sourcesOf(translated), ["10.0.0.1", "198.51.100.1"]);
  t.equal(sourcesOf(nodeWith({ translated: true })), undefined, "a node of release 0.2");
});

t.test("the leader remembers a few addresses that sessions came from", async t => {
  const seenFrom = ["198.51.100.1", "198.51.100.2", "198.51.100.3"];
  const node = nodeWith({}, { seenFrom });
  const after = (ip: string, addr = "192.0.2.1"): readonly string[] =>
    seenFromAfter(node, nodeWith({ addr }).description ?? DESCRIPTION, ip);
  for (const ip of ["192.0.2.1", "127.0.0.1", "", "198.51.100.1"])
    t.strictSame(after(ip), seenFrom, ip);
  t.strictSame(after("198.51.100.4"), [...seenFrom.slice(1), "198.51.100.4"]);
  t.strictSame(after("192.0.2.7", "192.0.2.7"), [], "a node that has moved starts afresh");
});
