import t from "tap";
import { newAllocators } from "../../../src/allocator/core/allocator.ts";
import { RngIdSource } from "../../../src/base/ids.ts";
import { SeededRng } from "../../../src/base/rng.ts";
import type { NamedSpec } from "../../../src/model/api/service-spec.ts";
import { type Planner, PlannerCaches } from "../../../src/model/state/planner.ts";
import { companionPlanner } from "../../../src/orchestrator/core/companions.ts";
import { servicePlanner } from "../../../src/orchestrator/core/service-planner.ts";
import { Scheduler } from "../../../src/scheduler/core/scheduler.ts";
import { exactly } from "../../support/exactly.ts";
import { MemoryStore } from "../../support/memory-store.ts";
import { aNode, aService, aStatus, createService } from "../../support/rows.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const GIB = 2 ** 30;

/** Nodes, services and the leader's planners. */
class World {
  readonly #clock = new VirtualClock();
  readonly #ids = new RngIdSource(new SeededRng(1));
  readonly #planners: readonly Planner[] = [
    servicePlanner,
    companionPlanner,
    newAllocators().tasks,
    new Scheduler(),
  ];
  readonly #caches = new PlannerCaches(this.#planners);
  readonly store = new MemoryStore(this.#clock);

  addNode(id: string, memoryBytes = 2 * GIB): void {
    const row = aNode({ id });
    const resources = { nanoCpus: 4e9, memoryBytes, generic: [] };
    const description = row.description && {
      ...row.description,
      resources,
    };
    this.store.put({ op: "create", table: "nodes", row: { ...row, description } });
  }

  addService(name: string, replicas: number, memoryBytes: number, main?: string): void {
    const spec: NamedSpec = {
      Name: name,
      ...(main !== undefined && { Labels: { "swarmd.with": main } }),
      TaskTemplate: {
        ContainerSpec: { Image: "app:1" },
        Resources: { Reservations: { MemoryBytes: memoryBytes } },
      },
      Mode: { Replicated: { Replicas: replicas } },
    };
    this.store.put(...createService(aService({ id: name, spec })));
  }

  /** Each round gives every planner one turn, as the loop does. */
  plan(): void {
    for (let changes = 1; changes > 0;) {
      changes = 0;
      for (const planner of this.#planners) {
        this.#caches.reset(this.store.view);
        for (const key of planner.allKeys(this.store.view)) {
          const ctx = { nowMs: this.#clock.nowMs(), ids: this.#ids };
          const plan = planner.plan(this.store.view, key, ctx);
          changes += plan.changes.length;
          if (plan.changes.length > 0) this.store.put(...plan.changes);
        }
      }
    }
  }

  /** Returns the nodes of the live tasks, and the reasons of waiting ones. */
  show(name: string): readonly string[] {
    return this.store.view
      .tasksOfService(name)
      .filter(({ desiredState }) => desiredState !== "shutdown")
      .map(({ slot, nodeId, status }) => `${slot} ${status.err || nodeId}`)
      .sort();
  }
}

t.test("a task goes only to a node with room for its companion", async t => {
  const world = new World();
  world.addNode("n1", GIB);
  world.addService("app", 1, GIB);
  world.addService("log", 1, GIB, "app");
  world.plan();
  t.strictSame(world.show("app"), [
    "1 no suitable node (insufficient resources on 1 node): " +
      "2 GiB memory requested with companions, at most 1 GiB free on n1",
  ]);
  t.strictSame(world.show("log"), ["1 waits for app.1 to run"]);
  world.addNode("n2");
  world.plan();
  t.strictSame([...world.show("app"), ...world.show("log")], ["1 n2", "1 n2"]);
});

t.test("the room of a later or restarted companion stays free", async t => {
  const world = new World();
  world.addNode("n1");
  world.addService("app", 1, GIB);
  world.addService("log", 1, GIB, "app");
  // It is planned between the two.
  world.addService("bbb", 1, GIB);
  world.plan();
  t.strictSame([...world.show("app"), ...world.show("log")], ["1 n1", "1 n1"]);
  const [old] = world.store.view.tasksOfService("log");
  world.store.put({ op: "taskStatus", id: old?.id ?? "", status: aStatus("failed") });
  world.plan();
  t.strictSame(world.show("log"), ["1 n1"]);
  t.equal(world.store.view.tasksOfService("log").length, 2, "the companion has a second task");
  t.match(world.show("bbb"), exactly([/insufficient resources/]));
});
