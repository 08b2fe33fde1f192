import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { JudgedSite, SITE_NAME } from "../lab/judged-site.ts";
import { Lab } from "../lab/lab.ts";
import { clientAddr } from "../lab/plan.ts";
import { importProgram } from "../lab/programs.ts";
import { RELEASES_OF_SEED, wrongVerdicts } from "../sim/sites/good-releases.ts";
import { must, until } from "../support/e2e.ts";
import { eventually } from "../support/eventually.ts";
import { startReceiver } from "../support/receiver.ts";
import { Cluster } from "./cluster/cluster.ts";
import { loadNow } from "./cluster/machine.ts";
import { median } from "./cluster/samples.ts";
import { DOCKER, SWARMD, type System } from "./cluster/system.ts";
import { TRAEFIK } from "./edge/peers.ts";

const NETWORK = "10.77.0.0/24";
const VISIT_MS = 500;
const GOOD_ROUNDS = 5;

const PARTS: Readonly<Record<string, () => Promise<string>>> = {
  broken: () => withSite(brokenRelease),
  "swarm-mode": () => inCluster(DOCKER, brokenInSwarmMode),
  errors: () => withSite(someErrors),
  hung: () => withSite(hungReplica),
  good: () => withSite(goodRelease),
  simulator: simulated,
};

export async function benchReleases(args: string[]): Promise<number> {
  const { values } = parseArgs({
    args,
    options: { only: { type: "string" }, help: { type: "boolean" } },
  });
  const names = values.only?.split(",") ?? Object.keys(PARTS);
  if (values.help || names.some(name => !(name in PARTS))) {
    console.log(`usage: npm run bench -- releases [--only ${Object.keys(PARTS)}]`);
    return values.help ? 0 : 2;
  }
  for (const name of names) console.log(`${name.padEnd(12)}${await PARTS[name]?.()}; ${loadNow()}`);
  return 0;
}

type Measure = (site: JudgedSite, cluster: Cluster) => Promise<string>;

async function inCluster(system: System, measure: Measure): Promise<string> {
  const lab = Lab.open(join(tmpdir(), `swarmd-releases-${process.pid}`));
  try {
    await lab.up({ managers: 1, workers: 2, mode: system.mode });
    const cluster = new Cluster(lab, system);
    await cluster.init(cluster.first);
    for (const host of cluster.workers) await cluster.join(host, await cluster.token(host));
    await cluster.untilWhole();
    return await measure(new JudgedSite(lab), cluster);
  } finally {
    await lab.down();
  }
}

function withSite(measure: Measure): Promise<string> {
  return inCluster(SWARMD, async (site, cluster) => {
    await must(cluster.first, "edge", "on", "--no-certificates");
    await site.up();
    await until("the site", async () => (await site.visit(0)) === 200);
    return measure(site, cluster);
  });
}

function secondsSince(ms: number, untilMs = Date.now()): string {
  return `${((untilMs - ms) / 1_000).toFixed(1)} s`;
}

async function timed(command: () => Promise<{ readonly code: number }>): Promise<string> {
  const sinceMs = Date.now();
  return `exit code ${(await command()).code} after ${secondsSince(sinceMs)}`;
}

async function seenByVisitors(site: JudgedSite, release: () => Promise<string>): Promise<string> {
  const { result, count, failed } = await site.visited(VISIT_MS, release);
  return `${result}, ${failed.length} of ${count} requests failed, then status ${await site.visit(0)}`;
}

async function brokenRelease(site: JudgedSite): Promise<string> {
  const release = () => timed(() => site.up({ status: 500 }));
  return `${await seenByVisitors(site, release)}; without visitors: ${await release()}`;
}

/** Traefik finds the tasks by their labels, as its manual says for swarm mode. */
async function brokenInSwarmMode(site: JudgedSite, { first }: Cluster): Promise<string> {
  await importProgram("haproxy", [first], ["haproxy:1"]);
  const traefik = {
    image: "haproxy:1",
    entrypoint: ["/traefik", "--global.checkNewVersion=false", "--global.sendAnonymousUsage=false"],
    command: ["--entryPoints.web.address=:80", "--providers.swarm.refreshSeconds=1"],
    volumes: [`${TRAEFIK}:/traefik:ro`, `${first.dockerSocketPath}:/var/run/docker.sock`],
    ports: [{ target: 80, published: 80, mode: "host" }],
    deploy: { endpoint_mode: "dnsrr", placement: { constraints: ["node.role==manager"] } },
  };
  const labels = {
    "traefik.http.routers.shop.rule": `Host("${SITE_NAME}")`,
    "traefik.http.services.shop.loadbalancer.server.port": "80",
  };
  const input = JSON.stringify({
    version: "3.8",
    services: { traefik, web: site.service({ labels }) },
  });
  await first.docker(["stack", "deploy", "--resolve-image", "never", "-c", "-", "shop"], { input });
  await until("the site", async () => (await site.visit(0)) === 200);
  const docker = ["docker", "-H", `unix://${first.dockerSocketPath}`];
  const update = [
    ...docker,
    "service",
    "update",
    "--no-resolve-image",
    "--env-add",
    "STATUS=500",
    "--env-add",
    "SEARCH=500",
    "shop_web",
  ];
  return seenByVisitors(site, () => timed(() => first.tryExec(update, { timeoutMs: 300_000 })));
}

/** Twenty requests a minute, of which each fifth fails. The time runs from the start of `up`. */
async function someErrors(site: JudgedSite, { lab, first }: Cluster): Promise<string> {
  const ends: (() => void)[] = [];
  const place = {
    addr: clientAddr(NETWORK),
    command: (words: readonly string[]) => lab.clientCommand(words),
  };
  const { url, requests } = await startReceiver({ teardown: end => ends.push(end) }, place);
  const alerted = async (): Promise<string> => {
    await must(first, "notify", "add", "chat", url);
    await sleep(30_000);
    const sinceMs = Date.now();
    await site.up({ search: 500 });
    const hasAlert = () => requests().some(text => text.includes("since release 2"));
    await eventually(hasAlert, { what: "the alert", timeoutMs: 600_000, everyMs: 500 });
    return `an alert with the release after ${secondsSince(sinceMs)}`;
  };
  try {
    return (await site.visited(3_000, alerted)).result;
  } finally {
    for (const end of ends) end();
  }
}

async function hungReplica(site: JudgedSite): Promise<string> {
  await site.setHanging(true);
  const sinceMs = Date.now();
  const { failed, count } = await site.visited(VISIT_MS, () => sleep(75_000));
  return `its last visitor after ${secondsSince(sinceMs, failed.at(-1)?.atMs ?? sinceMs)}, ${failed.length} of ${count} requests failed`;
}

async function goodRelease(site: JudgedSite): Promise<string> {
  const times = { "/": [] as number[], off: [] as number[] };
  for (let round = 0; round < GOOD_ROUNDS; round += 1) {
    for (const [check, own] of Object.entries(times)) {
      const sinceMs = Date.now();
      const { code, stdout } = await site.up({ labels: { "swarmd.host.check": check } });
      if (code !== 0) throw new Error(stdout);
      own.push(Date.now() - sinceMs);
    }
  }
  const [judged, plain] = Object.values(times).map(own => secondsSince(0, median(own)));
  return `${judged}, and ${plain} with swarmd.host.check=off (medians of ${GOOD_ROUNDS})`;
}

async function simulated(): Promise<string> {
  const wrong: string[] = [];
  for (let seed = 1; seed * RELEASES_OF_SEED <= 1_000; seed += 1)
    wrong.push(...(await wrongVerdicts(seed)));
  return [...wrong, `${wrong.length} of 1,000 good releases failed or were blamed`].join("\n");
}
