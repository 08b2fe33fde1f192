import t from "tap";
import type { Task } from "../../../src/model/state/rows.ts";
import { taskBlocker } from "../../../src/model/state/wait-reasons.ts";
import { DataCluster } from "../../support/data-cluster.ts";
import { ProjectCluster } from "../../support/project-cluster.ts";
import { silentTasks } from "../../support/silent-tasks.ts";

/** What the task's status says: its message, and its error. */
function said(task: Task | undefined): readonly string[] {
  return task === undefined ? [] : [task.status.message, task.status.err];
}

function nextOf(cluster: ProjectCluster): Task | undefined {
  const { view } = cluster.store;
  return view
    .table("tasks")
    .unordered()
    .find(({ desiredState }) => desiredState === "ready");
}

/** A project whose only container is slow to stop. */
async function slowShop(): Promise<ProjectCluster> {
  const cluster = new ProjectCluster();
  await cluster.up({ web: {} });
  cluster.pass(15).busy.add("app:1");
  return cluster;
}

t.test("after a move, a stateful service keeps one reason while its dependency starts", async t => {
  const sim = new DataCluster(2)
    .deploy("db", { data: "keep", volumes: ["a"], labels: { "swarmd.ready": "tcp:5432" } })
    .rest();
  const labels = { "swarmd.after": "db" };
  sim.deploy("app", { data: "stateful", volumes: ["a"], labels }).rest();
  const from = sim.where("db");
  const move = sim.hold({
    kind: "move",
    names: ["a"],
    fromId: from,
    toId: from === "n1" ? "n2" : "n1",
  });
  t.ok(sim.rest().finish(move));
  sim.settle();
  // Only the application gets on. `settle` throws if a second plan changes anything.
  const { id = "", status } = sim.wanted("app")[0] ?? {};
  if (status) sim.store.put({ op: "taskStatus", id, status: { ...status, state: "ready" } });
  sim.settle();
  t.equal(sim.wanted("app")[0]?.status.err, "waits for db to start");
  t.equal(sim.rest().wanted("app")[0]?.status.state, "running");
});

t.test("a restart says that the old container is still stopping", async t => {
  const cluster = await slowShop();
  cluster.restart("web");
  const next = nextOf(cluster.pass(5));
  t.strictSame(said(next), ["waits for the old task to release its container", ""]);
  t.equal(next && taskBlocker(next), null, "it does not count as a task without a host");
  cluster.busy.clear();
  t.strictSame(cluster.pass(5).runs(), ["web app:1"]);
  t.strictSame(silentTasks(cluster.store.view), []);
});

t.test("a new container says that the old one is still stopping", async t => {
  const cluster = await slowShop();
  await cluster.up({ web: { image: "app:2" } });
  const waiting = ["waits for the old task of its replica to stop", ""];
  const next = nextOf(cluster.pass(5));
  t.strictSame(said(next), waiting);
  const report = (err: string): readonly string[] => {
    if (next === undefined) return [];
    const status = { ...next.status, message: "prepared", err };
    cluster.store.put({ op: "taskStatus", id: next.id, status });
    return said(nextOf(cluster.pass(1)));
  };
  t.strictSame(report("no answer"), ["prepared", "no answer"], "an error of the node stays");
  t.strictSame(report(""), waiting, "the reason returns after a report has erased it");
  cluster.busy.clear();
  t.strictSame(cluster.pass(5).runs(), ["web app:2"]);
});

t.test("a global task says that its node is paused, and starts after the pause", async t => {
  const sim = new DataCluster(1).deploy("agent", { isGlobal: true, volumes: [] }).rest();
  sim.failOne();
  sim.settle();
  sim.step(1);
  sim.settle();
  t.strictSame(said(sim.wanted("agent")[0]), ["waits for its restart delay", ""]);
  sim.setNode("n1", "ready", "pause");
  sim.clock.advance(60_000);
  t.strictSame(said(sim.rest().wanted("agent")[0]), ["waits until its node takes new tasks", ""]);
  sim.setNode("n1", "ready", "active");
  t.equal(sim.rest().wanted("agent")[0]?.status.state, "running");
});
