import { parseArgs } from "node:util";

/** The command line of `npm run sim`. */

const DEFAULT_TICKS = 3_000;
const DEFAULT_MUTANT_SEEDS = 300;

export const USAGE = `usage: npm run sim -- [--seed N] [--seeds K] [--ticks M] [--trace]
       npm run sim -- --project [--seed N] [--seeds K] [--trace] [--mutants [--only A,B]]
       npm run sim -- --standby [--seed N] [--seeds K] [--trace] [--mutants [--only A,B]]
       npm run sim -- --mutants [--only A,B] [--suites sim,golden,unit] [--seed N] [--seeds K] [--ticks M]
       npm run sim -- --search --minutes N

Clusters of production code on a simulated clock, network and disk (docs/design/simulator.md).

  --project        a compose project's life: releases, volumes, backups and notifications
  --standby        a service with a standby: its rounds, its gate and its failovers
  --search         new seeds of all three modes, on all cores, for --minutes
  --seed N         the first seed (1); a seed is one run, to the last message
  --seeds K        how many seeds (1); of each seeded bug with --mutants (${DEFAULT_MUTANT_SEEDS})
  --ticks M        length of a run, in tenths of a second of simulated time (${DEFAULT_TICKS})
  --trace          every message of the one seed
  --until-failure  stop at the first seed that fails; the last line is JSON
  --mutants        seed known bugs and tell which suite finds them
  --only LIST      of the bugs, those named (all)
  --suites LIST    of the suites, those named (all)`;

export interface SimArguments {
  readonly project: boolean;
  readonly standby: boolean;
  readonly seed: number;
  readonly seeds: number;
  readonly ticks: number;
  readonly trace: boolean;
  /** Stops at the first seed that fails, without an explanation. */
  readonly untilFailure: boolean;
}

export interface MutantArguments {
  readonly project: boolean;
  readonly standby: boolean;
  readonly only: readonly string[];
  readonly suites: readonly string[];
  readonly seed: number;
  readonly seeds: number;
  readonly ticks: number;
}

export type SimCommand =
  | { readonly kind: "help" }
  | { readonly kind: "search"; readonly minutes: number }
  | ({ readonly kind: "seeds" } & SimArguments)
  | ({ readonly kind: "mutants" } & MutantArguments);

/** Throws an Error that names the wrong argument. */
export function parseSimArgs(args: readonly string[]): SimCommand {
  const { values, tokens } = parseArgs({
    args: [...args],
    tokens: true,
    options: {
      project: { type: "boolean", default: false },
      standby: { type: "boolean", default: false },
      seed: { type: "string", default: "1" },
      seeds: { type: "string" },
      ticks: { type: "string", default: String(DEFAULT_TICKS) },
      trace: { type: "boolean", default: false },
      "until-failure": { type: "boolean", default: false },
      mutants: { type: "boolean", default: false },
      search: { type: "boolean", default: false },
      minutes: { type: "string" },
      only: { type: "string", default: "" },
      suites: { type: "string", default: "" },
      help: { type: "boolean", short: "h", default: false },
    },
  });
  if (values.help) return { kind: "help" };
  if (values.search) {
    if (
      tokens.some(token => token.kind === "option" && !["search", "minutes"].includes(token.name))
    )
      throw new Error("--search takes only --minutes");
    return { kind: "search", minutes: wholeNumber("--minutes", values.minutes ?? "") };
  }
  if (values.minutes !== undefined) throw new Error("--minutes needs --search");
  const { project, standby } = values;
  if (project && standby) throw new Error("choose --project or --standby");
  const ticks = wholeNumber("--ticks", values.ticks);
  const seed = wholeNumber("--seed", values.seed);
  if (values.mutants) {
    const seeds = wholeNumber("--seeds", values.seeds ?? String(DEFAULT_MUTANT_SEEDS));
    return {
      kind: "mutants",
      project,
      standby,
      only: list(values.only),
      suites: list(values.suites),
      seed,
      seeds,
      ticks,
    };
  }
  return {
    kind: "seeds",
    project,
    standby,
    seed,
    seeds: wholeNumber("--seeds", values.seeds ?? "1"),
    ticks,
    trace: values.trace,
    untilFailure: values["until-failure"],
  };
}

function list(text: string): readonly string[] {
  return text.split(",").filter(name => name !== "");
}

function wholeNumber(flag: string, text: string): number {
  const value = Number(text);
  if (/^\d+$/.test(text) && Number.isSafeInteger(value) && value > 0) return value;
  throw new Error(`${flag} takes a whole number above 0, not "${text}"`);
}
