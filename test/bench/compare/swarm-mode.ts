import { cp, mkdir, rm, symlink } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { startLine } from "../../../packaging/node-flags.ts";
import { NEWEST_RELEASE, newestRoot } from "../../lab/engines.ts";
import { Lab } from "../../lab/lab.ts";
import { must } from "../../lab/run.ts";
import { buildSwarmd } from "../../support/build.ts";
import { call } from "../cluster/api.ts";
import { Cluster } from "../cluster/cluster.ts";
import { CUT, KILL, measureFailover, measurePowerOff } from "../cluster/failover.ts";
import { disband, formOnce } from "../cluster/forming.ts";
import { measureDaemonMemory } from "../cluster/memory.ts";
import { measureRest } from "../cluster/rest.ts";
import { Recorder } from "../cluster/samples.ts";
import { scaleOnce, updateOnce } from "../cluster/services.ts";
import { DOCKER, SWARMD } from "../cluster/system.ts";
import type { Results } from "./results.ts";
import { inTurn, type PartOptions } from "./sides.ts";
import { endPair, measureTraffic, type Pair, startPair } from "./traffic.ts";

/** Measures a cluster of swarmd and one of Docker's swarm mode, which run at the same time. */

const CHECKOUT = resolve(import.meta.dirname, "../../..");
/** These figures take a second or less, and differ much. */
const SHORT_TURNS_PER_ROUND = 2;

interface Measured {
  readonly cluster: Cluster;
  readonly side: Recorder;
}

/** swarmd is the first. */
type Both = readonly [Measured, Measured];
type Part = (both: Both, rounds: number, script: string) => Promise<void>;

/** In their order: `rest` reads the memory after load, and before daemons are killed. */
const PARTS = {
  forming,
  version,
  replicas,
  update,
  traffic,
  rest,
  failover,
  power,
} satisfies Record<string, Part>;

export const CLUSTER_PARTS = Object.keys(PARTS);

/** Both clusters have the newest Engine of the lab, because swarm mode is a part of the Engine. */
export async function comparedEngine(): Promise<string> {
  const query = ["dpkg-query", `--admindir=${newestRoot()}/var/lib/dpkg`, "--show", "docker.io"];
  return /\d+(\.\d+)+/.exec(await must("Engine", query))?.[0] ?? "unknown";
}

export async function besideSwarmMode(
  results: Results,
  parts: ReadonlySet<string>,
  { lab, rounds }: PartOptions,
): Promise<void> {
  const wanted = Object.entries(PARTS).filter(([name]) => parts.has(name));
  if (wanted.length === 0) return;
  const swarmdBin = await frozenBuild(lab, await buildSwarmd());
  const own = new Cluster(Lab.open(`${lab}-${SWARMD.id}`), SWARMD);
  const peer = new Cluster(Lab.open(`${lab}-${DOCKER.id}`), DOCKER);
  try {
    // A part that fails may leave anything behind, so the next one gets new clusters.
    let areUsable = false;
    for (const [name, part] of wanted) {
      areUsable = await results.measure(name, async sides => {
        if (!areUsable) for (const cluster of [own, peer]) await start(cluster, swarmdBin);
        const both: Both = [
          { cluster: own, side: sides.of("swarmd") },
          { cluster: peer, side: sides.of("swarm mode") },
        ];
        await part(both, rounds, swarmdBin);
      });
    }
  } finally {
    for (const cluster of [own, peer]) await cluster.lab.down();
    await rm(`${lab}.build`, { recursive: true, force: true });
  }
}

/** Copies the build, because a later build would change the program of the running daemons. */
async function frozenBuild(labDir: string, bin: string): Promise<string> {
  const dir = `${labDir}.build`;
  await rm(dir, { recursive: true, force: true });
  await mkdir(dir, { recursive: true });
  await cp(dirname(bin), join(dir, "dist"), { recursive: true });
  await cp(join(CHECKOUT, "package.json"), join(dir, "package.json"));
  await symlink(join(CHECKOUT, "node_modules"), join(dir, "node_modules"));
  return join(dir, "dist/swarmd.js");
}

async function start(cluster: Cluster, swarmdBin: string): Promise<void> {
  await cluster.lab.down();
  await cluster.lab.up({ mode: cluster.system.mode, swarmdBin, engine: NEWEST_RELEASE });
  await formOnce(cluster, new Recorder({ tell: () => undefined }));
}

/** For figures that take half a minute each. */
function fewer(rounds: number): number {
  return Math.ceil(rounds / 2);
}

async function forming(both: Both, rounds: number): Promise<void> {
  await inTurn(rounds, both, async ({ cluster, side }) => {
    await disband(cluster);
    await formOnce(cluster, side);
  });
}

async function replicas(both: Both, rounds: number): Promise<void> {
  await inTurn(fewer(rounds), both, ({ cluster, side }, round) =>
    scaleOnce(cluster, side, `scale-${round}`),
  );
}

async function update(both: Both, rounds: number): Promise<void> {
  await inTurn(fewer(rounds), both, ({ cluster, side }, round) =>
    updateOnce(cluster, side, `update-${round}`),
  );
}

async function traffic(both: Both, rounds: number): Promise<void> {
  const started: (Measured & { readonly pair: Pair })[] = [];
  try {
    for (const one of both) started.push({ ...one, pair: await startPair(one.cluster) });
    await inTurn(rounds * SHORT_TURNS_PER_ROUND, started, ({ pair, side }) =>
      measureTraffic(pair, side),
    );
  } finally {
    for (const { cluster, pair } of started) await endPair(cluster, pair);
  }
}

/** Measures both at the same time, because the figures are those of each process. */
async function rest(both: Both): Promise<void> {
  await Promise.all(both.map(({ cluster, side }) => measureRest(cluster, side)));
  await Promise.all(both.map(({ cluster, side }) => measureDaemonMemory(cluster, side)));
}

async function failover(both: Both, rounds: number): Promise<void> {
  for (const fault of [KILL, CUT]) {
    await inTurn(fewer(rounds), both, ({ cluster, side }) => measureFailover(cluster, side, fault));
  }
}

async function power([{ cluster, side }]: Both): Promise<void> {
  await measurePowerOff(cluster, side);
}

/** Compares the command with what it cannot avoid: the start of Node.js, and the Engine's answer. */
async function version([{ cluster, side }]: Both, rounds: number, script: string): Promise<void> {
  const { socketPath, dockerSocketPath } = cluster.first;
  const swarmd = ["sh", "-c", startLine(process.execPath, '"$0"'), script];
  // Variables such as NODE_EXTRA_CA_CERTS would add the same time to all, and improve the ratio.
  const run = (...command: string[]): Promise<string> => must("version", ["env", "-i", ...command]);
  const steps = Object.entries<() => Promise<unknown>>({
    "`node -e 0`": () => run(process.execPath, "-e", "0"),
    "`swarmd --version`": () => run(...swarmd, "--version"),
    "`swarmd version`": () => run(...swarmd, "-H", `unix://${socketPath}`, "version"),
    "of that, the Engine's answer": () => call(dockerSocketPath, "GET", "/version"),
  });
  await inTurn(rounds * SHORT_TURNS_PER_ROUND, steps, async ([row, step]) => {
    await side.timed(row, step);
  });
}
