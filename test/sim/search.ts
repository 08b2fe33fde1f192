import type { CommandResult } from "./bundle.ts";
import type { SeedsOutcome } from "./seeds.ts";

/** `npm run sim -- --search`: plays new seeds of all modes until the time is over. */

export interface Mode {
  readonly name: string;
  readonly flags: readonly string[];
  /** Seeds of one process: enough to outweigh its start. */
  readonly batch: number;
}

export const MODES: readonly Mode[] = [
  { name: "cluster", flags: [], batch: 15 },
  { name: "project", flags: ["--project"], batch: 30 },
  { name: "standby", flags: ["--standby"], batch: 40 },
];

export interface SearchOptions {
  readonly firstSeed: number;
  readonly minutes: number;
  readonly lanes: number;
}

export interface SearchDeps {
  /** Starts the simulator of the mode. It ends when the signal aborts. */
  run(mode: Mode, args: readonly string[]): Promise<CommandResult>;
  nowMs(): number;
  print(line: string): void;
  readonly interrupt: AbortSignal;
}

interface Failure {
  readonly rule: string;
  readonly text: string;
  readonly replay: string;
}

interface Tally {
  readonly mode: Mode;
  ran: number;
  /** The time that lanes have spent on the mode. */
  spentMs: number;
  running: number;
}

/** About the time of a batch. */
const BATCH_MS = 20_000;
const MS_PER_MINUTE = 60_000;

/** Resolves with the number of failures. */
export async function search(options: SearchOptions, deps: SearchDeps): Promise<number> {
  const startMs = deps.nowMs();
  const tallies = MODES.map((mode): Tally => ({ mode, ran: 0, spentMs: 0, running: 0 }));
  const failures: Failure[] = [];
  let nextSeed = options.firstSeed;
  const minutes = (): number => (deps.nowMs() - startMs) / MS_PER_MINUTE;
  const summary = (): string =>
    `${tallies.map(({ mode, ran }) => `${ran} ${mode.name}`).join(", ")}; ${failures.length} failed`;
  const load = ({ spentMs, running }: Tally): number => spentMs + running * BATCH_MS;
  const lane = async (): Promise<void> => {
    while (minutes() < options.minutes && !deps.interrupt.aborted) {
      const tally = tallies.reduce((a, b) => (load(b) < load(a) ? b : a));
      const [seed, beganMs] = [nextSeed, deps.nowMs()];
      nextSeed += tally.mode.batch;
      tally.running += 1;
      const { ran, failure } = await playBatch(tally.mode, seed, deps);
      tally.running -= 1;
      tally.ran += ran;
      tally.spentMs += deps.nowMs() - beganMs;
      if (failure !== null) {
        failures.push(failure);
        deps.print(`${failure.rule}: ${failure.replay}`);
      }
      deps.print(`${minutes().toFixed(1)} of ${options.minutes} minutes: ${summary()}`);
    }
  };
  deps.print(`searching from seed ${options.firstSeed} in ${options.lanes} processes`);
  await Promise.all(Array.from({ length: options.lanes }, lane));
  for (const [rule, ofRule] of Map.groupBy(failures, failure => failure.rule)) {
    deps.print(`\n${rule} (${ofRule.length})`);
    for (const { text, replay } of ofRule) deps.print(`  ${replay}\n    ${text}`);
  }
  deps.print(`\n${deps.interrupt.aborted ? "interrupted; " : ""}seeds: ${summary()}`);
  return failures.length;
}

/** A batch ends with its first failure, so an interruption loses none. */
async function playBatch(
  mode: Mode,
  first: number,
  deps: SearchDeps,
): Promise<{ readonly ran: number; readonly failure: Failure | null }> {
  const command = (...args: readonly string[]): string =>
    ["npm run sim --", ...mode.flags, ...args].join(" ");
  const seeds = ["--seed", String(first), "--seeds", String(mode.batch)];
  const { output, timedOut } = await deps.run(mode, [...seeds, "--until-failure"]);
  const lines = output.trimEnd().split("\n");
  const last = lines.at(-1) ?? "";
  if (!last.startsWith('{"ran":')) {
    if (deps.interrupt.aborted) return { ran: 0, failure: null };
    const text = lines.find(line => /Error/.test(line)) ?? last;
    const rule = timedOut ? "the simulator hangs" : "the simulator crashes";
    return { ran: 0, failure: { rule, text, replay: command(...seeds) } };
  }
  const { ran, failed }: SeedsOutcome = JSON.parse(last);
  if (failed?.violation == null) return { ran, failure: null };
  const { checker, text } = failed.violation;
  return { ran, failure: { rule: checker, text, replay: command("--seed", String(failed.seed)) } };
}
