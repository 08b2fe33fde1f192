import t, { type Test } from "tap";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { buildSimulator } from "./bundle.ts";
import { MUTANTS, type Mutant } from "./mutants/catalog.ts";
import { edited, editedFiles } from "./mutants/copy.ts";
import { PROJECT_MUTANTS } from "./mutants/project.ts";
import { STANDBY_MUTANTS } from "./mutants/standby.ts";
import { bySimulator } from "./mutants/suites.ts";

/**
 * Tests the simulator: it must find bugs that are put into the source on purpose
 * (docs/design/simulator.md).
 */

const LIMITS = { seeds: 40, ticks: 1_500 };
const FEWEST_MUTANTS = 15;
t.setTimeout(NO_TIMEOUT);

t.test("each mutant can be applied to the present source", async t => {
  t.ok(MUTANTS.length >= FEWEST_MUTANTS);
  t.equal(new Set(MUTANTS.map(({ name }) => name)).size, MUTANTS.length);
  for (const { name, edits } of [...MUTANTS, ...PROJECT_MUTANTS, ...STANDBY_MUTANTS]) {
    await t.resolves(
      editedFiles(edits),
      `${name}: when the source has moved on, move the edit with it`,
    );
  }
});

t.test("an edit must match exactly once", async t => {
  const edit = { file: "x.ts", from: "a > b", to: "a >= b" };
  t.equal(edited("if (a > b) c();", edit), "if (a >= b) c();");
  t.throws(() => edited("if (a < b) c();", edit), /0 times/);
  t.throws(() => edited("if (a > b) c(a > b);", edit), /2 times/);
});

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
