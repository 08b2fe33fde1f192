import { type Clock, type Timer, type Timing, timerOf } from "../base/clock.ts";
import { MS_PER_S } from "../base/units.ts";

/** Node.js changes a longer delay to 1 ms (nodejs.org/api/timers.html). */
const LONGEST_TIMEOUT_MS = 2 ** 31 - 1;
/** A timer may fire slightly before its full second. The next timer must not aim at the same second. */
const TOLERANCE_MS = 5;

/**
 * Shortens a delay so that it ends on a full second of the wall clock. Hosts agree on those moments, so
 * the heartbeats of all nodes arrive together and wake the leader only once.
 */
export function toFullSecond(delayMs: number, nowMs: number): number {
  const latestMs = delayMs + TOLERANCE_MS;
  const shortenedMs = latestMs - ((nowMs + latestMs) % MS_PER_S);
  return shortenedMs > TOLERANCE_MS ? shortenedMs : delayMs;
}

/** The real clock and timers. All other code gets them through `Clock`. */
export const realClock: Clock = {
  nowMs: () => Date.now(),
  monoMs: () => performance.now(),
  setTimer: (_name: string, delayMs: number, fn: () => void, timing?: Timing): Timer => {
    let handle: NodeJS.Timeout;
    const wait = (leftMs: number): void => {
      const partMs = Math.min(leftMs, LONGEST_TIMEOUT_MS);
      handle = setTimeout(() => (leftMs > partMs ? wait(leftMs - partMs) : fn()), partMs);
    };
    wait(timing === "routine" ? toFullSecond(delayMs, Date.now()) : delayMs);
    return timerOf(() => clearTimeout(handle));
  },
};
