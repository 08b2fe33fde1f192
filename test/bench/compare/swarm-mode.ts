import { rm } from "node:fs/promises";
import { startLine } from "../../../packaging/node-flags.ts";
import { Lab } from "../../lab/lab.ts";
import { must } from "../../lab/run.ts";
import { buildSwarmd } from "../../support/build.ts";
import { call } from "../cluster/api.ts";
import { Cluster } from "../cluster/cluster.ts";
import { disband, formOnce } from "../cluster/forming.ts";
import { measureMemory } from "../cluster/memory.ts";
import { measureRest } from "../cluster/rest.ts";
import { Recorder } from "../cluster/samples.ts";
import { scaleOnce } from "../cluster/services.ts";
import { DOCKER, SWARMD } from "../cluster/system.ts";
import { frozenBuild } from "../cluster.ts";
import { whileBusy } from "./busy.ts";
import { inTurn, type Side, type Sides } from "./sides.ts";
import { endPair, measureTraffic, type Pair, startPair } from "./traffic.ts";

/** Measures a cluster of swarmd and one of Docker's swarm mode, which run at the same time. */

/** The network of the replicas that have one, as in most stacks. */
const NETWORK = "replicas";
/** These figures take a second or less, and differ much. */
const SHORT_TURNS_PER_ROUND = 5;

interface Measured {
  readonly cluster: Cluster;
  readonly side: Side;
}

type Part = (both: readonly Measured[], rounds: number, script: string) => Promise<void>;

const PARTS = { forming, replicas, traffic, rest, version } satisfies Record<string, Part>;

/** In the order in which they run: `rest` reads the memory after the load of the others. */
export const CLUSTER_PARTS = Object.keys(PARTS);

export interface ClusterOptions {
  readonly parts: ReadonlySet<string>;
  readonly rounds: number;
  /** The start of the names of the two labs' folders. */
  readonly lab: string;
}

/** Returns the version of the Engine. */
export async function besideSwarmMode(sides: Sides, options: ClusterOptions): Promise<string> {
  const { lab, parts, rounds } = options;
  const swarmdBin = await frozenBuild(lab, await buildSwarmd());
  const own = new Cluster(Lab.open(`${lab}-${SWARMD.id}`), SWARMD);
  const peer = new Cluster(Lab.open(`${lab}-${DOCKER.id}`), DOCKER);
  const both = [
    { cluster: own, side: sides.own },
    { cluster: peer, side: sides.peer },
  ];
  try {
    for (const { cluster } of both) {
      await cluster.lab.down();
      await cluster.lab.up({ mode: cluster.system.mode, swarmdBin });
      if (!parts.has("forming")) await formOnce(cluster, new Recorder({ tell: () => undefined }));
    }
    for (const [name, part] of Object.entries(PARTS)) {
      if (parts.has(name)) await part(both, rounds, swarmdBin);
    }
    const socket = own.first.dockerSocketPath;
    return (await call<{ readonly Version: string }>(socket, "GET", "/version")).Version;
  } finally {
    for (const { cluster } of both) await cluster.lab.down();
    await rm(`${lab}.build`, { recursive: true, force: true });
  }
}

/** Leaves the clusters formed. */
async function forming(both: readonly Measured[], rounds: number): Promise<void> {
  await inTurn(rounds, both, async ({ cluster, side }) => {
    await formOnce(cluster, side.quiet);
    await disband(cluster);
  });
  await whileBusy(() =>
    inTurn(rounds, both, async ({ cluster, side }, round) => {
      await formOnce(cluster, side.busy);
      if (round < rounds) await disband(cluster);
    }),
  );
}

async function replicas(both: readonly Measured[], rounds: number): Promise<void> {
  await inTurn(rounds, both, ({ cluster, side }, round) =>
    scaleOnce(cluster, side.quiet, `scale-${round}`),
  );
  for (const { cluster } of both) {
    await cluster.on(cluster.first, "POST", "/networks/create", {
      Name: NETWORK,
      Driver: "overlay",
    });
  }
  await inTurn(rounds, both, ({ cluster, side }, round) =>
    scaleOnce(cluster, side.quiet, `network-${round}`, NETWORK),
  );
}

async function traffic(both: readonly Measured[], rounds: number): Promise<void> {
  const started: (Measured & { readonly pair: Pair })[] = [];
  const measure = (when: "quiet" | "busy"): Promise<void> =>
    inTurn(rounds * SHORT_TURNS_PER_ROUND, started, ({ pair, side }) =>
      measureTraffic(pair, side[when]),
    );
  try {
    for (const one of both) started.push({ ...one, pair: await startPair(one.cluster) });
    await measure("quiet");
    await whileBusy(() => measure("busy"));
  } finally {
    for (const { cluster, pair } of started) await endPair(cluster, pair);
  }
}

/** Measures both at the same time, because the figures are those of each process. */
async function rest(both: readonly Measured[], rounds: number): Promise<void> {
  await Promise.all(both.map(({ cluster, side }) => measureRest(cluster, side.quiet, rounds)));
  await Promise.all(
    both.map(({ cluster, side }) => measureMemory(cluster, side.quiet, "after load")),
  );
}

/** Compares the command with the start of Node.js, which it cannot avoid. */
async function version(both: readonly Measured[], rounds: number, script: string): Promise<void> {
  await inTurn(rounds * SHORT_TURNS_PER_ROUND, both, async ({ cluster, side }) => {
    const swarmd = ["sh", "-c", startLine(process.execPath, '"$0"'), script];
    const command =
      cluster.system === SWARMD
        ? [...swarmd, "-H", `unix://${cluster.first.socketPath}`, "version"]
        : [process.execPath, "-e", "0"];
    await side.quiet.timed("version", () => must("version", command));
  });
}
