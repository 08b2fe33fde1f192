import { randomInt } from "node:crypto";
import { availableParallelism } from "node:os";
import { assert, errorMessage } from "../../src/base/errors.ts";
import { parseSimArgs, type SimCommand, USAGE } from "./args.ts";
import { buildSimulator, type Simulator } from "./bundle.ts";
import { mutantsTable } from "./mutants/table.ts";
import { MODES, search } from "./search.ts";

const EXIT_USAGE = 2;
const EXIT_INTERRUPTED = 130;
const MAX_FIRST_SEED = 4_000_000_000;
/** A batch of a search takes less than a minute on an idle machine. */
const BATCH_TIMEOUT_MS = 15 * 60_000;

async function searchFor(minutes: number): Promise<number> {
  const stop = new AbortController();
  for (const name of ["SIGINT", "SIGTERM"]) process.on(name, () => stop.abort());
  const interrupt = stop.signal;
  const simulators = new Map<string, Simulator>();
  try {
    for (const { name } of MODES)
      simulators.set(name, await buildSimulator(new Map(), { [name]: true }));
    const failures = await search(
      { firstSeed: randomInt(1, MAX_FIRST_SEED), minutes, lanes: availableParallelism() },
      {
        run: ({ name }, args) => {
          const simulator = simulators.get(name);
          assert(simulator !== undefined, `no simulator for ${name}`);
          return simulator.run(args, { timeoutMs: BATCH_TIMEOUT_MS, interrupt });
        },
        nowMs: () => performance.now(),
        print: line => process.stdout.write(`${line}\n`),
        interrupt,
      },
    );
    if (failures > 0) return 1;
    return interrupt.aborted ? EXIT_INTERRUPTED : 0;
  } finally {
    for (const simulator of simulators.values()) await simulator.remove();
  }
}

/** `npm run sim`; see `USAGE`. */
async function main(args: readonly string[]): Promise<number> {
  let command: SimCommand;
  try {
    command = parseSimArgs(args);
  } catch (error) {
    process.stderr.write(`sim: ${errorMessage(error)}\n${USAGE}\n`);
    return EXIT_USAGE;
  }
  if (command.kind === "help") {
    process.stdout.write(`${USAGE}\n`);
    return 0;
  }
  if (command.kind === "search") return searchFor(command.minutes);
  if (command.kind === "mutants") return (await mutantsTable(command)) === 0 ? 0 : 1;
  const simulator = await buildSimulator(new Map(), command);
  try {
    return (await simulator.run(args, { live: true })).code;
  } finally {
    await simulator.remove();
  }
}

try {
  process.exitCode = await main(process.argv.slice(2));
} catch (error) {
  process.stderr.write(`sim: ${errorMessage(error)}\n`);
  process.exitCode = 1;
}
