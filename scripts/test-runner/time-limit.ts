import { MS_PER_MINUTE, MS_PER_S } from "../../src/base/units.ts";
import type { Queues } from "./lanes.ts";
import { ENGINE_TESTS, leftOut, type Step } from "./stages.ts";
import { secondsOf } from "./times.ts";

/**
 * CI must end within 50 minutes, also on a slow machine. So the steps that add least come last, and do
 * not start if they usually would end after this time.
 */
const LAST_END_MINUTES = 42;

/** More seeds, the test of the simulator itself, and files that also run with the newest Engine. */
const DISPENSABLE: readonly string[] = [
  "test/sim/more-seeds.test.ts",
  "test/sim/mutants.test.ts",
  ...ENGINE_TESTS.map(({ name }) => `test/e2e/${name}.test.ts`),
];

export function withinTimeLimit(queues: Queues<Step>, elapsedMs: () => number): Queues<Step> {
  const isNeeded = ({ name }: Step): boolean => !DISPENSABLE.includes(name);
  const reason = `On this machine, the tests would take more than ${LAST_END_MINUTES} minutes.`;
  const last = [...queues.busy, ...queues.waiting]
    .filter(step => !isNeeded(step))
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
