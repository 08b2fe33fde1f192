import { readFileSync } from "node:fs";
import t from "tap";
import { parse } from "yaml";
import { CI_E2E, LONG_FILES, SHORT_E2E, select } from "../../../scripts/test-runner/selection.ts";
import { allStages, type Stage } from "../../../scripts/test-runner/stages.ts";
import { durationOf, expectedMinutes } from "../../../scripts/test-runner/times.ts";

const STAGES = allStages();

function stepsOf(stages: readonly Stage[] = []): readonly string[] {
  return stages.flatMap(({ steps }) => steps.map(({ name }) => name));
}

function levels(...names: readonly string[]): readonly string[] {
  return stepsOf(STAGES.filter(({ name }) => names.includes(name)));
}

t.test(
  "a short run has the fast levels without their long files, and its end-to-end files",
  async t => {
    const short = select(STAGES, [], false);
    t.equal(short?.isShort, true);
    t.strictSame(
      [...stepsOf(short?.stages), ...LONG_FILES].sort(),
      [...levels("check", "unit", "process"), ...SHORT_E2E].sort(),
    );
  },
);

t.test("CI has a fixed set, and each end-to-end file that it names", async t => {
  const whole = levels("check", "unit", "process", "chaos", "integration");
  t.strictSame([...stepsOf(select(STAGES, [], true)?.stages)].sort(), [...whole, ...CI_E2E].sort());
  t.strictSame(levels("chaos"), ["chaos, 3 minutes", "chaos, a project's life"]);
});

t.test("--all runs everything but the virtual machines, and --only whole levels", async t => {
  t.strictSame(
    [...stepsOf(select(STAGES, ["--all"], true)?.stages), ...levels("kernel")],
    stepsOf(STAGES),
  );
  t.strictSame(stepsOf(select(STAGES, ["--only", "e2e,sim"], false)?.stages), levels("sim", "e2e"));
  t.strictSame(
    levels("sim"),
    [
      "containers",
      "interruptions",
      "last-backup",
      "leak-mutant",
      "linear-work",
      "more-seeds",
      "mutants",
      "outcome-table",
      "site-releases",
      "undo-months",
      "volume-pairs",
    ].map(name => `test/sim/${name}.test.ts`),
  );
});

t.test("the workflow's shards have each step of --all once, and end within 30 minutes", async t => {
  const workflow = parse(readFileSync(".github/workflows/engines.yml", "utf8"));
  const [, scheduled = ""] = /'(\[1,.*?\])'/.exec(workflow.jobs.lab.strategy.matrix.shard) ?? [];
  const shards = (scheduled.match(/\d+/g) ?? []).map(
    n => select(STAGES, ["--shard", n], true)?.stages ?? [],
  );
  t.strictSame(
    shards.flatMap(stepsOf).sort(),
    [...stepsOf(select(STAGES, ["--all"], true)?.stages)].sort(),
  );
  for (const stages of shards) {
    const minutes = expectedMinutes(stages.flatMap(({ steps }) => steps).map(durationOf), 3);
    t.ok(minutes <= 30, `${minutes} minutes`);
  }
});

t.test("other arguments are refused", async t => {
  const shards = [["--shard"], ["--shard", "0"], ["--shard", "6"], ["--shard", "1/5"]];
  const others = [["--al"], ["--only"], ["--only", "e3e"], ["--all", "--only", "unit"]];
  for (const args of [...shards, ...others]) {
    t.equal(select(STAGES, args, true), null, args.join(" "));
  }
});
