import { rmSync } from "node:fs";
import { MS_PER_S } from "../src/base/units.ts";
import { removeProcessLabs } from "../test/process/test-lab.ts";
import { removeTestLabs } from "../test/support/test-labs.ts";
import { changeSince } from "./test-runner/changes.ts";
import { LANES, type Queues, sumInLanes } from "./test-runner/lanes.ts";
import {
  add,
  describeLeftOut,
  excerptOf,
  failuresIn,
  NOTHING,
  type Outcome,
} from "./test-runner/outcome.ts";
import { Progress } from "./test-runner/progress.ts";
import { type Selection, SHARDS, select } from "./test-runner/selection.ts";
import {
  allStages,
  IS_CI,
  preparation,
  type Stage,
  type Step,
  stagesOfChange,
} from "./test-runner/stages.ts";
import { durationOf, expectedMinutes, saveTimes } from "./test-runner/times.ts";

/**
 * Runs tests and ends with the line `N passed, N failed`. Without arguments it is a short run, or a
 * longer one with CI=true. Tests that this machine cannot run are left out and listed with
 * the reason. With CI=true they fail.
 * npm test [-- --all | --changed [COMMIT] | --shard N | --only check,unit,sim,process,integration,e2e,engine,chaos,kernel] [--save-times]
 */

/** The folder of the translated tests and of their files. */
const SCRATCH = ".tap";
const SAVE_TIMES = "--save-times";
const EXIT_USAGE = 2;
const EXIT_INTERRUPTED = 130;

/** What to run, and a note about the tests that it lacks. */
type Run = Pick<Selection, "stages"> & { readonly note: string };

async function runOfChange(commit: string): Promise<Run> {
  const change = changeSince(commit);
  if (change.files.length === 0) {
    process.stderr.write(`no file differs from ${commit}: name an earlier commit\n`);
    process.exit(EXIT_USAGE);
  }
  const { stages, others } = await stagesOfChange(change);
  const note = `${others} more files load the change indirectly. \`npm run test:unit\` runs them.`;
  return { stages, note: others > 0 ? note : "" };
}

async function selection(args: readonly string[]): Promise<Run> {
  const [flag, commit = "HEAD", ...rest] = args;
  if (flag === "--changed" && rest.length === 0) return runOfChange(commit);
  const stages = allStages();
  const selected = select(stages, args, IS_CI);
  const note = "This is a part of the tests. `npm test -- --all` adds the others.";
  if (selected !== null) return { stages: selected.stages, note: selected.isShort ? note : "" };
  const usage = `npm test [-- --all | --changed [COMMIT] | --shard 1..${SHARDS} | --only ${stages.map(({ name }) => name).join(",")}] [${SAVE_TIMES}]`;
  process.stderr.write(`usage: ${usage}\n`);
  process.exit(EXIT_USAGE);
}

/** Ends the running steps on SIGINT and SIGTERM. Their files and labs are still removed. */
function interruption(): AbortSignal {
  const controller = new AbortController();
  for (const name of ["SIGINT", "SIGTERM"] as const) process.on(name, () => controller.abort());
  return controller.signal;
}

async function clean(): Promise<void> {
  await removeProcessLabs();
  await removeTestLabs();
  rmSync(SCRATCH, { recursive: true, force: true });
}

async function runStep(step: Step): Promise<Outcome> {
  if (signal.aborted) return NOTHING;
  progress.started(step.name);
  const results = await step.run(signal);
  if (signal.aborted) return NOTHING;
  progress.ended(step.name, results);
  for (const { name, outcome, finished } of results) {
    if (outcome.failed > 0) {
      progress.print(failuresIn(finished.output));
      failures.push(`\n${excerptOf(finished.output)}\nfailed: ${name}\n`);
    } else if (outcome.passed > 0) measured[name] = Math.ceil(finished.ms / MS_PER_S);
  }
  return results.map(({ outcome }) => outcome).reduce(add, NOTHING);
}

/** Returns the steps by kind, the longest first, so that the last ones end at about the same time. */
function queuesOf(stages: readonly Stage[]): Queues<Step> {
  const stepsOf = (needsBuild: boolean): readonly Step[] =>
    stages
      .filter(stage => stage.needsBuild === needsBuild)
      .flatMap(({ steps }) => steps)
      .sort((a, b) => durationOf(b) - durationOf(a));
  return { busy: stepsOf(false), waiting: stepsOf(true) };
}

const args = process.argv.slice(2);
const { stages: wanted, note } = await selection(args.filter(word => word !== SAVE_TIMES));
const signal = interruption();
const preparing = preparation(wanted);
const queues = queuesOf(wanted);
const steps = [...preparing, ...queues.busy, ...queues.waiting];
const progress = new Progress(steps, process.stdout);
const measured: Record<string, number> = {};
/** They are printed again at the end, because hundreds of lines may follow a failure. */
const failures: string[] = [];

const minutes = expectedMinutes(steps.map(durationOf), LANES);
progress.print(`This takes about ${minutes} min if the machine does nothing else.`);
if (note !== "") progress.print(note);
// An earlier run may have been killed before it removed its labs and files.
await clean();
let sum = await sumInLanes({ busy: preparing, waiting: [] }, LANES, runStep);
if (sum.failed === 0) sum = add(sum, await sumInLanes(queues, LANES, runStep));
await clean();
if (args.includes(SAVE_TIMES) && !signal.aborted) saveTimes(measured);
if (sum.leftOut.length > 0) process.stdout.write(`\nleft out:\n${describeLeftOut(sum.leftOut)}`);
process.stdout.write(failures.join(""));
process.stdout.write(`\n${sum.passed} passed, ${sum.failed} failed\n`);
if (signal.aborted) process.exitCode = EXIT_INTERRUPTED;
else process.exitCode = sum.failed === 0 ? 0 : 1;
