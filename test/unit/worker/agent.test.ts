import t from "tap";
import { sleep } from "../../../src/base/clock.ts";
import { SwarmError } from "../../../src/base/errors.ts";
import type { LogSubscription } from "../../../src/model/node/assignment.ts";
import type { Secret, TaskStatus } from "../../../src/model/state/rows.ts";
import { ENGINE_STOPPED_TEXT, taskStateOrder } from "../../../src/model/state/task-state.ts";
import { DAMAGE_LIMIT_MS } from "../../../src/worker/container-damage.ts";
import { DISCONNECTED_TEXT, ENGINE_LOST_TEXT } from "../../../src/worker/core/task-machine.ts";
import { EngineOutage } from "../../../src/worker/engine-outage.ts";
import { ENGINE_LOST_REPORT_MS, STILL_LOST_EVERY_MS } from "../../../src/worker/engine-watch.ts";
import { RESTART_WINDOW_MS } from "../../../src/worker/task-runner.ts";
import { exactly } from "../../support/exactly.ts";
import { DESCRIPTION, SimNode, startedNode } from "../../support/sim-node.ts";
import { assign, aTask, unassign } from "../../support/tasks.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";
import { drive, elapse } from "../../support/virtual-run.ts";

t.test("a task goes through its states and stops on request", async t => {
  const node = await startedNode();
  await node.run("a");
  t.match(await node.reaches("a", "running"), { message: "started", containerId: /^sim/, err: "" });
  await node.want({ id: "a", task: { desiredState: "shutdown" } });
  t.match(await node.reaches("a", "shutdown"), { message: "shutdown", exitCode: 143 });
  t.strictSame(
    [...new Set(node.history)],
    ["accepted", "preparing", "ready", "starting", "running", "shutdown"].map(s => `a ${s}`),
  );
  t.equal((await drive(node.clock, node.executor.list(new AbortController().signal))).length, 1);
  await node.apply([unassign("a")]);
  await node.until(() => node.agent.tasks().length === 0, "forgotten");
  t.equal((await drive(node.clock, node.executor.list(new AbortController().signal))).length, 0);
  t.strictSame(await node.store.load(), []);
  await node.stop();
});

t.test("a task starts with four calls of the Engine", async t => {
  const node = await startedNode();
  await node.run("a");
  await node.reaches("a", "running");
  await elapse(node.clock, 1000);
  t.strictSame(
    ["create", "start", "inspect", "pull"].map(name => node.calls(name)),
    [1, 1, 1, 1],
  );
  await node.stop();
});

t.test("a task with desired state ready waits for its start", async t => {
  const node = await startedNode();
  await node.want({ id: "a", task: { desiredState: "ready" } });
  await node.reaches("a", "ready");
  await elapse(node.clock, 5000);
  t.strictSame(node.running(), []);
  await node.want({ id: "a", task: { desiredState: "running" } });
  await node.reaches("a", "running");
  await node.want({ id: "a", task: { desiredState: "shutdown" } });
  await node.want({ id: "a", task: { desiredState: "running" } });
  await node.reaches("a", "shutdown");
  await elapse(node.clock, 5000);
  t.strictSame(node.running(), [], "a task that was to stop does not run again");
  await node.stop();
});

t.test("tasks end and fail as in swarm mode", async t => {
  const node = await startedNode();
  node.behaviours["done"] = { exitAfterMs: 100 };
  node.behaviours["bad"] = { exitAfterMs: 100, exitCode: 2 };
  node.behaviours["nope"] = { imageIsLocal: false, pullError: "no registry" };
  node.behaviours["far"] = { imageIsLocal: false };
  node.behaviours["sick"] = { health: { becomes: "unhealthy", afterMs: 500 } };
  node.behaviours["fit"] = { health: { becomes: "healthy", afterMs: 500 } };
  node.behaviours["broken"] = { createError: "invalid mount config" };
  for (const image of Object.keys(node.behaviours)) await node.run(image, { Image: image });
  t.match(await node.reaches("done", "complete"), { message: "finished", exitCode: 0 });
  t.match(await node.reaches("bad", "failed"), { err: "task: non-zero exit (2)", exitCode: 2 });
  t.match(await node.reaches("nope", "rejected"), {
    err: "No such image: nope (no registry)",
    isDiskFull: false,
  });
  node.behaviours["big"] = { imageIsLocal: false, pullError: "no space left on device" };
  await node.run("big", { Image: "big" });
  t.match(await node.reaches("big", "rejected"), { isDiskFull: true });
  const own = `own:1@sha384:${"a".repeat(96)}`;
  node.behaviours[own] = {
    imageIsLocal: false,
    pullError: "not enough disk space for the image own:1",
  };
  await node.run("own", { Image: own });
  t.match(await node.reaches("own", "rejected"), {
    err: /^not enough disk space for the image own:1$/,
  });
  t.match(await node.reaches("sick", "failed"), {
    err: "task: non-zero exit (143): dockerexec: unhealthy container",
  });
  t.match(await node.reaches("broken", "rejected"), { err: "invalid mount config" });
  await node.reaches("far", "running");
  await node.reaches("fit", "running");
  t.strictSame(node.running(), ["far", "fit"]);
  t.equal(node.history.filter(line => line === "fit running").length, 1);
  await node.stop();
});

t.test("a complete set replaces all known tasks", async t => {
  const node = await startedNode();
  for (const id of ["a", "b", "c"]) await node.run(id);
  for (const id of ["a", "b", "c"]) await node.reaches(id, "running");
  await node.apply([assign(aTask({ id: "b" })), assign(aTask({ id: "d" }))], true);
  await node.reaches("d", "running");
  await node.until(() => node.agent.tasks().length === 2, "the others are forgotten");
  t.strictSame(node.running(), ["b", "d"]);
  await node.stop();
});

t.test("a task that returns during its removal is reported as lost", async t => {
  const node = await startedNode();
  node.behaviours["slow"] = { stopMs: 5000 };
  await node.run("a", { Image: "slow" });
  await node.reaches("a", "running");
  await node.apply([], true);
  await elapse(node.clock, 100);
  const status = { ...(node.statuses.get("a") as TaskStatus) };
  await node.want({ id: "a", container: { Image: "slow" }, task: { status } });
  t.match((await node.reaches("a", "failed")).err, /container is gone/);
  t.strictSame(node.running(), []);
  await node.stop();
});

t.test(
  "a task waits for the container of one that was given up, if they share a volume",
  async t => {
    const node = await startedNode();
    node.behaviours["slow"] = { stopMs: 5000 };
    const on = (Source: string) => ({
      Image: "slow",
      Mounts: [{ Type: "volume", Source, Target: "/data" } as const],
    });
    await node.run("old", on("db"));
    await node.reaches("old", "running");
    const next = [
      aTask({ id: "new", container: on("db") }),
      aTask({ id: "b", container: on("b") }),
    ];
    await node.apply(next.map(assign), true);
    await elapse(node.clock, 4000);
    t.strictSame(node.running().toSorted(), ["b", "old"]);
    await node.reaches("new", "running");
    t.strictSame(node.running().toSorted(), ["b", "new"]);
    await node.stop();
  },
);

t.test("a restarted swarmd continues with running containers without disturbing them", async t => {
  const node = await startedNode();
  for (const id of ["a", "b", "c"]) await node.run(id);
  for (const id of ["a", "b", "c"]) await node.reaches(id, "running");
  await node.stop();
  const before = ["create", "start", "stop", "kill", "remove"].map(name => node.calls(name));
  node.executor.exitTask("b", 3);
  node.executor.deleteTask("c");
  node.statuses.clear();
  await node.start();
  t.match(await node.reaches("b", "failed"), { err: "task: non-zero exit (3)" });
  t.match((await node.reaches("c", "failed")).err, /container is gone/);
  await elapse(node.clock, 5 * 60_000);
  t.equal(
    node.statuses.get("a")?.state,
    "running",
    "after a restart the state is sent to the managers again",
  );
  t.strictSame(node.running(), ["a"], "the task runs although no manager has answered");
  t.strictSame(
    ["create", "start", "stop", "kill", "remove"].map(name => node.calls(name)),
    before,
  );
  await node.stop();
});

t.test("after a crash between any two steps, one container runs", async t => {
  const CRASH_EVERY_MS = 7;
  for (let firstMs = 1; firstMs <= 300; firstMs += 37) {
    const node = new SimNode();
    await node.start();
    await node.run("a");
    await elapse(node.clock, firstMs);
    for (let crashes = 0; crashes < 5; crashes += 1) {
      await node.stop();
      await node.start();
      await elapse(node.clock, CRASH_EVERY_MS);
    }
    await node.reaches("a", "running");
    const signal = new AbortController().signal;
    t.equal((await drive(node.clock, node.executor.list(signal))).length, 1);
    t.strictSame(
      node.running(),
      ["a"],
      `after a crash at ${firstMs} ms the task runs in one container`,
    );
    const orders = node.history.map(line => taskStateOrder(line.slice(2) as TaskStatus["state"]));
    t.strictSame(
      orders,
      [...orders].sort((a, b) => a - b),
      "the state of a task never goes back",
    );
    await node.stop();
  }
});

t.test("a worker that lost its disk recognises its containers by their labels", async t => {
  const node = await startedNode();
  await node.run("a");
  const status = await node.reaches("a", "running");
  await node.run("stale");
  await node.reaches("stale", "running");
  await node.stop();
  await node.store.clear();
  await node.start();
  await elapse(node.clock, 60_000);
  t.strictSame(
    node.running(),
    ["a", "stale"],
    "an unknown container is kept until a manager has answered",
  );
  await node.apply([assign(aTask({ id: "a", task: { status } }))], true);
  await node.until(() => node.running().length === 1, "the orphan is gone");
  t.strictSame(node.running(), ["a"]);
  t.equal(node.calls("create"), 2, "no container is created again");
  await node.stop();
});

t.test("an Engine that does not answer ends no container", async t => {
  const node = await startedNode();
  await node.run("a");
  await node.reaches("a", "running");
  node.executor.setReachable(false);
  await node.run("b");
  await elapse(node.clock, 2000);
  t.equal(node.statuses.get("b")?.state, "preparing");
  t.equal(node.statuses.get("a")?.err, "", "a short outage of the Engine is not reported");
  await elapse(node.clock, ENGINE_LOST_REPORT_MS);
  t.match(node.statuses.get("a"), { state: "running", err: ENGINE_LOST_TEXT });
  t.match(
    await node.agent.describe(),
    { engineVersion: "sim" },
    "without the Engine the last description is sent",
  );
  const calls = node.calls("create");
  await elapse(node.clock, 60_000);
  t.ok(
    node.calls("create") + node.calls("inspect") - calls < 40,
    "without the Engine the node asks rarely",
  );
  node.executor.setReachable(true);
  await node.until(() => node.statuses.get("a")?.err === "", "the word is taken back");
  t.strictSame(node.running(), ["a"]);
  t.equal(
    node.history.filter(line => line === "a starting").length,
    1,
    "the task that runs is not started again",
  );
  await node.stop();
});

t.test("while the Engine stays away, only tasks without a process end", async t => {
  const node = await startedNode();
  for (const name of ["alive", "dead", "late"]) {
    await node.run(name);
    await node.reaches(name, "running");
  }
  node.executor.setReachable(false);
  node.executor.exitTask("dead", 0);
  await node.run("new");
  await elapse(node.clock, ENGINE_LOST_REPORT_MS + 1000);
  t.match(await node.agent.describe(), { isEngineLost: true });
  t.equal(node.statuses.get("dead")?.state, "running", "the leader hears of the outage first");

  await elapse(node.clock, STILL_LOST_EVERY_MS);
  const failed = { state: "failed", err: ENGINE_STOPPED_TEXT, pid: 0 };
  t.match(Object.fromEntries(node.statuses), { dead: failed, new: failed });
  t.equal(node.statuses.get("late")?.state, "running");
  node.executor.exitTask("late", 1);
  await elapse(node.clock, STILL_LOST_EVERY_MS);
  t.match(node.statuses.get("late"), failed, "a process that ends later is noticed too");

  node.executor.setReachable(true);
  await node.until(() => node.statuses.get("alive")?.err === "", "the Engine is back");
  t.equal((await node.agent.describe()).isEngineLost, undefined);
  t.strictSame(node.running(), ["alive"]);
  await node.stop();
});

t.test("a task without a process gets no connections, long before it ends", async t => {
  const node = await startedNode();
  const networks = [{ networkId: "in", addresses: ["10.0.0.5/24"], aliases: [] }];
  const ids = ["alive", "dead", "late"];
  for (const id of ids) await node.want({ id, task: { networks } });
  for (const id of ids) await node.reaches(id, "running");
  const serving = async (afterMs: number): Promise<string> => {
    await elapse(node.clock, afterMs);
    return ids.filter(id => node.statuses.get(id)?.hasExited === undefined).join();
  };
  node.executor.restartTask("alive", 3_000);
  t.equal(await serving(1_000), "dead,late", "during docker restart");
  t.equal(await serving(3_000), "alive,dead,late");

  node.executor.setReachable(false);
  node.executor.exitTask("dead", 0);
  t.equal(await serving(1_000), "alive,late", "without the Engine");
  node.executor.exitTask("late", 0);
  t.equal(await serving(1_000), "alive");
  t.equal(await serving(ENGINE_LOST_REPORT_MS), "alive", "the report of the outage keeps that");
  t.equal(node.statuses.get("dead")?.health, undefined, "a failed check would fail a release");
  node.executor.setReachable(true);
  t.match(await node.reaches("dead", "failed"), { isInterrupted: true, hasExited: undefined });
  await node.stop();
});

t.test("a job that has ended waits only for an Engine with live-restore", async t => {
  for (const [hasLiveRestore, state] of [
    [true, "complete"],
    [false, "failed"],
  ] as const) {
    const node = new SimNode();
    node.executor.hasLiveRestore = hasLiveRestore;
    await node.start();
    const job = aTask({ id: "job" });
    await node.apply([assign({ ...job, spec: { ...job.spec, Mode: { ReplicatedJob: {} } } })]);
    await node.reaches("job", "running");
    node.executor.setReachable(false);
    node.executor.exitTask("job", 0);
    await elapse(node.clock, ENGINE_LOST_REPORT_MS + 2 * STILL_LOST_EVERY_MS);
    t.equal(node.statuses.get("job")?.state, hasLiveRestore ? "running" : "failed");
    node.executor.setReachable(true);
    t.ok(await node.reaches("job", state));
    await node.stop();
  }
});

t.test("a container that the Engine has stopped is reported as soon as that is back", async t => {
  for (const awayMs of [1_000, 8_000]) {
    const node = await startedNode();
    await node.run("a");
    await node.reaches("a", "running");
    node.executor.stopTask("a");
    node.executor.setReachable(false);
    await elapse(node.clock, awayMs);
    node.executor.setReachable(true);
    await elapse(node.clock, 400);
    t.hasStrict(node.statuses.get("a"), { state: "failed", isInterrupted: true });
    await node.stop();
  }
});

t.test("tasks fail if the Engine ended their containers", async t => {
  const node = await startedNode();
  node.behaviours["polite"] = { exitAfterMs: 3000 };
  await node.run("a");
  await node.run("polite", { Image: "polite" });
  await node.reaches("polite", "running");
  node.executor.setReachable(false);
  await elapse(node.clock, 4000);
  node.executor.crash();
  await elapse(node.clock, 5000);
  node.executor.setReachable(true);
  t.match(
    (await node.reaches("a", "failed")).err,
    /^task: non-zero exit \(255\): the Docker Engine/,
  );
  const polite = await node.reaches("polite", "failed");
  t.match(polite, { exitCode: 0, err: /^the Docker Engine or the host was restarted$/ });
  await node.stop();
});

t.test("a loss of power is not a failure of a container", async t => {
  const clock = new VirtualClock();
  const outage = new EngineOutage({ bootedAtMs: clock.nowMs() - 1_000 }, { clock });
  const endedNow = (exitCode: number) => ({ finishedAtMs: clock.nowMs(), exitCode });
  clock.advance(3_000);
  const [lost, done] = [endedNow(255), endedNow(0)];
  outage.recordBack();
  t.equal(outage.hasInterrupted(lost), true, "the container was lost with its Engine");
  t.equal(outage.hasInterrupted(done), false, "a container with exit code 0 has ended by itself");
  clock.advance(1_000);
  t.equal(
    outage.hasInterrupted(endedNow(255)),
    false,
    "later, the same exit code is that of the program",
  );
});

t.test("an Engine that stopped while swarmd did not run has ended its containers", async t => {
  const clock = new VirtualClock();
  const outage = new EngineOutage({ bootedAtMs: 1_000 }, { clock });
  const agoMs = (ms: number): number => clock.nowMs() - ms;
  const polite = { finishedAtMs: agoMs(60_000), exitCode: 0 };
  const later = { finishedAtMs: agoMs(20_000), exitCode: 0 };
  outage.recordEngine({ startedAtMs: 0, keepsContainers: false });
  t.equal(
    outage.hasInterrupted(polite),
    false,
    "while the start of the Engine is unknown, the container has ended by itself",
  );
  outage.recordEngine({ startedAtMs: agoMs(30_000), keepsContainers: false });
  t.equal(outage.hasInterrupted(polite), true);
  t.equal(
    outage.hasInterrupted(later),
    false,
    "a container that ended after the Engine's start has ended by itself",
  );
  outage.recordEngine({ startedAtMs: agoMs(30_000), keepsContainers: true });
  t.equal(outage.hasInterrupted(polite), false, "an Engine with live-restore ends no container");
  t.equal(
    outage.hasInterrupted({ ...polite, exitCode: 255 }),
    true,
    "the exit code 255 means that the container was lost",
  );
  outage.recordLost();
  t.equal(outage.hasInterrupted({ finishedAtMs: clock.nowMs(), exitCode: 0 }), false);
  t.equal(outage.hasInterrupted({ finishedAtMs: clock.nowMs(), exitCode: 255 }), true);
});

t.test("a clock that is corrected after the start interrupts no container", async t => {
  const virtual = new VirtualClock();
  let aheadMs = 3_600_000;
  const clock = {
    nowMs: () => virtual.nowMs() + aheadMs,
    monoMs: () => virtual.monoMs(),
    setTimer: virtual.setTimer.bind(virtual),
  };
  const outage = new EngineOutage({ bootedAtMs: clock.nowMs() - 10_000 }, { clock });
  const before = { finishedAtMs: virtual.nowMs() - 60_000, exitCode: 0 };
  outage.recordEngine({ startedAtMs: clock.nowMs() - 5_000, keepsContainers: false });
  outage.recordBack();
  aheadMs = 0;
  virtual.advance(60_000);
  t.equal(outage.hasInterrupted({ finishedAtMs: virtual.nowMs(), exitCode: 0 }), false);
  t.equal(
    outage.hasInterrupted(before),
    true,
    "a container that ended before the host's start was lost with it",
  );
});

t.test("an Engine that fails again hides no container of its first failure", async t => {
  const clock = new VirtualClock();
  const outage = new EngineOutage({ bootedAtMs: 0 }, { clock });
  clock.advance(60_000);
  const ended = { finishedAtMs: clock.nowMs(), exitCode: 0 };
  for (let failures = 0; failures < 2; failures += 1) {
    outage.recordLost();
    clock.advance(60_000);
    outage.recordBack();
    t.equal(
      outage.hasInterrupted(ended),
      true,
      "a container that was not inspected since the outage was lost with the Engine",
    );
    clock.advance(1_000);
  }
  clock.advance(60_000);
  t.equal(outage.hasInterrupted({ finishedAtMs: clock.nowMs(), exitCode: 0 }), false);
});

t.test("an Engine that answers late keeps no node from its manager", async t => {
  const node = await startedNode();
  t.match(await drive(node.clock, node.agent.describe()), DESCRIPTION);
  node.executor.describe = () => new Promise(() => undefined);
  await elapse(node.clock, 60_000);
  const beganMs = node.clock.monoMs();
  t.match(await drive(node.clock, node.agent.describe()), DESCRIPTION);
  t.ok(
    node.clock.monoMs() - beganMs <= 1_000,
    "if the Engine does not answer, the last description is sent after a second",
  );
  await node.stop();
});

t.test("an agent can start while the Engine is away", async t => {
  const node = new SimNode();
  node.executor.setReachable(false);
  await node.start();
  await node.run("a");
  await node.reaches("a", "preparing");
  await t.rejects(node.agent.describe(), { code: "unavailable" });
  await elapse(node.clock, ENGINE_LOST_REPORT_MS + 1000);
  node.executor.setReachable(true);
  await node.reaches("a", "running");
  t.match(await node.agent.describe(), DESCRIPTION);
  await node.stop();
});

t.test("a task that arrives during the Engine's first answer is begun once", async t => {
  const node = new SimNode();
  await node.start();
  const written = Promise.withResolvers<void>();
  const save = node.store.save;
  node.store.save = async (records, forget) => {
    await written.promise;
    await save.call(node.store, records, forget);
  };
  const applied = node.run("a");
  await elapse(node.clock, 100);
  t.equal(node.calls("pull"), 0, "a task that could not be saved is not started");
  written.resolve();
  await applied;
  await node.reaches("a", "running");
  t.strictSame(
    ["pull", "create", "start"].map(name => node.calls(name)),
    [1, 1, 1],
  );
  await node.stop();
});

t.test("the audit finds a change whose event was lost", async t => {
  const node = await startedNode();
  await node.run("a");
  await node.reaches("a", "running");
  const watch = node.executor.watch;
  node.executor.watch = async function* (signal) {
    for await (const event of watch.call(node.executor, signal)) {
      if (event.kind === "connected") yield event;
    }
  };
  await node.stop();
  await node.start();
  await elapse(node.clock, 1000);
  node.executor.exitTask("a", 9);
  t.match(await node.reaches("a", "failed"), { exitCode: 9 });
  await node.stop();
});

function aSecret(id: string): Secret {
  const spec = { Name: id, Data: "aGk=" };
  return { id, version: 1, createdAtMs: 1, updatedAtMs: 1, spec };
}

t.test("secrets leave the node when their task ends, also after a crash", async t => {
  const container = { Secrets: [{ SecretID: "s1", SecretName: "s1", File: { Name: "s1" } }] };
  const node = await startedNode();
  const { filesOf } = node.executor;
  await node.apply([{ action: "update", kind: "secret", item: aSecret("s1") }]);
  await node.run("a", container);
  await node.run("b", container);
  await Promise.all([node.reaches("a", "running"), node.reaches("b", "running")]);
  t.strictSame([...filesOf], ["a", "b"]);
  node.executor.exitTask("a", 0);
  await node.reaches("a", "complete");
  await node.until(() => !filesOf.has("a"), "no files of a");
  t.ok(filesOf.has("b"), "the files of the running task are kept");
  await node.stop();
  filesOf.add("a").add("gone");
  await node.start();
  await node.until(() => !filesOf.has("a"), "leftovers removed at the start");
  await node.stop();
  await node.store.clear();
  await node.start();
  await elapse(node.clock, 60_000);
  t.ok(filesOf.has("b"), "the files are kept, because somebody may start the container again");
  const status = { ...(node.statuses.get("b") as TaskStatus) };
  await node.apply([assign(aTask({ id: "b", container, task: { status } }))], true);
  await node.until(() => !filesOf.has("gone"), "those of unknown tasks are removed");
  t.strictSame([...filesOf], ["b"]);
  await node.stop();
});

t.test("a task waits for its secrets until a manager has sent everything", async t => {
  const container = { Secrets: [{ SecretID: "s1", SecretName: "s1", File: { Name: "s1" } }] };
  const node = await startedNode();
  await node.run("a", container);
  await node.reaches("a", "preparing");
  await elapse(node.clock, 30_000);
  t.equal(node.statuses.get("a")?.state, "preparing");
  await node.apply([{ action: "update", kind: "secret", item: aSecret("s1") }]);
  await node.reaches("a", "running");
  await node.apply([assign(aTask({ id: "a", container }))], true);
  await node.run("b", container);
  t.match(await node.reaches("b", "rejected"), { err: "secret reference s1 not found" });
  t.strictSame(node.running(), ["a"]);
  t.notMatch(
    JSON.stringify(await node.store.load()),
    /aGk=/,
    "the disk does not contain the secret",
  );
  await node.stop();
});

t.test("a full disk stops no task, and refuses new ones", async t => {
  const node = await startedNode();
  await node.run("a");
  await node.reaches("a", "starting");
  const save = node.store.save;
  node.store.save = () => Promise.reject(new Error("no space left on device"));
  await node.reaches("a", "running");
  await node.run("b");
  const why = "this node cannot save the task: no space left on device";
  t.equal(
    (await node.reaches("b", "rejected")).err,
    why,
    "the task is rejected, so another node gets it",
  );
  node.store.save = save;
  await node.run("c");
  await node.reaches("c", "running");
  node.store.save = () => Promise.reject(new Error("no space left on device"));
  node.executor.exitTask("c", 1);
  await node.reaches("c", "failed");
  await node.apply([unassign("b"), unassign("c")]);
  await node.until(() => node.agent.tasks().length === 1, "they are forgotten");
  t.strictSame(node.running(), ["a"]);
  await node.stop();
});

t.test("a task with a check runs when it is ready", async t => {
  const node = new SimNode();
  node.behaviours["slow"] = { answersAfterMs: 5_000 };
  node.behaviours["deaf"] = { answersAfterMs: null };
  await node.start();
  const spec = { Labels: { "swarmd.ready": "http://:80/" } };
  await node.want({ id: "slow", container: { Image: "slow" }, spec });
  await node.want({ id: "deaf", container: { Image: "deaf" }, spec });
  const why = "not ready: swarmd.ready http://:80: nothing listens there";
  await node.until(() => node.statuses.get("slow")?.err === why, "it says what it waits for");
  t.equal(node.statuses.get("slow")?.state, "starting");
  t.equal((await node.reaches("slow", "running")).err, "");
  t.ok(node.clock.monoMs() < 7_000, "a new task is checked every second until it is ready");
  t.equal(node.statuses.get("deaf")?.state, "starting");
  await node.apply([unassign("deaf"), unassign("slow")]);
  await node.until(() => node.agent.tasks().length === 0, "both have gone");
  const asked = node.calls("ask");
  await elapse(node.clock, 60_000);
  t.equal(node.calls("ask"), asked, "removed tasks are not checked");
  await node.stop();
});

t.test("a task reports that it is no longer ready", async t => {
  const node = new SimNode();
  await node.start();
  const spec = { Labels: { "swarmd.ready": "tcp://:80" } };
  await node.want({ id: "web", spec });
  t.equal((await node.reaches("web", "running")).health, undefined);
  node.executor.setAnswering(false);
  await node.until(() => node.statuses.get("web")?.health === "notReady", "it is not ready");
  t.match(node.statuses.get("web"), { state: "running", err: /^not ready: swarmd.ready/ });
  await node.stop();
  await node.start();
  await elapse(node.clock, 20_000);
  t.equal(
    node.statuses.get("web")?.health,
    "notReady",
    "a restart of swarmd keeps the result of the check",
  );
  node.executor.setAnswering(true);
  await node.until(() => node.statuses.get("web")?.health === undefined, "it is ready again");
  t.match(node.statuses.get("web"), { state: "running", err: "" });
  t.equal(node.calls("stop"), 0);
  await node.stop();
});

t.test(
  "a task that is no longer live fails, and others stay ready after a restart of swarmd",
  async t => {
    const node = new SimNode();
    const spec = (kind: string) => ({ Labels: { [`swarmd.${kind}`]: "tcp://:80" } });
    await node.start();
    await node.want({ id: "web", spec: spec("ready") });
    await node.reaches("web", "running");
    node.behaviours["deaf"] = { answersAfterMs: null };
    await node.stop();
    await node.start();
    await elapse(node.clock, 5_000);
    t.equal(
      node.statuses.get("web")?.state,
      "running",
      "a restart of swarmd keeps the state of the task",
    );
    await node.want({ id: "deaf", container: { Image: "deaf" }, spec: spec("live") });
    await node.reaches("deaf", "running");
    const { err } = await node.reaches("deaf", "failed");
    t.equal(err, "task: non-zero exit (143): swarmd.live tcp://:80: nothing listens there");
    await node.want({ id: "boot", container: { Image: "deaf" }, spec: spec("startup") });
    t.match(
      (await node.reaches("boot", "failed")).err,
      /swarmd.startup tcp:..:80: nothing listens/,
    );
    t.notOk(node.history.includes("boot running"));
    await node.stop();
  },
);

t.test("a change of health is found after a restart of swarmd", async t => {
  const node = await startedNode();
  node.behaviours["sick"] = { health: { becomes: "unhealthy", afterMs: 5000 } };
  node.behaviours["fit"] = { health: { becomes: "healthy", afterMs: 5000 } };
  for (const image of ["sick", "fit"]) await node.run(image, { Image: image });
  await node.reaches("fit", "starting");
  await elapse(node.clock, 1000);
  node.executor.setReachable(false);
  await elapse(node.clock, 6000);
  node.executor.setReachable(true);
  await node.reaches("fit", "running");
  t.match((await node.reaches("sick", "failed")).err, /unhealthy container/);
  await node.stop();
});

t.test("leaving the cluster ends all tasks", async t => {
  const node = await startedNode();
  node.behaviours["nope"] = { imageIsLocal: false, pullMs: 600_000 };
  for (const id of ["a", "b"]) await node.run(id);
  await node.run("pulls", { Image: "nope" });
  await node.reaches("a", "running");
  const beganMs = node.clock.monoMs();
  await drive(node.clock, node.agent.shutdownAll(new AbortController().signal));
  t.ok(node.clock.monoMs() - beganMs < 60_000, "the end does not wait for a pull");
  t.strictSame(node.agent.tasks(), []);
  t.strictSame(node.running(), []);
  t.strictSame(await node.store.load(), []);
  await node.stop();
});

t.test("a node can leave again after it has stayed", async t => {
  const node = new SimNode();
  node.behaviours["slow"] = { stopMs: 5_000 };
  await node.start();
  await node.run("a", { Image: "slow" });
  await node.reaches("a", "running");
  const leave = (): Promise<void> =>
    drive(node.clock, node.agent.shutdownAll(new AbortController().signal));
  await leave();
  await node.run("b", { Image: "slow" });
  await node.reaches("b", "running");
  await leave();
  t.strictSame(node.agent.tasks(), []);
  t.strictSame(await node.store.load(), []);
  await node.stop();
});

t.test("a task that arrives while its node leaves does not run", async t => {
  const node = await startedNode();
  node.behaviours["slow"] = { stopMs: 5_000 };
  await node.run("a", { Image: "slow" });
  await node.reaches("a", "running");
  const leaving = node.agent.shutdownAll(new AbortController().signal);
  await node.run("b");
  await drive(node.clock, leaving);
  t.strictSame(node.agent.tasks(), []);
  t.equal(node.calls("create"), 1);
  await node.run("b");
  await node.reaches("b", "running");
  await node.stop();
});

t.test("leaving right after the start waits for the first list of containers", async t => {
  const node = new SimNode();
  await node.start();
  const leaving = node.agent.shutdownAll(new AbortController().signal);
  await t.resolves(drive(node.clock, leaving));
  await node.stop();
});

t.test("many tasks start in small groups", async t => {
  const node = await startedNode();
  const ids = Array.from({ length: 64 }, (_, i) => `t${i}`);
  const beganMs = node.clock.monoMs();
  await node.apply(ids.map((id, i) => assign(aTask({ id, task: { slot: i + 1 } }))));
  await node.until(() => node.running().length === ids.length, "all run");
  const tookMs = node.clock.monoMs() - beganMs;
  t.ok(tookMs >= 8 * 270 && tookMs < 9 * 270, `the tasks start 8 at a time: ${tookMs} ms`);
  const stopMs = node.clock.monoMs();
  await node.apply([], true);
  await node.until(() => node.running().length === 0, "all stopped");
  t.ok(node.clock.monoMs() - stopMs < 1000, "the tasks stop at the same time");
  await node.stop();
});

t.test("logs of tasks can be read", async t => {
  const node = await startedNode();
  node.behaviours["says"] = { output: ["x", "y"] };
  await node.run("a", { Image: "says" });
  await node.reaches("a", "running");
  await elapse(node.clock, 1000);
  await node.run("b", { Image: "says" });
  await node.reaches("b", "running");
  const options = { stdout: true, stderr: true, follow: false, tail: -1, sinceMs: 0 };
  const read = async (subscription: LogSubscription, stopAt: number): Promise<string[]> => {
    const stop = new AbortController();
    const lines: string[] = [];
    for await (const batch of node.agent.readLogs(subscription, stop.signal)) {
      for (const line of batch)
        lines.push(`${line.taskId} ${line.nodeId} ${new TextDecoder().decode(line.data).trim()}`);
      if (lines.length === stopAt) stop.abort(new Error("enough"));
    }
    return lines;
  };
  const all = { id: "s", taskIds: ["b", "a", "elsewhere"], options };
  const lines = await drive(node.clock, read(all, -1));
  t.strictSame(
    lines,
    ["a node1 x", "a node1 y", "b node1 x", "b node1 y"],
    "lines of the log are in the order of time",
  );
  const followed = { ...all, taskIds: ["a", "later"], options: { ...options, follow: true } };
  await node.want({ id: "later", container: { Image: "says" }, task: { desiredState: "ready" } });
  const following = read(followed, 4);
  await elapse(node.clock, 1000);
  await node.want({ id: "later", container: { Image: "says" } });
  t.equal(
    (await drive(node.clock, following)).length,
    4,
    "the log includes a task that starts later",
  );
  await node.stop();
});

t.test("a task that never became ready has its log while it stops", async t => {
  const node = await startedNode();
  node.behaviours["late"] = { output: ["x"], health: { becomes: "healthy", afterMs: 60_000 } };
  await node.run("a", { Image: "late" });
  await elapse(node.clock, 5_000);
  const inspect = node.executor.inspect.bind(node.executor);
  node.executor.inspect = (...args) => sleep(node.clock, 2_000).then(() => inspect(...args));
  await node.want({ id: "a", container: { Image: "late" }, task: { desiredState: "shutdown" } });
  await node.until(() => node.running().length === 0, "the container has stopped");
  await elapse(node.clock, 500);
  t.equal(node.statuses.get("a")?.state, "starting");
  const options = { stdout: true, stderr: true, follow: false, tail: -1, sinceMs: 0 };
  const { signal } = new AbortController();
  const log = node.agent.readLogs({ id: "s", taskIds: ["a"], options }, signal);
  t.equal((await drive(node.clock, log.next())).value?.[0]?.taskId, "a");
  await node.reaches("a", "shutdown");
  await node.stop();
});

t.test("a start that fails while the node lacks the task's addresses is repeated", async t => {
  const node = await startedNode();
  const start = node.executor.start.bind(node.executor);
  let attempts = 0;
  node.networks.knowsAddresses = () => attempts > 0;
  node.executor.start = async (...args) => {
    attempts += 1;
    if (attempts !== 2) throw new SwarmError("failed_precondition", "remote: no manager answers");
    return start(...args);
  };
  await node.want({ id: "a" });
  t.match(await node.reaches("a", "running"), { message: "started" });
  await node.want({ id: "b" });
  t.match(await node.reaches("b", "failed"), { err: /^starting container failed/ }, "with them");
});

t.test("a task runs when its networks are complete, also after a crash", async t => {
  const node = await startedNode();
  let isComplete = false;
  node.networks.started = async () => {
    if (!isComplete) throw new SwarmError("unavailable", "no device has its address yet");
  };
  const networks = [{ networkId: "in", addresses: ["10.0.0.5/24"], aliases: [] }];
  for (const id of ["a", "b"]) await node.want({ id, task: { networks } });
  await node.until(() => node.running().length === 2, "both containers run");
  await elapse(node.clock, 5_000);
  t.equal(node.statuses.get("a")?.state, "starting");
  await node.stop();
  await node.start();
  await elapse(node.clock, 5_000);
  t.equal(node.statuses.get("a")?.state, "starting");
  await node.want({ id: "b", task: { networks, desiredState: "shutdown" } });
  await node.reaches("b", "shutdown");
  isComplete = true;
  await node.reaches("a", "running");
  await node.stop();
});

t.test("a task fails if its container loses a network, also while swarmd is away", async t => {
  const node = await startedNode();
  const networks = [
    { networkId: "back", addresses: ["10.0.1.5/24", "fd00::5/64"], aliases: [] },
    { networkId: "in", addresses: ["10.0.0.5/24"], aliases: [] },
  ];
  for (const id of ["a", "b", "c"]) await node.want({ id, task: { networks } });
  for (const id of ["a", "b", "c"]) await node.reaches(id, "running");
  node.executor.disconnectTask("a");
  t.match(await node.reaches("a", "failed"), { err: DISCONNECTED_TEXT });
  await node.stop();
  node.executor.disconnectTask("b");
  await node.start();
  t.match(await node.reaches("b", "failed"), { err: DISCONNECTED_TEXT });
  t.strictSame(node.running(), ["c"]);
  await node.stop();
});

t.test("a task says why its container cannot be made or stopped for some time", async t => {
  const node = await startedNode();
  const { create, stop, kill } = node.executor;
  const busy = (why: string) => () => Promise.reject(new SwarmError("unavailable", why));
  const errOf = (): string | undefined => node.statuses.get("a")?.err;
  node.executor.create = busy("the volume driver is busy");
  await node.run("a");
  await elapse(node.clock, 5_000);
  t.equal(errOf(), "", "a failure that soon ends is not reported");
  await node.until(() => errOf() !== "", "a reason");
  t.match(node.statuses.get("a"), { state: "preparing", err: "the volume driver is busy" });
  node.executor.create = create;
  t.equal((await node.reaches("a", "running")).err, "");
  node.executor.stop = busy("it does not end");
  node.executor.kill = busy("it does not end");
  await node.want({ id: "a", task: { desiredState: "shutdown" } });
  await node.until(() => errOf() === "it does not end", "a reason");
  t.equal(node.statuses.get("a")?.state, "running");
  Object.assign(node.executor, { stop, kill });
  t.equal((await node.reaches("a", "shutdown")).err, "");
  await node.stop();
});

t.test("a step that fails again and again is tried less and less often", async t => {
  const node = await startedNode();
  const { pull } = node.executor;
  let pulls = 0;
  node.executor.pull = async () => {
    pulls += 1;
    throw new SwarmError("unavailable", "no manager gives the image yet");
  };
  await node.run("a");
  await elapse(node.clock, 60_000);
  t.ok(pulls > 3 && pulls < 20, `${pulls} tries in a minute`);
  node.executor.pull = pull;
  await node.reaches("a", "running");
  await node.stop();
});

t.test("an Engine that answers too late has not lost the image", async t => {
  const node = await startedNode();
  const { pull } = node.executor;
  node.executor.pull = async () => {
    node.executor.pull = pull;
    throw new SwarmError("deadline_exceeded", "the Engine did not look for the image in time");
  };
  node.behaviours["far"] = { imageIsLocal: false };
  await node.run("a", { Image: "far" });
  await node.until(() => /rejected|running/.test(node.statuses.get("a")?.state ?? ""), "an end");
  t.equal(node.statuses.get("a")?.state, "running");
  await node.stop();
});

t.test("a new task says that its Engine hangs", async t => {
  const node = await startedNode();
  const { create, inspect } = node.executor;
  const late = new SwarmError("deadline_exceeded", "the Engine was not done in time");
  const hang = () => sleep(node.clock, 20_000).then(() => Promise.reject(late));
  Object.assign(node.executor, { create: hang, inspect: hang });
  await node.run("a");
  await node.until(() => node.statuses.get("a")?.err.endsWith(late.message) === true, "a reason");
  Object.assign(node.executor, { create, inspect });
  t.equal((await node.reaches("a", "running")).err, "");
  await node.stop();
});

const BROKEN_LAYER = new SwarmError("internal", "readlink l: invalid argument", { status: 500 });

/** Runs the tasks `a` and `b`. Then the inspection of some fails, until `heal` is called. */
async function failingNode(taskIds: readonly string[], error = BROKEN_LAYER) {
  const node = await startedNode();
  for (const id of ["a", "b"]) {
    await node.run(id);
    await node.reaches(id, "running");
  }
  const inspect = node.executor.inspect.bind(node.executor);
  node.executor.inspect = async (ref, signal) => {
    const view = await inspect(ref, signal);
    return taskIds.includes(ref.taskId) && view.phase !== "absent" ? Promise.reject(error) : view;
  };
  await node.stop();
  await node.start();
  return { node, heal: () => Object.assign(node.executor, { inspect }) };
}

t.test("a damaged container shows the error, and its task fails once it is gone", async t => {
  const { node } = await failingNode(["a"]);
  const { remove } = node.executor;
  const refuse = () => Promise.reject(new SwarmError("internal", "busy", { status: 500 }));
  Object.assign(node.executor, { stop: refuse, remove: refuse });
  await elapse(node.clock, DAMAGE_LIMIT_MS - 1_000);
  t.match(node.statuses.get("a"), { state: "running", err: /is unknown: readlink l/ });
  await elapse(node.clock, DAMAGE_LIMIT_MS);
  t.match(node.statuses.get("a"), { state: "running", err: "busy" });
  node.executor.remove = remove;
  t.match(await node.reaches("a", "failed"), { err: /was damaged: readlink l/, pid: 0 });
  t.strictSame(node.running(), ["b"]);
  await node.stop();
});

t.test("a damaged container of a task that must end is stopped and removed at once", async t => {
  const { node } = await failingNode(["a", "b"]);
  await node.want({ id: "a", task: { desiredState: "shutdown" } });
  await node.apply([unassign("b")]);
  await elapse(node.clock, 1_000);
  t.match(node.agent.tasks(), exactly([{ status: { state: "shutdown", err: /was damaged/ } }]));
  t.strictSame([node.agent.tasks().length, node.calls("stop"), node.calls("remove")], [1, 2, 2]);
  await node.stop();
});

t.test("an Engine that is away, slow or broken as a whole causes no removal", async t => {
  for (const [taskIds, error] of [
    [["a"], new SwarmError("unavailable", "shutting down", { status: 500 })],
    [["a"], new SwarmError("deadline_exceeded", "not done in time")],
    [["a"], new SwarmError("internal", "context deadline exceeded", { status: 500 })],
    [["a", "b"], BROKEN_LAYER],
  ] as const) {
    const { node, heal } = await failingNode(taskIds, error);
    await elapse(node.clock, 2 * DAMAGE_LIMIT_MS);
    t.match(node.statuses.get("a")?.err, error.message);
    heal();
    await node.until(() => node.statuses.get("a")?.err === "", "no reason");
    t.strictSame(node.running(), ["a", "b"]);
    await node.stop();
  }
});

t.test("a host's only container keeps running, because the Engine may be at fault", async t => {
  const { node } = await failingNode(["a"]);
  await node.apply([unassign("b")]);
  await elapse(node.clock, 2 * DAMAGE_LIMIT_MS);
  t.match(node.statuses.get("a"), { state: "running", err: /is unknown: readlink l/ });
  t.strictSame(node.running(), ["a"]);
  await node.stop();
});

t.test("a task continues if somebody restarts its container", async t => {
  const node = new SimNode();
  await node.start();
  await node.run("t1");
  const { pid } = await node.reaches("t1", "running");
  node.executor.restartTask("t1", 1_000);
  await node.until(() => node.statuses.get("t1")?.pid !== pid, "the new process is known");
  t.strictSame([node.statuses.get("t1")?.state, node.running()], ["running", ["t1"]]);
  t.equal(node.calls("stop"), 0);
  await node.stop();
});

t.test("a task ends if nobody restarts its container, also if a timer fires early", async t => {
  const node = new SimNode();
  await node.start();
  await node.run("t1");
  await node.reaches("t1", "running");
  const { clock } = node;
  const [nowMs, setTimer] = [clock.nowMs.bind(clock), clock.setTimer.bind(clock)];
  // Node.js may fire a timer 1 ms early. Then the time goes on between two readings of the clock.
  let looks = -1;
  clock.nowMs = () => nowMs() + (looks < 0 ? 0 : looks++);
  clock.setTimer = (name, ms, fn) => {
    if (name !== "restart" || looks >= 0) return setTimer(name, ms, fn);
    return setTimer(name, ms - 1, () => {
      looks = 0;
      fn();
    });
  };
  node.executor.restartTask("t1", 100 * RESTART_WINDOW_MS);
  await elapse(clock, 2 * RESTART_WINDOW_MS);
  t.equal(node.statuses.get("t1")?.state, "failed");
  await node.stop();
});

t.test("a container is stopped if somebody starts it after the end of its task", async t => {
  const node = new SimNode();
  await node.start();
  await node.run("t1");
  await node.reaches("t1", "running");
  node.executor.restartTask("t1", 2 * RESTART_WINDOW_MS);
  await node.reaches("t1", "failed");
  await node.until(() => node.running().includes("t1"), "it is started again");
  await node.until(() => node.running().length === 0, "it is stopped");
  t.equal(node.calls("list"), 1, "the change is noticed before the next audit");
  await node.stop();
});

t.test("a task's own grace period wins, also over a longer one that has begun", async t => {
  const node = await startedNode();
  node.behaviours["slow"] = { stopMs: 3_600_000 };
  const container = { Image: "slow" };
  const stopWithin = (ms: number) => {
    const grace = { ms, sinceMs: 0, specVersion: 1 };
    return node.want({ id: "a", container, task: { desiredState: "shutdown", grace } });
  };
  await node.run("a", container);
  await node.reaches("a", "running");
  await stopWithin(600_000);
  await elapse(node.clock, 60_000);
  t.strictSame(node.running(), ["a"]);
  await stopWithin(0);
  await elapse(node.clock, 2_000);
  t.strictSame(node.running(), []);
  await node.stop();
});

t.test("a long grace period has one stop signal, and ends early only on request", async t => {
  const node = await startedNode();
  node.behaviours["slow"] = { stopMs: 3_600_000 };
  const container = { Image: "slow", StopGracePeriod: 600e9 };
  const stops = t.capture(node.executor, "stop", node.executor.stop);
  for (const id of ["a", "b"]) await node.run(id, container);
  for (const id of ["a", "b"]) await node.reaches(id, "running");
  for (const id of ["a", "b"])
    await node.want({ id, container, task: { desiredState: "shutdown" } });
  await elapse(node.clock, 60_000);
  await node.want({ id: "b", container, task: { desiredState: "shutdown", isGraceOver: true } });
  await elapse(node.clock, 20_000);
  t.strictSame(node.running(), ["a"]);
  stops();
  await node.stop();
  await node.start();
  await elapse(node.clock, 500_000);
  t.strictSame([node.running(), stops().length], [["a"], 0], "the next daemon waits");
  await elapse(node.clock, 40_000);
  t.strictSame(node.running(), []);
  await node.stop();
});
