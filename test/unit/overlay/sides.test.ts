import t from "tap";
import { NetworkTables } from "../../../src/dispatcher/core/network-tables.ts";
import { NetworkNames } from "../../../src/overlay/core/names-index.ts";
import { diffNetwork, nothingYet } from "../../../src/overlay/core/program.ts";
import { planDetours } from "../../../src/overlay/core/sides.ts";
import type { NetworkTable } from "../../../src/overlay/core/table.ts";
import { aStatus } from "../../support/rows.ts";
import { addressesAt, type Place, RELEASE_ID, SwitchTables } from "../../support/switch-tables.ts";

const SPARE = { isSpare: true };
const ipv4 = (place: Place): string => addressesAt(place)[0];

function withNewTasks(api = aStatus("running")): SwitchTables {
  const world = new SwitchTables();
  world.start("api.2", { ...SPARE, status: api });
  for (const id of ["front.2", "guest.1"] as const) world.start(id, SPARE);
  for (const id of ["worker.2", "proxy.2", "run.1"] as const) world.start(id);
  return world;
}

function rowsOf({ node }: SwitchTables): NetworkTable {
  const rows = node.network("net");
  if (rows === undefined) throw new Error("the node has the network");
  return rows;
}

/** The detours that lead these callers to this task of `api`. */
function detoursTo(spare: Place, callers: readonly Place[]) {
  return ([0, 1] as const).map(family => ({
    callers: callers.map(caller => addressesAt(caller)[family]),
    vip: addressesAt("api")[family],
    spares: [addressesAt(spare)[family]],
  }));
}

t.test("each side calls its own tasks, before and after a switch and a switch back", async t => {
  const world = withNewTasks();
  const backends = () => world.plan().vips.get(ipv4("api"));
  const newSide = detoursTo("api.2", ["api.2", "front.2", "worker.2", "run.1"]);
  t.strictSame(backends(), [ipv4("api.1")]);
  t.strictSame(world.plan().detours, newSide, "not old, scaled or other projects' tasks");
  world.serve("new");
  t.strictSame(backends(), [ipv4("api.2")]);
  t.strictSame(world.plan().detours, detoursTo("api.1", ["api.1", "front.1"]));
  world.serve("old");
  t.strictSame(world.plan().detours, newSide);

  const fields = { state: "rolled back" } as const;
  world.store.put({ op: "patch", table: "releases", id: RELEASE_ID, fields });
  t.strictSame(world.plan().detours, detoursTo("api.2", ["api.2", "front.2"]));
  const nextLeader = new NetworkTables();
  nextLeader.reset(world.store.view);
  t.strictSame(nextLeader.summaryOf("net"), world.leader.summaryOf("net"));
});

t.test("a spare task that is not ready is called only by spare ones and by jobs", async t => {
  const starting = aStatus("starting", { pid: 1 });
  t.strictSame(withNewTasks(starting).plan().detours, []);
  t.strictSame(
    withNewTasks({ ...starting, isAwaitingSites: true }).plan().detours,
    detoursTo("api.2", ["api.2", "front.2", "run.1"]),
  );
});

t.test("only local callers take a detour, and no visitors", async t => {
  const rows = rowsOf(withNewTasks());
  const endpoints = [...rows.endpoints.values()];
  const ingress = { ...rows, network: { ...rows.network, ingress: true } };
  t.equal(planDetours(rows, endpoints, "n1").length, 1);
  t.strictSame(planDetours(rows, endpoints, "n2"), []);
  t.strictSame(planDetours(ingress, endpoints, "n1"), []);
});

t.test("names of tasks lead to the side of the client", async t => {
  const names = new NetworkNames(rowsOf(withNewTasks()));
  for (const name of ["shop_front", "tasks.shop_front", "front-host"]) {
    const from = (place: Place) => names.lookUp(name, "shop", names.sideAt(ipv4(place)))?.addrs;
    t.strictSame(from("proxy.1"), addressesAt("front.1"), name);
    t.strictSame(from("worker.2"), addressesAt("front.2"), name);
    t.strictSame(from("api.2"), addressesAt("front.2"), name);
  }
});

t.test("the chain of detours exists only while a spare task can be called", async t => {
  const world = new SwitchTables();
  world.start("worker.2");
  const plain = diffNetwork(nothingYet(world.plan().tunnel), world.plan(), true);
  t.notMatch(plain.batch.nft, /detours/);
  world.start("api.2", SPARE);
  const added = diffNetwork(plain.next, world.plan(), false);
  t.match(added.batch.nft, /add rule ip sw detours .*add rule ip6 sw detours /s);
  t.equal(diffNetwork(added.next, world.plan(), false).batch.nft, "");
  world.store.put({
    op: "patch",
    table: "tasks",
    id: "api.2",
    fields: { desiredState: "shutdown" },
  });
  const removed = diffNetwork(added.next, world.plan(), false);
  t.match(removed.batch.nft, /delete chain ip sw detours.*delete chain ip6 sw detours/s);
  t.ok(removed.strandsFlows, "UDP flows must leave the stopping task");
});
