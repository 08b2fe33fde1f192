import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { buildSimulator, runNode, type Scenario } from "../bundle.ts";
import type { SeedsOutcome } from "../seeds.ts";
import { type Edit, editedFiles } from "./copy.ts";

/** The finding of a suite, or null if it finds nothing. */
export type Verdict = string | null;

export interface SimLimits extends Scenario {
  /** The first seed. */
  readonly seed?: number;
  readonly seeds: number;
  readonly ticks: number;
}

/** Some mutants never end. */
const SIM_TIMEOUT_MS = 600_000;
const GOLDEN_TIMEOUT_MS = 90_000;
const UNIT_TIMEOUT_MS = 300_000;
/** Unit tests of the changed parts. */
const UNIT_TESTS = /^(raft\/(core|storage|driver)|state\/|allocator\/).*\.test\.ts$/;
const GOLDEN_TOTALS = /^(\d+) passed, (\d+) failed$/gm;

/** Runs seeds until one fails. */
export async function bySimulator(
  edits: readonly Edit[],
  { seed = 1, seeds, ticks, ...scenario }: SimLimits,
): Promise<Verdict> {
  const simulator = await buildSimulator(await editedFiles(edits), scenario);
  try {
    const numbers = { "--seed": seed, "--seeds": seeds, "--ticks": ticks };
    const args = [...Object.entries(numbers).flat().map(String), "--until-failure"];
    const { output, timedOut } = await simulator.run(args, { timeoutMs: SIM_TIMEOUT_MS });
    // A life has a time limit of its own, so only the machine can have been too slow.
    if (timedOut && (scenario.project || scenario.standby))
      throw new Error("the search takes too long: try fewer --seeds");
    if (timedOut) return "does not end";
    const last = output.trim().split("\n").at(-1) ?? "";
    if (!last.startsWith("{")) return "ends the simulator";
    const { ran, failed }: SeedsOutcome = JSON.parse(last);
    return failed === null ? null : `${ran} (${failed.violation?.checker})`;
  } finally {
    await simulator.remove();
  }
}

/** Runs the data-driven scripts, of etcd/raft and our own. */
export async function byGolden(dir: string): Promise<Verdict> {
  const args = ["test/golden/main.ts"];
  const { code, output } = await runNode(args, { cwd: dir, timeoutMs: GOLDEN_TIMEOUT_MS });
  if (code === 0) return null;
  const failed = [...output.matchAll(GOLDEN_TOTALS)].reduce((sum, [, , n]) => sum + Number(n), 0);
  return failed > 0 ? `${failed} directives` : "does not end";
}

/** Runs unit and property tests up to the first file that fails. */
export async function byUnitTests(dir: string): Promise<Verdict> {
  const files = await readdir(join(dir, "test/unit"), { recursive: true });
  for (const file of files.filter(name => UNIT_TESTS.test(name)).sort()) {
    const args = [join("test/unit", file)];
    const { code, timedOut } = await runNode(args, { cwd: dir, timeoutMs: UNIT_TIMEOUT_MS });
    if (timedOut) return `${file} does not end`;
    if (code !== 0) return file.replace(/\.test\.ts$/, "");
  }
  return null;
}
