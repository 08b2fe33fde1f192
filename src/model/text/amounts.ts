import { GIB, KIB, MIB, TIB } from "../../base/units.ts";

export function bytes(value: number): string {
  if (value >= TIB) return `${rounded(value / TIB)} TiB`;
  if (value >= GIB) return `${rounded(value / GIB)} GiB`;
  return value >= MIB || value === 0
    ? `${Math.round(value / MIB)} MiB`
    : `${Math.ceil(value / KIB)} KiB`;
}

/** At most one digit after the point. */
export function rounded(value: number): string {
  return value.toLocaleString("en", { maximumFractionDigits: 1 });
}

export function plural(count: number, noun: string): string {
  return `${count.toLocaleString("en")} ${noun}${count === 1 ? "" : "s"}`;
}
