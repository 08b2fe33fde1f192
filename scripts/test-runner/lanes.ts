import { availableParallelism } from "node:os";
import { add, NOTHING, type Outcome } from "./outcome.ts";

/**
 * How many steps run at the same time. It does not follow the load: a lab that waits looks idle, and
 * would then share the processors with more labs just when its hosts need them.
 */
export const LANES = availableParallelism() === 1 ? 1 : 3;

/** Steps that keep a processor busy, and steps that mostly wait for hosts of a lab. */
export interface Queues<T> {
  readonly busy: readonly T[];
  readonly waiting: readonly T[];
}

/**
 * Runs all items and resolves with the sum of their results. One lane prefers the busy ones, so that
 * they use the time in which the others wait.
 */
export async function sumInLanes<T>(
  queues: Queues<T>,
  lanes: number,
  run: (item: T) => Promise<Outcome>,
): Promise<Outcome> {
  const [busy, waiting] = [queues.busy.values(), queues.waiting.values()];
  const outcomes: Outcome[] = [];
  const runLane = async (lane: number): Promise<void> => {
    for (const queue of lane === 0 ? [busy, waiting] : [waiting, busy]) {
      for (const item of queue) outcomes.push(await run(item));
    }
  };
  await Promise.all(Array.from({ length: lanes }, (_, lane) => runLane(lane)));
  return outcomes.reduce(add, NOTHING);
}
