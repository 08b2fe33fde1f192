import { readFile, rm } from "node:fs/promises";
import { resolve } from "node:path";
import { must } from "../../lab/run.ts";
import type { Result } from "../control-plane.ts";
import { type Row, rateOf } from "../raft/report.ts";
import type { Part } from "./sides.ts";

/** Takes rows from other benchmarks, which need no hosts. */

const BENCH_TIMEOUT_MS = 30 * 60_000;
const RAFT_TURNS_PER_ROUND = 2;
const MB_PER_MIB = 2 ** 20 / 1e6;

/** Runs a benchmark, and returns what it writes for `--json`. */
async function figuresOf<T>(args: readonly string[], lab: string): Promise<T> {
  const file = `${lab}-part.json`;
  const bench = [process.execPath, resolve(import.meta.dirname, "../main.ts")];
  await must("benchmark", [...bench, ...args, "--json", file], { timeoutMs: BENCH_TIMEOUT_MS });
  const text = await readFile(file, "utf8");
  await rm(file);
  return JSON.parse(text) as T;
}

export const besideEtcd: Part = async (sides, { rounds, lab }) => {
  const what = ["--peer", "etcd", "--only", "write,read", "--clients", "1,16"];
  const turns = ["--rounds", `${rounds * RAFT_TURNS_PER_ROUND}`, "--seconds", "1"];
  const args = ["raft", ...what, ...turns];
  const { rows } = await figuresOf<{ readonly rows: readonly Row[] }>(args, lab);
  for (const { system, what: row, rates } of rows) sides.of(system).add(row, "/s", rateOf(rates));
};

/** Swarm mode has no simulated nodes. */
export const largeCluster: Part = async (sides, { lab }) => {
  const args = ["control-plane", "--only", "10k", "--idle", "1"];
  const { results } = await figuresOf<{ readonly results: readonly Result[] }>(args, lab);
  const own = sides.of("swarmd");
  for (const {
    arrival,
    trials,
    memory: [leader],
  } of results) {
    if (arrival.allMs === null) throw new Error("not all nodes became ready");
    own.add("1,000 nodes ready", "ms", arrival.allMs);
    for (const { allMs } of trials) own.add("10,000 tasks running on them", "ms", allMs);
    if (leader !== undefined) own.add("memory of their leader", "MB", leader.nowMib * MB_PER_MIB);
  }
};
