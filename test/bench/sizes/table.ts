import { median } from "../cluster/samples.ts";
import type { Sample } from "./measure.ts";
import type { Row, Subject } from "./subject.ts";

const [LIMIT_FACTOR, LIMIT_EXTRA_S] = [1.5, 1];
const TITLES = [
  ...["subject", "work", "sizes", "seconds", "growth", "plain tool", "its seconds"],
  ...["client's MB", "daemon's MB", "limit", "of the limit", "met", "commit"],
];

/** A row of a subject at one size, in one round. Without a sample, it has failed. */
export interface Result {
  readonly subject: Subject;
  readonly row: Row;
  readonly size: number;
  readonly sample: Sample | null;
}

function limitOf({ subject, row, size }: Result, plainS = 0): number {
  const goalS = size === subject.sizes[1] ? row.goalS?.(plainS) : undefined;
  return goalS ?? LIMIT_FACTOR * plainS + LIMIT_EXTRA_S;
}

function shown(value: number | undefined, digits: number): string {
  return value === undefined || Number.isNaN(value) ? "–" : value.toFixed(digits);
}

/** The line that is printed as soon as a row is measured. */
export function progressLine(result: Result, sample: Sample): string {
  const { seconds, plainS, cpuS, daemonCpuS, memoryMb, daemonMb } = sample;
  const limitS = limitOf(result, plainS);
  return [
    `${shown(seconds, 2)} s, plain ${shown(plainS, 2)} s`,
    `${seconds > limitS ? "ABOVE" : "within"} ${shown(limitS, 2)} s`,
    `client ${shown(cpuS, 2)} s of CPU and ${shown(memoryMb, 0)} MB`,
    `daemons ${shown(daemonCpuS, 2)} s and +${shown(daemonMb, 0)} MB`,
  ].join("; ");
}

/** The table's line for all results of one row: the medians of each size. */
function lineOf(results: readonly [Result, ...Result[]], commit: string): string {
  const [{ subject, row }] = results;
  const bySize = [...Map.groupBy(results, ({ size }) => size)];
  const medians = (pick: (result: Result) => number | undefined): number[] =>
    bySize.map(([, own]) => {
      const values = own.flatMap(result => pick(result) ?? []);
      return values.length < own.length ? Number.NaN : median(values);
    });
  const cell = (values: readonly number[], digits: number): string =>
    values.every(Number.isNaN) ? "" : values.map(value => shown(value, digits)).join(" / ");
  const figure = (key: keyof Sample): number[] => medians(({ sample }) => sample?.[key]);
  const seconds = figure("seconds");
  const limits = medians(result =>
    result.sample ? limitOf(result, result.sample.plainS) : undefined,
  );
  const share = Math.max(...seconds.map((value, i) => value / (limits[i] ?? 0)));
  const [usualS = 0, largeS = Number.NaN] = seconds;
  const cells = [
    subject.name,
    row.work,
    `${bySize.map(([size]) => size.toLocaleString("en")).join(" / ")} ${subject.unit}`,
    cell(seconds, 2),
    cell([largeS / usualS], 1),
    row.beside ?? "none",
    cell(figure("plainS"), 2),
    cell(figure("memoryMb"), 0),
    cell(figure("daemonMb"), 0),
    cell(limits, 2),
    cell([share], 2),
    Number.isNaN(share) ? "**failed**" : share > 1 ? "**no**" : "yes",
    commit,
  ];
  return `| ${cells.join(" | ")} |`;
}

function cellOf(line: string, title: string): string {
  return line.split("|")[TITLES.indexOf(title) + 1]?.trim() ?? "";
}

/** The worst gap comes first. `earlier` is a text with a table, whose other subjects stay. */
export function sizesTable(results: readonly Result[], commit: string, earlier = ""): string {
  const head = [`| ${TITLES.join(" | ")} |`, `|${"---|".repeat(TITLES.length)}`];
  const measured = new Set(results.map(({ subject }) => subject.name));
  const kept = earlier
    .split("\n")
    .filter(line => line.startsWith("|"))
    .slice(head.length)
    .filter(line => !measured.has(cellOf(line, "subject")));
  const fresh = [
    ...Map.groupBy(results, ({ subject, row }) => `${subject.name} ${row.work}`).values(),
  ].flatMap(([first, ...others]) => (first ? lineOf([first, ...others], commit) : []));
  const gapOf = (line: string): number => Number(cellOf(line, "of the limit") || Number.MAX_VALUE);
  return [...head, ...[...fresh, ...kept].sort((a, b) => gapOf(b) - gapOf(a))].join("\n");
}
