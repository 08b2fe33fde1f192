import { setMaxListeners } from "node:events";
import { type Meeting, meetingsOf, meetingsTable } from "../../chaos/project/core/meetings.ts";
import {
  FORK_ACTIONS,
  type Round,
  roundsOf,
  roundText,
  UNDO_ACTIONS,
  withActions,
} from "../../chaos/project/core/plan.ts";
import { collectableAny } from "../abort-any.ts";
import { parseSimArgs, type SimArguments } from "../args.ts";
import type { SeedsOutcome } from "../seeds.ts";
import { simulateLife } from "./life.ts";
import { shrink } from "./shrink.ts";

/** Runs the seeds of `--project`. It only works in a bundle with the stand-ins. */

/** They have at most 12 steps, so no action comes twice, and no two hosts are lost at once. */
const ROUNDS = 6;
const PROGRESS_EVERY = 20;

function print(...lines: readonly string[]): void {
  process.stdout.write(`${lines.join("\n")}\n`);
}

function cpuText(): string {
  const { user, system } = process.cpuUsage();
  return `${((user + system) / 1e6).toFixed(1)} s of CPU`;
}

function planOf(seed: number): readonly Round[] {
  const withUndo = withActions(seed, roundsOf(seed), UNDO_ACTIONS, number => number === ROUNDS - 1);
  const rounds = withActions(seed, withUndo, FORK_ACTIONS, number => number === ROUNDS);
  return Array.from({ length: ROUNDS }, () => rounds.next().value);
}

/** Prints the run of the seed. If it has broken a rule, the shortest run that still does. */
async function explain(seed: number, rule: string | undefined, isTraced: boolean): Promise<void> {
  const breaks = async (rounds: readonly Round[]) =>
    (await simulateLife(seed, rounds)).violation?.rule === rule;
  const rounds = rule === undefined ? planOf(seed) : await shrink(planOf(seed), breaks);
  const { trace, violation, hash } = await simulateLife(seed, rounds, isTraced);
  print(trace.join("\n"), `hash of all events: ${hash}`);
  if (violation !== null)
    print(
      "shrunk to:",
      ...rounds.map(roundText),
      `at ${violation.atMs / 1_000} s: ${violation.text}`,
    );
}

async function runSeeds({
  seed: first,
  seeds,
  trace,
  untilFailure,
}: SimArguments): Promise<number> {
  const meetings: Meeting[] = [];
  const failures: SeedsOutcome["failed"][] = [];
  let [ran, minutes] = [0, 0];
  while (ran < seeds && !(untilFailure && failures.length > 0)) {
    const seed = first + ran++;
    const { violation, rounds, hash, simulatedMs } = await simulateLife(seed, planOf(seed));
    meetings.push(...meetingsOf(rounds));
    minutes += simulatedMs / 60_000;
    if (seeds === 1 && !untilFailure) await explain(seed, violation?.rule, trace);
    if (ran % PROGRESS_EVERY === 0) print(`${ran} seeds after ${cpuText()}`);
    if (violation === null) continue;
    failures.push({ seed, violation: { checker: violation.rule, text: violation.text } });
    print(
      `seed ${seed} breaks ${violation.rule}: ${violation.text}`,
      `hash of all events: ${hash}`,
      `replay and shrink: npm run sim -- --project --seed ${seed}`,
    );
  }
  if (seeds > 1) print(meetingsTable(meetings));
  print(
    `${minutes.toFixed(0)} simulated minutes in ${cpuText()}`,
    `${ran - failures.length} passed, ${failures.length} failed`,
  );
  if (untilFailure)
    print(JSON.stringify({ ran, failed: failures[0] ?? null } satisfies SeedsOutcome));
  return failures.length;
}

setMaxListeners(0);
collectableAny();
Error.stackTraceLimit = 0;
// Commands print local times.
process.env["TZ"] = "UTC";

const command = parseSimArgs(process.argv.slice(2));
if (command.kind !== "seeds") throw new Error("main.ts runs the other commands");
process.exitCode = (await runSeeds(command)) === 0 ? 0 : 1;
