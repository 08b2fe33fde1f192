import { liveBytes } from "../support/memory.ts";
import type { Activity } from "./activity.ts";

/** For a job each minute, this is 17 MB a year. */
const MAX_BYTES_EACH = 32;
/** Two measurements of the same state differ by this much, because of work in progress and hash tables. */
const NOISE_BYTES = 24_000;
/** These load code, and free what the start has left. */
const WARM_UP_ROUNDS = 2;
/** A round of a whole cluster varies by 100 KB, so a trend needs this many to stand out from the noise. */
const MAX_ROUNDS = 20;

export interface Growth {
  readonly rounds: number;
  /** In the last round, or the trend of all if none was calm. */
  readonly bytesPerRound: number;
  readonly limit: number;
}

/**
 * Repeats rounds of the activities until one leaves the memory as it was. Code and caches grow in
 * some rounds, but only a leak grows in all. So a busy machine needs more rounds, and gets the same result.
 */
export async function growthOf(activities: readonly Activity[]): Promise<Growth> {
  const limit = activities.reduce((sum, { count }) => sum + count * MAX_BYTES_EACH, NOISE_BYTES);
  const sizes: number[] = [];
  while (sizes.length < MAX_ROUNDS) {
    for (const { run, count } of activities) {
      for (let i = 0; i < count; i += 1) await run();
    }
    for (const settle of new Set(activities.map(({ settle }) => settle))) await settle?.();
    sizes.push(await liveBytes());
    const bytesPerRound = (sizes.at(-1) ?? 0) - (sizes.at(-2) ?? 0);
    // A round that frees much could hide a leak.
    if (sizes.length > WARM_UP_ROUNDS && Math.abs(bytesPerRound) <= limit)
      return { rounds: sizes.length, bytesPerRound, limit };
  }
  return { rounds: MAX_ROUNDS, bytesPerRound: trendOf(sizes.slice(WARM_UP_ROUNDS)), limit };
}

/** The median of the slopes between all pairs (Theil and Sen), which single outliers do not change. */
function trendOf(sizes: readonly number[]): number {
  const slopes = sizes.flatMap((from, i) =>
    sizes.slice(i + 1).map((to, k) => (to - from) / (k + 1)),
  );
  return Math.round(slopes.sort((a, b) => a - b)[slopes.length >> 1] ?? 0);
}
