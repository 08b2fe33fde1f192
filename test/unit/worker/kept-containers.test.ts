import t from "tap";
import type { TaskState } from "../../../src/model/state/task-state.ts";
import { whyNotAdoptable } from "../../../src/worker/core/adoption-check.ts";
import { type NamedTask, planNames } from "../../../src/worker/core/container-naming.ts";
import type { Goal } from "../../../src/worker/core/task-machine.ts";
import { aStatus } from "../../support/rows.ts";
import { startedNode } from "../../support/sim-node.ts";
import { assign, aTask, unassign } from "../../support/tasks.ts";
import { elapse } from "../../support/virtual-run.ts";

function named(id: string, state: TaskState, goal: Goal = "running"): NamedTask {
  const pid = ["starting", "running"].includes(state) ? 7 : 0;
  const specVersion = id === "old" ? 1 : 2;
  const { task } = aTask({ id, task: { serviceName: "shop_db", slot: 1, specVersion } });
  const status = aStatus(state, { containerId: `of-${id}`, pid });
  return { assigned: { task, spec: {}, containerName: "db" }, goal, status };
}

t.test("the newest container that has started has the container_name", async t => {
  const found = [
    { id: "of-old", name: "db", taskId: "old", phase: "running" },
    { id: "of-new", name: "shop_db.1.new", taskId: "new", phase: "running" },
  ] as const;
  const renames = (...tasks: NamedTask[]) =>
    planNames(tasks, found).map(({ containerId, name }) => `${containerId} ${name}`);
  const handover = ["of-old shop_db.1.old", "of-new db"];
  t.strictSame(renames(named("new", "starting"), named("old", "running")), handover);
  t.strictSame(renames(named("new", "ready"), named("old", "running", "shutdown")), []);
  t.strictSame(renames(named("new", "failed"), named("old", "running")), []);
  t.strictSame(renames(named("new", "running"), named("old", "running")), handover);
  t.strictSame(renames(named("new", "ready"), named("old", "shutdown", "shutdown")), handover);
});

t.test("a container is adopted only if it is what a new one would be", async t => {
  const Mounts = [{ Source: "/pool/file", Target: "/app.db" }];
  const kept = { Mounts, ExtraHosts: ["db:10.0.1.4"], NetworkMode: "shop_default" };
  const HostConfig = { ...kept, Mounts: [...Mounts, { Source: "/new", Target: "/etc/hosts" }] };
  const why = (other: object) =>
    whyNotAdoptable(
      { ...kept, ...other },
      { Image: "db", Labels: {}, HostConfig },
      { endpoints: [{ networkId: "engine-id", endpoint: {} }] },
    );
  t.equal(why({}), null);
  t.equal(why({ NetworkMode: "engine-id" }), null, "as 0.7 has created it");
  t.match(why({ NetworkMode: "pruned-id" }), "network was replaced");
  t.match(why({ Mounts: [{ Source: "/old/file", Target: "/app.db" }] }), "source of /app.db");
  t.match(why({ ExtraHosts: ["db:10.0.1.9"] }), "address has changed");
});

t.test("an adopted container starts only on the leader's present word", async t => {
  const node = await startedNode();
  await node.apply([assign(aTask({ id: "a" }))], true);
  const { containerId } = await node.reaches("a", "running");
  node.executor.exitTask("a", 1);
  await node.reaches("a", "failed");
  const adopts = { containerId, creatorId: "a", failedStarts: 1, hasWorked: false };
  const heir = (desiredState: "ready" | "running") =>
    assign(aTask({ id: "b", task: { adopts, desiredState } }));
  await node.apply([heir("ready"), unassign("a")]);
  t.match(await node.reaches("b", "ready"), { containerId }, "the old task has left it");
  node.executor.setReachable(false);
  await node.apply([heir("running")]);
  await node.stop();
  node.executor.setReachable(true);
  await node.start();
  await elapse(node.clock, 60_000);
  t.strictSame(node.running(), [], "the stored task alone starts nothing");
  await node.apply([heir("running")], true);
  t.match(await node.reaches("b", "running"), { containerId });
  await node.until(() => node.executor.idOf("web.1.b") === containerId, "it has the task's name");
  await node.apply([unassign("b")]);
  await node.until(() => node.executor.idOf("web.1.b") === undefined, "it is removed");
  await node.stop();
});
