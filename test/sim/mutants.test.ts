import t, { type Test } from "tap";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { buildSimulator } from "./bundle.ts";
import { MUTANTS, type Mutant } from "./mutants/catalog.ts";
import { STANDBY_MUTANTS } from "./mutants/standby.ts";
import { bySimulator } from "./mutants/suites.ts";

/**
 * Tests the simulator: it must find bugs that are put into the source on purpose
 * (docs/design/simulator.md).
 */

const LIMITS = { seeds: 40, ticks: 1_500 };
t.setTimeout(NO_TIMEOUT);

t.test("the simulator finds the faults of quick mutants", async t => {
  for (const mutant of MUTANTS) {
    if (mutant.foundBy !== null) await t.test(mutant.name, found(mutant, mutant.foundBy));
  }
  for (const mutant of STANDBY_MUTANTS) {
    if (mutant.foundBy !== null) await t.test(mutant.name, found(mutant, mutant.foundBy, true));
  }
});

function found({ edits, what }: Mutant, seed: number, standby = false): (t: Test) => Promise<void> {
  return async t => {
    const verdict = await bySimulator(edits, { ...LIMITS, seed, standby });
    t.ok(
      verdict,
      `the simulator finds the planted bug: ${what}: ${verdict ?? `not found in ${LIMITS.seeds} seeds`}`,
    );
  };
}

t.test("the simulator finds nothing in the present source", async t => {
  const simulator = await buildSimulator();
  t.teardown(() => simulator.remove());
  const { code } = await simulator.run(["--seeds", "1", "--ticks", "300"]);
  t.equal(code, 0);
});
