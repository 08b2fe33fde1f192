import { readdirSync } from "node:fs";
import http from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import t from "tap";
import type { ApiTask } from "../../cli/types.ts";
import type { CronJob } from "../../src/model/answers/cron-job.ts";
import {
  api,
  census,
  disturbances,
  nodeOf,
  nodesOf,
  serviceOf,
  tasksOf,
  until,
  untilRunning,
} from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { runInContainer } from "./exec.ts";
import type { ProcessHost } from "./host.ts";
import { startProcessLab } from "./test-lab.ts";

/**
 * Tests a cluster of real daemons whose containers are processes. It needs no rights and no Engine.
 */

const APP = "swarmd/app:1";
const QUICK = ["--update-monitor", "500ms", "--update-delay", "0s"];
t.setTimeout(NO_TIMEOUT);

/** Returns the answer of a task's web server at its port: `HOSTNAME VERSION CLIENT`. */
async function answerOf(hosts: ReadonlyMap<string, ProcessHost>, task: ApiTask): Promise<string> {
  const host = hosts.get(task.NodeID ?? "")?.addr ?? "";
  const port = task.Status.PortStatus?.Ports?.[0]?.PublishedPort ?? 0;
  return new Promise((resolve, reject) => {
    http
      .get({ host, port, agent: false }, answer => text(answer).then(resolve, reject))
      .on("error", reject);
  });
}

t.test("a cluster of processes", async t => {
  const lab = await startProcessLab(t, "cluster", { managers: 3, workers: 1, mode: "cluster" });
  const m1 = lab.host("m1");
  // Even on a slow machine, the killed leader returns before its node counts as down.
  await m1.swarmd(["update", "--dispatcher-heartbeat", "1m"]);
  const hosts = new Map<string, ProcessHost>();
  for (const host of lab.hosts()) hosts.set((await nodeOf(m1, host.name)).ID, host);
  const create = (name: string, ...args: string[]): Promise<string> =>
    m1.swarmd(["service", "create", "--detach", "--name", name, ...QUICK, ...args]);

  await t.test("a service runs on every host, and scales", async t => {
    await create("app", "--replicas", "4", APP);
    const tasks = await untilRunning(m1, "app", 4);
    t.equal(new Set(tasks.map(task => task.NodeID)).size, 4, "each of the four hosts has a task");
    t.match(await m1.swarmd(["service", "ls"]), / app +replicated +4\/4 +swarmd\/app:1\b/);
    const shown = JSON.parse(await lab.host("m2").swarmd(["top", "--json"]));
    t.equal(Object.keys(shown.used.hosts).length, 4, "the feed has the usage of each host");
    t.ok(
      shown.used.tasks[tasks[0]?.ID ?? ""].memoryBytes > 0,
      "the feed has the usage of each task",
    );
    const before = await census(lab.hosts());
    await m1.swarmd(["service", "scale", "--detach", "app=6"]);
    await untilRunning(m1, "app", 6);
    t.strictSame(await disturbances(lab, before), [], "no container was stopped or restarted");
    await m1.swarmd(["service", "scale", "--detach", "app=4"]);
    await until("two have ended", async () => (await census(lab.hosts())).length === 4);
  });

  await t.test("an update replaces the program", async t => {
    const publish = ["--publish", "mode=host,target=80"];
    await create("web", "--replicas", "2", ...publish, "swarmd/web:1");
    for (const task of await untilRunning(m1, "web", 2)) {
      t.match(await answerOf(hosts, task), /^\w{12} v1 127\.0\.0\.\d\n$/);
    }
    await m1.swarmd(["service", "update", "--image", "swarmd/web:2", "web"]);
    for (const task of await untilRunning(m1, "web", 2)) {
      t.match(await answerOf(hosts, task), / v2 /);
    }
    await m1.swarmd(["service", "rm", "web"]);
  });

  await t.test("an update that fails is rolled back", async t => {
    const args = ["--update-failure-action", "rollback", "--image", "swarmd/app:fail"];
    await m1.swarmd(["service", "update", "--detach", ...args, "app"]);
    await until("it is rolled back", async () => {
      return (await serviceOf(m1, "app")).UpdateStatus?.State === "rollback_completed";
    });
    const images = (await untilRunning(m1, "app", 4)).map(task => task.Spec.ContainerSpec?.Image);
    t.strictSame(images, [APP, APP, APP, APP]);
  });

  await t.test("a service on a schedule runs at its time", async t => {
    const schedule = ["--label", "swarmd.cron=* * * * * *", "--restart-condition", "none"];
    await create("due", "--replicas", "0", ...schedule, APP, "sh", "-c", "echo it ran");
    const job = async (): Promise<CronJob | undefined> =>
      (await api<readonly CronJob[]>(m1, "GET", "/swarmd/v1/cron?service=due"))[0];
    await until("a run has ended", async () => (await job())?.last?.result === "complete");
    await m1.swarmd(["cron", "suspend", "due"]);
    t.match(await m1.swarmd(["service", "logs", "--raw", "due"]), /^(it ran\n)+$/);
    t.match(await m1.swarmd(["cron", "ls"]), /\ndue +\* \* \* \* \* \* \(UTC\) .* suspended: /);
    t.match(await job(), { suspended: true, nextMs: null });
    await m1.swarmd(["service", "rm", "due"]);
  });

  await t.test("secrets, configs, logs and exec reach the process", async t => {
    await m1.swarmd(["secret", "create", "key", "-"], { input: "open sesame\n" });
    await m1.swarmd(["config", "create", "greeting", "-"], { input: "hello\n" });
    const files = ["--secret", "key", "--config", "source=greeting,target=/etc/greeting"];
    const script = "cat etc/greeting run/secrets/key; exec sleep 1000";
    await create("reader", ...files, "--env", "COLOUR=blue", APP, "sh", "-c", script);
    const [task] = await untilRunning(m1, "reader", 1);
    const logs = ["service", "logs", "--raw", "reader"];
    await until("its log is whole", async () => {
      return (await lab.host("m2").swarmd(logs)) === "hello\nopen sesame\n";
    });
    const host = hosts.get(task?.NodeID ?? "") ?? m1;
    const id = task?.Status.ContainerStatus?.ContainerID ?? "";
    t.strictSame(await runInContainer(host.socketPath, id, ["sh", "-c", "echo $COLOUR; exit 3"]), {
      output: "blue\n",
      exitCode: 3,
    });
    await m1.swarmd(["service", "rm", "reader"]);
  });

  await t.test("managers keep as many older snapshots as the settings say", async t => {
    const keep = (interval: number, count: number): Promise<string> =>
      m1.swarmd(["update", "--snapshot-interval", `${interval}`, "--max-snapshots", `${count}`]);
    const kept = (): number => readdirSync(join(m1.dir, "data/raft/snap")).length;
    await keep(1, 2);
    const three = await until("two older ones are there", async () => {
      await m1.swarmd(["node", "update", "--label-add", `n=${kept()}`, "m1"]);
      return kept() >= 3;
    });
    t.ok(three);
    await keep(10_000, 0);
  });

  /** Kills the leader, and restarts it after another manager has accepted a write. */
  let kills = 0;
  async function killLeader(): Promise<void> {
    const leading = (await nodesOf(m1)).find(node => node.ManagerStatus?.Leader === true);
    const leader = hosts.get(leading?.ID ?? "") ?? m1;
    const other = lab.hosts().find(({ role, name }) => role === "manager" && name !== leader.name);
    if (other === undefined) throw new Error("there is no other manager");
    await leader.kill();
    kills += 1;
    const config = { Name: `after-kill-${kills}`, Data: "eA==" };
    await until("a write is granted", () => api(other, "POST", "/configs/create", config));
    await leader.start();
    await until("it is a manager again", async () => {
      const node = (await nodesOf(other)).find(({ ID }) => ID === leading?.ID);
      return node?.Status.State === "ready" && node.ManagerStatus?.Reachability === "reachable";
    });
  }

  await t.test("after the death of the leader, writes continue and no process ends", async t => {
    await until("the others have ended", async () => (await census(lab.hosts())).length === 4);
    const before = await census(lab.hosts());
    await killLeader();
    t.strictSame(await disturbances(lab, before), []);
  });

  await t.test("a manager that was demoted and promoted while it was away joins again", async t => {
    const before = await census(lab.hosts());
    const m3 = lab.host("m3");
    const reachability = async (): Promise<string> =>
      (await nodeOf(m1, "m3")).ManagerStatus?.Reachability ?? "none";
    await m3.kill();
    await m1.swarmd(["node", "demote", "m3"]);
    await until("it has left the group", async () => (await reachability()) === "none");
    await m1.swarmd(["node", "promote", "m3"]);
    await m3.start(["--node-generic-resource", "disk=2"]);
    await until("it is a manager", async () => (await reachability()) === "reachable");
    await create("reserved", "--generic-resource", "disk=2", APP);
    const [task] = await untilRunning(m1, "reserved", 1);
    t.equal(
      hosts.get(task?.NodeID ?? "")?.name,
      "m3",
      "the task is on the host that offers the resource",
    );
    await m1.swarmd(["service", "rm", "reserved"]);
    await until(
      "the task has ended",
      async () => (await census(lab.hosts())).length === before.length,
    );
    t.strictSame(await disturbances(lab, before), []);
  });

  await t.test("each due time has one run while leaders are killed", async t => {
    const everyMs = 10_000;
    const labels = [
      "--label",
      "swarmd.cron=*/10 * * * * *",
      "--label",
      "swarmd.cron.history=99,99",
    ];
    // A run on a killed leader would last until that one is back, and no other starts meanwhile.
    const onWorker = ["--constraint", "node.role==worker"];
    const job = ["--name", "tick", "--mode", "replicated-job", ...onWorker, ...labels];
    await m1.swarmd(["service", "create", "--detach", ...job, APP, "true"]);
    const runs = async (): Promise<CronJob["runs"]> =>
      (await api<readonly CronJob[]>(m1, "GET", "/swarmd/v1/cron?service=tick"))[0]?.runs ?? [];
    for (const count of [1, 2, 3]) {
      await until(`run ${count} has started`, async () => (await runs()).length >= count);
      await killLeader();
    }
    await until("the last run has ended", async () => {
      const all = await runs();
      return all.length > 3 && all.every(({ endedMs }) => endedMs !== null);
    });
    await m1.swarmd(["cron", "suspend", "tick"]);
    const due = (await runs()).map(({ dueMs }) => dueMs ?? 0);
    t.strictSame(
      due,
      due.map((_, i) => (due[0] ?? 0) - i * everyMs),
      "a run has started at each due time",
    );
    t.equal((await tasksOf(m1, "tick")).length, due.length, "each run has one task");
  });
});
