import t from "tap";
import { taskDto } from "../../../src/api/dto/task.ts";
import { findTaskContainer } from "../../../src/control/core/tasks/task-containers.ts";
import { commandsBefore } from "../../../src/features/backups/core/policy.ts";
import { taskToJoin } from "../../../src/model/service/joined-task.ts";
import { asOneOff } from "../../../src/model/service/one-off.ts";
import { BEFORE_LABEL } from "../../../src/model/service/options/backup.ts";
import { compareByAge } from "../../../src/model/state/task-age.ts";
import type { TaskState } from "../../../src/model/state/task-state.ts";
import { SPARE_MESSAGE } from "../../../src/model/text/spare-task.ts";
import { ProjectCluster } from "../../support/project-cluster.ts";
import { aStatus, aTask } from "../../support/rows.ts";

const META = { version: 1, createdAtMs: 0, updatedAtMs: 0 };

/** A replica whose old task runs, and whose new task has this state. */
async function sideBySide(state: TaskState, pid: number) {
  const cluster = new ProjectCluster();
  const web = { startsFirst: true, volume: "shop_a", labels: { [BEFORE_LABEL]: "dump" } } as const;
  await cluster.up({ web });
  await cluster.pass(10).up({ web: { ...web, image: "app:2" } });
  cluster.settle();
  const { view } = cluster.store;
  const [old = "", next = ""] = view
    .table("tasks")
    .unordered()
    .toSorted(compareByAge)
    .map(({ id }) => id);
  const status = aStatus(state, { containerId: next, pid });
  cluster.store.put({ op: "taskStatus", id: next, status });
  return { view, store: cluster.store, old, next };
}

t.test("the names of a replica mean its new container once that has a process", async t => {
  for (const ref of ["shop-web-1", "shop_web.1", "shop_web"]) {
    for (const state of ["starting", "running"] as const) {
      const { view, next } = await sideBySide(state, 7);
      t.equal(findTaskContainer(view, ref)?.id, next, `${ref}, ${state}`);
    }
    const { view, old } = await sideBySide("starting", 0);
    t.equal(findTaskContainer(view, ref)?.id, old, `${ref}, without a process`);
  }
  const { view, old } = await sideBySide("running", 7);
  t.equal(findTaskContainer(view, old)?.id, old, "an id still finds the old one");
});

t.test("a one-off job joins the network of the new container", async t => {
  const { view, next } = await sideBySide("running", 7);
  const job = asOneOff({ Labels: { "swarmd.with": "shop_web" } }, false);
  t.match(taskToJoin(view, job), { id: next });
});

t.test("the command before a backup runs in the version that has the traffic", async t => {
  for (const [spare, serving] of [
    ["old", "next"],
    ["next", "old"],
  ] as const) {
    const { view, store, ...ids } = await sideBySide("running", 7);
    store.put({ op: "patch", table: "tasks", id: ids[spare], fields: { isSpare: true } });
    const nodeId = view.table("tasks").get(ids.old)?.nodeId ?? "";
    t.strictSame(commandsBefore(view, nodeId, ["shop_a"]), [
      { service: "shop_web", containerId: ids[serving], command: "dump" },
    ]);
  }
});

t.test("the API says of a spare task that it gets no traffic", async t => {
  const dtoOf = (state: TaskState): object => {
    const task = { ...aTask({ id: "a", isSpare: true, status: aStatus(state) }), ...META };
    return taskDto({ task, spec: null, networks: {}, job: false });
  };
  t.match(dtoOf("running"), { Status: { Message: SPARE_MESSAGE } });
  t.notMatch(dtoOf("shutdown"), { Status: { Message: SPARE_MESSAGE } });
});
