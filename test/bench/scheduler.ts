import { spawn } from "node:child_process";
import { NODE_FLAGS } from "../../packaging/node-flags.ts";
import { type LoopRun, type Run, runBare, runInLoop } from "./scheduler/run.ts";
import { SHAPES, type Shape } from "./scheduler/shapes.ts";

/**
 * Measures the scheduler without Raft, with the shapes of swarmkit's own benchmarks and larger ones:
 * `npm run bench -- scheduler [N …]`. Each shape runs in a separate process with the daemon's flags
 * of Node.js. Each line has the figures of two kinds of runs.
 *
 * Plans and their application in turn: "planning" is the time of the plans alone. "plan" and "entry"
 * are the longest plan and the longest application of one entry of the log. "total" is the whole
 * time, and "processor" the processor time of the process in it. That is more than "total" because
 * of the garbage collector's threads, and less on a busy machine. "RSS" is the maximum of the
 * memory, with the state.
 *
 * A term of the planner loop: "held" is the longest time for which the event loop was blocked, and
 * the maximum processor time of a turn.
 *
 * Small shapes run several times on new states in one process, because a daemon has usually run for
 * long. "first" is the first total, and the other figures are those of the median run. The figures
 * of large shapes, and of the first term of a leader, are those of the first run.
 *
 * The number after the last shape stands for the largest requests that are accepted (requests.ts).
 */

/** The number of runs for shapes with fewer nodes and tasks together. */
const SMALL = 20_000;
const RUNS_OF_SMALL = 31;
/** Larger shapes do not run in the loop, because one takes long enough. */
const LARGE = 500_000;
const KIB_PER_MIB = 1_024;
/** The state of a million tasks is larger than V8's default heap. */
const HEAP_MIB = 6_144;
const MS_PER_S = 1_000;

function middleOf(runs: readonly Run[]): Run {
  const middle = [...runs].sort((a, b) => a.totalMs - b.totalMs)[Math.floor(runs.length / 2)];
  if (middle === undefined) throw new Error("no run");
  return middle;
}

function heldText({ heldMs, heldThreadMs }: LoopRun): string {
  return `held ${heldMs.toFixed(1)} ms (processor ${heldThreadMs.toFixed(1)} ms)`;
}

async function report(shape: Shape): Promise<string> {
  const size = shape.tasks + shape.nodes;
  // This comes first, because a new leader has not run this code before either.
  const loop = size <= LARGE ? await runInLoop(shape) : null;
  const runs = Array.from({ length: size <= SMALL && !shape.volumes ? RUNS_OF_SMALL : 1 }, () =>
    runBare(shape),
  );
  const run = middleOf(runs);
  const rssMib = process.resourceUsage().maxRSS / KIB_PER_MIB;
  const figures = [
    `${run.placed} placed in ${run.plans} plans`,
    `planning ${run.planningMs.toFixed(0)} ms`,
    `${Math.round((run.placed / run.planningMs) * MS_PER_S)} tasks/s`,
    `plan ${run.longestPlanMs.toFixed(1)} ms`,
    `entry ${run.longestEntryMs.toFixed(1)} ms`,
    `total ${run.totalMs.toFixed(0)} ms`,
    `processor ${run.processorMs.toFixed(0)} ms`,
    ...(runs.length > 1 ? [`first ${runs[0]?.totalMs.toFixed(0)} ms`] : []),
    ...(loop === null ? [] : [heldText(loop)]),
    `RSS ${rssMib.toFixed(0)} MiB`,
  ];
  return `${shape.name.padEnd(36)} ${figures.join(", ")}`;
}

/** Resolves when the shape's process has printed its line. */
function inProcess(index: number): Promise<void> {
  const flags = NODE_FLAGS.filter(flag => flag !== "--");
  const args = [...flags, `--max-old-space-size=${HEAP_MIB}`, "--import=tsx", import.meta.filename];
  const child = spawn(process.execPath, [...args, CHILD, String(index)], { stdio: "inherit" });
  return new Promise((resolve, reject) => {
    child.on("error", reject);
    child.on("close", code => {
      if (code === 0) resolve();
      else reject(new Error(`shape ${index} ended with ${code ?? "a signal"}`));
    });
  });
}

const CHILD = "--shape";
const asked = process.argv.slice(process.argv.indexOf("scheduler") + 1).map(Number);
if (process.argv[2] === CHILD && Number(process.argv[3]) === SHAPES.length) {
  const { reportRequests } = await import("./scheduler/requests.ts");
  await reportRequests(line => process.stdout.write(`${line}\n`));
} else if (process.argv[2] === CHILD) {
  const chosen = SHAPES[Number(process.argv[3])];
  if (chosen === undefined) throw new Error("no such shape");
  process.stdout.write(`${await report(chosen)}\n`);
} else {
  const wanted = [...SHAPES.keys(), SHAPES.length].filter(
    i => asked.length === 0 || asked.includes(i),
  );
  for (const i of wanted) await inProcess(i);
}
