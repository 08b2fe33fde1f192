import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { ARCHITECTURES, runtimeFolder } from "../../packaging/node.ts";
import { loadNow, readMachine } from "./cluster/machine.ts";
import { besideEtcd, besideRelease } from "./compare/others.ts";
import { Side } from "./compare/sides.ts";
import { besideSwarmMode, CLUSTER_PARTS } from "./compare/swarm-mode.ts";
import { comparison } from "./compare/table.ts";
import { hasIperf, NEEDS_IPERF } from "./overlay/traffic.ts";

const PARTS = [...CLUSTER_PARTS, "raft", "nodes"];
const LAB = join(tmpdir(), "swarmd-compare");
const HELP = `usage: npm run bench -- compare [flags]

Measures all that users notice, in turn with what they would pick instead, as root. swarmd and Docker's
swarm mode have a cluster of three managers and two workers each on this machine. Raft is compared with
etcd, and 1,000 simulated nodes with the last release. "Busy" means that another program uses each core.
Prints a table for docs/benchmarks.md.

  --only LIST  ${PARTS.join(",")} (all)
  --rounds N   how often each figure is taken; short ones more often (5)
  --this-node  use the running Node.js instead of the one in swarmd's packages
  --json FILE  write every figure there
  --lab DIR    the start of the names of the two labs' folders (${LAB})
`;
const MAX_ROUNDS = 100;

/** Runs the benchmark; returns the exit code. */
export async function benchCompare(argv: readonly string[]): Promise<number> {
  const { values } = parseArgs({
    args: [...argv],
    options: {
      only: { type: "string", default: PARTS.join(",") },
      rounds: { type: "string", default: "5" },
      "this-node": { type: "boolean", default: false },
      json: { type: "string" },
      lab: { type: "string", default: LAB },
      help: { type: "boolean", short: "h", default: false },
    },
  });
  if (values.help) {
    console.log(HELP);
    return 0;
  }
  const [rounds, parts] = [readRounds(values.rounds), readParts(values.only)];
  if (parts.has("traffic") && !(await hasIperf())) throw new Error(`this benchmark ${NEEDS_IPERF}`);
  if (!values["this-node"]) return withPackagedNode(argv);
  const before = loadNow();
  const sides = { own: new Side("swarmd"), peer: new Side("beside it") };
  const engine = CLUSTER_PARTS.some(part => parts.has(part))
    ? await besideSwarmMode(sides, { parts, rounds, lab: values.lab })
    : "none";
  const dir = await mkdtemp(`${values.lab}-`);
  try {
    if (parts.has("raft")) await besideEtcd(sides, rounds, dir);
    if (parts.has("nodes")) await besideRelease(sides, rounds, dir);
  } finally {
    await rm(dir, { recursive: true, force: true });
  }
  const machine = await readMachine(engine);
  const [own, peer] = [sides.own.figures(), sides.peer.figures()];
  const { date, commit, cpu, node } = machine;
  console.log(`\n${comparison(own, peer)}\n`);
  console.log(
    `${date}, commit ${commit}, ${before} before. ${cpu}; Engine ${engine}; Node.js ${node}.`,
  );
  if (values.json !== undefined) {
    await writeFile(values.json, `${JSON.stringify({ machine, own, peer }, null, 2)}\n`);
  }
  return 0;
}

function readRounds(text: string): number {
  const rounds = Number(text);
  if (Number.isInteger(rounds) && rounds >= 1 && rounds <= MAX_ROUNDS) return rounds;
  throw new Error(`--rounds takes an integer from 1 to ${MAX_ROUNDS}, not "${text}"`);
}

function readParts(text: string): ReadonlySet<string> {
  const parts = text.split(",");
  const unknown = parts.find(part => !PARTS.includes(part));
  if (unknown === undefined) return new Set(parts);
  throw new Error(`--only takes some of ${PARTS.join(",")}, not "${unknown}"`);
}

/** Runs the benchmark with the Node.js that users have. Its memory and its speed differ from others'. */
async function withPackagedNode(argv: readonly string[]): Promise<number> {
  const architecture = ARCHITECTURES.find(one => one === process.arch);
  if (architecture === undefined) {
    throw new Error(`swarmd has no packages for ${process.arch}: add --this-node`);
  }
  const node = join(await runtimeFolder(architecture), "bin/node");
  const args = ["--import=tsx", join(import.meta.dirname, "main.ts"), "compare", "--this-node"];
  const [code] = await once(spawn(node, [...args, ...argv], { stdio: "inherit" }), "exit");
  return typeof code === "number" ? code : 1;
}
