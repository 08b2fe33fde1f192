import * as fc from "fast-check";
import t from "tap";
import type { NamedSpec } from "../../../src/model/api/service-spec.ts";
import { readService } from "../../../src/model/service/read-service.ts";
import { addressOwner } from "../../../src/model/service/stateful.ts";
import { MAX_CHANGES_PER_TRANSACTION } from "../../../src/model/state/change.ts";
import type { Task } from "../../../src/model/state/rows.ts";
import { isTerminal } from "../../../src/model/state/task-state.ts";
import { checkPlan } from "../../../src/orchestrator/core/plan-check.ts";
import { servicePlanner } from "../../../src/orchestrator/core/service-planner.ts";
import { pinOf, releaseChanges } from "../../../src/orchestrator/core/slot-release.ts";
import { MemoryStore } from "../../support/memory-store.ts";
import { assertProperty } from "../../support/properties.ts";
import { aNetwork, aService, createService } from "../../support/rows.ts";
import { ids } from "../../support/scheduler-world.ts";
import { SimCluster } from "../../support/sim-cluster.ts";

/** At most one task of a stateful slot runs, on the node of its volume. */

const event = fc.oneof(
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
    "release" as const,
    "join-again" as const,
    "prune" as const,
  ),
);

interface Form {
  readonly version: number;
  readonly replicas: number;
  readonly start: string;
  readonly driverType: string;
}

function specOf({ version, replicas, start, driverType }: Form): NamedSpec {
  const DriverConfig = { Options: { type: driverType } };
  const mount = { Source: "data-{{.Task.Slot}}", Target: "/data", VolumeOptions: { DriverConfig } };
  return {
    Name: "db",
    Labels: { "swarmd.stateful": "true", "swarmd.start": start },
    Mode: { Replicated: { Replicas: replicas } },
    TaskTemplate: {
      ContainerSpec: { Image: `v${version}`, Mounts: [{ Type: "volume", ...mount }] },
      Networks: [{ Target: "back" }],
      Placement: { Constraints: ["node.labels.off!=1"] },
    },
    UpdateConfig: { FailureAction: version % 2 === 0 ? "continue" : "rollback" },
  };
}

/**
 * Releases a slot from its node unless it runs. Returns the tasks that count as ended afterwards.
 */
function release(sim: SimCluster, serviceId: string, slot: number): readonly string[] {
  const { view } = sim.store;
  const service = view.table("services").get(serviceId);
  if (service === undefined || pinOf(view, service, slot).running !== null) return [];
  const { silent } = pinOf(view, service, slot);
  const changes = releaseChanges(view, service, slot, sim.clock.nowMs());
  if (changes.length > 0) sim.store.put(...changes);
  return silent.map(({ id }) => id);
}

/** Returns the running containers by slot, also those on nodes that are down. */
function copies(
  sim: SimCluster,
  givenUp: ReadonlySet<string>,
): ReadonlyMap<number, readonly Task[]> {
  const slots = new Map<number, Task[]>();
  for (const task of sim.containers.values()) {
    if (givenUp.has(task.id)) continue;
    slots.set(task.slot, [...(slots.get(task.slot) ?? []), task]);
  }
  return slots;
}

/** Returns an address that two slots have or that a slot has changed, or an empty string. */
function addressFault(sim: SimCluster, owners: Map<string, string>): string {
  const all = [...sim.store.view.table("tasks").all()];
  const slots = new Set(all.map(addressOwner));
  // The addresses of a slot whose last task was deleted are free.
  for (const owner of owners.keys()) if (!slots.has(owner)) owners.delete(owner);
  for (const task of all) {
    const address = task.networks[0]?.addresses[0];
    if (address === undefined || isTerminal(task.status.state)) continue;
    const owner = addressOwner(task);
    const before = owners.get(owner) ?? address;
    if (before !== address) return `${owner} had ${before} and has ${address}`;
    owners.set(owner, address);
  }
  const present = [...owners.values()];
  return new Set(present).size === present.length ? "" : `two of ${present.join(", ")} are equal`;
}

/** Brings all nodes back and waits until nothing changes. */
function recover(sim: SimCluster): void {
  for (const { id } of [...sim.store.view.table("nodes").all()]) {
    sim.setNode(id, "ready", "active");
    sim.setLabel(id, "off", "0");
  }
  for (let i = 0; i < 100; i += 1) {
    sim.clock.advance(600_000);
    sim.settle();
    sim.step(1);
  }
  sim.settle();
}

t.test("at most one task of a stateful slot runs, on the node of its volume", async () => {
  await assertProperty(
    fc.property(
      fc.nat(),
      fc.array(event, { minLength: 50, maxLength: 100 }),
      fc.constantFrom("parallel", "ordered"),
      fc.constantFrom("", "nfs"),
      (seed, events, start, driverType) => {
        const sim = new SimCluster(seed);
        sim.addNodes(3);
        sim.store.put({ op: "create", table: "networks", row: aNetwork({ id: "back" }) });
        let [version, replicas, generation, joined] = [1, 3, 1, 0];
        const spec = (): NamedSpec => specOf({ version, replicas, start, driverType });
        sim.addService("db1", spec());
        const homes = new Map<number, string>();
        const givenUp = new Set<string>();
        let owners = new Map<string, string>();
        for (const what of events) {
          const nodes = [...sim.store.view.table("nodes").all()].map(({ id }) => id);
          const node = nodes[sim.rng.uint32() % nodes.length] ?? "";
          sim.clock.advance(1);
          if (what === "step") sim.step(0.5, 0.1);
          else if (what === "advance") sim.clock.advance(sim.rng.uint32() % 200_000_000);
          else if (what === "fail") sim.failOne();
          else if (what === "node-down") sim.setNode(node, "down", "active");
          else if (what === "node-up") sim.setNode(node, "ready", "active");
          else if (what === "drain") sim.setNode(node, "ready", "drain");
          else if (what === "join-again") {
            joined += 1;
            sim.joinAgain(node, `j${joined}`);
            for (const [slot, home] of homes) if (home === node) homes.set(slot, `j${joined}`);
          } else if (what === "prune") {
            sim.pruneVolumes(node);
            for (const [slot, home] of homes) {
              if (!sim.volumes.get(home)?.has(`data-${slot}`)) homes.delete(slot);
            }
          } else if (what === "relabel") sim.setLabel(node, "off", String(sim.rng.uint32() % 2));
          else if (what === "release") {
            const slot = 1 + (sim.rng.uint32() % 3);
            for (const id of release(sim, `db${generation}`, slot)) givenUp.add(id);
            homes.delete(slot);
          } else if (what === "recreate") {
            sim.removeService(`db${generation}`);
            generation += 1;
            sim.addService(`db${generation}`, spec());
          } else {
            if (what === "scale") {
              replicas = sim.rng.uint32() % 6;
              owners = new Map();
            } else version += 1;
            sim.updateService(`db${generation}`, spec());
          }
          sim.settle();
          if (sim.silentStarts.length > 0) {
            throw new Error(`starts empty without a word: ${sim.silentStarts} after ${what}`);
          }
          const fault = addressFault(sim, owners);
          if (fault !== "") throw new Error(`${fault} after ${what}`);
          for (const [slot, tasks] of copies(sim, givenUp)) {
            if (tasks.length > 1)
              throw new Error(`${tasks.length} tasks run in slot ${slot} after ${what}`);
            const [{ id, nodeId, volumeNote } = { id: "", nodeId: "" }] = tasks;
            // The slot was released while this container was stopping.
            if (sim.store.view.table("volumes").get(`${nodeId}/data-${slot}`)?.releasedTask === id)
              continue;
            const home = homes.get(slot) ?? nodeId;
            // A host that joined again and is down could not say that it has the volume.
            const isExplained = home.startsWith("j") && volumeNote;
            if (driverType === "" && home !== nodeId && !isExplained)
              throw new Error(`slot ${slot} left ${home} for ${nodeId}`);
            homes.set(slot, nodeId);
          }
        }
        recover(sim);
        const running = sim.running(`db${generation}`).map(({ slot }) => slot);
        // A rollback restores the earlier number of replicas.
        const last = sim.store.view.table("services").get(`db${generation}`)?.spec ?? {};
        const wanted = Array.from({ length: readService(last).replicas }, (_, i) => i + 1);
        if (running.sort().join() !== wanted.join()) {
          throw new Error(`slots ${running} run in the end, and ${wanted} are wanted`);
        }
      },
    ),
    { numRuns: 8 },
  );
});

t.test("a large service is created in portions, so that no plan blocks the leader", async t => {
  const store = new MemoryStore();
  const labels = { "swarmd.stateful": "true" };
  const spec = { Name: "db", Labels: labels, Mode: { Replicated: { Replicas: 4_001 } } };
  store.put(...createService(aService({ id: "s1", spec })));
  const portions = [1, 2, 3, 4].map(() => {
    const plan = servicePlanner.plan(store.view, "s1", { nowMs: 1, ids });
    t.strictSame(checkPlan(store.view, plan.changes), []);
    for (let at = 0; at < plan.changes.length; at += MAX_CHANGES_PER_TRANSACTION) {
      store.put(...plan.changes.slice(at, at + MAX_CHANGES_PER_TRANSACTION));
    }
    return plan.changes.length;
  });
  t.strictSame(portions, [2_000, 2_000, 1, 0]);
});
