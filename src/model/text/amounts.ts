import { GIB, KIB, MIB, TIB } from "../../base/units.ts";

/** Formats a size for users, such as `1.5 GiB` or `20 MiB`. */
export function bytes(value: number): string {
  if (value >= TIB) return `${rounded(value / TIB)} TiB`;
  if (value >= GIB) return `${rounded(value / GIB)} GiB`;
  return value >= MIB || value === 0
    ? `${Math.round(value / MIB)} MiB`
    : `${Math.ceil(value / KIB)} KiB`;
}

/** At most one digit after the point. */
export function rounded(value: number): string {
  return grouped(Math.round(value * 10) / 10);
}

export function plural(count: number, noun: string): string {
  return `${grouped(count)} ${noun}${count === 1 ? "" : "s"}`;
}

/**
 * Puts commas between thousands. `toLocaleString` is avoided, because its first call loads 9 MB of ICU
 * data.
 */
function grouped(value: number): string {
  return String(value).replace(/\d+/, whole => whole.replace(/\B(?=(\d{3})+$)/g, ","));
}
