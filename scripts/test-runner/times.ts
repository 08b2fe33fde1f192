import { readFileSync, writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";

/**
 * How long each test file takes, in seconds, with others on two processors. `npm test` starts long
 * ones first and says how long it will take. `npm test -- --save-times` writes this file.
 */
const FILE = "scripts/test-runner/times.json";
/** For the many short files, which are left out of it. */
const USUAL_S = 1;
/** The part of a processor that a test with a lab takes. Fitted to whole runs on two processors. */
const LAB_LOAD = 0.85;
const S_PER_MINUTE = 60;

type Times = Readonly<Record<string, number>>;
const times: Times = JSON.parse(readFileSync(FILE, "utf8"));

export function secondsOf(name: string): number {
  return times[name] ?? USUAL_S;
}

/** Replaces the times of these files and commands. */
export function saveTimes(measured: Times): void {
  const all = Object.entries({ ...times, ...measured })
    .filter(([, seconds]) => seconds > USUAL_S)
    .sort(([a], [b]) => (a < b ? -1 : 1));
  writeFileSync(FILE, `${JSON.stringify(Object.fromEntries(all), null, 2)}\n`);
}

/** Returns how long these steps take on this machine if nothing else runs. */
export function expectedMinutes(
  seconds: { readonly busy: readonly number[]; readonly waiting: readonly number[] },
  processors = availableParallelism(),
): number {
  const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);
  const longest = Math.max(0, ...seconds.busy, ...seconds.waiting);
  const shared = (sum(seconds.busy) + LAB_LOAD * sum(seconds.waiting)) / processors;
  return Math.ceil(Math.max(longest, shared) / S_PER_MINUTE);
}
