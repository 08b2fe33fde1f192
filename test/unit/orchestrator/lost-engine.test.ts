import t from "tap";
import { MS_PER_HOUR } from "../../../src/base/units.ts";
import { ENGINE_STOPPED_TEXT } from "../../../src/model/state/task-state.ts";
import { exactly } from "../../support/exactly.ts";
import { PoolCluster } from "../../support/pool-cluster.ts";
import { aStatus } from "../../support/rows.ts";

function setEngine({ sim: { store } }: PoolCluster, id: string, isLost: boolean): void {
  const known = store.view.table("nodes").get(id)?.description;
  if (!known) throw new Error(`${id} has no description`);
  const { isEngineLost: _, ...rest } = known;
  const description = isLost ? { ...rest, isEngineLost: true as const } : rest;
  store.put({ op: "patch", table: "nodes", id, fields: { description } });
}

function failTasks({ sim: { store } }: PoolCluster, id: string): void {
  const status = aStatus("failed", { err: ENGINE_STOPPED_TEXT, isInterrupted: true });
  const running = store.view.tasksOfNode(id).filter(task => task.status.state === "running");
  for (const task of running) store.put({ op: "taskStatus", id: task.id, status });
}

function waitLong(pool: PoolCluster): void {
  pool.rest();
  pool.sim.clock.advance(MS_PER_HOUR);
  pool.rest();
}

t.test("replicas leave a node without an Engine, and do not return to it", async t => {
  const pool = new PoolCluster(1, 2);
  pool.put("web", { replicas: 2 });
  pool.rest();
  setEngine(pool, "n1", true);
  failTasks(pool, "n1");
  pool.put("web", { replicas: 3 });
  pool.rest();
  t.strictSame(pool.nodesOf("web"), ["n2", "n2", "n2"]);
});

t.test("an update of a global service passes over such a node", async t => {
  const pool = new PoolCluster(1, 3);
  const spec = { Mode: { Global: {} } };
  pool.put("agent", { spec });
  pool.rest();
  setEngine(pool, "n1", true);
  failTasks(pool, "n1");
  pool.put("agent", { spec, image: "v2" });
  waitLong(pool);
  t.equal(pool.service("agent").updateStatus?.state, "completed");
  setEngine(pool, "n1", false);
  pool.rest();
  t.strictSame(pool.nodesOf("agent"), ["n1", "n2", "n3"]);
});

t.test("a task with a volume waits for the Engine, also without a label", async t => {
  const pool = new PoolCluster(1, 2);
  pool.put("db", { volume: "data" });
  pool.rest();
  const [home = ""] = pool.nodesOf("db");
  setEngine(pool, home, true);
  failTasks(pool, home);
  waitLong(pool);
  t.match(pool.waiting("db"), exactly([`waits for node ${home} (its Engine does not answer)`]));
  setEngine(pool, home, false);
  pool.rest();
  t.strictSame(pool.nodesOf("db"), [home]);
});

t.test("an update that waits for the Engine with its data does not fail", async t => {
  const pool = new PoolCluster(1, 2);
  const kept = { labels: { "swarmd.data": "keep" }, volume: "data" };
  pool.put("db", kept);
  pool.rest();
  const [home = ""] = pool.nodesOf("db");
  setEngine(pool, home, true);
  pool.put("db", { ...kept, image: "v2" });
  waitLong(pool);
  t.equal(pool.service("db").updateStatus?.state, "updating");
  setEngine(pool, home, false);
  pool.rest();
  t.equal(pool.service("db").updateStatus?.state, "completed");
});
