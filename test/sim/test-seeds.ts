import type { Test } from "tap";
import { buildSimulator, type Scenario } from "./bundle.ts";

/**
 * Each seed runs for more than three minutes of simulated time. `npm run sim` can take more time
 * and seeds.
 */
const TICKS = 2_000;
/** The unit tests run the first seeds, and the level `sim` the others. */
export const SHORT_RUN_SEEDS = 20;
export const ALL_SEEDS = 100;
export const PROJECT_SEEDS = { short: 2, all: 6 };
export const STANDBY_SEEDS = { short: 5, all: 40 };

/** Asserts that the seeds from `first` to `last` keep every property. */
export async function testSeeds(
  t: Test,
  first: number,
  last: number,
  options: Scenario = {},
): Promise<void> {
  const simulator = await buildSimulator(new Map(), options);
  t.teardown(() => simulator.remove());
  const count = last - first + 1;
  // One process for all, because the first seeds take several times longer until Node.js has
  // compiled the code. The output shows that the test goes on.
  const seeds = ["--seed", first, "--seeds", count, "--ticks", TICKS].map(String);
  const { code, output } = await simulator.run(seeds, { live: true });
  t.equal(code, 0, code === 0 ? "all seeds pass" : output);
  t.match(output, new RegExp(`^${count} passed, 0 failed`, "m"));
}
