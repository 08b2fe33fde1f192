import * as fc from "fast-check";
import t from "tap";
import type { NamedSpec } from "../../../src/model/api/service-spec.ts";
import {
  formatDependencies,
  parseDependencies,
} from "../../../src/model/service/options/start-order.ts";
import {
  cycleThrough,
  findDependency,
  isHeldBack,
} from "../../../src/model/service/start-order.ts";
import type { Service } from "../../../src/model/state/rows.ts";
import { compareTaskStates, isWanted } from "../../../src/model/state/task-state.ts";
import { specOfTask } from "../../../src/model/state/view.ts";
import { MemoryStore } from "../../support/memory-store.ts";
import { ProjectCluster, type ServiceForm } from "../../support/project-cluster.ts";
import { assertProperty } from "../../support/properties.ts";
import { aService, aStatus, createService } from "../../support/rows.ts";
import { SimCluster } from "../../support/sim-cluster.ts";

t.test("the label names services and conditions", async t => {
  t.strictSame(parseDependencies("db:healthy, migrate:completed,cache:optional,shop_log"), [
    { name: "db", condition: "healthy", optional: false },
    { name: "migrate", condition: "completed", optional: false },
    { name: "cache", condition: "started", optional: true },
    { name: "shop_log", condition: "started", optional: false },
  ]);
  for (const text of ["", "db:", "db:ready", "db,,web", "db,db:healthy", "db:optional:healthy"]) {
    t.equal(parseDependencies(text), null, text);
  }
  const name = fc.constantFrom("a", "b-1", "c.d", "e_f");
  const condition = fc.constantFrom("started", "healthy", "completed");
  const dependency = fc.record(
    { name, condition, optional: fc.boolean() },
    { noNullPrototype: true },
  );
  const all = fc.uniqueArray(dependency, { selector: one => one.name, minLength: 1 });
  await assertProperty(
    fc.property(all, some => t.strictSame(parseDependencies(formatDependencies(some)), some)),
  );
});

function named(name: string, after = "", stack = ""): NamedSpec {
  return {
    Name: stack === "" ? name : `${stack}_${name}`,
    Labels: {
      ...(after === "" ? {} : { "swarmd.after": after }),
      ...(stack === "" ? {} : { "com.docker.stack.namespace": stack }),
    },
  };
}

t.test("a name means a service of the same stack, or the full name of any other", t => {
  const store = new MemoryStore();
  const specs = [named("db"), named("db", "", "shop"), named("db", "", "infra")];
  specs.forEach((spec, i) => {
    store.put(...createService(aService({ id: `s${i}`, spec })));
  });
  const find = (name: string, stack: string): string | undefined =>
    findDependency(full => store.view.serviceByName(full), named("web", "", stack), name)?.spec
      .Name;
  t.equal(find("db", ""), "db");
  t.equal(find("db", "shop"), "shop_db");
  t.equal(find("infra_db", "shop"), "infra_db");
  t.equal(
    find("db", "blog"),
    undefined,
    "the name in a stack does not mean a service without a stack",
  );
  t.end();
});

t.test("services that would wait for each other are refused", t => {
  const store = new MemoryStore();
  store.put(
    ...createService(aService({ id: "a", spec: named("a", "b,log") })),
    ...createService(aService({ id: "b", spec: named("b", "c") })),
    ...createService(aService({ id: "log", spec: named("log") })),
  );
  const circle = (spec: NamedSpec) => cycleThrough(store.view, { id: "new", spec });
  t.equal(circle(named("c", "log")), null);
  t.strictSame(circle(named("c", "log,a")), ["c", "a", "b", "c"]);
  t.strictSame(circle(named("c", "c")), ["c", "c"]);
  t.end();
});

const NAMES = ["db", "migrate", "web"] as const;
type Name = (typeof NAMES)[number];

function specOf(name: Name, version: number, replicas: number): NamedSpec {
  const after = {
    db: "",
    migrate: "db:healthy",
    web: "migrate:completed,db:healthy,none:optional",
  };
  return {
    ...named(name, after[name]),
    TaskTemplate: {
      ContainerSpec: { Image: `v${version}`, Healthcheck: { Test: ["CMD", "true"] } },
      RestartPolicy: { Delay: 0 },
    },
    UpdateConfig: { FailureAction: "continue" },
    Mode:
      name === "migrate"
        ? { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } }
        : { Replicated: { Replicas: replicas } },
  };
}

/** Whether a task of the present spec runs or has completed, according to the tasks. */
function has(sim: SimCluster, name: Name, state: "running" | "complete"): boolean {
  const { view } = sim.store;
  const image = view.table("services").get(name)?.spec.TaskTemplate?.ContainerSpec?.Image;
  return view.tasksOfService(name).some(task => {
    const own = specOfTask(view, task)?.spec.TaskTemplate?.ContainerSpec?.Image;
    return task.status.state === state && own === image;
  });
}

function complete(sim: SimCluster): void {
  for (const { id, status, desiredState } of sim.store.view.tasksOfService("migrate")) {
    if (status.state !== "running" || desiredState !== "complete") continue;
    sim.store.put({ op: "taskStatus", id, status: aStatus("complete") });
  }
}

const happening = fc.oneof(
  { weight: 12, arbitrary: fc.constant("step" as const) },
  { weight: 4, arbitrary: fc.constant("complete" as const) },
  { weight: 3, arbitrary: fc.constant("advance" as const) },
  fc.constantFrom(
    ...(["fail", "node-down", "node-up", "scale", "update-all", "update-web", "remove"] as const),
  ),
);

t.test(
  "after any history, the order is kept, waiting services name the reason, and no service waits for ever",
  async () => {
    await assertProperty(
      fc.property(fc.nat(), fc.array(happening, { maxLength: 80 }), (seed, events) => {
        const sim = new SimCluster(seed);
        sim.addNodes(2);
        let [version, replicas] = [1, 2];
        const put = (...names: readonly Name[]): void => {
          for (const name of names) {
            const spec = specOf(name, version, replicas);
            const known = sim.store.view.table("services").get(name);
            if (known === undefined) sim.addService(name, spec);
            else if (!known.pendingDelete) sim.updateService(name, spec);
          }
        };
        const waiting = (): readonly Service[] =>
          [...sim.store.view.table("services").all()].filter(service => service.startWait);
        const settle = (what: string): void => {
          const before = waiting().map(({ id }) => id);
          sim.settle();
          const held = waiting();
          for (const id of before) {
            if (held.some(service => service.id === id)) continue;
            const service = sim.store.view.table("services").get(id);
            if (service === undefined || service.pendingDelete) continue;
            const isLate = id === "web" && !has(sim, "migrate", "complete");
            if (isLate || !has(sim, "db", "running"))
              throw new Error(`${id} starts too early after ${what}`);
          }
          for (const service of held) {
            if (service.pendingDelete) continue;
            const reason = service.startWait?.reason ?? "";
            if (reason === "") throw new Error(`${service.id} waits for no reason after ${what}`);
            for (const task of sim.store.view.tasksOfService(service.id)) {
              if (!isHeldBack(service, task) || !isWanted(task.desiredState)) continue;
              if (task.specVersion !== service.specVersion) continue;
              const isNew = compareTaskStates(task.status.state, "pending") < 0;
              if (!isNew || task.status.err !== reason)
                throw new Error(`${task.id} is not held: ${reason}`);
            }
          }
        };
        put("web", "migrate", "db");
        for (const what of events) {
          const node = `n${1 + (sim.rng.uint32() % 2)}`;
          sim.clock.advance(1);
          if (what === "step") sim.step(0.5);
          else if (what === "complete") complete(sim);
          else if (what === "advance") sim.clock.advance(sim.rng.uint32() % 10_000);
          else if (what === "fail") sim.failOne();
          else if (what === "node-down") sim.setNode(node, "down", "active");
          else if (what === "node-up") sim.setNode(node, "ready", "active");
          else if (what === "remove") sim.removeService("db");
          else {
            if (what === "scale") replicas = 1 + (sim.rng.uint32() % 3);
            else version += 1;
            put(...(what === "update-web" ? (["web"] as const) : NAMES));
          }
          settle(what);
        }
        for (const node of ["n1", "n2"]) sim.setNode(node, "ready", "active");
        for (let i = 0; i < 60; i += 1) {
          if (i < 10) put("db");
          sim.clock.advance(4_000);
          settle("the end");
          sim.step(1);
          complete(sim);
        }
        sim.settle();
        const left = waiting().map(({ startWait }) => startWait?.reason);
        if (left.length > 0) throw new Error(left.join("; "));
        if (!has(sim, "web", "running")) throw new Error("web does not run");
      }),
      { numRuns: 60 },
    );
  },
);

t.test("a drain stops a queue only after its worker has ended", async t => {
  const shop = new ProjectCluster();
  await shop.up({
    queue: { image: "queue:1", node: "n1" },
    worker: { image: "worker:1", node: "n1", after: "queue" },
  });
  shop.pass(20).busy.add("worker:1");
  shop.setNode("n1", "ready", "drain");
  t.match(shop.pass(60).runs().join(), "queue");
  shop.busy.clear();
  t.strictSame(shop.pass(5).runs(), []);
});

t.test("in a drain, a companion stays as long as its main task, and does not hold it", async t => {
  const shop = new ProjectCluster();
  await shop.up({
    queue: { image: "queue:1", node: "n1" },
    side: { image: "side:1", after: "queue", labels: { "swarmd.with": "queue" } },
    worker: { image: "worker:1", node: "n1", after: "queue" },
  });
  shop.pass(20).busy.add("worker:1");
  shop.setNode("n1", "ready", "drain");
  t.match(shop.pass(60).runs().join(), "side");
  t.equal(shop.started.filter(image => image === "side:1").length, 1);
  shop.busy.clear();
  t.strictSame(shop.pass(5).runs(), []);
});

t.test("an update that starts first ends its old task while the next update waits", async t => {
  const cluster = new ProjectCluster();
  const up = (job: string, web: ServiceForm) =>
    cluster.up({ job: { isJob: true, image: job }, web: { ...web, after: "job:completed" } });
  await up("job:1", { image: "web:1", startsFirst: true });
  await cluster.pass(10).up({ web: { image: "web:2", startsFirst: true, after: "job:completed" } });
  cluster.settle();
  cluster.busy.add("job:2");
  await up("job:2", { image: "web:3" });
  t.strictSame(cluster.pass(10).runs(), ["job job:2", "web web:2"]);
});
