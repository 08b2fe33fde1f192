import { MS_PER_S } from "../../src/base/units.ts";
import { median } from "./cluster/samples.ts";

/** One release, as the pages show it. */
export interface Round {
  readonly failedRequests: number;
  readonly slowestRequestMs: number;
  readonly newPageMs: number;
  readonly commandMs: number;
  /** Null for docker compose, which builds on the server. */
  readonly sendMs: number | null;
}

export interface RoundsBySide {
  readonly linux: readonly Round[];
  readonly exporting: readonly Round[];
  readonly peer: readonly Round[];
}

interface Row {
  readonly name: string;
  readonly isHeadline: boolean;
  cell(rounds: readonly Round[]): string;
}

const COLUMNS = [
  ["linux", "swarmd from Linux"],
  ["exporting", "swarmd with an export"],
  ["peer", "docker compose"],
] as const;

function seconds(ms: number): string {
  return (ms / MS_PER_S).toFixed(1);
}

function medianOf(key: keyof Round): Row["cell"] {
  return rounds => {
    const values = rounds.flatMap(round => round[key] ?? []);
    return values.length === 0 ? "" : `${seconds(median(values))} s`;
  };
}

function range(values: readonly number[], text: (value: number) => string): string {
  const [least, most] = [text(Math.min(...values)), text(Math.max(...values))];
  return least === most ? least : `${least} to ${most}`;
}

function failedRequests(rounds: readonly Round[]): string {
  const counts = rounds.map(round => round.failedRequests);
  return range(counts, String);
}

function newPageRange(rounds: readonly Round[]): string {
  const times = rounds.map(round => round.newPageMs);
  return `${range(times, seconds)} s`;
}

const ROWS: readonly Row[] = [
  { name: "failed requests in a release", isHeadline: true, cell: failedRequests },
  { name: "slowest request", isHeadline: true, cell: medianOf("slowestRequestMs") },
  { name: "sending the image", isHeadline: false, cell: medianOf("sendMs") },
  { name: "until the new page", isHeadline: true, cell: medianOf("newPageMs") },
  { name: "its range", isHeadline: false, cell: newPageRange },
  { name: "until the command ends", isHeadline: true, cell: medianOf("commandMs") },
];

/** The tables of the README and of the benchmarks, by the names of their blocks. */
export function djangoTables(sides: RoundsBySide): ReadonlyMap<string, string> {
  const empty = COLUMNS.find(([side]) => sides[side].length === 0);
  if (empty !== undefined) throw new Error(`no round of ${empty[1]} counts`);
  const line = (cells: readonly string[]): string =>
    `|${cells.map(cell => (cell === "" ? " " : ` ${cell} `)).join("|")}|`;
  const table = (rows: readonly Row[]): string =>
    [
      line(["", ...COLUMNS.map(([, title]) => title)]),
      `|${"---|".repeat(COLUMNS.length + 1)}`,
      ...rows.map(row => line([row.name, ...COLUMNS.map(([side]) => row.cell(sides[side]))])),
    ].join("\n");
  return new Map([
    ["headlines", table(ROWS.filter(row => row.isHeadline))],
    ["table", table(ROWS)],
  ]);
}
