import { readFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { must } from "../../lab/run.ts";
import { RELEASES, unpackRelease } from "../../support/releases.ts";
import { type Row, rateOf } from "../raft/report.ts";
import { inTurn, type Sides } from "./sides.ts";

/** Takes rows from other benchmarks, which need no hosts. */

const CHECKOUT = resolve(import.meta.dirname, "../../..");
const BENCH_TIMEOUT_MS = 30 * 60_000;
const RAFT_TURNS_PER_ROUND = 3;
const NODES = ["--shape", "1000x1x1000", "--idle", "10"];

/** The part of the output of `control-plane` that is read. Release 0.1 writes it too. */
interface NodesResult {
  readonly arrival: { readonly allMs: number };
  readonly idle: { readonly leader: number };
}

/** Runs a benchmark of a checkout, and returns what it writes for `--json`. */
async function figuresOf<T>(checkout: string, args: readonly string[], dir: string): Promise<T> {
  const file = join(dir, "figures.json");
  const bench = [process.execPath, "--import=tsx", "test/bench/main.ts"];
  const options = { cwd: checkout, timeoutMs: BENCH_TIMEOUT_MS };
  await must("benchmark", [...bench, ...args, "--json", file], options);
  return JSON.parse(await readFile(file, "utf8")) as T;
}

export async function besideEtcd({ own, peer }: Sides, rounds: number, dir: string): Promise<void> {
  const what = ["--peer", "etcd", "--only", "write,read", "--clients", "1,16"];
  const turns = ["--rounds", `${rounds * RAFT_TURNS_PER_ROUND}`, "--seconds", "1"];
  const args = ["raft", ...what, ...turns];
  const { rows } = await figuresOf<{ readonly rows: readonly Row[] }>(CHECKOUT, args, dir);
  for (const { system, what: row, rates } of rows) {
    (system === "etcd" ? peer : own).quiet.add(row, "/s", rateOf(rates));
  }
}

/** Compares 1,000 simulated nodes with the last release. Swarm mode has no simulated nodes. */
export async function besideRelease(sides: Sides, rounds: number, dir: string): Promise<void> {
  const release = RELEASES.at(-1);
  if (release === undefined) throw new Error("there is no release to compare with");
  const both = [
    { checkout: CHECKOUT, side: sides.own },
    { checkout: await unpackRelease(release, join(dir, "release")), side: sides.peer },
  ];
  await inTurn(rounds, both, async ({ checkout, side }) => {
    type Written = { readonly results: readonly NodesResult[] };
    const { results } = await figuresOf<Written>(checkout, ["control-plane", ...NODES], dir);
    for (const { arrival, idle } of results) {
      side.quiet.add("1,000 nodes ready", "ms", arrival.allMs);
      side.quiet.add("CPU of their leader at rest", "%", idle.leader * 100);
    }
  });
}
