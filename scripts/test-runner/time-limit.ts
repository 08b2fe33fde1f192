import { MS_PER_MINUTE, MS_PER_S } from "../../src/base/units.ts";
import type { Queues } from "./lanes.ts";
import { SHORT_E2E } from "./selection.ts";
import { ENGINE_TESTS, leftOut, type Step } from "./stages.ts";
import { secondsOf } from "./times.ts";

/**
 * CI must end within 50 minutes, also on a slow machine. So the steps that add least come last, and do
 * not start if they usually would end after this time.
 */
const LAST_END_MINUTES = 42;

/** The end-to-end files that run on every machine: one for each feature, and those about users' data. */
const NEEDED_E2E: readonly string[] = [
  ...SHORT_E2E,
  ...["bucket", "bucket-drill", "compose", "databases", "moves", "recovery", "upgrade"].map(
    name => `test/e2e/${name}.test.ts`,
  ),
];

/** More seeds, the test of the simulator itself, and files that also run with the newest Engine. */
const REPETITIONS: readonly string[] = [
  "test/sim/more-seeds.test.ts",
  "test/sim/mutants.test.ts",
  ...ENGINE_TESTS.map(({ name }) => `test/e2e/${name}.test.ts`),
];

function kindOf({ name, files }: Step): "needed" | "other" | "repetition" {
  if (REPETITIONS.includes(name)) return "repetition";
  const isOther = files.some(file => file.startsWith("test/e2e/") && !NEEDED_E2E.includes(file));
  return isOther ? "other" : "needed";
}

export function withinTimeLimit(queues: Queues<Step>, elapsedMs: () => number): Queues<Step> {
  const isNeeded = (step: Step): boolean => kindOf(step) === "needed";
  const reason = `On this machine, the tests would take more than ${LAST_END_MINUTES} minutes.`;
  const all = [...queues.busy, ...queues.waiting];
  const last = ["other", "repetition"]
    .flatMap(kind => all.filter(step => kindOf(step) === kind))
    .map((step): Step => {
      const lastStartMs = LAST_END_MINUTES * MS_PER_MINUTE - secondsOf(step.name) * MS_PER_S;
      const isLate = (): boolean => elapsedMs() > lastStartMs;
      return {
        ...step,
        run: async signal => (isLate() ? [leftOut(step.name, reason)] : step.run(signal)),
      };
    });
  return {
    busy: queues.busy.filter(isNeeded),
    waiting: [...queues.waiting.filter(isNeeded), ...last],
  };
}
