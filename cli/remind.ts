import { type Clock, sleep } from "../src/base/clock.ts";
import { realClock } from "../src/system/real.ts";

const EVERY_MS = 15_000;

/** Waits for a step that prints nothing itself, and calls `remind` now and then while it lasts. */
export function reminding<T>(
  work: Promise<T>,
  remind: () => void,
  clock: Clock = realClock,
): Promise<T> {
  const over = new AbortController();
  const repeat = async (): Promise<never> => {
    for (;;) {
      await sleep(clock, EVERY_MS, over.signal);
      remind();
    }
  };
  return Promise.race([work, repeat()]).finally(() => over.abort());
}
