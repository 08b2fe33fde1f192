import t from "tap";
import { SHORT_E2E, select } from "../../../scripts/test-runner/selection.ts";
import { allStages, type Stage } from "../../../scripts/test-runner/stages.ts";
import { withinTimeLimit } from "../../../scripts/test-runner/time-limit.ts";
import { secondsOf } from "../../../scripts/test-runner/times.ts";

const STAGES = allStages();

function stepsOf(stages: readonly Stage[] = []): readonly string[] {
  return stages.flatMap(({ steps }) => steps.map(({ name }) => name));
}

function levels(...names: readonly string[]): readonly string[] {
  return stepsOf(STAGES.filter(({ name }) => names.includes(name)));
}

t.test("a short run has the fast levels, and each end-to-end file that it names", async t => {
  const short = select(STAGES, [], false);
  t.equal(short?.isShort, true);
  t.same(stepsOf(short?.stages), [...levels("check", "unit", "process"), ...SHORT_E2E]);
});

t.test("--all and CI=true run everything, and --only whole levels", async t => {
  t.same(stepsOf(select(STAGES, ["--all"], false)?.stages), stepsOf(STAGES));
  t.same(stepsOf(select(STAGES, [], true)?.stages), stepsOf(STAGES));
  t.same(stepsOf(select(STAGES, ["--only", "e2e,sim"], false)?.stages), levels("sim", "e2e"));
  t.same(levels("sim"), ["test/sim/more-seeds.test.ts", "test/sim/mutants.test.ts"]);
});

t.test("other arguments are refused", async t => {
  for (const args of [["--al"], ["--only"], ["--only", "e3e"], ["--all", "--only", "unit"]]) {
    t.equal(select(STAGES, args, true), null, args.join(" "));
  }
});

t.test("a slow machine leaves out what adds least, and says so", async t => {
  const seeds = "test/sim/more-seeds.test.ts";
  const [again, other, needed] = ["cluster", "ipv6", "moves"].map(
    name => `test/e2e/${name}.test.ts`,
  );
  const stepOf = (name = "") => ({ name, files: [name], run: async () => [] });
  let minutes = 30;
  const queues = { busy: [stepOf(seeds)], waiting: [again, other, needed].map(stepOf) };
  const { busy, waiting } = withinTimeLimit(queues, () => minutes * 60_000);
  const leftOut = async () => {
    const results = await Promise.all(waiting.map(step => step.run(new AbortController().signal)));
    return results.flat().flatMap(({ outcome }) => outcome.leftOut.map(({ name }) => name));
  };
  t.same(
    [...busy, ...waiting].map(({ name }) => name),
    [needed, other, seeds, again],
  );
  t.same(await leftOut(), []);
  minutes = 42 - (secondsOf(seeds) - 1) / 60;
  t.same(await leftOut(), [seeds], "the longest one would end too late");
  minutes = 42;
  t.same(await leftOut(), [other, seeds, again]);
});
