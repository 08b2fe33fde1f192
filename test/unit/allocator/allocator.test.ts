import * as fc from "fast-check";
import t from "tap";
import { AddressPool } from "../../../src/allocator/core/address-pool.ts";
import { newAllocators } from "../../../src/allocator/core/allocator.ts";
import { RngIdSource } from "../../../src/base/ids.ts";
import { SeededRng } from "../../../src/base/rng.ts";
import { createIngress } from "../../../src/control/core/networks/network-plan.ts";
import type { ServiceSpec } from "../../../src/model/api/service-spec.ts";
import { findPortConflict } from "../../../src/model/service/published-ports.ts";
import { addressOwner } from "../../../src/model/service/stateful.ts";
import type { Change } from "../../../src/model/state/change.ts";
import { type Planner, PlannerCaches } from "../../../src/model/state/planner.ts";
import { type Network, specRowId, type Task } from "../../../src/model/state/rows.ts";
import type { TaskState } from "../../../src/model/state/task-state.ts";
import { isTerminal } from "../../../src/model/state/task-state.ts";
import type { IpFamily } from "../../../src/model/text/ip.ts";
import { exactly } from "../../support/exactly.ts";
import { MemoryStore } from "../../support/memory-store.ts";
import { assertProperty } from "../../support/properties.ts";
import { aNetwork, aService, aStatus, aTask, createService } from "../../support/rows.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const INGRESS = { Name: "ingress", Ingress: true };

/** A store whose commits reach the allocator, as on a leader. */
class World {
  readonly store = new MemoryStore(new VirtualClock());
  readonly #ids = new RngIdSource(new SeededRng(1));
  #allocators = newAllocators();
  #caches = new PlannerCaches(this.#planners());
  readonly #dirty = new Map<Planner, Set<string>>();
  #tasks = 0;

  constructor(...networks: Parameters<typeof aNetwork>[0][]) {
    this.lead();
    this.store.onCommit(commit => {
      for (const event of commit.events) this.#caches.observe(event, this.store.view);
      for (const planner of this.#planners()) {
        for (const event of commit.events) {
          for (const key of planner.keysOf(event, this.store.view)) this.#mark(planner, key);
        }
      }
    });
    for (const network of networks) {
      this.store.put({ op: "create", table: "networks", row: aNetwork(network) });
    }
  }

  /** Makes a new allocator, which knows only the state, as after a change of the leader. */
  lead(): void {
    this.#allocators = newAllocators();
    this.#caches = new PlannerCaches(this.#planners());
    this.#caches.reset(this.store.view);
    this.#dirty.clear();
    for (const planner of this.#planners()) {
      for (const key of planner.allKeys(this.store.view)) this.#mark(planner, key);
    }
  }

  service(id: string, spec: ServiceSpec): void {
    const whole = { Name: id, ...spec };
    this.store.put(...createService(aService({ id, spec: whole, allocated: false })));
  }

  update(id: string, spec: ServiceSpec): void {
    const specVersion = this.#specVersion(id) + 1;
    const whole = { Name: id, ...spec };
    const stored = { id: specRowId(id, specVersion), serviceId: id, specVersion, spec: whole };
    const fields = { spec: whole, specVersion, allocated: false };
    this.store.put(
      { op: "create", table: "serviceSpecs", row: stored },
      { op: "patch", table: "services", id, fields },
    );
  }

  #specVersion(serviceId: string): number {
    return this.store.view.table("services").get(serviceId)?.specVersion ?? 0;
  }

  /** @param statefulSlot - the slot whose identity the task takes over. Absent: it has none. */
  task(serviceId: string, statefulSlot?: number): string {
    this.#tasks += 1;
    const id = `${serviceId}-${this.#tasks}`;
    const slot = statefulSlot ?? this.#tasks;
    const common = {
      id,
      serviceId,
      slot,
      desiredState: "running",
      status: aStatus("new"),
    } as const;
    const specVersion = this.#specVersion(serviceId);
    const row = aTask({
      ...common,
      specVersion,
      ...(statefulSlot !== undefined && { stateful: true }),
    });
    this.store.put({ op: "create", table: "tasks", row });
    return id;
  }

  becomes(id: string, state: TaskState): void {
    this.store.put({ op: "taskStatus", id, status: aStatus(state) });
  }

  /**
   * Plans the changed services. With `lose`, the plans are dropped, as if they had been refused.
   */
  plan(lose = false): void {
    for (const planner of this.#planners()) {
      const keys = [...(this.#dirty.get(planner) ?? [])];
      if (!lose) this.#dirty.delete(planner);
      for (const key of keys) {
        const plan = planner.plan(this.store.view, key, { nowMs: 0, ids: this.#ids });
        if (!lose && plan.changes.length > 0) this.store.put(...plan.changes);
      }
    }
  }

  vips(id: string): readonly string[] {
    const service = this.store.view.table("services").get(id);
    return (service?.endpoint.virtualIps ?? []).map(vip => `${vip.networkId} ${vip.addr}`);
  }

  at(id: string): Task | undefined {
    return this.store.view.table("tasks").get(id);
  }

  addresses(id: string): readonly string[] {
    return (this.at(id)?.networks ?? []).map(net => `${net.networkId} ${net.addresses.join()}`);
  }

  /** Returns all used addresses with their owners. Fails if an address has two. */
  owners(): Map<string, string> {
    const owners = new Map<string, string>();
    const claim = (address: string, owner: string): void => {
      const other = owners.get(address) ?? owner;
      if (other !== owner) throw new Error(`${address} has two owners: ${other}, ${owner}`);
      owners.set(address, owner);
    };
    for (const { id, endpoint } of this.store.view.table("services").all()) {
      for (const { networkId, addr } of endpoint.virtualIps) claim(`${networkId} ${addr}`, id);
    }
    for (const task of this.store.view.table("tasks").all()) {
      if (isTerminal(task.status.state)) continue;
      for (const { networkId, addresses } of task.networks) {
        for (const address of addresses) claim(`${networkId} ${address}`, addressOwner(task));
      }
    }
    return owners;
  }

  #planners(): readonly Planner[] {
    return [this.#allocators.services, this.#allocators.tasks];
  }

  #mark(planner: Planner, key: string): void {
    this.#dirty.set(planner, (this.#dirty.get(planner) ?? new Set()).add(key));
  }
}

function on(...targets: readonly string[]): ServiceSpec {
  return { TaskTemplate: { Networks: targets.map(Target => ({ Target, Aliases: ["w"] })) } };
}

t.test("services and tasks get an address on each network, ingress first", async t => {
  const world = new World({ id: "in", spec: INGRESS }, { id: "a" }, { id: "b" });
  const Ports = [{ TargetPort: 80, PublishedPort: 8080 }];
  world.service("web", { ...on("a", "host", "b"), EndpointSpec: { Ports } });
  const task = world.task("web");
  world.plan();
  t.strictSame(world.vips("web"), ["in 10.0.1.2/24", "a 10.0.1.2/24", "b 10.0.1.2/24"]);
  t.strictSame(world.addresses(task), ["in 10.0.1.3/24", "a 10.0.1.3/24", "b 10.0.1.3/24"]);
  t.strictSame(world.at(task)?.networks[1]?.aliases, ["w"]);
  t.equal(world.at(task)?.status.state, "pending");

  world.service("rr", { ...on("a"), EndpointSpec: { Mode: "dnsrr" } });
  const other = world.task("rr");
  world.plan();
  t.strictSame(world.vips("rr"), [], "with DNS round robin, a service has no virtual address");
  t.strictSame(world.addresses(other), ["a 10.0.1.4/24"]);
});

t.test("on a network with IPv6, each owner has an address of both families", async t => {
  const subnets = [
    { subnet: "10.4.0.0/24", gateway: "10.4.0.1" },
    { subnet: "fd00:4::/64", gateway: "fd00:4::1" },
  ];
  const world = new World({ id: "in", spec: INGRESS, subnets }, { id: "a", subnets });
  const Ports = [{ TargetPort: 80, PublishedPort: 8080 }];
  world.service("web", { ...on("a"), EndpointSpec: { Ports } });
  const task = world.task("web");
  world.plan();
  t.strictSame(world.vips("web"), ["in 10.4.0.2/24", "a 10.4.0.2/24", "a fd00:4::2/64"]);
  t.strictSame(world.addresses(task), [
    "in 10.4.0.3/24,fd00:4::2/64",
    "a 10.4.0.3/24,fd00:4::3/64",
  ]);
  const tiny = [subnets[0], { subnet: "fd00:5::/126", gateway: "fd00:5::1" }];
  const small = new World({ id: "a", subnets: tiny.flatMap(one => one ?? []) });
  small.service("rr", { ...on("a"), EndpointSpec: { Mode: "dnsrr" } });
  const [first, second] = [small.task("rr"), small.task("rr")];
  small.plan();
  t.strictSame(small.addresses(first), ["a 10.4.0.2/24,fd00:5::2/126"]);
  t.equal(small.at(second)?.status.err, "no free IPv6 address on network a: 1 are in use");
  small.becomes(first, "failed");
  small.plan();
  t.strictSame(
    small.addresses(second),
    ["a 10.4.0.3/24,fd00:5::2/126"],
    "a task keeps its address",
  );
});

t.test("an update keeps ports and addresses that it still needs, and frees the others", async t => {
  const world = new World({ id: "a" }, { id: "b" }, { id: "c" });
  world.service("web", on("a", "b"));
  world.plan();
  world.update("web", on("c", "b"));
  world.plan(true);
  world.update("web", on("b"));
  world.plan();
  t.strictSame(world.vips("web"), ["b 10.0.1.2/24"]);
  for (const id of ["x", "y"]) world.service(id, on("a", "c"));
  world.plan();
  t.strictSame([...world.owners().keys()].length, 5);
});

t.test("a new task waits until ended tasks free their addresses", async t => {
  const small = { subnet: "10.9.0.0/29", gateway: "10.9.0.1" };
  const world = new World({ id: "a", subnets: [small] });
  world.service("web", { ...on("a"), EndpointSpec: { Mode: "dnsrr" } });
  const tasks = [1, 2, 3, 4, 5, 6].map(() => world.task("web"));
  world.plan();
  const [first = "", last = ""] = [tasks[0], tasks[5]];
  t.strictSame(world.addresses(first), ["a 10.9.0.2/29"]);
  t.equal(world.at(last)?.status.state, "new");
  t.equal(world.at(last)?.status.err, "no free IPv4 address on network a: 5 are in use");
  world.becomes(first, "running");
  world.plan();
  t.equal(world.at(last)?.status.state, "new", "without a free address the task waits");
  world.becomes(first, "failed");
  world.plan();
  t.strictSame(world.addresses(last), ["a 10.9.0.2/29"]);
  t.equal(world.at(last)?.status.err, "");
  t.strictSame(world.addresses(first), ["a 10.9.0.2/29"], "an ended task still shows its address");
});

t.test("all tasks of a service that waits for an address say so", async t => {
  const world = new World({ id: "a", subnets: [{ subnet: "10.9.0.0/30", gateway: "10.9.0.1" }] });
  world.service("first", on("a"));
  world.plan();
  world.service("second", on("a"));
  const before = world.task("second");
  world.plan();
  const after = world.task("second");
  world.plan();
  for (const id of [before, after]) {
    t.equal(world.at(id)?.status.state, "new");
    t.equal(world.at(id)?.status.err, "no free IPv4 address on network a: 1 are in use");
  }
  world.store.put({ op: "delete", table: "services", id: "first" });
  world.plan();
  t.strictSame(world.vips("second"), ["a 10.9.0.2/30"]);
});

t.test("a service keeps its chosen port until its next allocation", async t => {
  const published = { EndpointSpec: { Ports: [{ TargetPort: 80 }] } };
  const world = new World({ id: "in", spec: INGRESS });
  const portOf = (id: string): number | undefined =>
    world.store.view.table("services").get(id)?.endpoint.ports[0]?.PublishedPort;
  world.service("a", published);
  world.plan();
  t.equal(portOf("a"), 30_000);
  world.store.put({ op: "patch", table: "services", id: "a", fields: { allocated: false } });
  world.service("b", published);
  const { services } = newAllocators();
  new PlannerCaches([services]).reset(world.store.view);
  const plan = services.plan(world.store.view, "b", {
    nowMs: 0,
    ids: new RngIdSource(new SeededRng(2)),
  });
  world.store.put(...plan.changes);
  world.plan();
  t.strictSame([portOf("a"), portOf("b")], [30_000, 30_001]);
});

t.test("a published port moves when its service has given it up", async t => {
  const published = { EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort: 80 }] } };
  const world = new World({ id: "in", spec: INGRESS });
  const services = world.store.view.table("services");
  const portOf = (id: string): number | undefined =>
    services.get(id)?.endpoint.ports[0]?.PublishedPort;
  const isFree = (): boolean =>
    findPortConflict(published.EndpointSpec?.Ports ?? [], services.all()) === null;
  world.service("web", published);
  world.plan();
  t.notOk(isFree());
  world.update("web", {});
  t.ok(isFree(), "another service may request the port at once");
  world.service("proxy", published);
  const { services: planner } = newAllocators();
  new PlannerCaches([planner]).reset(world.store.view);
  const ids = new RngIdSource(new SeededRng(2));
  const early = planner.plan(world.store.view, "proxy", { nowMs: 0, ids });
  t.match(early.notes, exactly([{ text: /port '80' is already in use by service 'web'/ }]));
  world.plan();
  t.strictSame([portOf("web"), portOf("proxy")], [undefined, 80]);
});

t.test("published ports wait for an ingress network", async t => {
  const world = new World();
  world.service("web", { EndpointSpec: { Ports: [{ TargetPort: 80 }] } });
  const task = world.task("web");
  world.plan();
  t.equal(world.at(task)?.status.state, "new");
  const pool = { id: "c", defaultAddrPool: ["10.0.0.0/8"], subnetSize: 24 };
  world.store.put(...createIngress(world.store.view, pool, "in"));
  world.plan();
  t.strictSame(world.vips("web"), ["in 10.0.0.2/24"]);
  t.equal(world.store.view.table("networks").get("in")?.vni, 4_096);
  t.equal(world.at(task)?.status.state, "pending");
});

t.test("a pool gives each address of its range once, and no reserved one", async t => {
  const meta = { version: 1, createdAtMs: 1, updatedAtMs: 1 };
  const all = (network: Network, family: IpFamily = "ipv4"): string[] => {
    const pool = new AddressPool(network, family);
    const found: string[] = [];
    for (let one = pool.take("a"); one !== null; one = pool.take("a")) found.push(one);
    return found;
  };
  const subnet = { subnet: "10.1.0.0/28", gateway: "10.1.0.9" };
  const ranged = {
    Name: "n",
    IPAM: { Config: [{ IPRange: "10.1.0.8/29", AuxiliaryAddresses: { x: "10.1.0.10" } }] },
  };
  const network = { ...aNetwork({ id: "n", subnets: [subnet] }), ...meta };
  t.equal(all(network).length, 13);
  t.strictSame(all({ ...network, spec: ranged }), [
    "10.1.0.8/28",
    "10.1.0.11/28",
    "10.1.0.12/28",
    "10.1.0.13/28",
    "10.1.0.14/28",
  ]);
  const six = { subnet: "fd00:1::/125", gateway: "fd00:1::3" };
  const dual = { ...network, subnets: [subnet, six] };
  t.equal(all(dual).length, 13);
  t.strictSame(
    all(dual, "ipv6"),
    ["1", "2", "4", "5", "6"].map(last => `fd00:1::${last}/125`),
  );
  const two = { ...network, subnets: [subnet, { subnet: "10.2.0.0/30", gateway: "10.2.0.1" }] };
  t.equal(all(two).at(-1), "10.2.0.2/30");
  t.strictSame(all({ ...network, subnets: [{ subnet: "fd00::/64", gateway: "fd00::1" }] }), []);
  const pool = new AddressPool(network, "ipv4");
  const given = pool.take("a") ?? "";
  pool.release(given, "b");
  t.strictSame(pool.claim(given, "b", ""), { owner: "a" }, "only the owner can free an address");
  pool.release(given, "a");
  t.not(pool.take("a"), given, "a freed address is not given out again at once");
});

t.test("an ended task does not take back the address that its slot has left", async t => {
  for (const isNewLeader of [false, true]) {
    const subnets = [{ subnet: "10.9.0.0/30", gateway: "10.9.0.1" }];
    const world = new World({ id: "a", subnets });
    const Mode = "dnsrr";
    world.service("db", { ...on("a"), EndpointSpec: { Mode } });
    const first = world.task("db", 1);
    world.plan();
    t.strictSame(world.addresses(first), ["a 10.9.0.2/30"]);
    world.update("db", { EndpointSpec: { Mode } });
    world.becomes(first, "shutdown");
    const second = world.task("db", 1);
    world.plan();
    world.service("web", on("a"));
    world.plan();
    t.strictSame(
      world.vips("web"),
      ["a 10.9.0.2/30"],
      "the service has the network's only free address",
    );
    if (isNewLeader) world.lead();
    const remove = { desiredState: "remove" } as const;
    world.store.put({ op: "patch", table: "tasks", id: first, fields: remove });
    for (const id of [second, first]) world.store.put({ op: "delete", table: "tasks", id });
    world.service("late", on("a"));
    world.plan();
    t.strictSame(
      world.vips("late"),
      [],
      "the second service gets no address while the only one is in use",
    );
  }
});

t.test("no address has two owners, and none is lost", async () => {
  const step = fc.record({ kind: fc.nat(10), pick: fc.nat(30) });
  await assertProperty(
    fc.property(fc.array(step, { maxLength: 60 }), steps => {
      const subnets = [
        { subnet: "10.3.0.0/27", gateway: "10.3.0.1" },
        { subnet: "fd00:3::/123", gateway: "fd00:3::1" },
      ];
      const world = new World({ id: "a", subnets }, { id: "b", subnets: subnets.slice(0, 1) });
      let services = 0;
      for (const { kind, pick } of steps) {
        services += act(world, kind, pick, services);
        world.owners();
      }
      for (const { id } of [...world.store.view.table("tasks").all()]) {
        if (!isTerminal(world.at(id)?.status.state ?? "new")) world.becomes(id, "shutdown");
      }
      for (const table of ["services", "tasks"] as const) {
        for (const { id } of [...world.store.view.table(table).all()]) {
          world.store.put({ op: "delete", table, id });
        }
      }
      world.service("last", { ...on("a"), EndpointSpec: { Mode: "dnsrr" } });
      for (let i = 0; i < 29; i += 1) world.task("last");
      world.plan();
      // Throws, so that fast-check looks for a shorter history.
      if (world.owners().size !== 2 * 29) throw new Error("an address is not free again");
    }),
    { numRuns: 100 },
  );
});

/** Labels of some services, which request the same few addresses. */
function fixed(pick: number): ServiceSpec {
  const own = { "swarmd.network.a.ipv4": "10.3.0.9", "swarmd.network.a.ipv6": "fd00:3::9" };
  const virtual = { "swarmd.network.a.vip": "10.3.0.9", "swarmd.network.b.vip": "10.3.0.3" };
  return { Labels: [own, virtual, {}, {}][pick % 4] ?? {} };
}

/** Makes a random change. Returns the number of services created so far. */
function act(world: World, kind: number, pick: number, services: number): number {
  const tasks = [...world.store.view.table("tasks").all()];
  const task = tasks[pick % Math.max(1, tasks.length)];
  const nets = [["a"], ["b"], ["a", "b"], []][pick % 4] ?? [];
  const end = (change: Change): void => void world.store.put(change);
  if (kind === 0) world.service(`s${services}`, { ...on(...nets), ...fixed(pick) });
  else if (kind <= 2 && services > 0) world.task(`s${pick % services}`);
  else if (kind === 8 && services > 0) world.task(`s${pick % services}`, 1 + (pick % 2));
  else if (kind === 9 && task !== undefined) {
    end({ op: "patch", table: "tasks", id: task.id, fields: { desiredState: "remove" } });
  } else if (kind === 3 && task !== undefined) world.becomes(task.id, "failed");
  else if (kind === 4 && task !== undefined) end({ op: "delete", table: "tasks", id: task.id });
  else if (kind === 5) world.plan(true);
  else if (kind === 6) world.lead();
  else if (kind === 7 && services > 0) {
    world.update(`s${pick % services}`, { ...on(...nets), ...fixed(pick + services) });
  } else world.plan();
  return kind === 0 ? 1 : 0;
}
