import { ifValid } from "../../base/errors.ts";
import { NS_PER_MS } from "../../base/units.ts";
import { parseDuration } from "./quantities.ts";

/** Reads a Go duration ("1h30m", "500ms") in milliseconds. Returns null for other texts and for signs. */
export function parseDurationMs(text: string): number | null {
  const ns = /^[\d.]/.test(text) ? ifValid(() => parseDuration(text)) : null;
  if (ns === null) return null;
  const ms = Math.round(ns / NS_PER_MS);
  return Number.isSafeInteger(ms) ? ms : null;
}

/** Such as `14:02:10 UTC`. */
export function timeOfDay(epochMs: number): string {
  const seconds = Math.floor(epochMs / 1_000);
  const parts = [Math.floor(seconds / 3_600) % 24, Math.floor(seconds / 60) % 60, seconds % 60];
  return `${parts.map(part => String(part).padStart(2, "0")).join(":")} UTC`;
}

/** "5 s", "12 min", "3 h 20 min", "4 d 2 h": the two largest units. */
export function duration(ms: number): string {
  const seconds = Math.max(0, Math.floor(ms / 1_000));
  const units = [
    ["d", Math.floor(seconds / 86_400)],
    ["h", Math.floor(seconds / 3_600) % 24],
    ["min", Math.floor(seconds / 60) % 60],
    ["s", seconds % 60],
  ] as const;
  const first = units.findIndex(([, count]) => count > 0);
  if (first < 0) return "0 s";
  return units
    .slice(first, first + 2)
    .filter(([, count]) => count > 0)
    .map(([unit, count]) => `${count} ${unit}`)
    .join(" ");
}
