/** The command line of `npm run chaos`. */

export interface ChaosOptions {
  readonly minutes: number;
  readonly seed: number;
  /** Keeps the lab running, and the records of the run also after a success. */
  readonly keep: boolean;
  /** Whether to watch connections through the edge, instead of the history of requests to managers. */
  readonly edge: boolean;
  /** Whether to play the life of a compose project instead. */
  readonly project: boolean;
  /** Whether the project's database has a standby. */
  readonly standby: boolean;
  /** Whether its faults are hosts that fail half-way. */
  readonly sick: boolean;
  /** The only rounds of that life to play. Empty: all, until the time is up. */
  readonly rounds: readonly number[];
}

const DEFAULT_MINUTES = 3;
export const DEFAULT_SEED = 1;
const MAX_MINUTES = 24 * 60;
const MAX_SEED = 0xffff_ffff;

export const USAGE = `usage: npm run chaos -- [--minutes N] [--seed S] [--keep] [--edge | --project [--standby] [--sick] [--rounds A,B]]
  --minutes N   how long faults go on (default ${DEFAULT_MINUTES}; fractions are fine)
  --seed S      0..${MAX_SEED} (default ${DEFAULT_SEED}); the same seed chooses the same faults and requests
  --keep        leave the lab up and the records in .chaos/S, whatever comes out
  --edge        watch long connections to host names, while hosts and tasks fail in a fixed order
  --project     two users deploy, move and restore a compose project, while visitors write to it
  --standby     its database has a standby, and loses its host more often
  --sick        hosts fail half-way instead, while the users deploy
  --rounds A,B  play only these rounds of the seed, however long they take`;

/** Throws an Error that names the wrong argument. */
export function parseChaosArgs(args: readonly string[]): ChaosOptions {
  let options: ChaosOptions = {
    minutes: DEFAULT_MINUTES,
    seed: DEFAULT_SEED,
    keep: false,
    edge: false,
    project: false,
    standby: false,
    sick: false,
    rounds: [],
  };
  const rest = [...args];
  for (let flag = rest.shift(); flag !== undefined; flag = rest.shift()) {
    if (flag === "--keep") options = { ...options, keep: true };
    else if (flag === "--edge") options = { ...options, edge: true };
    else if (flag === "--project") options = { ...options, project: true };
    else if (flag === "--standby") options = { ...options, standby: true };
    else if (flag === "--sick") options = { ...options, sick: true };
    else if (flag === "--rounds") options = { ...options, rounds: roundsOf(rest.shift()) };
    else if (flag === "--minutes") options = { ...options, minutes: minutesOf(rest.shift()) };
    else if (flag === "--seed") options = { ...options, seed: seedOf(rest.shift()) };
    else throw new Error(`unknown argument "${flag}"`);
  }
  if (options.standby && !options.project) throw new Error("--standby needs --project");
  if (options.sick && !options.project) throw new Error("--sick needs --project");
  return options;
}

function roundsOf(text = ""): readonly number[] {
  if (/^\d{1,4}(,\d{1,4})*$/.test(text)) return text.split(",").map(Number);
  throw new Error(`--rounds takes numbers such as 3,7, not "${text}"`);
}

function minutesOf(text: string | undefined): number {
  const minutes = Number(text ?? "");
  if (text !== undefined && text !== "" && minutes > 0 && minutes <= MAX_MINUTES) return minutes;
  throw new Error(`--minutes takes a number up to ${MAX_MINUTES}, not "${text ?? ""}"`);
}

function seedOf(text: string | undefined): number {
  const seed = Number(text ?? "");
  if (/^\d+$/.test(text ?? "") && seed <= MAX_SEED) return seed;
  throw new Error(`--seed takes an integer up to ${MAX_SEED}, not "${text ?? ""}"`);
}
