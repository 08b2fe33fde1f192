import t from "tap";
import { type Round, roundsOf } from "../../chaos/project/core/plan.ts";
import { buildSimulator } from "../../sim/bundle.ts";
import { editedFiles } from "../../sim/mutants/copy.ts";
import { PROJECT_MUTANTS } from "../../sim/mutants/project.ts";
import { shrink } from "../../sim/project/shrink.ts";
import { PROJECT_SEEDS, testSeeds } from "../../sim/test-seeds.ts";
import { NO_TIMEOUT } from "../../support/eventually.ts";

t.setTimeout(NO_TIMEOUT);

t.test("the first lives of a project keep every rule", t =>
  testSeeds(t, 1, PROJECT_SEEDS.short, { project: true }),
);

t.test("a planted fault is found, and replayed exactly", async t => {
  const { edits = [] } = PROJECT_MUTANTS.find(({ name }) => name === "compose-wait-flag") ?? {};
  const simulator = await buildSimulator(await editedFiles(edits), { project: true });
  t.teardown(() => simulator.remove());
  const run = async (...args: string[]) => (await simulator.run(args)).output;
  const [verdict = "", seed = ""] =
    /^seed (\d+) breaks exit codes.*\n.*hash.*/m.exec(
      await run("--seeds", "20", "--until-failure"),
    ) ?? [];
  t.not(verdict, "");
  t.match(await run("--seed", seed, "--until-failure"), verdict);
});

t.test("a plan shrinks to the parts that its failure needs", async t => {
  const all = roundsOf(1);
  const plan = Array.from({ length: 30 }, () => all.next().value);
  const parts = (rounds: readonly Round[]): readonly string[] =>
    rounds.flatMap(({ steps, fault }) => [
      ...steps.map(one => one.action),
      ...(fault ? [fault.kind] : []),
    ]);
  const needed = ["move", "power-cut"];
  const shrunk = await shrink(plan, async rounds =>
    needed.every(one => parts(rounds).includes(one)),
  );
  t.strictSame(parts(shrunk).toSorted(), needed);
});
