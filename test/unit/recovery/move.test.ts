import { join } from "node:path";
import t from "tap";
import { type NodeState, NodeStateFile } from "../../../src/daemon/disk/node-state.ts";
import { movedState } from "../../../src/daemon/membership/new-address.ts";
import type { Interfaces } from "../../../src/daemon/node/addresses.ts";
import { eventually } from "../../support/eventually.ts";
import { GrpcNode } from "../../support/raft-grpc-node.ts";

const never = new AbortController().signal;

const INTERFACES = {
  lo: [{ address: "127.0.0.1", internal: true }],
  eth0: [{ address: "10.0.0.5", internal: false }],
  eth8: [{ address: "2001:db8::8", internal: false }],
  // Each host with published ports has this device.
  swin0: [
    { address: "169.254.254.1", internal: false },
    { address: "fd53:7761:726d::1", internal: false },
  ],
};

const LISTEN = "0.0.0.0:2377";

function moved(before: NodeState, advertiseAddr: string, interfaces: Interfaces): NodeState {
  return movedState(before, { listenAddr: LISTEN, advertiseAddr }, interfaces);
}

function state(fields: Partial<NodeState>): NodeState {
  return {
    format: 1,
    listenAddr: LISTEN,
    listening: { setting: LISTEN, asked: false },
    advertiseAddr: "10.0.0.4:2377",
    advertised: { setting: "", asked: true },
    dataPathAddr: "",
    raftId: 9,
    raftJoined: true,
    managers: ["10.0.0.4:2377", "10.0.0.7:2377"],
    ...fields,
  };
}

t.test("the advertised address can follow the host", async t => {
  const asked = { setting: "eth0", asked: true };
  const configured = { setting: "eth0", asked: false };
  const down = { setting: "eth7", asked: false };
  const half = { setting: "eth8", asked: false };
  const found = { setting: "", asked: false };
  const cases: readonly [string, NodeState["advertised"] | null, string, string][] = [
    ["the setting is new", { setting: "", asked: true }, "10.0.0.9", "10.0.0.9:2377"],
    ["the setting has a port", asked, "10.0.0.9:2399", "10.0.0.9:2399"],
    ["init named it, the setting is as it was", asked, "eth0", "10.0.0.4:2377"],
    ["its interface has another address now", configured, "eth0", "10.0.0.5:2377"],
    ["its interface has no address at the moment", down, "eth7", "10.0.0.4:2377"],
    ["its interface has only IPv6 at the moment", half, "eth8", "10.0.0.4:2377"],
    ["nothing is known of how it came about", null, "eth0", "10.0.0.5:2377"],
    ["nothing is set and nothing known", null, "", "10.0.0.4:2377"],
    ["it was found, and is gone", found, "", "10.0.0.5:2377"],
    [
      "init named one that is not an interface's",
      { setting: "", asked: true },
      "",
      "10.0.0.4:2377",
    ],
    ["the setting is gone", configured, "", "10.0.0.4:2377"],
  ];
  for (const [what, advertised, setting, expected] of cases) {
    const { advertised: _, ...unknown } = state({});
    const before = advertised ? { ...unknown, advertised } : unknown;
    const after = moved(before, setting, INTERFACES);
    t.equal(after.advertiseAddr, expected, what);
    const again = moved(after, setting, INTERFACES);
    t.equal(again, after, `${what}: the second check changes nothing`);
  }
  const shared = { eth0: ["10.0.0.9", "10.0.0.4"].map(address => ({ address, internal: false })) };
  const still = state({ advertised: configured });
  t.equal(
    moved(still, "eth0", shared),
    still,
    "the address stays, because the interface still has it",
  );
  const here = state({ advertised: found, advertiseAddr: "10.0.0.5:2377" });
  t.equal(moved(here, "", INTERFACES), here);
  const two = { ...INTERFACES, eth1: [{ address: "10.1.0.5", internal: false }] };
  const unclear = state({ advertised: found });
  t.equal(moved(unclear, "", two), unclear, "with two interfaces to choose from, nothing changes");
  t.throws(() => moved(unclear, "eth7", INTERFACES), {
    code: "invalid_argument",
  });
});

t.test("the cluster port follows its setting", async t => {
  const interfaces = { ...INTERFACES, eth0: [{ address: "10.0.0.4", internal: false }] };
  const listen = (before: NodeState, listenAddr: string, at: Interfaces = interfaces) =>
    movedState(before, { listenAddr, advertiseAddr: "" }, at);
  const there = listen(state({}), "eth0:3000");
  t.match(there, { listenAddr: "10.0.0.4:3000", advertiseAddr: "10.0.0.4:3000" });
  t.strictSame(there.managers, ["10.0.0.4:3000", "10.0.0.7:2377"]);
  t.equal(listen(there, "eth0:3000"), there);
  t.equal(
    listen(there, "eth0:3000", { lo: INTERFACES.lo }),
    there,
    "while the interface is down, the address stays",
  );
  const renumbered = listen(there, "eth0:3000", INTERFACES);
  t.equal(renumbered.listenAddr, "10.0.0.5:3000");
  const asked = state({ listenAddr: "10.0.0.4:9", listening: { setting: LISTEN, asked: true } });
  t.equal(
    listen(asked, LISTEN),
    asked,
    "an address that was given to `init` has priority over an old setting",
  );
  t.equal(listen(asked, "eth0").listenAddr, "10.0.0.4:2377", "a newer setting has priority");
  const { listening: _, ...old } = asked;
  t.strictSame(listen(old, "eth0"), { ...old, listening: { setting: "eth0", asked: true } });
  t.throws(() => listen(state({}), "eth7"), { code: "invalid_argument" });
});

t.test("the traffic of containers follows the interface that init named", async t => {
  const before = state({ dataPathAddr: "10.0.0.4", dataPathInterface: "eth0" });
  t.equal(moved(before, "", INTERFACES).dataPathAddr, "10.0.0.5");
  t.equal(
    moved(before, "", { lo: INTERFACES.lo }),
    before,
    "while the interface is down, the address stays",
  );
  const fixed = state({ dataPathAddr: "10.0.0.4" });
  t.equal(moved(fixed, "", INTERFACES), fixed);
  const file = new NodeStateFile(join(t.testdir(), "node.json"));
  await file.save(before);
  t.strictSame(await file.load(), before);
});

t.test("other settings follow the address", async t => {
  const before = state({ listenAddr: "10.0.0.4:2377" });
  const after = moved(before, "10.0.0.5", INTERFACES);
  t.equal(after.listenAddr, "10.0.0.5:2377");
  t.strictSame(after.managers, ["10.0.0.5:2377", "10.0.0.7:2377"]);
  const worker = state({ managers: ["10.0.0.7:2377"] });
  const there = moved(worker, "10.0.0.5", INTERFACES);
  t.strictSame(there.managers, ["10.0.0.7:2377"]);
  t.equal(there.listenAddr, LISTEN);
  const file = new NodeStateFile(join(t.testdir(), "node.json"));
  await Promise.all([file.save(before), file.save(worker), file.save(after)]);
  t.strictSame(await file.load(), after, "saves that overlap are kept in order");
});

t.test("a member is found at its new address before the log contains it", async t => {
  const dir = t.testdir();
  const first = await GrpcNode.start({ raftId: 1, start: "bootstrap", dir: `${dir}/1` });
  await eventually(() => first.leads, { what: "the first leads" });
  const second = await GrpcNode.start({ raftId: 2, start: "join", dir: `${dir}/2` });
  await first.driver.addMember(second.self, never);
  await eventually(() => first.driver.status().conf.voters.length === 2, { what: "two vote" });
  await second.stop();
  // Both of two members are needed. The address can be agreed on only if the leader follows at
  // once.
  const back = await GrpcNode.start({ raftId: 2, start: "restart", dir: `${dir}/2` });
  t.not(back.self.addr, second.self.addr);
  await eventually(() => [first, back].some(node => node.leads), { what: "one leads" });
  const leader = first.leads ? first : back;
  await leader.driver.addMember(back.self, never);
  const row = leader.machine.members().find(({ raftId }) => raftId === 2);
  t.equal(row?.addr, back.self.addr);
  await leader.driver.propose(Buffer.from("on the new address"), never);
  await Promise.all([first.stop(), back.stop()]);
});
