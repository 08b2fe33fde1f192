import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Test } from "tap";
import type { ApiTask } from "../../../cli/types.ts";
import type { Lab, LabHost } from "../../lab/lab.ts";
import {
  census,
  disturbances,
  leaderOf,
  must,
  nodeOf,
  runningOf,
  serviceOf,
  swarmd,
  tasksOf,
  until,
  untilRunning,
} from "../../support/e2e.ts";

/** Tests companions on real Engines. */

const WEB = "swarmd/web:1";
const APP = "swarmd/app:1";
/**
 * The leader's own node is silent until its swarmd runs again. It keeps its tasks for this time.
 */
const PATIENT_HEARTBEAT = "30s";

function placesOf(tasks: readonly ApiTask[]): string[] {
  return tasks.map(({ Slot, NodeID }) => `${Slot} ${NodeID}`).sort();
}

export async function testCompanions(t: Test, lab: Lab): Promise<void> {
  const [m1, w1] = [lab.host("m1"), lab.host("w1")];
  /** Waits until the companion reaches the program of its main task. */
  const untilAnswered = (host: LabHost, task: string): Promise<boolean> => {
    const ask = ["exec", task, "wget", "-q", "-O-", "http://127.0.0.1/"];
    return until(`${task} reaches its main task`, async () =>
      / v1 127\.0\.0\.1/.test((await swarmd(host, ask)).stdout),
    );
  };
  /** Waits until each companion runs beside its main task. */
  const untilPaired = (host: LabHost, count: number, isWanted = (_node: string) => true) =>
    until(`${count} pairs`, async () => {
      const [mains = [], companions = []] = await Promise.all(
        ["web", "log"].map(service => runningOf(host, service)),
      );
      const places = placesOf(mains);
      const isPaired = mains.length === count && places.join() === placesOf(companions).join();
      return isPaired && mains.every(({ NodeID = "" }) => isWanted(NodeID));
    });

  await t.test("a companion from the docker command line reaches its main task", async t => {
    const quick = ["--restart-delay", "100ms", "--update-monitor", "500ms"];
    const web = ["service", "create", "-d", "--name", "web", "--replicas", "2", ...quick, WEB];
    await m1.swarmDocker(web);
    const log = ["--name", "log", "--label", "swarmd.with=web", "--reserve-memory", "16M"];
    await m1.swarmDocker(["service", "create", ...log, ...quick, APP]);
    await untilPaired(m1, 2);
    await untilAnswered(m1, "log.1");
    t.equal((await serviceOf(m1, "log")).Spec.Mode?.Replicated?.Replicas, 2);
    const scaled = await swarmd(m1, ["service", "scale", "log=3"]);
    t.match(scaled, { code: 1, stderr: /scale service web instead/ });
  });

  await t.test("after the death of the leader, all pairs run and can be scaled", async t => {
    await must(m1, "update", "--dispatcher-heartbeat", PATIENT_HEARTBEAT);
    const before = await census(lab.hosts());
    const leader = await leaderOf(lab);
    await leader.kill();
    const others = lab.hosts().filter(({ name }) => name !== leader.name);
    const next = await leaderOf(lab, others);
    await must(next, "service", "scale", "-d", "web=3");
    await leader.start();
    await untilPaired(next, 3);
    t.strictSame(await disturbances(lab, before), []);
    await must(next, "update", "--dispatcher-heartbeat", "5s");
  });

  await t.test("both move when their host loses its power", async t => {
    await must(m1, "service", "update", "-d", "--constraint-add", "node.hostname!=m1", "web");
    await until("m1 is empty", async () => (await census([m1])).length === 0);
    await untilPaired(m1, 3);
    const { ID } = await nodeOf(m1, "w1");
    const isThere = (await runningOf(m1, "log")).some(({ NodeID }) => NodeID === ID);
    t.ok(isThere, "w1 runs the task and its companion");
    await w1.poweroff();
    await untilPaired(m1, 3, nodeId => nodeId !== ID);
    for (const slot of [1, 2, 3]) await untilAnswered(m1, `log.${slot}`);
    await w1.poweron();
  });

  await t.test("a companion follows a restart of its main container", async t => {
    const [main] = (await census(lab.hosts())).filter(({ name }) => name.startsWith("web.1."));
    if (main === undefined) throw new Error("web.1 runs");
    await lab.host(main.host).docker(["restart", "-t", "1", main.id]);
    const before = await tasksOf(m1, "log");
    await untilAnswered(m1, "log.1");
    t.equal((await tasksOf(m1, "log")).length, before.length, "the companion has no new task");
  });

  await t.test("a stack with a shared network can be deployed and removed", async () => {
    const file = join(lab.dir, "blog.yml");
    await writeFile(
      file,
      `services:\n  web: { image: "${WEB}", deploy: { replicas: 2 } }\n` +
        `  ask: { image: "${APP}", network_mode: "service:web" }\n`,
    );
    await must(m1, "service", "rm", "web");
    await until("the companion waits without tasks", async () => {
      return (await tasksOf(m1, "log")).every(({ Status }) => Status.State === "shutdown");
    });
    await must(m1, "service", "rm", "log");
    await must(m1, "stack", "deploy", "-c", file, "blog");
    await untilRunning(m1, "blog_ask", 2);
    await untilAnswered(m1, "blog_ask.2");
    await must(m1, "stack", "rm", "blog");
    await until("its containers are gone", async () => (await census(lab.hosts())).length === 0);
  });
}
