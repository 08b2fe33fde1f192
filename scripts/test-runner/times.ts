import { readFileSync, writeFileSync } from "node:fs";

/**
 * How long each test file takes, in seconds, with others on two processors. `npm test` starts long
 * ones first and says how long it will take. `npm test -- --save-times` writes this file.
 */
const FILE = "scripts/test-runner/times.json";
/** For the many short files, which are left out of it. */
const USUAL_S = 1;
const S_PER_MINUTE = 60;

type Times = Readonly<Record<string, number>>;
const times: Times = JSON.parse(readFileSync(FILE, "utf8"));

export function secondsOf(name: string): number {
  return times[name] ?? USUAL_S;
}

export function durationOf({
  name,
  files,
}: {
  readonly name: string;
  readonly files: readonly string[];
}): number {
  const parts = files.length > 1 ? files : [name];
  return parts.map(secondsOf).reduce((sum, seconds) => sum + seconds, 0);
}

/** Replaces the times of these files and commands. */
export function saveTimes(measured: Times): void {
  const all = Object.entries({ ...times, ...measured })
    .filter(([, seconds]) => seconds > USUAL_S)
    .sort(([a], [b]) => (a < b ? -1 : 1));
  writeFileSync(FILE, `${JSON.stringify(Object.fromEntries(all), null, 2)}\n`);
}

/** Returns how long steps of these lengths take in so many lanes, if nothing else runs. */
export function expectedMinutes(seconds: readonly number[], lanes: number): number {
  const shared = seconds.reduce((sum, second) => sum + second, 0) / lanes;
  return Math.ceil(Math.max(shared, ...seconds) / S_PER_MINUTE);
}
