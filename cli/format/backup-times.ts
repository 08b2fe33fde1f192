import { MS_PER_MINUTE, MS_PER_S } from "../../src/base/units.ts";
import type { BackupView } from "../../src/model/answers/bucket-views.ts";
import { formatBytes } from "../../src/model/service/resources.ts";
import { parseDurationMs } from "../../src/model/text/durations.ts";
import { humanDuration } from "./human.ts";
import { invalidTime, parseTime, wallTime } from "./typed-time.ts";

/** The times of backups, on the user's clock. */

/** Such as `2026-03-01 14:00:07`, which `--at` takes. */
export function dateText(atMs: number): string {
  return wallTime(atMs).replace("T", " ");
}

/** `UTC`, or such as `+01:00`. */
export function zoneText(atMs: number): string {
  const offsetMs = -new Date(atMs).getTimezoneOffset() * MS_PER_MINUTE;
  if (offsetMs === 0) return "UTC";
  return `${offsetMs > 0 ? "+" : "-"}${wallTime(Math.abs(offsetMs), 0).slice(11, 16)}`;
}

export function agoText(atMs: number, nowMs: number): string {
  return `${humanDuration(Math.max(0, nowMs - atMs))} ago`;
}

export function whenText(atMs: number, nowMs: number): string {
  return `${dateText(atMs)} (${agoText(atMs, nowMs).toLowerCase()})`;
}

export const pauseText = (ms: number): string => `${(ms / MS_PER_S).toFixed(2)} s`;

export function backedUpText({ last }: Pick<BackupView, "last">): string {
  const pause = last?.pauseMs ? `, with a pause of ${pauseText(last.pauseMs)}` : "";
  return `backed up ${formatBytes(last?.bytes ?? 0)}${pause}`;
}

/**
 * Returns the last moment that `--at` includes. `14:00` is the whole minute, because the backup of 14:00
 * starts a moment later. 0 stands for the newest backup, which the user's clock must not decide.
 */
export function parseAt(text: string, nowMs: number): number {
  if (parseDurationMs(text) === 0) return 0;
  const { lastMs } = parseTime(text, nowMs);
  if (lastMs < 1) throw invalidTime(text, "it is before 1970");
  return Math.floor(lastMs);
}
