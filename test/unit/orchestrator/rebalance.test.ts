import * as fc from "fast-check";
import t from "tap";
import type { StateView } from "../../../src/model/state/view.ts";
import {
  planRebalance,
  reasonToSkip,
  type TaskMove,
} from "../../../src/orchestrator/core/rebalance.ts";
import { exactly } from "../../support/exactly.ts";
import { PoolCluster, type ServiceSketch } from "../../support/pool-cluster.ts";
import { assertProperty } from "../../support/properties.ts";
import { aStatus } from "../../support/rows.ts";

/** The services begin on the first nodes. The others are added afterwards. */
function grown(from: number, to: number, services: Record<string, ServiceSketch>): PoolCluster {
  const pool = new PoolCluster(1, to);
  const added = Array.from({ length: to - from }, (_, i) => `n${from + i + 1}`);
  for (const id of added) pool.sim.setNode(id, "ready", "pause");
  for (const [name, sketch] of Object.entries(services)) pool.put(name, sketch);
  pool.rest();
  for (const id of added) pool.sim.setNode(id, "ready", "active");
  return pool;
}

function movesIn(view: StateView): Promise<readonly TaskMove[]> {
  return planRebalance(view, [...view.table("services").all()], async () => undefined);
}

async function start({ sim: { store, clock } }: PoolCluster): Promise<readonly string[]> {
  const moves = await movesIn(store.view);
  for (const { task, toNodeId: nodeId } of moves) {
    const fields = { relocation: { nodeId, sinceMs: clock.nowMs() } };
    store.put({ op: "patch", table: "tasks", id: task.id, fields });
  }
  return moves.map(({ task, toNodeId }) => `${task.serviceName} ${task.nodeId} ${toNodeId}`).sort();
}

t.test("a new node gets its share, one task at a time, and new tasks start first", async t => {
  const pool = grown(2, 3, { web: { replicas: 6 } });
  t.strictSame(await start(pool), ["web n1 n3", "web n2 n3"]);
  const counts = new Set<number>();
  pool.rest(() => {
    counts.add(pool.tasksOf("web").length);
    pool.sim.changeLeader();
  });
  t.strictSame([...counts].sort(), [6, 7]);
  t.strictSame(pool.nodesOf("web"), ["n1", "n1", "n2", "n2", "n3", "n3"]);
  t.equal(pool.service("web").updateStatus, null);
  t.strictSame(await start(pool), []);
});

t.test("the delay of updates lies between two moves", async t => {
  const UpdateConfig = { Parallelism: 1, Delay: 60e9 };
  const pool = grown(1, 2, { web: { replicas: 4, spec: { UpdateConfig } } });
  await start(pool);
  pool.rest();
  const [first = 0, second = 0] = pool
    .tasksOf("web")
    .filter(({ nodeId }) => nodeId === "n2")
    .map(({ createdAtMs }) => createdAtMs);
  t.ok(Math.abs(first - second) >= 60_000);
});

t.test("single replicas move if they start first, and data never does", async t => {
  const single = { order: "start-first" } as const;
  const pool = grown(1, 2, {
    a: single,
    b: single,
    alone: {},
    db: { replicas: 2, volume: "db" },
    packed: { replicas: 2, labels: { "swarmd.placement.strategy": "binpack" } },
  });
  t.strictSame(await start(pool), ["a n1 n2", "b n1 n2"]);
  const reasons = ["alone", "db", "packed", "a"].map(name =>
    reasonToSkip(pool.sim.store.view, pool.service(name)),
  );
  t.match(reasons, exactly([/would stop first/, /has data/, /binpack/, /moving already/]));
});

t.test("a service that only one node may run says so", async t => {
  const TaskTemplate = {
    ContainerSpec: { Image: "web" },
    Placement: { Constraints: ["node.id==n1"] },
  };
  const pool = grown(1, 2, { web: { replicas: 2, spec: { TaskTemplate } } });
  t.equal(
    reasonToSkip(pool.sim.store.view, pool.service("web")),
    "no other node meets its constraints",
  );
});

t.test("if a new task fails, the other tasks stay", async t => {
  const pool = grown(1, 2, { web: { replicas: 6 } });
  const before = pool.tasksOf("web").map(({ id }) => id);
  await start(pool);
  pool.sim.settle();
  const [heir] = pool.sim.store.view.tasksOfNode("n2");
  pool.sim.store.put({ op: "taskStatus", id: heir?.id ?? "", status: aStatus("rejected") });
  pool.rest();
  t.strictSame(
    pool.tasksOf("web").map(({ id }) => id),
    before,
  );
  t.equal((await start(pool)).length, 3, "it can be tried again");
});

t.test("a move ends if its node no longer takes tasks", async t => {
  const pool = grown(1, 2, { web: { replicas: 2 } });
  await start(pool);
  pool.sim.setNode("n2", "ready", "pause");
  pool.rest();
  t.strictSame(pool.nodesOf("web"), ["n1", "n1"]);
  t.strictSame(pool.waiting("web"), []);
});

t.test("an update that begins meanwhile replaces all tasks", async t => {
  const pool = grown(1, 2, { web: { replicas: 4 } });
  await start(pool);
  pool.sim.settle();
  pool.put("web", { replicas: 4, image: "v2" });
  pool.rest();
  t.equal(pool.service("web").updateStatus?.state, "completed");
  t.strictSame(
    pool.tasksOf("web").map(({ specVersion }) => specVersion),
    [2, 2, 2, 2],
  );
});

t.test(
  "in any cluster, no service loses a task meanwhile, and a second run moves nothing",
  async t => {
    const sketch = fc.record({
      replicas: fc.integer({ min: 1, max: 6 }),
      cpus: fc.constantFrom(0, 0, 0.25),
      order: fc.constantFrom("start-first" as const, "stop-first" as const),
      labels: fc.constantFrom<Record<string, string>>({}, {}, { "swarmd.apart": "a:soft" }),
    });
    const services = fc.record({ a: sketch, b: sketch, c: sketch });
    const nodes = fc.integer({ min: 1, max: 3 });
    let moved = 0;
    const property = fc.property(services, nodes, nodes, async (all, from, more) => {
      const pool = grown(from, from + more, all);
      const before = Object.keys(all).map(name => [name, pool.tasksOf(name).length] as const);
      const isComplete = before.every(([name]) => pool.waiting(name).length === 0);
      fc.pre(isComplete);
      moved += (await start(pool)).length;
      pool.rest(() => {
        const short = before.find(([name, count]) => pool.tasksOf(name).length < count);
        if (short !== undefined) throw new Error(`${short[0]} lacks a task`);
      });
      const again = await start(pool);
      if (again.length > 0) throw new Error(`moves again: ${again.join(", ")}`);
    });
    await assertProperty(property, { numRuns: 30 });
    t.ok(moved > 30, `${moved} moves`);
  },
);
