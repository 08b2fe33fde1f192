import t from "tap";
import { reportOf } from "../../../src/control/core/services/report.ts";
import { startTerms } from "../../../src/dispatcher/core/start-terms.ts";
import { HOOKS_LABEL } from "../../../src/model/service/options/hooks.ts";
import { isWanted } from "../../../src/model/state/task-state.ts";
import { specOfTask } from "../../../src/model/state/view.ts";
import { ProjectCluster } from "../../support/project-cluster.ts";
import { aStatus } from "../../support/rows.ts";

/** The terms that the next new task of the service gets. */
function nextTerms(cluster: ProjectCluster, name: string) {
  const { view } = cluster.store;
  for (let second = 0; second < 60; second += 1) {
    cluster.settle();
    const task = view
      .tasksOfService(view.serviceByName(`shop_${name}`)?.id ?? "")
      .find(({ runningSinceMs, desiredState }) => runningSinceMs === 0 && isWanted(desiredState));
    if (task !== undefined) return startTerms(view, task, specOfTask(view, task)?.spec ?? {});
    cluster.pass(1);
  }
  throw new Error(`${name} gets no new task`);
}

t.test("a task that others await as healthy gets the ports of all earlier tasks", async t => {
  const cluster = new ProjectCluster();
  cluster.listening.set("broker:1", [4369, 5672]).set("broker:2", [4369]).set("cache:1", [6379]);
  const up = (version: number) =>
    cluster.up({
      broker: { image: `broker:${version}`, labels: { "swarmd.ready": "tcp://:4369" } },
      cache: { image: `cache:${version}` },
      web: { after: "broker:healthy,cache" },
    });
  await up(1);
  t.strictSame(nextTerms(cluster, "broker"), { formerPorts: [] });
  cluster.pass();
  await up(2);
  t.strictSame(nextTerms(cluster, "cache"), {}, "nothing waits for its health");
  cluster.pass();
  await up(3);
  t.strictSame(nextTerms(cluster, "broker").formerPorts?.toSorted(), [4369, 5672]);
});

t.test("so does one whose dependent is not deployed yet", async t => {
  const cluster = new ProjectCluster();
  await cluster.up({ broker: {}, cache: {} }, { AwaitedHealthy: ["shop_broker"] });
  t.strictSame(nextTerms(cluster, "broker"), { formerPorts: [] });
  t.strictSame(nextTerms(cluster, "cache"), {});
});

t.test("only the tasks of a new release must pass their post_start hook", async t => {
  const cluster = new ProjectCluster();
  const hook = { Cmd: ["true"], Env: [], User: "", WorkingDir: "", Privileged: false };
  const labels = { [HOOKS_LABEL]: JSON.stringify({ post_start: [hook] }) };
  for (const image of ["app:1", "app:2"]) {
    await cluster.up({ web: { image, labels } });
    t.strictSame(nextTerms(cluster, "web"), { mustPassHooks: true });
    cluster.pass();
  }
  cluster.crashing.add("app:2");
  t.strictSame(nextTerms(cluster, "web"), {}, "after a crash");
  cluster.crashing.clear();
  cluster.pass();
  await cluster.rollBack();
  t.strictSame(nextTerms(cluster, "web"), {}, "in a rollback");
});

t.test("the hook that has failed a release does not fail its rollback", async t => {
  const cluster = new ProjectCluster();
  const { view } = cluster.store;
  await cluster.up({ web: { image: "app:1" } });
  cluster.pass();
  await cluster.up({ web: { image: "app:2" } });
  cluster.settle();
  const { id = "" } =
    view
      .table("tasks")
      .unordered()
      .find(task => task.specVersion === 2) ?? {};
  const status = aStatus("failed", { hookFailure: "it failed" });
  cluster.store.put({ op: "taskStatus", id, status });
  const failedHooks = () =>
    [...view.table("services").all()].map(
      service => reportOf(view, service, cluster.clock.nowMs()).failedHook?.text,
    );
  t.strictSame(failedHooks(), ["it failed"]);
  cluster.pass();
  t.match((await cluster.history()).at(-1), /^2 compose up, rolled back/);
  t.strictSame(failedHooks(), [undefined]);
});
