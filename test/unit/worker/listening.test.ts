import t from "tap";
import { portsInTable } from "../../../src/worker/core/start-up.ts";
import { exactly } from "../../support/exactly.ts";
import { startedNode } from "../../support/sim-node.ts";
import { elapse } from "../../support/virtual-run.ts";

const WEB = {
  id: "a",
  container: { Image: "web" },
  spec: { Labels: { "swarmd.compose": "true", "swarmd.compose.expose": "80,443" } },
};

t.test("a task runs when it listens on all awaited ports, also after a restart", async t => {
  const node = await startedNode();
  node.behaviours["web"] = { listensAfterMs: { 80: 10_000, 443: 25_000 } };
  await node.want({ ...WEB, task: { awaitedPorts: [80, 443] } });
  await elapse(node.clock, 5_000);
  t.match(node.statuses.get("a"), { state: "starting", err: /not listen on ports 80, 443,/ });
  await node.stop();
  await node.start();
  await elapse(node.clock, 15_000);
  t.match(node.statuses.get("a"), { state: "starting", err: /not listen on port 443,/ });
  await elapse(node.clock, 7_000);
  const running = node.statuses.get("a");
  t.matchStrict(running, { state: "running", err: "", listening: exactly([80, 443]) });
  await node.stop();
  await node.start();
  await elapse(node.clock, 5_000);
  t.strictSame(node.statuses.get("a"), running);
});

t.test("an undeclared port holds a task back, unless the release moves or drops it", async t => {
  const secondsToRun = async (awaitedPorts: number[], listensAfterMs: Record<number, number>) => {
    const node = await startedNode();
    node.behaviours["web"] = { listensAfterMs };
    await node.want({ ...WEB, task: { awaitedPorts } });
    for (let seconds = 10; seconds <= 300; seconds += 10) {
      await elapse(node.clock, 10_000);
      if (node.statuses.get("a")?.state === "running") return seconds;
    }
    return null;
  };
  t.equal(await secondsToRun([9000], { 9000: 25_000, 9229: 1, 41234: 1 }), 30);
  t.equal(await secondsToRun([9000], { 9001: 15_000 }), 20, "moved");
  t.equal(await secondsToRun([7000, 9000], { 9000: 1 }), 70, "dropped");
  t.equal(await secondsToRun([9000], { 9000: 95_000 }), 100, "a slow start");
  t.equal(await secondsToRun([9000], {}), 250, "it no longer listens");
  t.equal(await secondsToRun([80, 9000], { 9001: 1 }), null, "a declared port must open");
});

t.test("another task runs at once, and reports its ports when it has them", async t => {
  const node = await startedNode();
  node.behaviours["web"] = { listensAfterMs: { 80: 25_000, 443: 25_000 } };
  await node.want(WEB);
  const status = await node.reaches("a", "running");
  t.equal(status.listening, undefined);
  await elapse(node.clock, 27_000);
  t.strictSame(node.statuses.get("a"), { ...status, listening: [80, 443] });

  const readings = node.calls("listeningPorts");
  await elapse(node.clock, 300_000);
  t.ok(node.calls("listeningPorts") - readings < 5, "readings become rare");

  node.statuses.clear();
  await node.want({ ...WEB, task: { status } });
  t.strictSame(
    node.statuses.get("a")?.listening,
    [80, 443],
    "a new leader that lacks them gets them",
  );
});

t.test("a task that ends with its Engine still tells on which ports it has listened", async t => {
  const node = await startedNode();
  node.behaviours["web"] = { listensAfterMs: { 80: 0, 443: 0 } };
  await node.want(WEB);
  await elapse(node.clock, 2_000);
  node.executor.stopTask("a");
  node.executor.setReachable(false);
  await elapse(node.clock, 8_000);
  node.executor.setReachable(true);
  t.strictSame((await node.reaches("a", "failed")).listening, [80, 443]);
});

t.test("a port for which clients wait is reported soon, before the task is ready", async t => {
  const node = await startedNode();
  node.behaviours["web"] = { listensAfterMs: { 9000: 4_100 } };
  const clientWait = { ports: [9000], untilMs: node.clock.nowMs() + 60_000 };
  await node.want({ ...WEB, task: { awaitedPorts: [80], clientWait } });
  await node.reaches("a", "starting");
  await elapse(node.clock, 4_700);
  t.matchStrict(node.statuses.get("a"), { state: "starting", listening: exactly([9000]) });
});

t.test("the ports are read again when clients begin to wait for a running task", async t => {
  const node = await startedNode();
  node.behaviours["web"] = { listensAfterMs: { 9000: 35_000 } };
  const web = {
    ...WEB,
    spec: { EndpointSpec: { Ports: [{ TargetPort: 53, Protocol: "udp" } as const] } },
  };
  await node.want(web);
  await elapse(node.clock, 40_000);
  t.equal(node.statuses.get("a")?.listening, undefined);
  const clientWait = { ports: [9000], untilMs: node.clock.nowMs() + 60_000 };
  await node.want({ ...web, task: { clientWait } });
  await elapse(node.clock, 100);
  t.strictSame(node.statuses.get("a")?.listening, [9000]);
});

t.test("the ports of a service without a network are not read", async t => {
  const node = await startedNode();
  await node.run("a");
  await node.reaches("a", "running");
  t.equal(node.calls("listeningPorts"), 0);
});

t.test("listeners on loopback and connections do not count", async t => {
  const any6 = "0".repeat(32);
  const table = `
   0: 00000000:0050 00000000:0000 0A 00000000:00000000 00:00000000
   1: 7F00000A:0051 00000000:0000 0A 00000000:00000000 00:00000000
   2: ${any6}:0052 ${any6}:0000 0A 00000000:00000000 00:00000000
   3: 0B00007F:0053 00000000:0000 0A 00000000:00000000 00:00000000
   4: 00000000000000000000000001000000:0054 ${any6}:0000 0A 00000000:00000000 00:00000000
   5: 0000000000000000FFFF00000100007F:0055 ${any6}:0000 0A 00000000:00000000 00:00000000
   6: 0200000A:0056 0300000A:9C40 01 00000000:00000000 00:00000000`;
  t.strictSame(portsInTable("tcp", table), [80, 81, 82]);
});

t.test("a declared port that stays closed causes few readings", async t => {
  const published = { EndpointSpec: { Ports: [{ TargetPort: 80 }] } };
  for (const [spec, most] of [
    [WEB.spec, 130],
    [published, 15],
  ] as const) {
    const node = await startedNode();
    await node.want({ ...WEB, spec });
    await elapse(node.clock, 600_000);
    const readings = node.calls("listeningPorts");
    t.ok(readings > 5 && readings <= most, `${readings} readings`);
  }
});
