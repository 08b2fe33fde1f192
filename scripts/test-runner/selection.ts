import { NEWEST_ENGINE } from "../../test/lab/engines.ts";
import { KERNEL_STAGE, type Stage, type Step, withEngine } from "./stages.ts";
import { durationOf } from "./times.ts";

/** The levels of a short run. It must end within 10 minutes on two slow cores. */
const SHORT_LEVELS = ["check", "unit", "process"];

/** The files of those levels that take too long for it. */
export const LONG_FILES = [
  "test/process/access-log.test.ts",
  "test/process/commands-end.test.ts",
  "test/process/demo.test.ts",
  "test/process/first-hour.test.ts",
  "test/process/leaks.test.ts",
  "test/process/older-disk.test.ts",
  "test/process/page-projects.test.ts",
  "test/process/page.test.ts",
  "test/process/slow-plan.test.ts",
  "test/process/swarm-tools.test.ts",
  "test/process/wrong-clock.test.ts",
  "test/unit/compose/histories.test.ts",
  "test/unit/compose/paths.test.ts",
  "test/unit/features/releases/project-restore.test.ts",
  "test/unit/daemon/lifecycle.test.ts",
  "test/unit/metrics/metrics.test.ts",
  "test/unit/orchestrator/upheaval.test.ts",
  "test/unit/raft/storage-damage.test.ts",
  "test/unit/features/standby/seeds.test.ts",
  "test/unit/tests/sim-project.test.ts",
  "test/unit/tests/sim-seeds.test.ts",
  "test/unit/features/volumes/upheaval.test.ts",
];

export const SHORT_E2E = e2e("core", "data");

/** The levels that CI has whole. */
const CI_LEVELS = [...SHORT_LEVELS, "integration", "chaos"];

/**
 * CI adds the main path, and the tests about users' data and traffic. It must end within 45 minutes on
 * a clean machine, so it leaves out files whose subject one of these covers, and those that need the
 * disk of the lab's servers.
 */
export const CI_E2E = [
  ...SHORT_E2E,
  ...e2e("overlay", "overlay-publish", "compose", "compose-undo", "bucket"),
  ...e2e("access", "clients", "containers", "recovery", "standby", "stateful"),
  ...e2e("edge", "upgrade"),
  ...e2e("closed-ports", "encrypted-join", "host-directories", "one-writer", "prunes"),
  ...e2e("core").map(file => withEngine(file, NEWEST_ENGINE)),
].sort();

function e2e(...names: readonly string[]): readonly string[] {
  return names.map(name => `test/e2e/${name}.test.ts`);
}

/** `--all` in so many independent runs, each of at most 30 minutes. The scheduled workflow lists them. */
export const SHARDS = 5;

export interface Selection {
  readonly stages: readonly Stage[];
  /** Whether tests are missing that the user has not excluded. */
  readonly isShort: boolean;
}

/** What `npm test` runs with these arguments. Null if they are invalid. */
export function select(
  stages: readonly Stage[],
  args: readonly string[],
  isCi: boolean,
): Selection | null {
  const [flag, list = "", ...rest] = args;
  if (flag === "--only" && rest.length === 0) {
    const names = list.split(",");
    if (!names.every(name => stages.some(stage => stage.name === name))) return null;
    return { stages: stages.filter(stage => names.includes(stage.name)), isShort: false };
  }
  const all = stages.filter(({ name }) => name !== KERNEL_STAGE);
  if (flag === "--all" && args.length === 1) return { stages: all, isShort: false };
  if (flag === "--shard" && rest.length === 0) {
    const shard = inShards(all.flatMap(({ steps }) => steps))[Number(list) - 1];
    if (shard === undefined) return null;
    return { stages: withSteps(all, (_, step) => shard.includes(step)), isShort: false };
  }
  if (flag !== undefined) return null;
  const has = isCi ? isInCi : isInShortRun;
  return { stages: withSteps(stages, (level, { name }) => has(level, name)), isShort: true };
}

function withSteps(
  stages: readonly Stage[],
  has: (level: string, step: Step) => boolean,
): readonly Stage[] {
  return stages.flatMap(stage => {
    const steps = stage.steps.filter(step => has(stage.name, step));
    return steps.length === 0 ? [] : { ...stage, steps };
  });
}

/** Gives each step, the longest first, to the shard that has the least to do so far. */
function inShards(steps: readonly Step[]): readonly (readonly Step[])[] {
  const shards = Array.from({ length: SHARDS }, () => ({ steps: [] as Step[], seconds: 0 }));
  for (const step of steps.toSorted((a, b) => durationOf(b) - durationOf(a))) {
    const shortest = shards.reduce((a, b) => (b.seconds < a.seconds ? b : a));
    shortest.steps.push(step);
    shortest.seconds += durationOf(step);
  }
  return shards.map(shard => shard.steps);
}

function isInCi(level: string, step: string): boolean {
  return CI_LEVELS.includes(level) || CI_E2E.includes(step);
}

function isInShortRun(level: string, step: string): boolean {
  return SHORT_LEVELS.includes(level) ? !LONG_FILES.includes(step) : SHORT_E2E.includes(step);
}
