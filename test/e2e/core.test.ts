import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import t from "tap";
import type { LabHost } from "../lab/lab.ts";
import {
  census,
  disturbances,
  labUnavailable,
  leaderOf,
  must,
  serviceOf,
  startLab,
  swarmd,
  tasksOf,
  until,
} from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { PAGE, SEEN_RULES } from "../support/overlay-rig.ts";

/**
 * Tests the main path once, in one lab: from `init` to a compose release with a site. The Engines and
 * the packets are the evidence. Other files test the details of each step.
 */

/** Version 2 becomes healthy only when the test creates this file, so its update cannot end before. */
const READY_FILE = "/run/go";
const HELD_BACK = [
  ...["--mount", "type=bind,source=/run,target=/host/run,readonly"],
  ...["--health-cmd", `[ $APPVER = 1 ] || [ -e /host${READY_FILE} ]`],
  ...["--health-interval", "2s", "--health-retries", "1000"],
];

function composeFile(version: number): string {
  return `services:
  web:
    image: swarmd/web:${version}
    restart: always
    labels: { swarmd.host: "shop.test:80" }
`;
}

t.setTimeout(NO_TIMEOUT);

t.test("the core", { skip: labUnavailable() ?? false }, async t => {
  const lab = await startLab(t, "core", { mode: "bare", managers: 3, workers: 1 });
  const [m1, m2, m3, w1] = [lab.host("m1"), lab.host("m2"), lab.host("m3"), lab.host("w1")];
  // From now on, these images can come only from the registry.
  for (const host of lab.hosts()) await host.docker(["rmi", "swarmd/web:1", "swarmd/web:2"]);
  const containers = async (service: string) =>
    (await census(lab.hosts())).filter(({ name }) => name.startsWith(`${service}.`));
  const hostsOf = async (service: string) => (await containers(service)).map(({ host }) => host);
  const create = (name: string, ...rest: string[]) =>
    must(m1, "service", "create", "--name", name, "--network", "back", ...rest);
  /** The version of each replica of web, as a container on the worker sees it. */
  const versions = async () => {
    const [{ id = "" } = {}] = await census([w1]);
    const ask = (name: string) =>
      w1.docker(["exec", id, "timeout", "5", "wget", "-qO-", `http://${name}${PAGE}`]);
    const pages = (await containers("web")).map(({ name }) => until(name, () => ask(name)));
    return (await Promise.all(pages)).map(page => page.split(" ")[1]);
  };

  await t.test("hosts join with the token of their role", async t => {
    await must(m1, "init", "--advertise-addr", m1.addr);
    for (const host of [m2, m3, w1]) {
      const token = (await must(m1, "join-token", "-q", host.role)).trim();
      t.match(await must(host, "join", "--token", token, m1.addr), `as a ${host.role}`);
    }
    const nodes = () => m2.swarmDocker(["node", "ls", "--format", "{{.Hostname}} {{.Status}}"]);
    await until("all are ready", async () => (await nodes()).match(/Ready/g)?.length === 4);
    t.equal(await nodes(), "m1 Ready\nm2 Ready\nm3 Ready\nw1 Ready\n");
    t.match(await swarmd(w1, ["node", "ls"]), { code: 1, stderr: /not a swarm manager/ });
  });

  await t.test("a global service runs on each host, and replicas obey a constraint", async t => {
    await must(m1, "network", "create", "--driver", "overlay", "back");
    await create("agent", "--mode", "global", "swarmd/app:1");
    t.strictSame(await hostsOf("agent"), ["m1", "m2", "m3", "w1"]);
    const placement = ["--replicas", "4", "--constraint", "node.role==manager"];
    await create("web", ...placement, ...HELD_BACK, "swarmd/web:1");
    const hosts = await hostsOf("web");
    t.equal(hosts.length, 4);
    t.strictSame([...new Set(hosts)], ["m1", "m2", "m3"]);
  });

  await t.test("a network sends no plain packet", async t => {
    t.match(await lab.asClient(["nft", "-f", "-"], { input: SEEN_RULES }), { code: 0 });
    t.strictSame(await versions(), ["v1", "v1", "v1", "v1"]);
    const { stdout } = await lab.asClient(["nft", "list", "counters", "table", "bridge", "seen"]);
    t.match(stdout, /plain \{\s+packets 0 /);
    t.match(stdout, /sealed \{\s+packets [1-9]/);
  });

  await t.test("a rolling update continues after the leader is killed", async t => {
    const [agents, replicas] = [await containers("agent"), await containers("web")];
    const flags = ["--detach", "--update-parallelism", "2", "--image", "swarmd/web:2"];
    await must(m1, "service", "update", ...flags, "web");
    await until(
      "two replicas have stopped",
      async () => (await disturbances(lab, replicas)).length === 2,
    );
    await until("their successors run", async () => (await containers("web")).length === 4);
    const leader = await leaderOf(lab);
    await leader.kill();
    const next = await leaderOf(lab);
    const state = async () => (await serviceOf(next, "web")).UpdateStatus?.State;
    t.not(next.name, leader.name);
    t.equal(await state(), "updating");

    for (const host of lab.hosts()) await host.exec(["touch", READY_FILE]);
    // Only its daemon can stop the replicas on the former leader's host.
    await leader.start();
    await until("the update ends", async () => (await state()) !== "updating");
    t.equal(await state(), "completed");
    await until("four replicas run", async () => (await containers("web")).length === 4);
    t.strictSame(await versions(), ["v2", "v2", "v2", "v2"]);
    const failed = (await tasksOf(next, "web")).filter(({ Status }) => Status.State === "failed");
    t.strictSame(failed, []);
    t.strictSame(await disturbances(lab, agents), [], "no other container has stopped");
    await must(next, "service", "rm", "web", "agent");
  });

  await t.test("each host serves the site of a compose release", async t => {
    const dir = join(lab.dir, "shop");
    await mkdir(dir);
    await must(m1, "edge", "on", "--no-certificates");
    const visit = async ({ addr }: LabHost) => {
      const curl = ["curl", "-fs", "-m", "30", "-H", "Host: shop.test", `http://${addr}/`];
      return (await lab.asClient(curl)).stdout.split(" ")[1];
    };
    for (const version of [1, 2]) {
      await writeFile(join(dir, "compose.yaml"), composeFile(version));
      await must(m2, "compose", "--project-directory", dir, "up");
      for (const host of lab.hosts())
        t.equal(await until(`${host.name} answers`, () => visit(host)), `v${version}`, host.name);
    }
  });
});
