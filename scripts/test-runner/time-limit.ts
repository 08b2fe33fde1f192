import { MS_PER_MINUTE } from "../../src/base/units.ts";
import type { Queues } from "./lanes.ts";
import { ENGINE_TESTS, leftOut, type Step } from "./stages.ts";

/**
 * CI must end within 50 minutes, also on a slow machine. So the steps that add least come last, and do
 * not start after this time.
 */
const LAST_START_MINUTES = 40;

/** More seeds, the test of the simulator itself, and files that also run with the newest Engine. */
const DISPENSABLE: readonly string[] = [
  "test/sim/more-seeds.test.ts",
  "test/sim/mutants.test.ts",
  ...ENGINE_TESTS.map(({ name }) => `test/e2e/${name}.test.ts`),
];

export function withinTimeLimit(queues: Queues<Step>, elapsedMs: () => number): Queues<Step> {
  const isNeeded = ({ name }: Step): boolean => !DISPENSABLE.includes(name);
  const reason = `This machine needed more than ${LAST_START_MINUTES} minutes for the tests before.`;
  const last = [...queues.busy, ...queues.waiting]
    .filter(step => !isNeeded(step))
    .map((step): Step => {
      const isLate = (): boolean => elapsedMs() > LAST_START_MINUTES * MS_PER_MINUTE;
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
