import t from "tap";
import { SwarmError } from "../../../src/base/errors.ts";
import type { Task } from "../../../src/model/state/rows.ts";
import { type SimNode, startedNode } from "../../support/sim-node.ts";
import { assign, aTask, type TaskParts, unassign } from "../../support/tasks.ts";
import { drive, elapse } from "../../support/virtual-run.ts";

const APP = { serviceName: "app", slot: 2 };

function main(task: Partial<Task> = {}): TaskParts {
  return { id: "app2", task: { ...APP, ...task } };
}

function companion(task: Partial<Task> = {}): TaskParts {
  const own = { serviceName: "log", slot: 2, mainTaskId: "app2" };
  const spec = { Labels: { "swarmd.with": "app" } };
  return { id: "log2", task: { ...own, ...task }, container: { Image: "log" }, spec };
}

async function withPair(): Promise<SimNode> {
  const node = await startedNode();
  await node.apply([companion(), main()].map(parts => assign(aTask(parts))));
  await node.reaches("log2", "running");
  return node;
}

/** Whether the companion is in the network namespace of its main task. */
function isConnected(node: SimNode): Promise<boolean> {
  const [own, others] = ["log2", "app2"].map(id => node.statuses.get(id)?.pid ?? 0);
  const { signal } = new AbortController();
  return drive(node.clock, node.executor.sharesNetwork(own ?? 0, others ?? 0, signal));
}

t.test("a companion starts when the container of its main task runs", async t => {
  const node = await startedNode();
  node.behaviours["busybox:latest"] = { health: { becomes: "healthy", afterMs: 60_000 } };
  await node.want(companion());
  await elapse(node.clock, 10_000);
  t.match(node.statuses.get("log2"), { state: "preparing", err: "waits for app.2 to run" });
  await node.want(main({ desiredState: "ready" }));
  await elapse(node.clock, 10_000);
  t.match(node.statuses.get("log2"), { state: "preparing", err: "waits for app.2 to run" });
  await node.want(main());
  t.match(await node.reaches("log2", "running"), { err: "" });
  t.equal(
    node.statuses.get("app2")?.state,
    "starting",
    "the companion does not wait until the main task is healthy",
  );
  t.ok(await isConnected(node));
  await node.stop();
});

t.test("a companion ends before its main task stops", async t => {
  const node = await withPair();
  await node.want(main({ desiredState: "shutdown" }));
  await node.reaches("app2", "shutdown");
  t.strictSame(node.history.slice(-2), ["log2 shutdown", "app2 shutdown"]);
  t.strictSame(node.running(), []);
  await node.stop();
});

t.test("a main task also stops after a restart of swarmd", async t => {
  const node = await withPair();
  await node.stop();
  t.equal(node.running().length, 2, "both tasks run on without swarmd");
  await node.start();
  await elapse(node.clock, 60_000);
  t.equal(node.calls("create"), 2);
  t.equal(node.calls("start"), 2, "neither task is started again");
  await node.want(main({ desiredState: "shutdown" }));
  await node.reaches("app2", "shutdown");
  t.equal(node.statuses.get("log2")?.state, "shutdown");
  await node.stop();
});

t.test("a companion ends with a main task that fails or is removed", async t => {
  const node = await withPair();
  node.executor.exitTask("app2", 1);
  await node.reaches("app2", "failed");
  t.match(await node.reaches("log2", "shutdown"), { message: "shutdown" });
  await node.stop();
  const other = await withPair();
  await other.apply([unassign("app2")]);
  await other.reaches("log2", "shutdown");
  await other.until(() => other.agent.tasks().length === 1, "the main task is forgotten");
  await other.stop();
});

t.test("a companion that fails does not disturb its main task", async t => {
  const node = await withPair();
  node.executor.exitTask("log2", 1);
  await node.reaches("log2", "failed");
  await elapse(node.clock, 60_000);
  t.strictSame(node.running(), ["app2"]);
  await node.want({ ...companion(), id: "log2b" });
  await node.reaches("log2b", "running");
  await node.stop();
});

t.test("a companion follows a main task that somebody restarts", async t => {
  const node = await withPair();
  const { pid = 0 } = node.statuses.get("log2") ?? {};
  node.executor.restartTask("app2", 1_000);
  await elapse(node.clock, 500);
  t.strictSame(node.running(), ["log2"]);
  await node.until(() => node.statuses.get("log2")?.pid !== pid, "the companion was restarted");
  await elapse(node.clock, 10_000);
  t.ok(await isConnected(node));
  t.strictSame(
    [...node.statuses.values()].map(({ state }) => state),
    ["running", "running"],
  );
  t.equal(node.calls("create"), 2, "both tasks keep their containers");
  await node.stop();
});

t.test("a companion without its secrets is not stopped for a restart", async t => {
  const node = await startedNode();
  const spec = { Name: "s1", Data: "aGk=" };
  const secret = { id: "s1", version: 1, createdAtMs: 1, updatedAtMs: 1, spec };
  const update = { action: "update", kind: "secret", item: secret } as const;
  const Secrets = [{ SecretID: "s1", SecretName: "s1", File: { Name: "s1" } }];
  const log = { ...companion(), container: { Image: "log", Secrets } };
  await node.apply([update, assign(aTask(log)), assign(aTask(main()))]);
  await node.reaches("log2", "running");
  await node.stop();
  // No manager answers, and secrets are not on the disk.
  await node.start();
  node.executor.restartTask("app2", 1_000);
  await elapse(node.clock, 20_000);
  t.strictSame(node.running(), ["app2", "log2"]);
  await node.apply([update]);
  await node.until(() => node.calls("stop") === 1, "the restart");
  await elapse(node.clock, 10_000);
  t.ok(await isConnected(node));
  await node.stop();
});

t.test("a companion is restarted also if the first attempt fails", async t => {
  const node = await withPair();
  const { start } = node.executor;
  let failures = 0;
  node.executor.start = async (...args) => {
    failures += 1;
    if (failures <= 2) throw new SwarmError("already_exists", "cannot join network of a container");
    return start.apply(node.executor, args);
  };
  node.executor.restartTask("app2", 1_000);
  await node.until(() => failures > 2, "a third attempt");
  await elapse(node.clock, 10_000);
  t.ok(await isConnected(node));
  t.match(node.statuses.get("log2"), { state: "running", err: "" });
  await node.stop();
});

t.test("a one-off job joins a task, but neither delays its stop nor ends with it", async t => {
  const node = await startedNode();
  await node.want(main());
  await node.reaches("app2", "running");
  await node.want({ id: "log2", task: { joinedTaskId: "app2" }, container: { Image: "log" } });
  await node.reaches("log2", "running");
  t.ok(await isConnected(node));
  await node.want(main({ desiredState: "shutdown" }));
  await node.reaches("app2", "shutdown");
  await elapse(node.clock, 10_000);
  t.equal(node.statuses.get("log2")?.state, "running");
  await node.stop();
});
