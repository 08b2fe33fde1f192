import t from "tap";
import type { AssignmentChange } from "../../../src/model/node/assignment.ts";
import type { Task } from "../../../src/model/state/rows.ts";
import { type SimNode, startedNode } from "../../support/sim-node.ts";
import { assign, aTask } from "../../support/tasks.ts";
import { elapse } from "../../support/virtual-run.ts";

const HOUR_MS = 3_600_000;
const SECRET: AssignmentChange = {
  action: "update",
  kind: "secret",
  item: { id: "s", version: 1, createdAtMs: 1, updatedAtMs: 1, spec: { Name: "s", Data: "aGk=" } },
};

/** The assignments of a compose service's task `db`, which mounts a secret. */
function database(task: Partial<Task> = {}): readonly AssignmentChange[] {
  const container = { Secrets: [{ SecretID: "s", SecretName: "s", File: { Name: "s" } }] };
  const spec = { Labels: { "swarmd.compose": "true" } };
  return [SECRET, assign(aTask({ id: "db", spec, container, task }))];
}

async function running(task: Partial<Task> = {}): Promise<SimNode> {
  const node = await startedNode();
  await node.apply(database(task), true);
  await node.reaches("db", "running");
  return node;
}

async function stopped(task: Partial<Task> = {}): Promise<SimNode> {
  const node = await running(task);
  node.executor.stopTask("db");
  await node.until(() => node.statuses.get("db")?.isStoppedByHand === true, "the stop is reported");
  return node;
}

/** The task's state, its flag, and whether its container runs and has its files. */
function facts(node: SimNode): unknown {
  const { state, isStoppedByHand = false } = node.statuses.get("db") ?? {};
  const [runs, hasFiles] = [node.running().includes("db"), node.executor.filesOf.has("db")];
  return { state, isStoppedByHand, runs, hasFiles };
}

const STOPPED = { state: "running", isStoppedByHand: true, runs: false, hasFiles: true };
const RUNS = { state: "running", isStoppedByHand: false, runs: true, hasFiles: true };
const FAILED = { state: "failed", isStoppedByHand: false, runs: false, hasFiles: false };

t.test("docker stop lasts until docker start", async t => {
  const node = await stopped();
  await elapse(node.clock, HOUR_MS);
  t.strictSame(facts(node), STOPPED);
  t.hasStrict(node.statuses.get("db"), { health: "notReady", err: "stopped with docker stop" });
  node.executor.startTask("db");
  await elapse(node.clock, 1_000);
  t.strictSame(facts(node), RUNS);
  const { health, hasExited, err, exitCode } = node.statuses.get("db") ?? {};
  t.strictSame([health, hasExited, err, exitCode], [undefined, undefined, "", 0]);
  await node.stop();
});

t.test("a task that has not passed its health check is stopped and started too", async t => {
  const node = await startedNode();
  node.behaviours["busybox:latest"] = { health: { afterMs: HOUR_MS, becomes: "healthy" } };
  await node.apply(database(), true);
  await node.until(() => Boolean(node.statuses.get("db")?.pid), "it has a process");
  node.executor.stopTask("db");
  await elapse(node.clock, 60_000);
  t.strictSame(facts(node), { ...STOPPED, state: "starting" });
  node.executor.startTask("db");
  await elapse(node.clock, 1_000);
  t.strictSame(facts(node), { ...RUNS, state: "starting" });
  await node.stop();
});

t.test("a crash right after docker start is a failure", async t => {
  const node = await stopped();
  node.executor.startTask("db");
  node.executor.exitTask("db", 1);
  await elapse(node.clock, 60_000);
  t.strictSame(facts(node), FAILED);
  await node.stop();
});

t.test("a signal, and a shutdown of the Engine, are not stops by hand", async t => {
  const signaled = await running();
  signaled.executor.signalTask("db");
  await elapse(signaled.clock, 60_000);
  t.strictSame(facts(signaled), FAILED);
  await signaled.stop();

  const node = await running();
  node.executor.stopTask("db");
  await elapse(node.clock, 0);
  node.executor.setReachable(false);
  await elapse(node.clock, 3_000);
  node.executor.setReachable(true);
  await elapse(node.clock, 60_000);
  t.strictSame(facts(node), FAILED);
  t.equal(node.statuses.get("db")?.isInterrupted, true);
  await node.stop();
});

t.test("a stop outlasts the Engine", async t => {
  const node = await stopped();
  node.executor.crash();
  await elapse(node.clock, HOUR_MS);
  node.executor.setReachable(true);
  await elapse(node.clock, 60_000);
  t.strictSame(facts(node), STOPPED);
  t.equal(node.statuses.get("db")?.err, "stopped with docker stop");
  await node.stop();
});

t.test("after a reboot, the files return only if the leader still wants the task", async t => {
  for (const [desiredState, expected] of [
    ["running", STOPPED],
    ["shutdown", { ...STOPPED, state: "shutdown", hasFiles: false }],
  ] as const) {
    const node = await stopped();
    await node.stop();
    node.executor.filesOf.clear();
    await node.start();
    await elapse(node.clock, 60_000);
    t.strictSame(facts(node), { ...STOPPED, hasFiles: false }, "no manager has answered");
    await node.apply(database({ desiredState }), true);
    await elapse(node.clock, 60_000);
    t.strictSame(facts(node), expected, desiredState);
    await node.stop();
  }
});

t.test("a container does not stay up if it is started after its task has ended", async t => {
  const node = await stopped();
  await node.apply(database({ desiredState: "shutdown" }));
  await node.reaches("db", "shutdown");
  node.executor.startTask("db");
  await elapse(node.clock, 60_000);
  t.strictSame(facts(node), { ...STOPPED, state: "shutdown", hasFiles: false });
  await node.stop();
});

t.test("the cluster repeats a start by hand if the container needs a gate", async t => {
  const node = await stopped({ standbyVolumes: ["data"] });
  node.executor.startTask("db");
  await elapse(node.clock, 60_000);
  t.strictSame(facts(node), FAILED);
  t.equal(node.statuses.get("db")?.isInterrupted, true, "so the leader restarts it at once");
  await node.stop();
});
