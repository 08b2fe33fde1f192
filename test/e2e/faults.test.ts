import t from "tap";
import type { LabHost } from "../lab/lab.ts";
import {
  api,
  type Container,
  census,
  disturbances,
  labUnavailable,
  leaderOf,
  must,
  nodeOf,
  runningOf,
  startLab,
  swarmd,
  until,
  untilRunning,
} from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { exactly } from "../support/exactly.ts";

/** Tests that no fault stops a healthy container: real kills, cuts and losses of power. */

const REPLICAS = 6;
/** The limit for the refusal of a minority, which waits 5 s for a leader. */
const REFUSAL_LIMIT_MS = 15_000;
/**
 * A node that is silent for two of these periods is down. A busy machine may need longer to restart
 * a daemon.
 */
const PATIENT_HEARTBEAT = "30s";
const USUAL_HEARTBEAT = "5s";

const skip = labUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

t.test("faults", { skip }, async t => {
  const lab = await startLab(t, "faults");
  const hosts = lab.hosts();
  const managers = hosts.filter(host => host.role === "manager");
  const [m1] = managers;
  if (m1 === undefined) throw new Error("a lab has a manager");
  let writes = 0;

  /** Makes a write that any manager must accept now, and reads its result. */
  const write = async (host: LabHost): Promise<void> => {
    writes += 1;
    const name = `write-${writes}`;
    await api(host, "POST", "/configs/create", { Name: name, Data: "eA==" });
    await api(host, "GET", `/configs/${name}`);
  };
  const whole = async (): Promise<void> => {
    await until("every node is ready and every manager reachable", async () => {
      const states = await Promise.all(
        hosts.map(async ({ name }) => (await nodeOf(await leaderOf(lab), name)) ?? null),
      );
      return states.every(
        node =>
          node.Status.State === "ready" &&
          (node.ManagerStatus?.Reachability ?? "reachable") === "reachable",
      );
    });
    await untilRunning(await leaderOf(lab), "web", REPLICAS);
  };
  const undisturbed = async (before: readonly Container[], what: string): Promise<void> => {
    t.strictSame(
      await disturbances(lab, before),
      [],
      `${what}: no container was stopped or restarted`,
    );
  };

  await must(m1, "update", "--dispatcher-heartbeat", PATIENT_HEARTBEAT);
  await must(m1, "service", "create", "-d", "--name", "web", "--replicas", "6", "swarmd/app:1");
  await untilRunning(m1, "web", REPLICAS);

  await t.test("the leader is killed", async t => {
    const before = await census(hosts);
    const leader = await leaderOf(lab);
    await leader.kill();
    const others = managers.filter(({ name }) => name !== leader.name);
    const [survivor] = others;
    if (survivor === undefined) throw new Error("three managers");
    await until("a write after the leader's death", () => write(survivor).then(() => true));
    t.not((await leaderOf(lab, others)).name, leader.name);
    await leader.start();
    await whole();
    await undisturbed(before, "leader SIGKILL");
  });

  await t.test("the leader is cut off and returns", async t => {
    const before = await census(hosts);
    const leader = await leaderOf(lab);
    await leader.cut();
    const others = managers.filter(({ name }) => name !== leader.name);
    const [survivor] = others;
    if (survivor === undefined) throw new Error("three managers");
    const body = { Name: "lost", Data: "eA==" };
    // At the same time, so that even a slow machine reconnects the leader before its node counts as
    // down.
    const [refused] = await Promise.all([
      leader.request("POST", "/configs/create", body, { timeoutMs: REFUSAL_LIMIT_MS }),
      until("a write on the majority's side", () => write(survivor).then(() => true)),
    ]);
    t.equal(refused.status >= 500, true, "a leader without a quorum refuses writes");
    t.match(refused.text, /does not have a leader|quorum|leader/);
    await leader.heal();
    await whole();
    const names = await api<{ readonly Spec: { readonly Name: string } }[]>(
      leader,
      "GET",
      "/configs",
    );
    t.notOk(
      names.some(({ Spec }) => Spec.Name === "lost"),
      "the refused service does not exist",
    );
    await undisturbed(before, "a leader cut off for less than its node's grace");
  });

  await t.test("a minority refuses writes promptly, and containers continue", async t => {
    const before = await census(hosts);
    const leader = await leaderOf(lab);
    const followers = managers.filter(({ name }) => name !== leader.name);
    for (const follower of followers) await follower.kill();
    const answer = await leader.request(
      "POST",
      "/configs/create",
      { Name: "minority", Data: "eA==" },
      { timeoutMs: REFUSAL_LIMIT_MS },
    );
    t.match(answer, { status: 503, text: /The swarm does not have a leader/ });
    const said = await swarmd(leader, ["service", "scale", "-d", "web=1"]);
    t.match(said, { code: 1, stderr: /does not have a leader/ });
    for (const follower of followers) await follower.start();
    await whole();
    await undisturbed(before, "a lost quorum");
  });

  await t.test("without any manager, containers continue", async () => {
    const before = await census(hosts);
    for (const manager of managers) await manager.kill();
    await undisturbed(before, "no manager");
    for (const manager of managers) await manager.start();
    await whole();
    await undisturbed(before, "managers back");
  });

  await t.test("the daemon restarts on one host after the other", async () => {
    const before = await census(hosts);
    for (const host of hosts) {
      await host.stop();
      await host.start();
      await whole();
    }
    await undisturbed(before, "restarts in turn");
  });

  await t.test("tasks continue while the daemon of a worker is away", async () => {
    const before = await census(hosts);
    const worker = lab.host("w1");
    await worker.kill();
    await undisturbed(before, "a dead worker daemon");
    await worker.start();
    await whole();
    await undisturbed(before, "an adopted task");
  });

  await t.test(
    "the replicas of a worker without power run elsewhere, and none is left over later",
    async () => {
      const worker = lab.host("w2");
      await must(m1, "update", "--dispatcher-heartbeat", USUAL_HEARTBEAT);
      const before = (await census(hosts)).filter(({ host }) => host !== "w2");
      await worker.poweroff();
      const gone = (await nodeOf(await leaderOf(lab), "w2")).ID;
      // Until then, tasks count that no longer run.
      await until("replicas elsewhere", async () => {
        const running = await runningOf(await leaderOf(lab), "web");
        return running.length === REPLICAS && running.every(({ NodeID }) => NodeID !== gone);
      });
      await worker.poweron();
      await whole();
      await until("exactly as many containers as replicas", async () => {
        const web = (await census(hosts)).filter(({ name }) => name.includes("web."));
        return web.length === REPLICAS;
      });
      await undisturbed(before, "another host's power loss");
    },
  );

  await t.test("the Engine of a worker restarts", async () => {
    const before = (await census(hosts)).filter(({ host }) => host !== "w1");
    await lab.host("w1").restartEngine();
    await whole();
    await undisturbed(before, "another host's Engine");
  });

  await t.test("a stopped Engine loses its tasks to other nodes, except with data", async t => {
    const worker = lab.host("w1");
    const leader = await leaderOf(lab);
    const onWorker = "node.hostname==w1";
    const mount = ["--mount", "source=notes,target=/notes", "--constraint", onWorker];
    await must(leader, "service", "create", "-d", "--name", "notes", ...mount, "swarmd/app:1");
    await untilRunning(leader, "notes", 1);
    await must(leader, "service", "update", "-d", "--constraint-rm", onWorker, "notes");
    const others = hosts.filter(({ name }) => name !== worker.name);
    const onOthers = async (service: string): Promise<number> =>
      (await census(others)).filter(one => one.running && one.name.startsWith(`${service}.`))
        .length;
    await must(leader, "service", "rebalance", "--yes", "web");
    // A task that is just starting would stay, because only the Engine knows whether it has a process.
    const { ID } = await nodeOf(leader, worker.name);
    await until("a replica runs on the worker, and none moves", async () => {
      const running = await runningOf(leader, "web");
      const here = running.filter(({ NodeID }) => NodeID === ID).length;
      return here > 0 && running.length === REPLICAS && here + (await onOthers("web")) === REPLICAS;
    });

    await worker.stopEngine();
    await until("all replicas run elsewhere", async () => (await onOthers("web")) === REPLICAS);
    await until("the task with data waits", async () =>
      /waits for node w1 \(its Engine does not answer\)/.test(await must(leader, "ps", "notes")),
    );
    t.match((await swarmd(leader, ["status"])).stdout, /Docker Engine on w1 does not answer/);
    t.match(await must(leader, "node", "ls"), / w1 .* no answer/);

    await worker.startEngine();
    await untilRunning(leader, "notes", 1);
    t.equal(await onOthers("notes"), 0);
    await must(leader, "service", "rm", "notes");
  });

  await t.test("containers that outlive a killed Engine are not replaced", async t => {
    const worker = lab.host("w1");
    const leader = await leaderOf(lab);
    const flags = ["--constraint", "node.hostname==w1", "--replicas", "2"];
    await must(leader, "service", "create", "-d", "--name", "pair", ...flags, "swarmd/app:1");
    await untilRunning(leader, "pair", 2);
    const [victim, survivor] = await runningOf(leader, "pair");
    await worker.killEngine();
    await worker.exec(["kill", "-KILL", String(victim?.Status.ContainerStatus?.PID)]);
    await until("one has failed", async () => (await runningOf(leader, "pair")).length < 2);
    t.match(await runningOf(leader, "pair"), exactly([{ ID: survivor?.ID }]));
    await worker.startEngine();
    await must(leader, "service", "rm", "pair");
    await whole();
  });

  await t.test("an Engine that restarts without swarmd has not completed its tasks", async () => {
    const worker = lab.host("w1");
    const leader = await leaderOf(lab);
    const flags = ["--restart-condition", "on-failure", "--constraint", "node.hostname==w1"];
    const polite = "trap 'exit 0' TERM; while :; do sleep 0.5; done";
    const program = ["swarmd/app:1", "sh", "-c", polite];
    await must(leader, "service", "create", "-d", "--name", "polite", ...flags, ...program);
    await untilRunning(leader, "polite", 1);
    const [first] = await runningOf(leader, "polite");
    await worker.stop();
    await worker.restartEngine();
    await worker.start();
    await until("a new task", async () => {
      const [next, ...others] = await runningOf(await leaderOf(lab), "polite");
      return next !== undefined && next.ID !== first?.ID && others.length === 0;
    });
  });
});
