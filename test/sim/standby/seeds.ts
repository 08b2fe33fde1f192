import { setMaxListeners } from "node:events";
import { collectableAny } from "../abort-any.ts";
import { parseSimArgs, type SimArguments } from "../args.ts";
import type { SeedsOutcome } from "../seeds.ts";
import { Life } from "./life.ts";

/** Runs the seeds of `--standby`. */

const PROGRESS_EVERY = 50;

function print(text: string): void {
  process.stdout.write(`${text}\n`);
}

async function runSeeds({
  seed: first,
  seeds,
  trace,
  untilFailure,
}: SimArguments): Promise<number> {
  const failures: SeedsOutcome["failed"][] = [];
  let [ran, minutes, failovers] = [0, 0, 0];
  while (ran < seeds && !(untilFailure && failures.length > 0)) {
    const seed = first + ran++;
    const life = new Life(seed, trace);
    await life.run();
    const {
      witness: { violation },
      world,
    } = life.cluster;
    minutes += world.nowMs / 60_000;
    failovers += life.ledger.lost.length;
    if (seeds === 1 && !untilFailure) print(life.cluster.trace.lines.join("\n"));
    if (ran % PROGRESS_EVERY === 0) print(`${ran} seeds`);
    if (violation === null) continue;
    failures.push({ seed, violation });
    print(`seed ${seed} breaks ${violation.checker}: ${violation.text}`);
    print(`replay: npm run sim -- --standby --seed ${seed}`);
  }
  print(`${minutes.toFixed(0)} simulated minutes, ${failovers} failovers`);
  print(`${ran - failures.length} passed, ${failures.length} failed`);
  if (untilFailure)
    print(JSON.stringify({ ran, failed: failures[0] ?? null } satisfies SeedsOutcome));
  return failures.length;
}

setMaxListeners(0);
collectableAny();
Error.stackTraceLimit = 0;

const command = parseSimArgs(process.argv.slice(2));
if (command.kind !== "seeds") throw new Error("main.ts runs the other commands");
process.exitCode = (await runSeeds(command)) === 0 ? 0 : 1;
