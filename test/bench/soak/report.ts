import { formatTable } from "../../../cli/format/table.ts";
import { quantile } from "../cluster/samples.ts";
import type { Reading } from "./probe.ts";

export const PHASES = ["warm-up", "jobs", "releases"] as const;
export type Phase = (typeof PHASES)[number];

/** Both have a phase of their own, because a year has 288 times as many of the first. */
const PER_YEAR = { jobs: 365 * 24 * 60, releases: 365 * 5 } as const;
type Cause = keyof typeof PER_YEAR;
const CAUSES: readonly Cause[] = ["jobs", "releases"];
/** Smaller directories that have not changed get no row. */
const LISTED_BYTES = 1e6;

export interface Sample {
  readonly phase: Phase;
  /** Runs of the job and releases so far. */
  readonly counts: Readonly<Record<Cause, number>>;
  readonly hosts: Readonly<Record<string, Reading>>;
}

interface Trend {
  readonly from: number;
  readonly to: number;
  readonly perYear: number;
  /** A smaller growth in a year cannot be told from the scatter of the samples. */
  readonly noise: number;
}

/**
 * Compares the lowest values of the two halves of a phase. Work in progress and things that wait for
 * their clean-up only add to a value, so its floor shows what stays.
 */
export function trendOf(
  samples: readonly Sample[],
  cause: Cause,
  read: (sample: Sample) => number,
): Trend {
  const own = samples.filter(({ phase }) => phase === cause);
  const [first, second] = [own.slice(0, own.length >> 1), own.slice(own.length >> 1)];
  const count = (second[0]?.counts[cause] ?? 0) - (first[0]?.counts[cause] ?? 0);
  if (count <= 0) throw new Error(`the first half of the phase "${cause}" has had no ${cause}`);
  const [from, to] = [Math.min(...first.map(read)), Math.min(...second.map(read))];
  // Differences between neighbours, because the distance from the floor would include the growth.
  const values = own.map(read);
  const steps = values.slice(1).map((value, i) => Math.abs(value - (values[i] ?? value)));
  const inYear = (change: number): number => (change / count) * PER_YEAR[cause];
  return { from, to, perYear: inYear(to - from), noise: inYear(quantile(steps, 0.5)) };
}

export function report(samples: readonly Sample[]): string {
  const rows = Object.entries(samples.at(-1)?.hosts ?? {}).flatMap(([host, last]) =>
    (["memory", "handles", "disk"] as const).flatMap(kind =>
      Object.keys(last[kind]).flatMap(name => {
        const read = ({ hosts }: Sample): number => hosts[host]?.[kind][name] ?? 0;
        const trends = CAUSES.map(cause => trendOf(samples, cause, read));
        const isSmall = trends.every(({ from, to }) => from === to && to < LISTED_BYTES);
        if (kind === "disk" && isSmall) return [];
        const text = (value: number, digits: number): string =>
          kind === "handles" ? value.toFixed(0) : `${(value / 1e6).toFixed(digits)} MB`;
        const cells = trends.flatMap(({ from, to, perYear, noise }) => [
          `${text(from, 2)} to ${text(to, 2)}`,
          `${text(perYear, 0)} ± ${text(noise, 0)}`,
        ]);
        return [[host, name, ...cells]];
      }),
    ),
  );
  const header = ["WITH JOBS", "A YEAR, 1 A MINUTE", "WITH RELEASES", "A YEAR, 5 A DAY"];
  return formatTable(["HOST", "WHAT", ...header], rows);
}
