import t from "tap";
import { startedNode } from "../../support/sim-node.ts";
import { assign, aTask } from "../../support/tasks.ts";
import { elapse } from "../../support/virtual-run.ts";

async function starting(
  Labels: Record<string, string>,
  becomes: "healthy" | "unhealthy" = "healthy",
) {
  const node = await startedNode();
  node.behaviours["checked"] = { health: { becomes, afterMs: 30_000 } };
  await node.want({ id: "a", container: { Image: "checked" }, spec: { Labels } });
  await elapse(node.clock, 4_000);
  return node;
}

const COMPOSE = { "swarmd.compose": "true" };

t.test("a compose service runs as soon as its health check can pass", async t => {
  const node = await starting(COMPOSE);
  t.match(node.statuses.get("a"), { state: "starting", err: /^$/ }, "early failures do not count");
  node.executor.passing.add(node.statuses.get("a")?.containerId ?? "");
  await elapse(node.clock, 1_000);
  t.equal(node.statuses.get("a")?.state, "running");
  const { earlyChecks } = node.executor;
  await elapse(node.clock, 60_000);
  t.equal(node.executor.earlyChecks, earlyChecks, "afterwards, only the Engine checks");
});

t.test("the Engine's result counts over an early one", async t => {
  const node = await starting(COMPOSE, "unhealthy");
  node.executor.passing.add(node.statuses.get("a")?.containerId ?? "");
  await elapse(node.clock, 60_000);
  t.match(node.statuses.get("a"), { state: "running", health: "notReady" });
});

t.test("as in swarm mode, other services wait for the Engine", async t => {
  const node = await starting({});
  t.equal(node.executor.earlyChecks, 0);
});

/** A broker whose check passes at once. It opens one port after 1 s, and another after 15 s. */
async function broker(formerPorts: readonly number[]) {
  const node = await startedNode();
  node.behaviours["broker"] = {
    health: { becomes: "healthy", afterMs: 30_000 },
    listensAfterMs: { 4369: 1_000, 5672: 15_000 },
  };
  const task = aTask({ id: "a", container: { Image: "broker" }, spec: { Labels: COMPOSE } });
  await node.apply([assign({ ...task, formerPorts })]);
  await node.until(() => Boolean(node.statuses.get("a")?.pid), "its start");
  node.executor.passing.add(node.statuses.get("a")?.containerId ?? "");
  const states: unknown[] = [];
  for (const ms of [14_000, 3_000, 12_000, 2_000]) {
    await elapse(node.clock, ms);
    states.push(node.statuses.get("a")?.state);
  }
  return { states, listening: node.statuses.get("a")?.listening };
}

t.test("a task with dependents is checked early once it listens on its former ports", async t => {
  const { states } = await broker([4369, 5672]);
  t.strictSame(states, ["starting", "running", "running", "running"]);
});

t.test("dependents are released right after a database has opened its port", async t => {
  const node = await startedNode();
  node.behaviours["db"] = {
    health: { becomes: "healthy", afterMs: 30_000 },
    listensAfterMs: { 5432: 1_050 },
  };
  const task = aTask({ id: "a", container: { Image: "db" }, spec: { Labels: COMPOSE } });
  await node.apply([assign({ ...task, formerPorts: [5432] })]);
  await node.until(() => Boolean(node.statuses.get("a")?.pid), "its start");
  node.executor.passing.add(node.statuses.get("a")?.containerId ?? "");
  await elapse(node.clock, 1_200);
  t.equal(node.statuses.get("a")?.state, "running");
});

for (const [what, ports] of [
  ["without former ports", []],
  ["if a former port was random, or is removed", [4369, 5672, 41_873]],
] as const) {
  t.test(`the Engine's check releases dependents ${what}`, async t => {
    t.strictSame(await broker(ports), {
      states: ["starting", "starting", "starting", "running"],
      listening: [4369, 5672],
    });
  });
}
