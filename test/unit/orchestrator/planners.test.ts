import { performance } from "node:perf_hooks";
import * as fc from "fast-check";
import t from "tap";
import { RngIdSource } from "../../../src/base/ids.ts";
import { SeededRng } from "../../../src/base/rng.ts";
import { NS_PER_S } from "../../../src/base/units.ts";
import type { NamedSpec, UpdateConfig } from "../../../src/model/api/service-spec.ts";
import { DEFAULT_SWARM_SPEC } from "../../../src/model/service/defaults.ts";
import { withConstraint } from "../../../src/model/service/edit-spec.ts";
import { MAX_CHANGES_PER_TRANSACTION } from "../../../src/model/state/change.ts";
import { isTerminal, isWanted } from "../../../src/model/state/task-state.ts";
import { specOfTask } from "../../../src/model/state/view.ts";
import { nodeHealthPlanner } from "../../../src/orchestrator/core/node-health.ts";
import { checkPlan } from "../../../src/orchestrator/core/plan-check.ts";
import { reaperPlanner } from "../../../src/orchestrator/core/reaper.ts";
import { servicePlanner } from "../../../src/orchestrator/core/service-planner.ts";
import { exactly } from "../../support/exactly.ts";
import { MemoryStore } from "../../support/memory-store.ts";
import { assertProperty } from "../../support/properties.ts";
import {
  aCluster,
  aNetwork,
  aNode,
  aService,
  aStatus,
  aTask,
  createService,
} from "../../support/rows.ts";
import { SimCluster } from "../../support/sim-cluster.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

function spec(image: string, replicas: number, update: UpdateConfig = {}): NamedSpec {
  return {
    Name: "web",
    TaskTemplate: { ContainerSpec: { Image: image } },
    Mode: { Replicated: { Replicas: replicas } },
    UpdateConfig: update,
    RollbackConfig: update,
  };
}

function global(image: string, update: UpdateConfig = {}): NamedSpec {
  return {
    Name: "agent",
    TaskTemplate: { ContainerSpec: { Image: image } },
    Mode: { Global: {} },
    UpdateConfig: update,
  };
}

/** Lets agents and planners work until nothing changes. */
function rest(sim: SimCluster, turns = 60): void {
  for (let i = 0; i < turns; i++) {
    sim.settle();
    sim.step(1);
    sim.clock.advance(2000);
  }
  sim.settle();
}

function imagesOf(sim: SimCluster, serviceId: string): string[] {
  return sim
    .running(serviceId)
    .map(task => specOfTask(sim.store.view, task)?.spec.TaskTemplate?.ContainerSpec?.Image ?? "?");
}

const updateConfig = fc.record({
  Parallelism: fc.integer({ min: 0, max: 3 }),
  Delay: fc.constantFrom(0, 3 * NS_PER_S),
  Monitor: fc.constantFrom(NS_PER_S, 5 * NS_PER_S),
  Order: fc.constantFrom("stop-first" as const, "start-first" as const),
  FailureAction: fc.constantFrom("pause" as const, "continue" as const, "rollback" as const),
});

t.test("an update leaves at most `parallelism` slots without a running task", async t => {
  await assertProperty(
    fc.property(
      fc.nat(),
      fc.integer({ min: 1, max: 6 }),
      updateConfig,
      (seed, replicas, update) => {
        const sim = new SimCluster(seed);
        sim.addNodes(3);
        sim.addService("web", spec("a", replicas, update));
        rest(sim, 8);
        sim.updateService("web", spec("b", replicas, update));
        const allowed = update.Parallelism === 0 ? replicas : update.Parallelism;
        for (let turn = 0; turn < 300; turn++) {
          sim.settle();
          const up = new Set(sim.running("web").map(task => task.slot)).size;
          const least = update.Order === "start-first" ? replicas : replicas - allowed;
          if (up < least) t.fail(`too few slots run during the update: ${up} of ${replicas}`);
          sim.step(0.4);
          sim.clock.advance(250);
        }
        rest(sim, 20);
        t.strictSame(new Set(imagesOf(sim, "web")), new Set(["b"]));
        t.equal(sim.running("web").length, replicas);
        const status = sim.store.view.table("services").get("web")?.updateStatus;
        t.match(status, { state: "completed", message: "update completed" });
      },
    ),
    { numRuns: 15 },
  );
});

/** Ways to limit the number of a service's tasks on each node. */
const LIMITS = {
  port: () => ({
    EndpointSpec: {
      Ports: [{ TargetPort: 80, PublishedPort: 80, PublishMode: "host" as const }],
    },
  }),
  replicas: (perNode: number) => ({ Placement: { MaxReplicas: perNode } }),
  cpus: (perNode: number) => ({ Resources: { Reservations: { NanoCPUs: 4e9 / perNode } } }),
  memory: (perNode: number) => ({
    Resources: { Reservations: { MemoryBytes: (8 * 2 ** 30) / perNode } },
  }),
  gpus: (perNode: number) => {
    const gpu = { DiscreteResourceSpec: { Kind: "gpu", Value: 2 / perNode } };
    return { Resources: { Reservations: { GenericResources: [gpu] } } };
  },
};

type Limit = keyof typeof LIMITS;

/** Returns the spec with the limit. */
function limited(plain: NamedSpec, limit: Limit, perNode: number): NamedSpec {
  if (limit === "port") return { ...plain, ...LIMITS.port() };
  return { ...plain, TaskTemplate: { ...plain.TaskTemplate, ...LIMITS[limit](perNode) } };
}

t.test(
  "on full nodes, an update with start-first stops only the tasks that are in the way",
  async t => {
    const [kept, stopped] = [new Set<Limit>(), new Set<Limit>()];
    const limits = Object.keys(LIMITS) as Limit[];
    const run = (limit: Limit, seed: number, shape: readonly [number, number, number, number]) => {
      const [nodes, spare, Parallelism, most] = shape;
      const perNode = limit === "port" ? 1 : most;
      const replicas = nodes * perNode;
      const sim = new SimCluster(seed);
      sim.addNodes(nodes + spare);
      const update = { Parallelism, Monitor: NS_PER_S, Order: "start-first" as const };
      sim.addService("web", limited(spec("a", replicas, update), limit, perNode));
      rest(sim, 8);
      sim.updateService("web", limited(spec("b", replicas, update), limit, perNode));
      const least = replicas - Math.max(0, Math.min(Parallelism, replicas) - spare * perNode);
      let fewest = replicas;
      const isUpdated = (): boolean => {
        const state = sim.store.view.table("services").get("web")?.updateStatus?.state;
        return state === "completed";
      };
      for (let turn = 0; turn < 400 && !isUpdated(); turn++) {
        sim.settle();
        const up = new Set(sim.running("web").map(task => task.slot)).size;
        fewest = Math.min(fewest, up);
        sim.step(0.4);
        sim.clock.advance(250);
      }
      if (fewest < least)
        t.fail(`${limit}, ${shape.join()}, seed ${seed}: too few slots run: ${fewest}`);
      (fewest === replicas ? kept : stopped).add(limit);
      rest(sim, 3);
      t.strictSame(
        new Set(imagesOf(sim, "web")),
        new Set(["b"]),
        `${limit}, ${shape.join()}, seed ${seed}: all tasks have the new image`,
      );
      t.equal(sim.running("web").length, replicas);
    };
    for (const limit of limits) {
      const shapeArb = fc.tuple(
        fc.integer({ min: 1, max: 3 }),
        fc.integer({ min: 0, max: 2 }),
        fc.integer({ min: 1, max: 3 }),
        fc.integer({ min: 1, max: 2 }),
      );
      const all = fc.property(fc.nat(), shapeArb, (seed, shape) => run(limit, seed, shape));
      // Examples with and without a spare node.
      const examples: [number, [number, number, number, number]][] = [
        [1, [2, 1, 1, 2]],
        [2, [2, 0, 1, 2]],
        // An earlier fault: a place that another slot had just left was not used.
        [548117924, [3, 2, 2, 1]],
        [594486755, [5, 2, 2, 1]],
      ];
      await assertProperty(all, { numRuns: 8, examples });
    }
    t.strictSame([kept.size, stopped.size], [limits.length, limits.length]);
  },
);

const action = fc.oneof(
  { weight: 6, arbitrary: fc.constant("step" as const) },
  { weight: 3, arbitrary: fc.constant("advance" as const) },
  fc.constantFrom(
    "fail" as const,
    "update" as const,
    "scale" as const,
    "node-down" as const,
    "node-up" as const,
    "drain" as const,
    "pause" as const,
  ),
);

t.test(
  "after any events, plans keep the rules, are idempotent, and lead to the wanted state",
  async t => {
    await assertProperty(
      fc.property(
        fc.nat(),
        fc.array(action, { minLength: 10, maxLength: 40 }),
        updateConfig,
        (seed, actions, update) => {
          const sim = new SimCluster(seed);
          const config = { ...update, FailureAction: "continue" as const };
          sim.addNodes(3);
          let image = 1;
          let replicas = 3;
          sim.addService("web", spec("v1", replicas, config));
          sim.addService("agent", global("v1", config));
          for (const what of actions) {
            const node = `n${1 + (sim.rng.uint32() % 3)}`;
            if (what === "step") sim.step(0.5);
            else if (what === "advance") sim.clock.advance(sim.rng.uint32() % 8000);
            else if (what === "fail") sim.failOne();
            else if (what === "node-down") sim.setNode(node, "down", "active");
            else if (what === "node-up") sim.setNode(node, "ready", "active");
            else if (what === "drain") sim.setNode(node, "ready", "drain");
            else if (what === "pause") sim.setNode(node, "ready", "pause");
            else {
              if (what === "scale") replicas = sim.rng.uint32() % 6;
              else image += 1;
              sim.updateService("web", spec(`v${image}`, replicas, config));
              sim.updateService("agent", global(`v${image}`, config));
            }
            sim.settle();
          }
          for (const node of ["n1", "n2", "n3"]) sim.setNode(node, "ready", "active");
          rest(sim);
          t.strictSame(imagesOf(sim, "web"), Array(replicas).fill(`v${image}`));
          t.strictSame(imagesOf(sim, "agent"), Array(3).fill(`v${image}`));
          t.strictSame(
            sim
              .running("agent")
              .map(task => task.nodeId)
              .sort(),
            ["n1", "n2", "n3"],
          );
          const left = [...sim.store.view.table("tasks").all()].filter(
            task => !isWanted(task.desiredState) && !isTerminal(task.status.state) && task.nodeId,
          );
          t.strictSame(left, [], "all tasks that were to stop have stopped");
        },
      ),
      { numRuns: 40 },
    );
  },
);

const limitedRestart = fc.oneof(
  fc.constant({ Condition: "none" as const }),
  fc.record({
    Condition: fc.constantFrom("any" as const, "on-failure" as const),
    MaxAttempts: fc.integer({ min: 1, max: 2 }),
    Delay: fc.constantFrom(0, NS_PER_S),
  }),
);

t.test(
  "an update restarts a slot as often as the restart policy permits, and leaves one task in it",
  async t => {
    await assertProperty(
      fc.property(
        fc.nat(),
        fc.record({
          Parallelism: fc.integer({ min: 0, max: 2 }),
          Monitor: fc.constant(NS_PER_S),
          Order: fc.constantFrom("stop-first" as const, "start-first" as const),
          FailureAction: fc.constantFrom(
            "pause" as const,
            "continue" as const,
            "rollback" as const,
          ),
          MaxFailureRatio: fc.constantFrom(0, 0.5, 1),
        }),
        limitedRestart,
        fc.boolean(),
        (seed, update, RestartPolicy, isGlobal) => {
          const sim = new SimCluster(seed);
          sim.addNodes(2);
          const of = (Image: string, label: string): NamedSpec => ({
            ...(isGlobal ? global(Image, update) : spec(Image, 2, update)),
            TaskTemplate: { ContainerSpec: { Image }, RestartPolicy },
            Labels: { label },
          });
          sim.addService("web", of("good", ""));
          rest(sim, 5);
          for (const label of ["a", "b"]) {
            sim.updateService("web", of("bad", label));
            for (let turn = 0; turn < 60; turn++) {
              sim.settle();
              sim.step(0.5);
              sim.failAll("bad");
              sim.clock.advance(500);
            }
            sim.settle();
            const allowed = 1 + ("MaxAttempts" in RestartPolicy ? RestartPolicy.MaxAttempts : 0);
            const tasks = sim.store.view.tasksOfService("web");
            for (const { slot, nodeId, specVersion } of tasks) {
              const inSlot = tasks.filter(
                task => task.slot === slot && (!isGlobal || task.nodeId === nodeId),
              );
              const live = inSlot.filter(task => isWanted(task.desiredState)).length;
              if (live > 1) t.fail(`a slot has more than one live task: ${live}`);
              const tries = inSlot.filter(task => task.specVersion === specVersion).length;
              if (tries > allowed) t.fail(`a slot has ${tries} tries and may have ${allowed}`);
            }
          }
        },
      ),
      { numRuns: 60 },
    );
  },
);

t.test("a rollback gives the service the virtual address that its label asks for", t => {
  const sim = new SimCluster(11);
  sim.addNodes(1);
  const subnets = [{ subnet: "10.4.0.0/24", gateway: "10.4.0.1" }];
  const network = aNetwork({ id: "net", spec: { Name: "net", Driver: "overlay" }, subnets });
  sim.store.put({ op: "create", table: "networks", row: network });
  const on = (image: string, vip: string): NamedSpec => ({
    ...spec(image, 1, { FailureAction: "rollback", Monitor: 60 * NS_PER_S }),
    TaskTemplate: { ContainerSpec: { Image: image }, Networks: [{ Target: "net" }] },
    Labels: { "swarmd.network.net.vip": vip },
  });
  const vips = (): readonly string[] =>
    sim.store.view
      .table("services")
      .get("web")
      ?.endpoint.virtualIps.map(({ addr }) => addr) ?? [];
  sim.addService("web", on("v1", "10.4.0.7"));
  rest(sim, 5);
  sim.updateService("web", on("v2", "10.4.0.8"));
  const fields = { allocated: false };
  sim.store.put({ op: "patch", table: "services", id: "web", fields });
  rest(sim, 5);
  t.strictSame([imagesOf(sim, "web"), vips()], [["v2"], ["10.4.0.8/24"]]);
  sim.failOne();
  rest(sim, 10);
  t.strictSame([imagesOf(sim, "web"), vips()], [["v1"], ["10.4.0.7/24"]]);
  t.end();
});

t.test("old tasks and unused specs are deleted", t => {
  const sim = new SimCluster(7);
  sim.addNodes(2);
  sim.addService("web", spec("v0", 2, { Parallelism: 0 }));
  for (let i = 1; i <= 12; i++) {
    sim.updateService("web", spec(`v${i}`, 2, { Parallelism: 0, Monitor: NS_PER_S }));
    rest(sim, 6);
  }
  t.equal(
    sim.store.view.tasksOfService("web").length,
    10,
    "the history keeps 5 tasks of each of the two slots",
  );
  t.ok(sim.store.view.specsOfService("web").length <= 6);
  t.end();
});

t.test("the restart delay grows whatever the task history limit", t => {
  for (const limit of [0, 1, 5]) {
    const sim = new SimCluster(1);
    sim.addNodes(1);
    const Orchestration = { TaskHistoryRetentionLimit: limit };
    const row = aCluster({ spec: { ...DEFAULT_SWARM_SPEC, Orchestration } });
    sim.store.put({ op: "create", table: "cluster", row });
    sim.addService("web", spec("v1", 1));
    let starts = 0;
    for (let second = 0; second < 1_200; second += 1) {
      sim.settle();
      sim.step(1);
      starts += sim.running("web").length;
      sim.failOne();
      sim.clock.advance(1_000);
    }
    t.ok(starts < 20, `${starts} starts in 20 minutes with limit ${limit}`);
  }
  t.end();
});

t.test("scaling down removes a replica on a lost host before one that runs", t => {
  for (const Condition of ["none", "on-failure", "any"] as const) {
    const sim = new SimCluster(1);
    sim.addNodes(2);
    const web = (replicas: number): NamedSpec => ({
      ...spec("a", replicas),
      TaskTemplate: { ContainerSpec: { Image: "a" }, RestartPolicy: { Condition } },
    });
    sim.addService("web", web(4));
    rest(sim, 8);
    const lost = sim.running("web")[0]?.nodeId ?? "";
    const others = sim.running("web").filter(task => task.nodeId !== lost);
    sim.setNode(lost, "down", "active");
    sim.settle();
    sim.updateService("web", web(2));
    rest(sim, 8);
    const left = sim.running("web").filter(task => task.nodeId !== lost);
    t.strictSame(
      left.map(task => task.id).sort(),
      others.map(task => task.id).sort(),
      `with the restart condition ${Condition}`,
    );
  }
  t.end();
});

t.test("a removed service leaves nothing behind", t => {
  const sim = new SimCluster(8);
  sim.addNodes(2);
  sim.addService("web", spec("v0", 4));
  rest(sim, 5);
  sim.store.put({ op: "patch", table: "services", id: "web", fields: { pendingDelete: true } });
  rest(sim, 5);
  for (const table of ["services", "serviceSpecs", "tasks"] as const) {
    t.equal(sim.store.view.table(table).size, 0, table);
  }
  t.end();
});

t.test("the plan checker finds bad plans", t => {
  const store = new MemoryStore();
  store.put(...createService(aService({ id: "web", spec: spec("a", 1) })));
  const task = aTask({ id: "t1", serviceId: "web", nodeId: "n1", status: aStatus("running") });
  store.put({ op: "create", table: "tasks", row: task });
  const faults = (...changes: Parameters<typeof checkPlan>[1]) =>
    checkPlan(store.view, changes).join("; ");
  const another = aTask({ id: "t2", serviceId: "web" });
  t.match(faults({ op: "create", table: "tasks", row: another }), /slot 1 .* 2 live tasks/);
  t.match(
    faults({ op: "create", table: "tasks", row: { ...another, slot: 2 } }),
    /2 live slots, 1 are wanted/,
  );
  t.match(faults({ op: "create", table: "tasks", row: task }), /created twice/);
  t.match(
    faults({ op: "create", table: "tasks", row: { ...another, serviceId: "x" } }),
    /for no service/,
  );
  t.match(faults({ op: "delete", table: "tasks", id: "t1" }), /deleted alive/);
  t.match(
    faults({ op: "patch", table: "tasks", id: "t1", fields: { desiredState: "ready" } }),
    /desired state goes back/,
  );
  t.match(faults({ op: "taskStatus", id: "t1", status: aStatus("pending") }), /state goes back/);
  t.match(
    faults({ op: "patch", table: "tasks", id: "t1", fields: { nodeId: "n2" } }),
    /moves to another node/,
  );
  t.equal(
    faults(
      { op: "patch", table: "tasks", id: "t1", fields: { desiredState: "shutdown" } },
      { op: "create", table: "tasks", row: another },
    ),
    "",
  );
  t.end();
});

t.test("a service with ten thousand tasks can be planned", t => {
  const store = new MemoryStore();
  const ids = new RngIdSource(new SeededRng(1));
  for (let i = 0; i < 100; i++) {
    store.put({ op: "create", table: "nodes", row: aNode({ id: `n${i}` }) });
  }
  store.put(...createService(aService({ id: "web", spec: spec("a", 10_000) })));
  const apply = (): number => {
    const plan = servicePlanner.plan(store.view, "web", { nowMs: store.clock.nowMs(), ids });
    for (let i = 0; i < plan.changes.length; i += MAX_CHANGES_PER_TRANSACTION) {
      store.put(...plan.changes.slice(i, i + MAX_CHANGES_PER_TRANSACTION));
    }
    return plan.changes.length;
  };
  const startMs = performance.now();
  while (apply() > 0);
  const createdMs = performance.now() - startMs;
  t.equal(store.view.tasksOfService("web").length, 10_000);
  let turn = 0;
  for (const task of store.view.tasksOfService("web")) {
    const fields = { nodeId: `n${turn++ % 100}`, status: aStatus("running") };
    store.put({ op: "patch", table: "tasks", id: task.id, fields });
  }
  const time = (plan: () => unknown): number => {
    const beforeMs = performance.now();
    for (let i = 0; i < 5; i++) plan();
    return (performance.now() - beforeMs) / 5;
  };
  const ctx = { nowMs: store.clock.nowMs(), ids };
  const idleMs = time(() => servicePlanner.plan(store.view, "web", ctx));
  const reapMs = time(() => reaperPlanner.plan(store.view, "web", ctx));
  t.comment(
    `10,000 tasks: created in ${createdMs.toFixed(0)} ms, an idle plan ${idleMs.toFixed(1)} ms, ` +
      `reaping ${reapMs.toFixed(1)} ms`,
  );
  t.end();
});

t.test("the addresses of plain containers leave no rows when their host is given up", async t => {
  const clock = new VirtualClock();
  const store = new MemoryStore(clock);
  const status = { state: "down", message: "", addr: "" } as const;
  const container = { id: "t1", serviceId: "", nodeId: "n1", status: aStatus("running") };
  store.put(
    { op: "create", table: "nodes", row: aNode({ id: "n1", status }) },
    { op: "create", table: "tasks", row: aTask(container) },
  );
  const plan = (): number => {
    const ctx = { nowMs: clock.nowMs(), ids: new RngIdSource(new SeededRng(1)) };
    const { changes } = nodeHealthPlanner.plan(store.view, "n1", ctx);
    t.strictSame(checkPlan(store.view, changes), []);
    if (changes.length > 0) store.put(...changes);
    return changes.length;
  };
  t.equal(plan(), 0, "the host may return with the container");
  clock.advance(25 * 3_600_000);
  while (plan() > 0) t.ok(store.view.table("tasks").size <= 1);
  t.equal(store.view.table("tasks").size, 0);
});

t.test("a task leaves a node that has changed while its constraint was lifted", async t => {
  const sim = new SimCluster(1);
  const free = spec("v1", 1);
  const bound = withConstraint(free, "node.labels.off!=1");
  sim.addNodes(1);
  sim.addService("web", bound);
  for (let i = 0; i < 10; i++) {
    sim.settle();
    sim.step(1);
  }
  sim.updateService("web", free);
  sim.setLabel("n1", "off", "1");
  sim.settle();
  t.match(sim.store.view.tasksOfNode("n1"), exactly([{ desiredState: "running" }]));
  sim.updateService("web", bound);
  sim.settle();
  t.match(sim.store.view.tasksOfNode("n1"), exactly([{ desiredState: "shutdown" }]));
});
