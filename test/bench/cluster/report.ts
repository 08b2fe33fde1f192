import { median, quantile, type Samples } from "./samples.ts";

/** The target in ms or MB. Besides, the result should be better than the peer's. */
interface Aim {
  readonly p50?: number;
  readonly max?: number;
}

interface Row {
  readonly id: string;
  readonly aim?: Aim;
}

/** The lines of the report in order. A line without a measurement is left out. */
export const ROWS: readonly Row[] = [
  { id: "init, answered" },
  { id: "init, node ready" },
  { id: "manager join, answered" },
  { id: "manager join, node ready" },
  { id: "worker join, answered" },
  { id: "worker join, node ready" },
  { id: "20 replicas running" },
  { id: "20 to 50 replicas" },
  { id: "removal of 50" },
  { id: "update of 10 by 2" },
  { id: "leader SIGKILL to next write", aim: { p50: 500, max: 1_000 } },
  { id: "leader cut off to next write", aim: { max: 2_500 } },
  { id: "leader SIGTERM, longest gap", aim: { max: 300 } },
  { id: "worker power-off to replacement" },
  { id: "leader power-off to replacement" },
  { id: "power-off to a client's answer" },
  { id: "replacement to a client's answer", aim: { max: 2_000 } },
  ...["the leader", "a manager", "a worker"].flatMap((who, i) => [
    { id: `CPU of ${who} at rest`, aim: { p50: [1.5, 1, 0.5][i] ?? 0 } },
    { id: `CPU of ${who}'s Engine at rest` },
    { id: `wake-ups of ${who} at rest` },
    { id: `programs on ${who}'s host` },
  ]),
  ...["the leader", "a manager", "a worker"].flatMap((who, i) => {
    const aim = { max: [120, 120, 90][i] ?? 0 };
    return [
      { id: `RSS of ${who}, idle`, aim },
      { id: `RSS of ${who}, after load`, aim },
      { id: `PSS of ${who}, after load` },
    ];
  }),
];

export type Figures = Readonly<Record<string, Samples>>;

const COLUMN_GAP = "  ";
const MS_PER_S = 1_000;

/** More is better for rates, less for everything else. */
export function isRate({ unit }: Samples): boolean {
  return unit.endsWith("/s");
}

export function single(value: number, unit: Samples["unit"]): string {
  if (unit === "/s") return `${Math.round(value).toLocaleString("en")}/s`;
  if (["MB", "kB", "µs"].includes(unit)) return `${value.toFixed(0)} ${unit}`;
  if (unit !== "ms") return `${value.toFixed(1)} ${unit}`;
  return value < MS_PER_S ? `${value.toFixed(0)} ms` : `${(value / MS_PER_S).toFixed(2)} s`;
}

/** The median and the worst figure, which represents the p99 of so few samples. */
function cell(samples: Samples | undefined): string {
  if (samples === undefined) return "-";
  const { values, unit } = samples;
  const middle = single(median(values), unit);
  if (values.length === 1) return middle;
  const worst = isRate(samples) ? Math.min(...values) : Math.max(...values);
  return `${middle} / ${single(worst, unit)} (${values.length})`;
}

function aimText(aim: Aim, unit: Samples["unit"]): string {
  const parts = [
    aim.p50 === undefined ? "" : `p50 <= ${single(aim.p50, unit)}`,
    aim.max === undefined ? "" : `p99 <= ${single(aim.max, unit)}`,
  ];
  return parts.filter(part => part !== "").join(", ");
}

/** Whether the row meets its targets: its own, and to be no worse than the peer. */
function verdict(own: Samples, peer: Samples | undefined, aim: Aim): "met" | "MISSED" | "-" {
  const p50 = median(own.values);
  const checks: boolean[] = [];
  if (aim.p50 !== undefined) checks.push(p50 <= aim.p50);
  if (aim.max !== undefined) checks.push(quantile(own.values, 0.99) <= aim.max);
  if (peer !== undefined) checks.push(p50 < median(peer.values));
  if (checks.length === 0) return "-";
  return checks.every(Boolean) ? "met" : "MISSED";
}

/** Returns the cells of the table, titles first. */
export function tableOf(own: Figures, peer: Figures | null): string[][] {
  const titles = ["", "swarmd", "Docker swarm mode", "peer/swarmd", "aim", ""];
  const lines = ROWS.flatMap(({ id, aim = {} }) => {
    const mine = own[id];
    if (mine === undefined) return [];
    const theirs = peer?.[id];
    const ratio =
      theirs === undefined ? "-" : (median(theirs.values) / median(mine.values)).toFixed(1);
    const less = theirs === undefined ? "" : "below peer";
    const aims = [aimText(aim, mine.unit), less].filter(part => part !== "").join(", ");
    return [[id, cell(mine), cell(theirs), ratio, aims, verdict(mine, theirs, aim)]];
  });
  return [titles, ...lines];
}

export function alignedTable(rows: readonly (readonly string[])[]): string {
  const widths = (rows[0] ?? []).map((_, i) => Math.max(...rows.map(row => row[i]?.length ?? 0)));
  const line = (row: readonly string[]): string =>
    row
      .map((text, i) => text.padEnd(widths[i] ?? 0))
      .join(COLUMN_GAP)
      .trimEnd();
  return rows.map(line).join("\n");
}
