import t from "tap";
import { taskDto } from "../../../src/api/dto/task.ts";
import { findService } from "../../../src/control/core/lookup.ts";
import { verdictOf } from "../../../src/control/core/services/verdict.ts";
import { serviceProblems } from "../../../src/features/status/core/problems/services.ts";
import type { Task } from "../../../src/model/state/rows.ts";
import { isWanted } from "../../../src/model/state/task-state.ts";
import { ProjectCluster } from "../../support/project-cluster.ts";

const SHOP = { db: { image: "db:1" }, web: { image: "web:1", replicas: 2 } };

function wanted(cluster: ProjectCluster, name: string): readonly Task[] {
  const { view } = cluster.store;
  return view
    .tasksOfService(view.serviceByName(`shop_${name}`)?.id ?? "")
    .filter(task => isWanted(task.desiredState))
    .toSorted((a, b) => a.slot - b.slot);
}

/** A cluster in which a user has stopped the first replica of the service. */
async function stopped(name: string): Promise<{ cluster: ProjectCluster; task: Task }> {
  const cluster = new ProjectCluster();
  await cluster.up(SHOP);
  const [task] = wanted(cluster.pass(), name);
  if (task === undefined) throw new Error(`${name} has no task`);
  const status = { ...task.status, isStoppedByHand: true, health: "notReady" } as const;
  cluster.store.put({ op: "taskStatus", id: task.id, status });
  cluster.started.length = 0;
  return { cluster: cluster.pass(600), task: { ...task, status } };
}

function problems({ store, clock }: ProjectCluster): readonly string[] {
  return serviceProblems(store.view, clock.nowMs()).map(
    ({ level, text, command }) => `${level}: ${text}: ${command}`,
  );
}

const NOTE = "note: A user has stopped shop_db with docker stop: swarmd compose -p shop start db";

t.test("status and Docker's clients show the stop", async t => {
  const { cluster, task } = await stopped("db");
  t.strictSame(problems(cluster), [NOTE]);
  const { view } = cluster.store;
  t.equal(verdictOf(view, findService(view, "shop_db"), cluster.clock.nowMs()).reason, "stopped");
  t.hasStrict(taskDto({ task, spec: null, job: false, networks: {} }), {
    Status: { State: "shutdown", ContainerStatus: { PID: 0 } },
  });
});

t.test("the replica waits for its host, and gets no stand-in", async t => {
  const { cluster, task } = await stopped("db");
  cluster.setNode(task.nodeId, "down", "active");
  cluster.pass(600).setNode(task.nodeId, "ready", "active");
  t.strictSame(
    wanted(cluster.pass(), "db").map(({ id }) => id),
    [task.id],
  );
});

t.test("a drain ends the task, and the replica stays stopped", async t => {
  const { cluster, task } = await stopped("db");
  cluster.setNode(task.nodeId, "ready", "drain");
  t.strictSame(wanted(cluster.pass(600), "db"), []);
  t.strictSame(problems(cluster), [NOTE]);
});

t.test("the task ends if its data has moved on, also while its host is down", async t => {
  const { cluster, task } = await stopped("db");
  cluster.setNode(task.nodeId, "down", "active");
  cluster.store.put({ op: "patch", table: "tasks", id: task.id, fields: { hasLeftVolumes: true } });
  t.strictSame(wanted(cluster.pass(), "db"), []);
});

t.test(
  "start and up give the replica its container back, and leave the others running",
  async t => {
    const start = (cluster: ProjectCluster) =>
      cluster.call("stack.operate", {
        name: "shop",
        id: cluster.newId(),
        action: "start",
        request: {},
      });
    for (const act of [start, (cluster: ProjectCluster) => cluster.up(SHOP)]) {
      for (const name of ["db", "web"]) {
        const { cluster, task } = await stopped(name);
        await act(cluster);
        t.strictSame(cluster.pass().started, [`${name}:1`]);
        t.equal(wanted(cluster, name)[0]?.adopts?.containerId, task.status.containerId);
        t.strictSame(problems(cluster), []);
        t.equal((await cluster.history()).length, 1, "it is not a release");
      }
    }
  },
);

t.test("docker start at a manager starts a replica whose task has ended", async t => {
  const { cluster, task } = await stopped("web");
  const ref = `shop-web-${task.slot}`;
  t.equal(await cluster.call("service.startable", { ref }), null, "that is for its Engine");
  const [, other] = wanted(cluster, "web");
  t.not(other?.nodeId, task.nodeId);
  cluster.setNode(task.nodeId, "ready", "drain");
  await cluster.pass().call("service.startByName", { ref });
  t.strictSame(cluster.pass().started, ["web:1"]);
  t.strictSame(problems(cluster), []);
});
