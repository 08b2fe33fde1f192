import * as fc from "fast-check";
import t from "tap";
import type { NamedSpec } from "../../../src/model/api/service-spec.ts";
import type { Task } from "../../../src/model/state/rows.ts";
import { servicePlanner } from "../../../src/orchestrator/core/service-planner.ts";
import { exactly } from "../../support/exactly.ts";
import { MemoryStore } from "../../support/memory-store.ts";
import { assertProperty } from "../../support/properties.ts";
import { aNetwork, aService, aStatus, aTask, createService } from "../../support/rows.ts";
import { SimCluster } from "../../support/sim-cluster.ts";

/** A slot never has two containers, whatever happens to services and nodes. */

const upheaval = fc.oneof(
  { weight: 16, arbitrary: fc.constant("step" as const) },
  { weight: 3, arbitrary: fc.constant("advance" as const) },
  fc.constantFrom(
    "fail" as const,
    "update" as const,
    "scale" as const,
    "recreate" as const,
    "node-down" as const,
    "node-up" as const,
    "drain" as const,
    "relabel" as const,
  ),
);

/**
 * Returns the tasks with a running container, by service name and slot. Nodes that were given up do
 * not count.
 */
function copies(sim: SimCluster, givenUp: Set<string>): Map<string, Task[]> {
  const nodes = sim.store.view.table("nodes");
  const slots = new Map<string, Task[]>();
  for (const task of sim.containers.values()) {
    if (nodes.get(task.nodeId)?.status.state === "down") givenUp.add(task.id);
    if (givenUp.has(task.id)) continue;
    const slot = `${task.serviceName}.${task.slot || task.nodeId}`;
    slots.set(slot, [...(slots.get(slot) ?? []), task]);
  }
  return slots;
}

t.test("a slot runs one task at a time, or two during an update with start-first", async t => {
  await assertProperty(
    fc.property(
      fc.nat(),
      fc.array(upheaval, { minLength: 50, maxLength: 100 }),
      fc.constantFrom("stop-first" as const, "start-first" as const),
      (seed, events, Order) => {
        const sim = new SimCluster(seed);
        sim.addNodes(3);
        const update = { Order, Parallelism: 2, FailureAction: "continue" as const };
        const [givenUp, most] = [new Set<string>(), Order === "start-first" ? 2 : 1];
        let [version, replicas, generation] = [1, 3, 1];
        const specs = (): readonly (readonly [string, NamedSpec])[] => {
          const template = {
            ContainerSpec: { Image: `v${version}` },
            Placement: { Constraints: ["node.labels.off!=1"] },
          };
          const modes: Readonly<Record<string, NamedSpec["Mode"]>> = {
            web: { Replicated: { Replicas: replicas } },
            agent: { Global: {} },
            batch: { ReplicatedJob: { MaxConcurrent: 2, TotalCompletions: 4 } },
          };
          return Object.entries(modes).map(([Name, Mode = {}]) => {
            return [Name, { Name, Mode, TaskTemplate: template, UpdateConfig: update }];
          });
        };
        for (const [name, of] of specs()) sim.addService(`${name}1`, of);
        for (const what of events) {
          const node = `n${1 + (sim.rng.uint32() % 3)}`;
          sim.clock.advance(1);
          if (what === "step") sim.step(0.5, 0.1);
          else if (what === "advance") sim.clock.advance(sim.rng.uint32() % 200_000);
          else if (what === "fail") sim.failOne();
          else if (what === "node-down") sim.setNode(node, "down", "active");
          else if (what === "node-up") sim.setNode(node, "ready", "active");
          else if (what === "drain") sim.setNode(node, "ready", "drain");
          else if (what === "relabel") sim.setLabel(node, "off", String(sim.rng.uint32() % 2));
          else if (what === "recreate") {
            for (const [name] of specs()) sim.removeService(`${name}${generation}`);
            generation += 1;
            for (const [name, of] of specs()) sim.addService(`${name}${generation}`, of);
          } else {
            if (what === "scale") replicas = sim.rng.uint32() % 6;
            else version += 1;
            for (const [name, of] of specs()) sim.updateService(`${name}${generation}`, of);
          }
          copies(sim, givenUp);
          sim.settle();
          for (const [slot, tasks] of copies(sim, givenUp)) {
            if (tasks.length > most) t.fail(`${tasks.length} tasks run in ${slot} after ${what}`);
          }
        }
      },
    ),
    { numRuns: 20 },
  );
});

t.test("the end of a removed service's task wakes a new service of the same name", t => {
  const store = new MemoryStore();
  const spec = { Name: "web" };
  store.put(
    ...createService(aService({ id: "old", spec, pendingDelete: true })),
    ...createService(aService({ id: "new", spec })),
  );
  const before = {
    ...aTask({ id: "t1", serviceId: "old", serviceName: "web" }),
    version: 1,
    createdAtMs: 1,
    updatedAtMs: 1,
  };
  const after = { ...before, status: aStatus("shutdown") };
  const event = { table: "tasks", id: "t1", before, after } as const;
  t.strictSame([...servicePlanner.keysOf(event, store.view)], ["old", "new"]);
  t.end();
});

/** Continues until planners, nodes and containers have nothing more to do. */
function rest(sim: SimCluster): void {
  for (let i = 0; i < 20; i += 1) {
    sim.settle();
    sim.step(1);
  }
  sim.settle();
}

t.test("a fixed address moves from a node that is down when another node has room", async t => {
  const sim = new SimCluster(1);
  sim.addNodes(2);
  const subnets = [{ subnet: "10.9.0.0/24", gateway: "10.9.0.1" }];
  sim.store.put({ op: "create", table: "networks", row: aNetwork({ id: "back", subnets }) });
  const address = { "swarmd.network.back.ipv4": "10.9.0.77" };
  const networks = { Networks: [{ Target: "back" }] };
  const spec = { Labels: address, Mode: { Replicated: { Replicas: 1 } }, TaskTemplate: networks };
  sim.addService("db", { Name: "db", ...spec });
  const holder = (): string => {
    rest(sim);
    const tasks = [...sim.store.view.table("tasks").all()];
    const running = tasks.filter(({ desiredState, status }) => {
      return desiredState === "running" && status.state === "running";
    });
    return running.map(({ nodeId, networks: [at] }) => `${nodeId} ${at?.addresses}`).join();
  };
  const before = holder();
  const [node = ""] = before.split(" ");
  const other = node === "n1" ? "n2" : "n1";
  t.equal(before, `${node} 10.9.0.77/24`);
  sim.setNode(other, "ready", "drain");
  sim.setNode(node, "down", "active");
  t.equal(
    holder(),
    before,
    "the replica keeps its node and its address, because no other node is free",
  );
  sim.setNode(other, "ready", "active");
  sim.clock.advance(5_000);
  t.equal(holder(), `${other} 10.9.0.77/24`);
  sim.setNode(node, "ready", "active");
  rest(sim);
  sim.setNode(other, "down", "active");
  t.equal(holder(), `${node} 10.9.0.77/24`, "at once if another node is free");
});

t.test("a new service need not wait for the address of a removed one on a lost host", async t => {
  const sim = new SimCluster(1);
  sim.addNodes(2);
  const subnets = [{ subnet: "10.9.0.0/24", gateway: "10.9.0.1" }];
  sim.store.put({ op: "create", table: "networks", row: aNetwork({ id: "back", subnets }) });
  const Labels = { "swarmd.network.back.ipv4": "10.9.0.77" };
  const spec = { Name: "db", Labels, TaskTemplate: { Networks: [{ Target: "back" }] } };
  sim.addService("old", spec);
  rest(sim);
  const [{ nodeId } = { nodeId: "" }] = sim.running("old");
  sim.removeService("old");
  sim.addService("new", spec);
  sim.settle();
  t.strictSame(sim.running("new"), [], "the old task has not ended");
  sim.setNode(nodeId, "down", "active");
  rest(sim);
  t.match(
    sim.running("new"),
    exactly([{ networks: exactly([{ addresses: exactly(["10.9.0.77/24"]) }]) }]),
  );
});
