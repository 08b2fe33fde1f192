import { MS_PER_S } from "../../../src/base/units.ts";
import { median } from "../cluster/samples.ts";
import { DOORS } from "./doors.ts";
import { outageOf, type Visit } from "./visitors.ts";

export const COLUMNS = ["chromium new", "firefox new", "curl new", "chromium open", "firefox open"];

/** The host has no power from `cutMs` to `untilMs`. */
export interface Cut {
  readonly cutMs: number;
  readonly untilMs: number;
  readonly visits: readonly Visit[];
}

interface Result {
  /** Infinite if the writes never stop failing. */
  readonly outageMs: number;
  readonly laterFailures: number;
  /** In the second half of the cut. */
  readonly failedPercent: number;
}

export function keyOf({ door, client, kind }: Visit): string {
  return `${door} ${client} ${kind}`;
}

/** Null if there was no such visit. */
function resultOf({ cutMs, untilMs, visits }: Cut, key: string): Result | null {
  const own = visits.filter(
    one => keyOf(one) === key && one.endMs > cutMs && one.startMs < untilMs,
  );
  if (own.length === 0) return null;
  const outage = outageOf(own, cutMs, untilMs);
  const late = own.filter(({ startMs }) => startMs > (cutMs + untilMs) / 2);
  return {
    outageMs: outage?.ms ?? Number.POSITIVE_INFINITY,
    laterFailures: outage?.laterFailures ?? 0,
    failedPercent: (100 * late.filter(({ isGood }) => !isGood).length) / late.length,
  };
}

function textOf(outageMs: number, failedPercent: number): string {
  if (Number.isFinite(outageMs)) return `${(outageMs / MS_PER_S).toFixed(0)} s`;
  return `${failedPercent.toFixed(0)}% still fail`;
}

function table(cellOf: (key: string) => string): string {
  const rows = Object.entries(DOORS).flatMap(([door, name]) => {
    const cells = COLUMNS.map(column => cellOf(`${door} ${column}`));
    return cells.some(cell => cell !== "") ? `| ${name} | ${cells.join(" | ")} |` : [];
  });
  const head = [`| front door | ${COLUMNS.join(" | ")} |`, `|${"---|".repeat(COLUMNS.length + 1)}`];
  return [...head, ...rows].join("\n");
}

export function cutTable(cut: Cut): string {
  return table(key => {
    const result = resultOf(cut, key);
    if (result === null) return "";
    const later = result.laterFailures === 0 ? "" : ` (${result.laterFailures} failed later)`;
    return `${textOf(result.outageMs, result.failedPercent)}${later}`;
  });
}

/** Each cell has the median and the worst. An outage without an end is worse than any other. */
export function summaryTable(cuts: readonly Cut[]): string {
  return table(key => {
    const results = cuts.flatMap(cut => resultOf(cut, key) ?? []);
    if (results.length === 0) return "";
    const outages = results.map(({ outageMs }) => outageMs);
    const percents = results.map(({ failedPercent }) => failedPercent);
    const worst = textOf(Math.max(...outages), Math.max(...percents));
    return `${textOf(median(outages), median(percents))} / ${worst}`;
  });
}

/** The median cut behind the quickest load balancer, whose outage is that of the failover itself. */
export function middleCut(cuts: readonly Cut[]): Cut | undefined {
  const outageIn = (cut: Cut): number => resultOf(cut, "quick chromium new")?.outageMs ?? 0;
  return cuts.toSorted((a, b) => outageIn(a) - outageIn(b))[Math.floor(cuts.length / 2)];
}
