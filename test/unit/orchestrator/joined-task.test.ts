import t from "tap";
import { oneOffOf } from "../../../cli/compose/core/one-off.ts";
import { isTerminal } from "../../../src/model/state/task-state.ts";
import { exactly } from "../../support/exactly.ts";
import { setVersion } from "../../support/memory-store.ts";
import { ProjectCluster, projectSpec } from "../../support/project-cluster.ts";

const TOOL = { image: "tool:1", labels: { "swarmd.with": "web" } };

async function deployed(): Promise<ProjectCluster> {
  const cluster = new ProjectCluster();
  cluster.busy.add("tool:1");
  await cluster.up({ web: { replicas: 2 }, tool: TOOL });
  return cluster.pass(15);
}

function run(cluster: ProjectCluster, main = "web") {
  const spec = projectSpec("tool", { ...TOOL, labels: { "swarmd.with": main } });
  const settings = { suffix: "1", command: [], env: [], tty: false, isAttached: false };
  return cluster.up({}, { Services: [oneOffOf(spec, settings)] });
}

function tasksOf({ store: { view } }: ProjectCluster, name: string) {
  return view.tasksOfService(view.serviceByName(`shop_${name}`)?.id ?? "");
}

t.test("a one-off job joins the first replica, and runs once", async t => {
  const cluster = await deployed();
  const first = tasksOf(cluster, "web").find(({ slot }) => slot === 1);
  await run(cluster);
  const joined = { joinedTaskId: first?.id, nodeId: first?.nodeId, status: { state: "running" } };
  t.match(tasksOf(cluster.pass(5), "tool-run-1"), exactly([joined]));
  cluster.busy.clear();
  await cluster.up({ web: { replicas: 3, image: "app:2" }, tool: TOOL });
  t.match(await cluster.pass(60).history(), exactly([/deployed/, /deployed/]));
  const done = { ...joined, status: { state: "complete" } };
  t.match(tasksOf(cluster, "tool-run-1"), exactly([done]));
});

t.test("a one-off job is refused unless it can join a task", async t => {
  const cluster = await deployed();
  await t.rejects(run(cluster, "db"), /network of service shop_db, because it does not run/);
  await t.rejects(run(cluster, "tool"), /cannot join the network of service shop_tool/);
  setVersion(cluster.store, "0.7.0");
  await t.rejects(run(cluster), /the host of service shop_web runs an older swarmd/);
});

t.test("a one-off job fails if its service stops before the job has a task", async t => {
  const cluster = await deployed();
  await run(cluster);
  for (const { id, status } of tasksOf(cluster, "web").filter(
    task => !isTerminal(task.status.state),
  ))
    cluster.store.put({ op: "taskStatus", id, status: { ...status, state: "failed" } });
  t.match(
    tasksOf(cluster.pass(30), "tool-run-1"),
    exactly([{ status: { state: "rejected", err: /shop_web, because it does not run/ } }]),
  );
});
