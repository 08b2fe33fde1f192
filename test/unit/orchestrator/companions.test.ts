import * as fc from "fast-check";
import t from "tap";
import { NS_PER_S } from "../../../src/base/units.ts";
import type { NamedSpec, ServiceSpec } from "../../../src/model/api/service-spec.ts";
import { isTerminal, isWanted } from "../../../src/model/state/task-state.ts";
import { specOfTask } from "../../../src/model/state/view.ts";
import { checkPlan } from "../../../src/orchestrator/core/plan-check.ts";
import { exactly } from "../../support/exactly.ts";
import { assertProperty, type ValueOf } from "../../support/properties.ts";
import { aTask } from "../../support/rows.ts";
import { SimCluster } from "../../support/sim-cluster.ts";

/**
 * Small, because the scheduler of these tests also gives the resources of companions to other
 * tasks.
 */
const MEMORY_BYTES = 2 ** 28;

interface Wish {
  readonly image: string;
  readonly mode: NonNullable<ServiceSpec["Mode"]>;
  readonly order: "stop-first" | "start-first";
  readonly parallelism: number;
}

function specOf(Name: string, { image, mode, order, parallelism }: Wish): NamedSpec {
  const [Monitor, FailureAction] = [NS_PER_S, "continue"] as const;
  // An update that a failed task pauses would keep the old image.
  const update = { Order: order, Parallelism: parallelism, Monitor, FailureAction };
  return {
    Name,
    TaskTemplate: {
      ContainerSpec: { Image: image },
      Resources: { Reservations: { MemoryBytes: MEMORY_BYTES } },
      RestartPolicy: { Delay: NS_PER_S },
    },
    Mode: mode,
    UpdateConfig: update,
  };
}

function companionOf(main: string, wish: Wish): NamedSpec {
  return { ...specOf("log", wish), Labels: { "swarmd.with": main } };
}

const wish = fc.record({
  image: fc.constantFrom("a:1", "a:2", "a:3"),
  mode: fc.integer({ min: 0, max: 5 }).map(count => ({ Replicated: { Replicas: count } })),
  order: fc.constantFrom("stop-first" as const, "start-first" as const),
  parallelism: fc.integer({ min: 0, max: 2 }),
});
const nodeId = fc.constantFrom("n1", "n2", "n3");

const step = fc.oneof(
  fc.record({ kind: fc.constant("main" as const), wish }),
  fc.record({ kind: fc.constant("companion" as const), wish }),
  fc.record({ kind: fc.constant("alone" as const), wish }),
  fc.record({
    kind: fc.constant("node" as const),
    id: nodeId,
    state: fc.constantFrom("ready" as const, "down" as const),
    availability: fc.constantFrom("active" as const, "drain" as const, "pause" as const),
  }),
  fc.record({ kind: fc.constant("fail" as const) }),
  fc.record({ kind: fc.constant("renew" as const) }),
  fc.record({ kind: fc.constant("time" as const), ms: fc.integer({ min: 1, max: 20_000 }) }),
);

/** Checks that each companion is on the node of its main task. */
function checkPlaces(sim: SimCluster): void {
  const tasks = sim.store.view.table("tasks");
  for (const task of tasks.all()) {
    const main = task.mainTaskId === undefined ? undefined : tasks.get(task.mainTaskId);
    if (main === undefined || task.nodeId === "" || main.nodeId === task.nodeId) continue;
    throw new Error(`${task.id} is on ${task.nodeId}, its main task on ${main.nodeId}`);
  }
}

t.test("after any history each main task has one companion beside it", async t => {
  const property = fc.property(fc.nat(), fc.array(step, { maxLength: 14 }), (seed, steps) => {
    const sim = new SimCluster(seed);
    sim.addNodes(3);
    const first: Wish = {
      image: "a:1",
      mode: { Replicated: { Replicas: 2 } },
      order: "stop-first",
      parallelism: 1,
    };
    let [mainId, generation] = ["app0", 0];
    sim.addService(mainId, specOf("app", first));
    sim.addService("log", companionOf("app", first));
    for (const one of steps) {
      if (one.kind === "main") sim.updateService(mainId, specOf("app", one.wish));
      if (one.kind === "companion") sim.updateService("log", companionOf("app", one.wish));
      // For a while it is a service of its own.
      if (one.kind === "alone") sim.updateService("log", specOf("log", one.wish));
      if (one.kind === "node") sim.setNode(one.id, one.state, one.availability);
      if (one.kind === "fail") sim.failOne();
      if (one.kind === "time") sim.clock.advance(one.ms);
      if (one.kind === "renew") {
        sim.removeService(mainId);
        generation += 1;
        mainId = `app${generation}`;
        sim.addService(mainId, specOf("app", first));
      }
      sim.settle();
      checkPlaces(sim);
      sim.step(0.6);
      checkPlaces(sim);
    }
    sim.updateService("log", companionOf("app", first));
    for (const id of ["n1", "n2", "n3"]) sim.setNode(id, "ready", "active");
    for (let i = 0; i < 80; i++) {
      sim.settle();
      sim.step(1);
      sim.clock.advance(2_000);
    }
    sim.settle();
    const mains = sim.running(mainId);
    const companions = sim.running("log");
    const { spec } = sim.store.view.table("services").get(mainId) ?? {};
    const pairs = companions.map(task => `${task.mainTaskId} ${task.nodeId}`).sort();
    const image = sim.store.view.table("services").get("log")?.spec.TaskTemplate
      ?.ContainerSpec?.Image;
    return (
      mains.length === spec?.Mode?.Replicated?.Replicas &&
      pairs.join() ===
        mains
          .map(task => `${task.id} ${task.nodeId}`)
          .sort()
          .join() &&
      companions.every(
        task => specOfTask(sim.store.view, task)?.spec.TaskTemplate?.ContainerSpec?.Image === image,
      ) &&
      [...sim.store.view.table("tasks").all()].every(
        task => !isWanted(task.desiredState) || !isTerminal(task.status.state),
      )
    );
  });
  const mode = { Replicated: { Replicas: 2 } };
  const alone = { image: "a:1", mode, order: "stop-first", parallelism: 1 } as const;
  const all = (count: number) => ({
    ...alone,
    mode: { Replicated: { Replicas: count } },
    parallelism: 0,
  });
  // The node goes down with both tasks of a start-first update.
  const bothAway: ValueOf<typeof step>[] = [
    { kind: "alone", wish: all(3) },
    { kind: "alone", wish: { ...all(1), image: "a:3", order: "start-first" } },
    { kind: "fail" },
    { kind: "node", id: "n3", state: "down", availability: "active" },
    { kind: "main", wish: all(0) },
  ];
  await assertProperty(property, {
    numRuns: 60,
    examples: [
      [0, [{ kind: "time", ms: 1 }, { kind: "renew" }, { kind: "alone", wish: alone }]],
      [1671100, bothAway],
    ],
  });
  t.end();
});

t.test("a plan never separates a companion from its main task", async t => {
  const sim = new SimCluster(1);
  sim.addNodes(2);
  const plain: Wish = {
    image: "a:1",
    mode: { Replicated: { Replicas: 1 } },
    order: "stop-first",
    parallelism: 1,
  };
  sim.addService("app", specOf("app", plain));
  sim.addService("log", companionOf("app", plain));
  sim.settle();
  sim.step(1);
  const [main] = sim.store.view.tasksOfService("app");
  const faultsOf = (fields: object): readonly string[] => {
    const own = { id: "odd", serviceId: "log", serviceName: "log", ...fields };
    return checkPlan(sim.store.view, [{ op: "create", table: "tasks", row: aTask(own) }]);
  };
  const elsewhere = main?.nodeId === "n1" ? "n2" : "n1";
  t.match(faultsOf({ mainTaskId: "none" }), exactly([/which does not run/]));
  t.match(
    faultsOf({ mainTaskId: main?.id, nodeId: elsewhere }),
    exactly([/is on another node/, /gets 2 live tasks/]),
  );
});
