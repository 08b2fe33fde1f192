import * as fc from "fast-check";
import t from "tap";
import type {
  OverlayChange,
  OverlayEndpoint,
  OverlayHost,
} from "../../../src/model/state/overlay.ts";
import {
  encodeAnswer,
  encodeName,
  parseQuery,
  RCODE,
  reverseAddress,
  TYPE,
} from "../../../src/overlay/core/dns-message.ts";
import { meshMtu } from "../../../src/overlay/core/mesh.ts";
import {
  containerMac,
  halvesOf,
  hostGateway,
  hostMac,
  hostMark,
  hostOfGateway,
  hostRoutingTable,
  indexOfMac,
  meshAddr,
} from "../../../src/overlay/core/names.ts";
import { NetworkNames, resolve } from "../../../src/overlay/core/names-index.ts";
import { hostTableScript } from "../../../src/overlay/core/nft.ts";
import { ipv6Problem, type PlanFacts, planNetwork } from "../../../src/overlay/core/plan.ts";
import { diffNetwork, nothingYet, type Programmed } from "../../../src/overlay/core/program.ts";
import { nextSlots } from "../../../src/overlay/core/slots.ts";
import { OverlayTable } from "../../../src/overlay/core/table.ts";
import { exactly } from "../../support/exactly.ts";
import { FakeKernel } from "../../support/fake-kernel.ts";
import { assertProperty } from "../../support/properties.ts";

const SELF = "n1";
const FACTS: PlanFacts = {
  nodeId: SELF,
  joined: new Map(),
  used: new Set(),
  ipv6: true,
  publishes: true,
  resolved: new Map(),
  underlay: { mtu: 1_500, hasAddr: true },
  mesh: null,
};

const SUBNET = { subnet: "10.0.1.0/24", gateway: "10.0.1.1" };
const SUBNET6 = { subnet: "fd00:1::/64", gateway: "fd00:1::1" };

function network(id: string, ingress = false, subnets = [SUBNET]): OverlayChange {
  const flags = { internal: false, attachable: false, ingress, encrypted: false };
  const item = { id, name: id, vni: 4_097, subnets, ...flags, dataPathPort: 4_789 };
  return { action: "update", kind: "network", item };
}

function host(id: string, index: number, addr: string): OverlayChange {
  const item: OverlayHost = { id, index, addr, publicKey: "", ipv6: true };
  return { action: "update", kind: "host", item };
}

function endpoint(
  networkId: string,
  taskId: string,
  fields: Partial<OverlayEndpoint> = {},
): OverlayChange {
  const item: OverlayEndpoint = {
    id: `${networkId}/${taskId}`,
    networkId,
    taskId,
    serviceId: "s1",
    name: `web.1.${taskId}`,
    nodeId: "n2",
    addr: "10.0.1.9",
    serving: true,
    ...fields,
  };
  return { action: "update", kind: "endpoint", item };
}

function service(
  networkId: string,
  serviceId: string,
  vip: string,
  ports: readonly { protocol: "tcp" | "udp" | "sctp"; published: number; target: number }[] = [],
  vip6 = "",
): OverlayChange {
  const id = `${networkId}/${serviceId}`;
  const own = { vip, ...(vip6 !== "" && { vip6 }) };
  const item = { id, networkId, serviceId, name: "web", aliases: ["front"], ...own, ports };
  return { action: "update", kind: "service", item };
}

/** The service is being removed. */
function formerService(
  networkId: string,
  serviceId: string,
  formerNames: readonly string[],
): OverlayChange {
  const id = `${networkId}/${serviceId}`;
  const none = { name: "", aliases: [], vip: "", ports: [] };
  return {
    action: "update",
    kind: "service",
    item: { id, networkId, serviceId, formerNames, ...none },
  };
}

t.test("names and numbers of hosts are unambiguous", async t => {
  await assertProperty(
    fc.property(fc.integer({ min: 1, max: 16_383 }), index => {
      t.equal(indexOfMac(hostMac(index)), index);
      t.equal(hostOfGateway(hostGateway(index)), index);
      t.equal(hostOfGateway(hostGateway(index, "ipv6")), index);
      t.ok(hostMark(index) > 0xffff, "a host's mark differs from the numbers of all slots");
      t.ok(
        hostRoutingTable(index) < 32_766,
        "the rule comes before that of the main routing table",
      );
    }),
    { numRuns: 50 },
  );
  t.equal(hostMac(300), "02:53:00:00:01:2c");
  t.equal(hostGateway(1), "169.254.64.1");
  t.equal(
    hostOfGateway("169.254.254.1"),
    null,
    "the address of the uplink belongs to no other host",
  );
  t.equal(containerMac("10.0.3.11"), "02:42:0a:00:03:0b");
  t.strictSame(halvesOf("fd00:1::/64"), ["fd00:1::/65", "fd00:1:0:0:8000::/65"]);
});

t.test(
  "slots contain exactly the wanted backends, and remaining ones keep their slots",
  async t => {
    t.strictSame(nextSlots(["a", "b", "c"], ["a", "c"]), ["a", "c"]);
    t.strictSame(
      nextSlots(["a", "b", "c"], ["b", "c"]),
      ["c", "b"],
      "the last backend takes the slot that is free",
    );
    t.strictSame(
      nextSlots(["a", "b"], ["b", "d"]),
      ["d", "b"],
      "a new backend takes the slot that is free",
    );
    const names = fc.uniqueArray(fc.constantFrom(..."abcdefgh".split("")));
    await assertProperty(
      fc.property(names, names, (current, wanted) => {
        const next = nextSlots(current, wanted);
        t.strictSame([...next].sort(), [...wanted].sort());
        const changed = next.filter((one, i) => one !== current[i]).length;
        const gone = current.filter(one => !wanted.includes(one)).length;
        const fresh = wanted.filter(one => !current.includes(one)).length;
        t.ok(
          changed <= Math.max(gone, fresh),
          "no more backends than necessary change their slots",
        );
      }),
    );
  },
);

t.test("an address that two tasks have for a moment is used once", async t => {
  const table = new OverlayTable();
  const own = host(SELF, 1, "192.0.2.1");
  const twice = ["t1", "t2"].map(taskId => endpoint("net", taskId));
  table.apply([own, network("net"), service("net", "s1", "10.0.1.202"), ...twice], true);
  t.strictSame(planNetwork(table, "net", FACTS)?.vips, new Map([["10.0.1.202", ["10.0.1.9"]]]));
});

/** A change of the tables, as from managers. */
const addr = fc.integer({ min: 2, max: 9 }).map(n => `10.0.1.${n}`);
const inIpv6 = (address: string): string => `fd00:1::${address.split(".")[3]}`;
const task = fc.constantFrom("t1", "t2", "t3", "t4", "t5");
const node = fc.constantFrom("n1", "n2", "n3");
const svc = fc.constantFrom("s1", "s2");
const changes = (ingress: boolean): fc.Arbitrary<OverlayChange> =>
  fc.oneof(
    fc
      .tuple(task, addr, node, svc, fc.boolean())
      .map(([taskId, address, nodeId, serviceId, serving]) =>
        endpoint("net", taskId, {
          addr: address,
          addr6: inIpv6(address),
          nodeId,
          serviceId,
          serving,
        }),
      ),
    task.map(id => ({ action: "remove", kind: "endpoint", id: `net/${id}` }) as const),
    fc.tuple(svc, fc.integer({ min: 8_080, max: 8_081 })).map(([id, published]) =>
      service(
        "net",
        id,
        ingress ? "" : `10.0.1.20${id.slice(1)}`,
        [
          { protocol: "tcp", published: ingress ? published : 0, target: 80 },
          { protocol: "udp", published: ingress ? published : 0, target: 53 },
        ],
        ingress ? "" : `fd00:1::20${id.slice(1)}`,
      ),
    ),
    svc.map(id => ({ action: "remove", kind: "service", id: `net/${id}` }) as const),
    fc
      .tuple(fc.constantFrom("n2", "n3"), fc.integer({ min: 2, max: 4 }), fc.boolean())
      .map(([id, index, moved]) => host(id, index, moved ? "10.77.0.99" : `10.77.0.${index}`)),
    fc.constantFrom("n2", "n3").map(id => ({ action: "remove", kind: "host", id }) as const),
  );

function observed(kernel: FakeKernel): object {
  return {
    routes: [...kernel.routes].sort(),
    neighbours: [...kernel.neighbours].sort(),
    fdb: [...kernel.fdb].sort(),
    addrs: [...kernel.addrs].sort(),
    rules: [...kernel.rules].sort(),
    balance: [...kernel.balance()].sort(),
    others: ["self", "hosts", "zones", "target"].map(name => [
      [...kernel.map(name)].sort(),
      [...kernel.map(name, "ip6")].sort(),
    ]),
  };
}

for (const [ingress, dual] of [false, true].flatMap(a => [false, true].map(b => [a, b] as const))) {
  const which = `ingress: ${ingress}, IPv6: ${dual}`;
  t.test(`after any history, the result follows from the last tables alone (${which})`, async t => {
    const joins = fc.uniqueArray(addr, { maxLength: 3 });
    await assertProperty(
      fc.property(
        fc.array(fc.tuple(fc.array(changes(ingress), { maxLength: 4 }), joins, fc.boolean()), {
          maxLength: 12,
        }),
        history => {
          const table = new OverlayTable();
          const subnets = dual ? [SUBNET, SUBNET6] : [SUBNET];
          table.apply([host(SELF, 1, "10.77.0.1"), network("net", ingress, subnets)], true);
          const kernel = new FakeKernel();
          let programmed: Programmed | null = null;
          let facts = { ...FACTS, used: new Set(["net"]) };
          for (const [batch, joined, lost] of history) {
            table.apply(batch, false);
            const own = new Set([...joined, ...joined.map(inIpv6)]);
            facts = { ...facts, joined: new Map([["net", own]]) };
            const plan = planNetwork(table, "net", facts);
            if (plan === null) throw new Error("there is a plan");
            // After a restart, the rules are unknown and are loaded completely.
            const reload = lost || programmed === null;
            const step = diffNetwork(programmed ?? nothingYet(plan.tunnel), plan, reload);
            kernel.apply(step.batch);
            programmed = step.next;
          }
          const plan = planNetwork(table, "net", facts);
          if (plan === null) throw new Error("there is a plan");
          const scratch = new FakeKernel();
          scratch.apply(diffNetwork(nothingYet(plan.tunnel), plan, true).batch);
          t.strictSame(observed(kernel), observed(scratch));
          const again = diffNetwork(programmed ?? nothingYet(plan.tunnel), plan, false);
          if (programmed !== null)
            t.match(again.batch, { nft: "", ipAdd: exactly([]), ipDelete: exactly([]) });
        },
      ),
      { numRuns: 100 },
    );
  });
}

t.test("a complete set replaces everything", async t => {
  await assertProperty(
    fc.property(fc.array(changes(false)), fc.array(changes(false)), (before, complete) => {
      const base = [host(SELF, 1, "10.77.0.1"), network("net")];
      const old = new OverlayTable();
      old.apply([...base, ...before], true);
      old.apply([...base, ...complete], true);
      const fresh = new OverlayTable();
      fresh.apply([...base, ...complete], true);
      t.strictSame(old.snapshot(), fresh.snapshot());
      const restored = new OverlayTable();
      restored.restore(fresh.snapshot());
      t.strictSame(
        restored.snapshot(),
        fresh.snapshot(),
        "tables read from the disk are equal to the saved ones",
      );
    }),
  );
});

t.test("the plan of a network", async t => {
  const table = new OverlayTable();
  t.equal(planNetwork(table, "net", FACTS), null, "an unknown network has no plan");
  table.apply([network("net")], true);
  t.equal(planNetwork(table, "net", FACTS), null, "a host without an index has no plan");
  table.apply(
    [
      host(SELF, 1, "10.77.0.1"),
      host("n2", 2, "10.77.0.2"),
      service("net", "s1", "10.0.1.2"),
      endpoint("net", "t1", { addr: "10.0.1.5" }),
      endpoint("net", "t2", { addr: "10.0.1.6", serving: false }),
      endpoint("net", "t3", { addr: "10.0.1.7", nodeId: SELF }),
    ],
    false,
  );
  const plan = planNetwork(table, "net", FACTS);
  t.match(plan?.tunnel, { vni: 4_097, index: 1, localAddr: "10.77.0.1", port: 4_789, mtu: 1_450 });
  t.strictSame(
    plan?.routes,
    new Map([
      ["10.0.1.5", 2],
      ["10.0.1.6", 2],
    ]),
    "the network has a route to a task that starts",
  );
  t.strictSame(
    plan?.vips,
    new Map([["10.0.1.2", ["10.0.1.5", "10.0.1.7"]]]),
    "the virtual address does not lead to a task that starts",
  );
  t.strictSame(plan?.peers, new Map([[2, "10.77.0.2"]]));
});

t.test("a network's own MTU applies if packets between the hosts have room for it", async t => {
  const plain = network("net");
  if (plain.action !== "update" || plain.kind !== "network") throw new Error("it is one");
  const mtuOf = (mtu: number, addr = "10.77.0.1"): number | undefined => {
    const table = new OverlayTable();
    table.apply([host(SELF, 1, addr), { ...plain, item: { ...plain.item, mtu } }], true);
    return planNetwork(table, "net", FACTS)?.tunnel.mtu;
  };
  t.equal(mtuOf(1_200), 1_200);
  t.equal(mtuOf(1_450), 1_450);
  t.equal(mtuOf(9_000), 1_450);
  t.equal(
    mtuOf(1_450, "fd00::1"),
    1_430,
    "a tunnel between IPv6 addresses leaves less room for packets",
  );
});

t.test("the ingress network is here only for published ports or containers", async t => {
  const table = new OverlayTable();
  table.apply([host(SELF, 1, "10.77.0.1"), network("net", true)], true);
  t.equal(planNetwork(table, "net", FACTS), null);
  t.ok(planNetwork(table, "net", { ...FACTS, used: new Set(["net"]) }));
  const ports = [{ protocol: "tcp", published: 8_080, target: 80 }] as const;
  table.apply([service("net", "s1", "", ports), endpoint("net", "t1")], false);
  t.equal(
    planNetwork(table, "net", { ...FACTS, publishes: false }),
    null,
    "a host that cannot publish ports has no plan for them",
  );
  t.strictSame(
    planNetwork(table, "net", FACTS)?.ports,
    new Map([["tcp . 8080", { target: 80, backends: ["10.0.1.9"], at: [] }]]),
  );
});

t.test("local tasks of a fork may open only the allowed connections", async t => {
  const table = new OverlayTable();
  const here = { nodeId: FACTS.nodeId };
  const allowed = [
    { host: "192.0.2.7", port: 25 },
    { host: "api.test", port: 443 },
    { host: "unasked.test", port: 443 },
  ];
  table.apply(
    [
      host(FACTS.nodeId, 1, "10.77.0.1"),
      network("in", true, [SUBNET, SUBNET6]),
      endpoint("in", "fork", { ...here, addr: "10.0.1.3", addr6: "fd00:1::3", allowed }),
      endpoint("in", "other", { ...here, addr: "10.0.1.4", isInternal: true }),
      endpoint("in", "remote", { addr: "10.0.1.5", allowed }),
    ],
    true,
  );
  const resolved = new Map([["api.test", ["192.0.2.8", "2001:db8::8"]]]);
  const plan = planNetwork(table, "in", { ...FACTS, used: new Set(["in"]), resolved });
  if (plan === null) throw new Error("the network has no plan");
  const { batch, next } = diffNetwork(nothingYet(plan.tunnel), plan, true);
  t.strictSame(batch.nft.match(/^add element .* allowed .*/gm), [
    "add element ip swin allowed { 10.0.1.3 . 192.0.2.7 . 25, 10.0.1.3 . 192.0.2.8 . 443 }",
    "add element ip6 swin allowed { fd00:1::3 . 2001:db8::8 . 443 }",
  ]);
  const later = diffNetwork(next, { ...plan, allowed: new Set() }, false).batch.nft;
  t.match(later, "delete element ip6 swin allowed { fd00:1::3 . 2001:db8::8 . 443 }");
});

t.test("published ports of all protocols", async t => {
  const table = new OverlayTable();
  const ports = [
    { protocol: "tcp", published: 80, target: 8_080 },
    { protocol: "udp", published: 53, target: 5_353 },
    { protocol: "sctp", published: 9_000, target: 9_001 },
  ] as const;
  const backend = endpoint("in", "t1", { addr: "10.0.1.5" });
  const hosts = [host(SELF, 1, "10.77.0.1"), host("n2", 2, "10.77.0.2")];
  table.apply([...hosts, network("in", true), service("in", "s1", "", ports), backend], true);
  const plan = planNetwork(table, "in", FACTS);
  if (plan === null) throw new Error("it has a plan");
  const { batch } = diffNetwork(nothingYet(plan.tunnel), plan, false);
  t.strictSame(batch.nft.split("\n"), [
    "add chain ip swin n1",
    "flush chain ip swin n1",
    "add rule ip swin n1 meta mark set numgen random mod 1 " +
      "meta l4proto { tcp, udp, sctp } " +
      "dnat to ip protocol . th dport . meta mark map @be : ip protocol . th dport map @target",
    "add element ip swin hosts { 02:53:00:00:00:02 : 0x10002 }",
    "add element ip swin zones { 02:53:00:00:00:02 : 2 }",
    "add element ip swin target { tcp . 80 : 8080, udp . 53 : 5353, sctp . 9000 : 9001 }",
    "add element ip swin svc { tcp . 80 : jump n1, udp . 53 : jump n1, sctp . 9000 : jump n1 }",
    "add element ip swin be { tcp . 80 . 0 : 10.0.1.5, udp . 53 . 0 : 10.0.1.5, " +
      "sctp . 9000 . 0 : 10.0.1.5 }",
    "",
  ]);
});

t.test("UDP flows are searched after a change that takes a backend from them", async t => {
  const table = new OverlayTable();
  const publish = (target: number): OverlayChange =>
    service("net", "s1", "", [
      { protocol: "tcp", published: 80, target: 80 },
      { protocol: "udp", published: 53, target },
    ]);
  const backend = (taskId: string, serving = true): OverlayChange =>
    endpoint("net", taskId, { addr: `10.0.1.${taskId}`, serving });
  table.apply([host(SELF, 1, "10.77.0.1"), network("net", true), publish(53), backend("5")], true);
  let now: Programmed | null = null;
  const strands = (...changes: readonly OverlayChange[]): boolean => {
    table.apply(changes, false);
    const plan = planNetwork(table, "net", { ...FACTS, used: new Set(["net"]) });
    if (plan === null) throw new Error("there is a plan");
    const { next, strandsFlows } = diffNetwork(now ?? nothingYet(plan.tunnel), plan, now === null);
    now = next;
    return strandsFlows;
  };
  t.equal(strands(), true, "old connections are removed after a restart of the daemon");
  t.equal(strands(backend("6")), false, "a new backend ends no connection");
  t.equal(strands(publish(5_353)), true, "another port of the tasks ends connections");
  t.equal(strands(backend("6", false)), true, "a removed backend ends connections");
  t.equal(strands(service("net", "s1", "", [])), true, "an unpublished port ends connections");
  const tcp = [{ protocol: "tcp", published: 80, target: 80 }] as const;
  t.equal(strands(service("net", "s1", "", tcp)), false);
  t.equal(
    strands(backend("5", false)),
    false,
    "a removed backend ends no TCP connection, because the client notices it",
  );
});

t.test("the host's rules", async t => {
  const off = hostTableScript({
    addr: null,
    subnets: [],
    ipv6: false,
    ports: [],
    guardedPort: 0,
  });
  t.notMatch(off, /chain/);
  const rules = {
    addr: "10.77.0.1",
    subnets: ["10.0.0.0/24"],
    ipv6: false,
    ports: [{ key: "tcp . 80", at: [] }],
    guardedPort: 4_790,
  };
  const on = hostTableScript(rules);
  t.notMatch(on, /ip6/);
  t.match(on, /elements = \{ tcp \. 80 \}/);
  t.match(on, /snat to 10\.77\.0\.1/);
  t.match(
    on,
    /ip saddr 10\.0\.0\.0\/24 snat to 169\.254\.254\.1/,
    "a client with an address of tasks gets another one",
  );
  const amongTasks = hostTableScript({ ...rules, addr: "10.0.0.3" });
  t.notMatch(
    amongTasks,
    /snat to 10\./,
    "the host's own address is not used if it could be a task's",
  );
  t.notMatch(
    hostTableScript({ ...rules, addr: "fd77::1" }),
    /fd77/,
    "the kernel would refuse all rules if one of IPv4 had the address of a host with IPv6 only",
  );
  t.match(on, /udp dport 4790 oifname != "swg\*" counter drop/);
  t.match(
    on,
    /iifname != "lo" ip daddr 127\.0\.0\.0\/8 accept\n.*dport/,
    "only the host itself may reach its loopback addresses",
  );
  t.match(on, /oifname "swin0" ct direction original ct status & dnat == 0 reject with icmp type/);
  const both = hostTableScript({ ...rules, ipv6: true });
  t.ok(both.startsWith(on), "the rules of IPv6 follow those of IPv4");
  t.match(both, /ip6 saddr ::1 snat to fd53:7761:726d::1/);
  t.match(both, /ct status & dnat == 0 reject with icmpv6 type admin-prohibited/);
  const at = ["10.77.0.0/24", "127.0.0.1", "::1"];
  const placed = hostTableScript({ ...rules, ipv6: true, ports: [{ key: "tcp . 443", at }] });
  t.match(
    placed,
    /pub_at .*ipv4_addr; flags interval; elements = \{ tcp \. 443 \. 10\.77\.0\.0\/24, /,
  );
  t.match(placed, /pub_at .*ipv6_addr; flags interval; elements = \{ tcp \. 443 \. ::1 \}/);
  t.notMatch(
    placed,
    /elements = \{ tcp \. 443 \}/,
    "a port that is limited to addresses does not answer everywhere",
  );
  t.match(placed, /th dport \. ip daddr @pub_at dnat to 169\.254\.254\.2/);
  t.notMatch(placed, /meta l4proto [^\n]*@pub_at/, "Linux 7 refuses this with a set of ranges");
});

function query(name: string, type: number, extra: readonly number[] = []): Uint8Array {
  const header = [0x12, 0x34, 0x01, 0x00, 0, 1, 0, 0, 0, 0, 0, extra.length > 0 ? 1 : 0];
  return Uint8Array.from([...header, ...encodeName(name), 0, type, 0, 1, ...extra]);
}

t.test("DNS messages", async t => {
  const parsed = parseQuery(query("Web", TYPE.a));
  t.match(parsed, { id: 0x1234, name: "web", type: TYPE.a, maxUdpBytes: 512 });
  if (parsed === null) throw new Error("it is a query");
  const records = [{ type: TYPE.a, addr: "10.0.1.2" }] as const;
  const answer = encodeAnswer(parsed, { rcode: RCODE.ok, ttlS: 1, records });
  t.equal(
    Buffer.from(answer).toString("hex"),
    "123485800001000100000000" +
      "0357656200" +
      "00010001" +
      "c00c00010001000000010004" +
      "0a000102",
    "the answer repeats the question",
  );
  const many = Array.from({ length: 60 }, (_, i) => ({ type: TYPE.a, addr: `10.0.1.${i}` }));
  const cut = encodeAnswer(parsed, { rcode: RCODE.ok, ttlS: 1, records: many }, 512);
  t.equal(cut[2], 0x87, "an answer that is too long is marked as truncated, so clients ask by TCP");
  t.ok(cut.length <= 512);
  t.equal(cut[7], 30, "a truncated answer has as many addresses as fit");
  const next = { ...parsed, id: parsed.id + 1 };
  t.strictNotSame(
    encodeAnswer(next, { rcode: 0, ttlS: 1, records: many }, 512).slice(12),
    cut.slice(12),
  );
  const edns = parseQuery(query("web", TYPE.a, [0, 0, 41, 0x10, 0, 0, 0, 0, 0, 0, 0]));
  t.equal(edns?.maxUdpBytes, 1_232);
  t.equal(parseQuery(answer), null, "an answer is not taken for a question");
  t.equal(reverseAddress("5.1.0.10.in-addr.arpa"), "10.0.1.5");
  await assertProperty(
    fc.property(fc.uint8Array({ maxLength: 64 }), bytes => {
      const result = parseQuery(bytes);
      if (result !== null) encodeAnswer(result, { rcode: 0, ttlS: 0, records: [] });
    }),
  );
});

t.test("names of a network", async t => {
  const table = new OverlayTable();
  table.apply(
    [
      network("net"),
      service("net", "s1", "10.0.1.2"),
      endpoint("net", "t1", { addr: "10.0.1.5", hostname: "Front" }),
      endpoint("net", "t2", { addr: "10.0.1.6", serving: false, hostname: "db2" }),
    ],
    true,
  );
  const rows = table.network("net");
  if (rows === undefined) throw new Error("it is there");
  const names = [new NetworkNames(rows)];
  const ask = (name: string, type: number = TYPE.a): string[] | null => {
    const answer = resolve(names, { name, type });
    if (answer === null) return null;
    return answer.records.map(record => ("addr" in record ? record.addr : record.name));
  };
  t.strictSame(ask("web"), ["10.0.1.2"]);
  t.strictSame(ask("front"), ["10.0.1.2"], "an alias has priority over a host name");
  t.strictSame(ask("db2"), ["10.0.1.6"], "a host name leads to its task");
  t.strictSame(ask("web.net"), ["10.0.1.2"], "a name can end with the name of its network");
  t.strictSame(ask("tasks.web"), ["10.0.1.5"], "`tasks.` lists only tasks that take connections");
  t.strictSame(ask("web.1.t2"), ["10.0.1.6"], "the name of a container leads to its task");
  t.strictSame(
    ask("web", TYPE.aaaa),
    [],
    "a known name without an IPv6 address has an empty answer",
  );
  t.strictSame(ask("2.1.0.10.in-addr.arpa", TYPE.ptr), ["web.net"]);
  t.strictSame(ask("5.1.0.10.in-addr.arpa", TYPE.ptr), ["web.1.t1.net"]);
  t.equal(ask("elsewhere"), null);
  table.apply([service("net", "s1", "")], false);
  t.strictSame(
    new NetworkNames(rows).lookUp("web", null)?.addrs,
    ["10.0.1.5"],
    "a service without a virtual address leads to its tasks",
  );
});

t.test("standalone containers of other hosts have names, below all others", async t => {
  const standalone = (
    id: string,
    addr: string,
    nodeId: string,
    aliases: string[],
    serving = true,
  ) => endpoint("net", id, { serviceId: "", name: "", addr, nodeId, aliases, serving });
  const table = new OverlayTable();
  const items = [
    standalone("l1", "10.0.1.5", "n2", ["Tool", "web", "cache"]),
    standalone("l2", "10.0.1.6", "n1", ["cache"]),
    standalone("l3", "10.0.1.7", "down", ["tool"], false),
  ];
  table.apply([network("net"), service("net", "s1", "10.0.1.2"), ...items], true);
  const rows = table.network("net");
  const ask = (name: string, from: string) =>
    rows && new NetworkNames(rows, from).lookUp(name, null)?.addrs;
  t.strictSame(ask("tool", "n1"), ["10.0.1.5"]);
  t.strictSame(ask("web", "n1"), ["10.0.1.2"]);
  t.equal(ask("cache", "n1"), undefined, "the host's own Engine answers");
  t.strictSame(ask("cache", "n3"), ["10.0.1.5", "10.0.1.6"]);
});

t.test("a name means the asker's own stack first, then a service, then an alias", async t => {
  const named = (
    networkId: string,
    name: string,
    vip: string,
    aliases: readonly string[],
    stack?: string,
  ): OverlayChange => {
    const ids = { id: `${networkId}/${name}`, networkId, serviceId: name };
    const item = { ...ids, name, aliases, vip, ports: [], ...(stack !== undefined && { stack }) };
    return { action: "update", kind: "service", item };
  };
  const table = new OverlayTable();
  table.apply(
    [
      network("edge"),
      network("own"),
      named("edge", "my_blog_db", "10.0.1.2", ["db", "api", "cache"], "my_blog"),
      named("edge", "api", "10.0.1.3", []),
      named("edge", "db", "10.0.1.4", []),
      named("edge", "my_shop_web", "10.0.1.5", ["web"], "my_shop"),
      named("edge", "wiki_web", "10.0.1.6", ["web"]),
      endpoint("edge", "t1", { serviceId: "my_shop_web", addr: "10.0.1.9", hostname: "mail" }),
      endpoint("edge", "t2", { serviceId: "wiki_web", addr: "10.0.1.10" }),
      named("own", "my_shop_db", "10.0.2.2", ["db"], "my_shop"),
      named("own", "mail", "10.0.2.3", []),
      endpoint("own", "t3", { serviceId: "my_shop_db", addr: "10.0.2.9" }),
    ],
    true,
  );
  const networks = ["edge", "own"]
    .flatMap(id => table.network(id) ?? [])
    .map(rows => new NetworkNames(rows));
  const ask = (from: string, name: string): readonly string[] | undefined =>
    resolve(networks, { name, type: TYPE.a }, networks[0]?.stackAt(from))?.records.map(record =>
      "addr" in record ? record.addr : "",
    );
  const [shop, wiki, plain] = ["10.0.1.9", "10.0.1.10", "10.0.1.99"];
  t.strictSame(ask(shop, "db"), ["10.0.2.2"]);
  t.strictSame(ask(shop, "tasks.db"), ["10.0.2.9"]);
  t.strictSame(ask(shop, "db.edge"), ["10.0.1.4"], "the name of a network chooses that one");
  t.strictSame(ask(shop, "web"), ["10.0.1.5"], "also within one network");
  t.strictSame(ask(wiki, "web"), ["10.0.1.6"], "a name such as wiki_web stands for a stack");
  t.strictSame(
    ask(plain, "web")?.toSorted(),
    ["10.0.1.5", "10.0.1.6"],
    "others get all with the alias",
  );
  t.strictSame(ask(shop, "api"), ["10.0.1.3"], "a service wins over an alias");
  t.strictSame(ask(shop, "mail"), ["10.0.2.3"], "and over a host name in an earlier network");
  t.strictSame(ask(shop, "cache"), ["10.0.1.2"]);
});

t.test("a task that is not healthy is found only while no other one is", async t => {
  const table = new OverlayTable();
  const first = endpoint("net", "t1", { addr: "10.0.1.5", serving: false, lastResort: true });
  const ask = (): readonly string[] | undefined => {
    const rows = table.network("net");
    return rows && new NetworkNames(rows).lookUp("tasks.web", null)?.addrs;
  };
  table.apply([network("net"), service("net", "s1", "10.0.1.2"), first], true);
  t.strictSame(ask(), ["10.0.1.5"]);
  table.apply([endpoint("net", "t2", { addr: "10.0.1.6" })], false);
  t.strictSame(ask(), ["10.0.1.6"]);
});

t.test("names of tasks that shut down", async t => {
  const table = new OverlayTable();
  const ending = { serving: false, ending: true } as const;
  const starting = { serving: false };
  table.apply(
    [
      network("net"),
      service("net", "s1", "10.0.1.2"),
      endpoint("net", "t1", { addr: "10.0.1.5", hostname: "web-1" }),
      endpoint("net", "t2", { addr: "10.0.1.6", hostname: "web-2", ...ending }),
      endpoint("net", "t3", { addr: "10.0.1.7", hostname: "web-2", ...starting }),
    ],
    true,
  );
  const ask = (name: string): readonly string[] | undefined => {
    const rows = table.network("net");
    return rows === undefined ? undefined : new NetworkNames(rows).lookUp(name, null)?.addrs;
  };
  t.strictSame(ask("tasks.web"), ["10.0.1.5"], "`tasks.` lists only tasks that take connections");
  t.strictSame(ask("web-2"), ["10.0.1.7"], "the host name leads to the newest task of the slot");
  table.apply([endpoint("net", "t1", { addr: "10.0.1.5", ...ending })], false);
  t.strictSame(
    ask("tasks.web"),
    ["10.0.1.5", "10.0.1.6"],
    "if all tasks are about to end, all are listed",
  );
  t.strictSame(ask("web"), ["10.0.1.2"]);

  table.apply([formerService("net", "s1", ["web", "front"])], false);
  for (const name of ["web", "tasks.web", "front", "tasks.front", "web.net"]) {
    t.strictSame(ask(name), ["10.0.1.5", "10.0.1.6"], `${name} while the tasks of the service end`);
  }
  table.apply([service("net", "s2", "10.0.1.3")], false);
  t.strictSame(ask("web"), ["10.0.1.3"], "a new service has the name at once");
  t.strictSame(ask("tasks.web"), []);
  table.apply(
    ["t1", "t2", "t3"].map(id => ({ action: "remove", kind: "endpoint", id: `net/${id}` })),
    false,
  );
  table.apply([{ action: "remove", kind: "service", id: "net/s2" }], false);
  t.equal(ask("web"), undefined, "a name without tasks and service is unknown");
});

t.test("names follow each change as if all of them were made anew", async t => {
  const names = ["web", "front", "tasks.web", "db"];
  const name = fc.constantFrom(...names, "Web");
  const id = fc.constantFrom("s1", "s2", "s3");
  const addr = fc.constantFrom("10.0.1.5", "10.0.1.6", "10.0.1.7");
  const change: fc.Arbitrary<OverlayChange> = fc.oneof(
    fc.tuple(id, fc.constantFrom("", "10.0.1.2")).map(([of, vip]) => service("net", of, vip)),
    fc.tuple(id, fc.array(name)).map(([of, former]) => formerService("net", of, former)),
    fc
      .record({ serviceId: id, name, hostname: name, addr, serving: fc.boolean() })
      .map(fields =>
        endpoint("net", fields.addr, { ...fields, ...(!fields.serving && { ending: true }) }),
      ),
    fc
      .tuple(fc.constantFrom("service" as const, "endpoint" as const), fc.oneof(id, addr))
      .map(([kind, of]) => ({ action: "remove" as const, kind, id: `net/${of}` })),
  );
  await assertProperty(
    fc.property(fc.array(fc.array(change, { minLength: 1 }), { minLength: 1 }), commits => {
      const table = new OverlayTable();
      table.apply([network("net")], true);
      const rows = table.network("net");
      if (rows === undefined) throw new Error("it is there");
      const kept = new NetworkNames(rows);
      for (const changes of commits) {
        table.apply(changes, false);
        kept.update();
        const made = new NetworkNames(rows);
        for (const asked of [...names, "web.net", "elsewhere"]) {
          t.strictSame(
            kept.lookUp(asked, null)?.addrs?.toSorted(),
            made.lookUp(asked, null)?.addrs?.toSorted(),
            asked,
          );
        }
        t.equal(kept.nameOf("10.0.1.2"), made.nameOf("10.0.1.2"));
        t.equal(kept.nameOf("10.0.1.5"), made.nameOf("10.0.1.5"));
      }
    }),
  );
});

t.test("names on a network with IPv6", async t => {
  const table = new OverlayTable();
  const base = [network("net"), service("net", "s1", "10.0.1.2", [], "fd00:1::2")];
  const own = { addr: "10.0.1.5", addr6: "fd00:1::5" };
  table.apply([...base, endpoint("net", "t1", own)], true);
  const rows = table.network("net");
  if (rows === undefined) throw new Error("it is there");
  const ask = (name: string, type: number): string[] => {
    const records = resolve([new NetworkNames(rows)], { name, type })?.records ?? [];
    return records.map(record => ("addr" in record ? record.addr : record.name));
  };
  t.strictSame(ask("web", TYPE.a), ["10.0.1.2"]);
  t.strictSame(ask("web", TYPE.aaaa), ["fd00:1::2"]);
  t.strictSame(ask("web", TYPE.any), ["10.0.1.2", "fd00:1::2"]);
  t.strictSame(ask("tasks.web", TYPE.aaaa), ["fd00:1::5"]);
  t.strictSame(ask("web.1.t1", TYPE.aaaa), ["fd00:1::5"]);
  const zeros = "0.".repeat(20);
  t.equal(reverseAddress(`5.0.0.0.${zeros}1.0.0.0.0.0.d.f.ip6.arpa`), "fd00:1::5");
  t.equal(
    reverseAddress(`5.0.0.${zeros}1.0.0.0.0.0.d.f.ip6.arpa`),
    null,
    "an incomplete reverse name is refused",
  );
  t.strictSame(ask(`5.0.0.0.${zeros}1.0.0.0.0.0.d.f.ip6.arpa`, TYPE.ptr), ["web.1.t1.net"]);
  t.strictSame(ask(`2.0.0.0.${zeros}1.0.0.0.0.0.d.f.ip6.arpa`, TYPE.ptr), ["web.net"]);
});

t.test("both families are planned, or IPv4 alone on hosts without IPv6", async t => {
  const table = new OverlayTable();
  table.apply(
    [
      host(SELF, 1, "10.77.0.1"),
      host("n2", 2, "10.77.0.2"),
      network("net", false, [SUBNET6, SUBNET]),
      service("net", "s1", "10.0.1.2", [], "fd00:1::2"),
      endpoint("net", "t1", { addr: "10.0.1.5", addr6: "fd00:1::5" }),
      endpoint("net", "t2", { addr: "", addr6: "fd00:1::6", serviceId: "" }),
    ],
    true,
  );
  const plan = planNetwork(table, "net", FACTS);
  t.strictSame(plan?.families, ["ipv4", "ipv6"]);
  t.strictSame([...(plan?.routes.keys() ?? [])], ["10.0.1.5", "fd00:1::5", "fd00:1::6"]);
  t.strictSame(
    plan?.vips,
    new Map([
      ["10.0.1.2", ["10.0.1.5"]],
      ["fd00:1::2", ["fd00:1::5"]],
    ]),
  );
  if (plan === null) throw new Error("there is a plan");
  const { batch } = diffNetwork(nothingYet(plan.tunnel), plan, true);
  t.ok(batch.ipAdd.includes("route replace fd00:1::5/128 via fe80::53:ff:fe00:2 dev vx0 onlink"));
  t.ok(batch.ipAdd.includes("addr replace fd00:1::2/128 dev lo"));
  t.match(batch.nft, /add element ip6 sw be \{ fd00:1::2 \. 0 : fd00:1::5 \}/);
  const old: OverlayHost = { id: "n2", index: 2, addr: "10.77.0.2", publicKey: "" };
  table.apply([{ action: "update", kind: "host", item: old }], false);
  const there = planNetwork(table, "net", FACTS);
  t.strictSame(
    [...(there?.routes.keys() ?? [])],
    ["10.0.1.5"],
    "there is no IPv6 route to a host without IPv6",
  );
  t.strictSame(there?.vips.get("fd00:1::2"), []);
  const without = planNetwork(table, "net", { ...FACTS, ipv6: false });
  t.strictSame(without?.families, ["ipv4"]);
  t.strictSame([...(without?.routes.keys() ?? [])], ["10.0.1.5"]);
  t.strictSame([...(without?.vips.keys() ?? [])], ["10.0.1.2"]);
  const small = { ...FACTS, underlay: { mtu: 1_329, hasAddr: true } };
  t.strictSame(
    planNetwork(table, "net", small)?.families,
    ["ipv4"],
    "IPv6 is left out, because the MTU is too small for it",
  );
  t.match(ipv6Problem({ encrypted: false }, small), /needs an MTU of 1330 .* host's is 1329/);
  const mesh = { mtu: 1_320, addrOf: () => "" };
  const link = { ...FACTS, underlay: { mtu: 1_400, hasAddr: true }, mesh };
  t.equal(ipv6Problem({ encrypted: false }, link), null);
  t.match(ipv6Problem({ encrypted: true }, link), /needs an MTU of 1410 .* host's is 1400/);
});

t.test("the encrypted mesh", async t => {
  const key = (letter: string): string => `${letter.repeat(43)}=`;
  const encrypted = network("net");
  if (encrypted.action !== "update" || encrypted.kind !== "network") throw new Error("it is one");
  const item = { ...encrypted.item, encrypted: true };
  const table = new OverlayTable();
  const hosts = [
    { id: SELF, index: 1, addr: "10.77.0.1", publicKey: key("A") },
    { id: "n2", index: 2, addr: "10.77.0.2", publicKey: key("B") },
    { id: "n3", index: 3, addr: "10.77.0.3", publicKey: "" },
  ];
  table.apply(
    [
      ...hosts.map(host => ({ action: "update", kind: "host", item: host }) as const),
      { action: "update", kind: "network", item },
      endpoint("net", "t1", { addr: "10.0.1.5" }),
      endpoint("net", "t2", { addr: "10.0.1.6", nodeId: "n3" }),
    ],
    true,
  );
  t.equal(
    planNetwork(table, "net", FACTS),
    null,
    "without the encrypted mesh, an encrypted network has no plan",
  );
  const mesh = { mtu: 1_440, addrOf: meshAddr };
  const plan = planNetwork(table, "net", { ...FACTS, mesh });
  t.match(plan?.tunnel, { localAddr: "169.254.192.1", port: 4_790, mtu: 1_390 });
  t.strictSame(
    plan?.peers,
    new Map([[2, "169.254.192.2"]]),
    "tunnels lead only to hosts that can encrypt",
  );
  t.strictSame(plan?.routes, new Map([["10.0.1.5", 2]]));
  t.equal(meshMtu(1_500, ["10.77.0.1"]), 1_440);
  t.equal(meshMtu(1_500, ["10.77.0.1", "fd00::1"]), 1_420);
});
