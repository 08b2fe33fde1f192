import { MIB, MS_PER_MINUTE, MS_PER_S } from "../../base/units.ts";
import * as json from "../api/decoders.ts";
import { bytes } from "../text/amounts.ts";

/**
 * The metrics ("figures") that each node records every minute about its sites, its services and the host
 * itself. These three are the *subjects* of the figures (docs/design/history.md).
 */

/** How several values are combined into one. `traffic` is the mean, weighted by the number of requests. */
export type Join = "sum" | "mean" | "traffic" | "max" | "min";

export interface Figure {
  readonly name: string;
  readonly title: string;
  readonly unit: "" | "ms" | "%" | "MiB";
  /** How values are combined over several minutes, and over several hosts. */
  readonly overTime: Join;
  readonly overHosts: Join;
}

/** The two joins are over time and over hosts. With only one, it applies to both. */
function figure(
  name: string,
  title: string,
  unit: Figure["unit"],
  overTime: Join,
  overHosts = overTime,
): Figure {
  return { name, title, unit, overTime, overHosts };
}

/** The figures of each kind of subject. Files store the values in this order, so add new ones at the end. */
export const FIGURES = {
  site: [
    figure("requests", "Requests", "", "sum"),
    figure("errors", "Errors", "", "sum"),
    figure("median", "Median", "ms", "traffic"),
    figure("p95", "95 %", "ms", "max"),
    figure("clientErrors", "4xx", "", "sum"),
  ],
  service: [
    figure("cpu", "CPU", "%", "mean", "sum"),
    figure("memory", "Memory", "MiB", "max", "sum"),
  ],
  host: [
    figure("cpu", "CPU", "%", "mean"),
    figure("stolen", "Stolen", "%", "mean"),
    figure("diskWait", "Waiting for the disk", "%", "mean"),
    figure("memory", "Memory", "MiB", "max"),
    figure("diskFree", "Free space", "MiB", "min"),
  ],
  /**
   * The reverse proxy has no figures. Its row only shows that the host was counting in that minute, so that
   * a site without a row had no requests, rather than an unknown number.
   */
  proxy: [],
} as const satisfies Readonly<Record<string, readonly Figure[]>>;

export type SubjectKind = keyof typeof FIGURES;

export interface Subject extends json.ObjectOf<typeof SUBJECT> {}
const SUBJECT = {
  kind: json.required(json.oneOf(Object.keys(FIGURES) as SubjectKind[])),
  name: json.text(),
  /** The name of the service at that time. Empty for a host. */
  owner: json.text(),
};
export const decodeSubject = json.object(SUBJECT);

/** The values of one subject, in the order of `FIGURES`. Null: not measured. */
export type Values = readonly (number | null)[];

export interface Measured extends Subject {
  readonly values: Values;
  /** Of a site: the most common paths of its slowest requests. Only an incident stores them. */
  readonly slowPaths?: string;
}

export interface Period {
  readonly sinceMs: number;
  readonly untilMs: number;
}

export interface FiguresQuestion extends Period {
  /** The answer combines the minutes into *steps* of this length. `sinceMs` is a multiple of it. */
  readonly stepMs: number;
  /** The kind of subject. Empty: all kinds. */
  readonly subjects: string;
  /** Only subjects with this name or owner. Empty: all. */
  readonly of: string;
}

/** The most subjects that one host records per minute. The busiest sites come first. */
export const SUBJECTS_MAX = 1_000;
export const STEPS_MAX = 360;
const STEP_MINUTES = [1, 2, 5, 10, 15, 30];
const VALUES_MAX = 16;

/** Chooses the shortest step that gives a chart few enough points, and aligns the period's start with it. */
export function stepsOf({ sinceMs, untilMs }: Period): Period & { readonly stepMs: number } {
  const minutes =
    STEP_MINUTES.find(step => untilMs - sinceMs <= step * MS_PER_MINUTE * STEPS_MAX) ?? 60;
  const stepMs = minutes * MS_PER_MINUTE;
  return { sinceMs: sinceMs - (sinceMs % stepMs), untilMs, stepMs };
}

function decodeValues(row: unknown): Values | null {
  if (!Array.isArray(row)) return null;
  return row.slice(0, VALUES_MAX).map(cell => (Number.isFinite(cell) ? Number(cell) : null));
}

/** A row for each step. Its first value is the step's start divided by `stepMs`, and the figures follow. */
export interface SubjectRows extends json.Decoded<typeof decodeRows> {}
const decodeRows = json.object({
  ...SUBJECT,
  rows: json.list(STEPS_MAX + 1, decodeValues),
});

export interface FiguresPage extends json.Decoded<typeof decodeFigures> {}
export const decodeFigures = json.object({
  subjects: json.required(json.list(10 * SUBJECTS_MAX, decodeRows)),
  /** Where the next page begins; 0 after the last one. */
  nextMs: json.time,
});

export function subjectKey({ kind, name, owner }: Subject): string {
  return `${kind} ${owner} ${name}`;
}

export function figureText(value: number, unit: Figure["unit"]): string {
  if (unit === "MiB") return bytes(value * MIB);
  if (unit === "ms" && value >= MS_PER_S) return `${(value / MS_PER_S).toFixed(1)} s`;
  return `${Number(value.toFixed(value < 10 ? 1 : 0))} ${unit}`.trim();
}
