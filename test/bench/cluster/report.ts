import { MS_PER_S } from "../../../src/base/units.ts";
import { median, quantile, type Samples } from "./samples.ts";

export type Figures = Readonly<Record<string, Samples>>;

/** More is better for rates, less for everything else. */
export function isRate({ unit }: Samples): boolean {
  return unit.endsWith("/s");
}

const DECIMALS: Partial<Record<Samples["unit"], number>> = { "%": 2, "Gbit/s": 1 };

/** The median as a table shows it, and the rounded value for which that text stands. */
export function shownMedian({ values, unit }: Samples): {
  readonly text: string;
  readonly value: number;
} {
  const exact = median(values);
  if (unit === "ms" && exact >= MS_PER_S) {
    const seconds = (exact / MS_PER_S).toFixed(2);
    return { text: `${seconds} s`, value: Number(seconds) * MS_PER_S };
  }
  const digits = exact.toFixed(DECIMALS[unit] ?? 0);
  const value = Number(digits);
  return { text: unit === "/s" ? `${value.toLocaleString("en")}/s` : `${digits} ${unit}`, value };
}

/** The median, and the range. */
export function summary(seconds: readonly number[]): string {
  const [least, median, most] = [0, 0.5, 1].map(part => quantile(seconds, part).toFixed(2));
  return `${median} s (${least} to ${most})`;
}
