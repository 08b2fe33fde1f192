import { quantile, type Samples } from "./samples.ts";

export type Figures = Readonly<Record<string, Samples>>;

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

/** The median, and the range. */
export function summary(seconds: readonly number[]): string {
  const [least, median, most] = [0, 0.5, 1].map(part => quantile(seconds, part).toFixed(2));
  return `${median} s (${least} to ${most})`;
}
