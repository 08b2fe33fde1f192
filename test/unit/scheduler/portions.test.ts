import * as fc from "fast-check";
import t from "tap";
import type { Change } from "../../../src/model/state/change.ts";
import type { Task } from "../../../src/model/state/rows.ts";
import { type StateView, specOfTask } from "../../../src/model/state/view.ts";
import { ClusterTracker } from "../../../src/scheduler/core/cluster-info.ts";
import { demandOf } from "../../../src/scheduler/core/demand.ts";
import { filtersFor, refusedBy } from "../../../src/scheduler/core/filters.ts";
import { NodeLevels } from "../../../src/scheduler/core/levels.ts";
import { serviceTasks } from "../../../src/scheduler/core/node-info.ts";
import { comparatorFor, reservedShare } from "../../../src/scheduler/core/rank.ts";
import {
  PLAN_LIMITS,
  type PlanLimits,
  SCHEDULER_KEY,
} from "../../../src/scheduler/core/scheduler.ts";
import { exactly } from "../../support/exactly.ts";
import { assertProperty } from "../../support/properties.ts";
import { aNode, aService, aStatus, aTask, createService } from "../../support/rows.ts";
import {
  aWorld,
  ids,
  nodeArb,
  nodeChanges,
  placements,
  planOnce,
  put,
  serviceArb,
  serviceChanges,
  settle,
  stepArb,
  stepChanges,
  worldArb,
} from "../../support/scheduler-world.ts";

/** Limits with which each plan does very little. */
const limitsArb: fc.Arbitrary<PlanLimits> = fc.record({
  changes: fc.integer({ min: 1, max: 4 }),
  nodeVisits: fc.integer({ min: 1, max: 7 }),
  taskVisits: fc.integer({ min: 1, max: 10 }),
  nodeTaskReads: fc.integer({ min: 1, max: 10 }),
  plansToWarmUp: fc.integer({ min: 1, max: 3 }),
});

t.test("a plan in portions has the result of a whole plan", async t => {
  let [placed, plans] = [0, 0];
  await assertProperty(
    fc.property(worldArb, limitsArb, ({ nodes, services }, limits) => {
      // With more plans in a row than a service may have, the next service would come in between.
      const few = services.map(sketch => ({ ...sketch, replicas: Math.min(9, sketch.replicas) }));
      const changes = [...nodes.flatMap(nodeChanges), ...few.flatMap(serviceChanges)];
      const [whole, portioned] = [aWorld(), aWorld(limits)];
      for (const { store } of [whole, portioned]) put(store, changes);
      settle(whole);
      plans += settle(portioned);
      // The reason of a waiting task is that of its plan, so the texts may differ.
      const [one, other] = [whole, portioned].map(({ store: { view } }) =>
        [...view.table("tasks").all()].map(({ id, nodeId }) => `${id} ${nodeId}`),
      );
      placed += one?.filter(line => !line.endsWith(" ")).length ?? 0;
      return one?.join("\n") === other?.join("\n");
    }),
    { numRuns: 150 },
  );
  t.ok(placed > 50 && plans > 500, `the test places enough tasks: ${placed} in ${plans} plans`);
});

/** Returns the best node for a task, found by examining all nodes by the rules. */
function bestNode(view: StateView, task: Task): string {
  const tracker = new ClusterTracker();
  tracker.reset();
  tracker.read(view, PLAN_LIMITS.nodeTaskReads);
  const demand = demandOf(specOfTask(view, task)?.spec ?? {});
  const filters = filtersFor(demand);
  const { serviceId } = task;
  const candidates = [...tracker.nodes()]
    .filter(info => refusedBy(filters, info, demand, serviceId) === null)
    .map(info => ({
      nodeId: info.node.id,
      own: serviceTasks(info, serviceId),
      tasks: info.tasks,
      reserved: reservedShare(info),
      penalty: 0,
      unmet: 0,
    }));
  return candidates.sort(comparatorFor(demand.strategy))[0]?.nodeId ?? "";
}

t.test("each task goes to the best node, also after changes in between", async t => {
  let placed = 0;
  const plainArb = serviceArb
    .filter(({ strategy }) => strategy !== "random")
    .map(sketch => ({ ...sketch, spread: false }));
  await assertProperty(
    fc.property(
      fc.array(nodeArb, { minLength: 1, maxLength: 7 }),
      fc.array(plainArb, { minLength: 1, maxLength: 4 }),
      fc.array(stepArb, { maxLength: 30 }),
      fc.integer({ min: 1, max: 5 }),
      (nodes, services, steps, nodeVisits) => {
        const world = aWorld({ ...PLAN_LIMITS, changes: 1, nodeVisits, taskVisits: 100 });
        const { view } = world.store;
        put(world.store, [...nodes.flatMap(nodeChanges), ...services.flatMap(serviceChanges)]);
        for (const step of steps) {
          if (step.kind === "status" && step.state === "failed") continue;
          if (step.kind !== "plan") put(world.store, stepChanges(view, step));
          const ctx = { nowMs: world.clock.nowMs(), ids };
          const { changes } = world.scheduler.plan(view, SCHEDULER_KEY, ctx);
          for (const change of changes) {
            if (change.op !== "patch" || change.table !== "tasks") return false;
            const task = view.table("tasks").get(change.id);
            const { nodeId } = change.fields;
            if (task === undefined || nodeId === undefined) continue;
            placed += 1;
            if (nodeId !== bestNode(view, task)) return false;
          }
          put(world.store, changes);
        }
        return true;
      },
    ),
    { numRuns: 150 },
  );
  t.ok(placed > 60, `the test places enough tasks: ${placed}`);
});

t.test("nodes are found in the order of their rank", async t => {
  const moveArb = fc.tuple(fc.nat({ max: 99 }), fc.nat({ max: 4 }));
  await assertProperty(
    fc.property(fc.array(moveArb, { maxLength: 200 }), moveArb, (moves, [from, level]) => {
      const levels = new NodeLevels(100);
      const levelOf = new Map<number, number>();
      for (const [place, to] of moves) {
        levels.move(place, to);
        levelOf.set(place, to);
      }
      const expected = [...levelOf]
        .filter(([place, at]) => at > level || (at === level && place >= from))
        .sort(([placeA, a], [placeB, b]) => a - b || placeA - placeB)[0];
      t.strictSame(
        levels.next(level, from),
        expected === undefined ? null : { level: expected[1], place: expected[0] },
      );
    }),
  );
});

t.test(
  "the nodes of a large cluster are read in portions, also while nodes join and leave",
  async t => {
    const id = (i: number): string => `n${String(i).padStart(5, "0")}`;
    const created = (i: number, Availability: "active" | "drain"): Change => {
      const row = aNode({ id: id(i), spec: { Role: "worker", Availability } });
      return { op: "create", table: "nodes", row };
    };
    const removed = (i: number): Change => ({ op: "delete", table: "nodes", id: id(i) });
    const world = aWorld();
    const { store } = world;
    put(
      store,
      Array.from({ length: 9_000 }, (_, i) => created(10 * i, i < 8_990 ? "drain" : "active")),
    );
    put(store, [
      ...createService(aService({ id: "s1", spec: { Name: "s1" } })),
      ...Array.from({ length: 30 }, (_, i): Change => {
        const row = aTask({ id: `t${i}`, serviceId: "s1", slot: i, status: aStatus("pending") });
        return { op: "create", table: "tasks", row };
      }),
    ]);
    world.scheduler.reset(store.view);
    const first = planOnce(world);
    t.match(
      first,
      { changes: exactly([]), wakeAtMs: world.clock.nowMs() },
      "the first portion changes nothing and continues at once",
    );
    const active = { Role: "worker", Availability: "active" } as const;
    // Before and after the nodes that have been read.
    for (const at of [5, 89_005]) {
      const patch: Change = {
        op: "patch",
        table: "nodes",
        id: id(at + 15),
        fields: { spec: active },
      };
      put(store, [created(at, "active"), removed(at + 5), patch]);
      put(store, [created(at + 1, "active"), removed(at + 1)]);
    }
    put(store, [removed(89_990)]);
    t.ok(settle(world) >= 3);
    const used = new Set(placements(store.view).map(line => line.split(" ")[1]));
    const last = Array.from({ length: 9 }, (_, i) => 89_900 + 10 * i);
    t.strictSame([...used].sort(), [5, 20, 89_005, 89_020, ...last].map(id));
  },
);

t.test("tasks that wait for a node with their volumes do not get a plan each", async t => {
  const world = aWorld({ ...PLAN_LIMITS, taskVisits: 100, plansToWarmUp: 1 });
  const Mounts = [{ Source: "data-{{.Task.Slot}}", Target: "/data" }];
  const TaskTemplate = { ContainerSpec: { Mounts } };
  const spec = { Name: "db", Labels: { "swarmd.data": "keep" }, TaskTemplate };
  const tasks = Array.from({ length: 100 }, (_, i): Change => {
    const of = { serviceId: "db", serviceName: "db", slot: i + 1, status: aStatus("pending") };
    return { op: "create", table: "tasks", row: aTask({ id: ids.newId(), ...of }) };
  });
  put(world.store, [...createService(aService({ id: "db", spec })), ...tasks]);
  const plans = settle(world);
  t.ok(plans < 50, `${plans} plans`);
  t.ok(world.store.view.tasksOfService("db").every(({ status }) => status.err !== ""));
});
