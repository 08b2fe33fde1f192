import { MS_PER_MINUTE, MS_PER_S } from "../../src/base/units.ts";
import type { BackupView } from "../../src/model/answers/bucket-views.ts";
import { formatBytes } from "../../src/model/service/resources.ts";
import { parseDurationMs } from "../../src/model/text/durations.ts";
import { CliError, EXIT_USAGE } from "../errors.ts";
import { humanDuration } from "./human.ts";

/** The times of backups, on the user's clock. */

/** Such as `2026-03-01 14:00:07`, which `--at` takes. */
export function dateText(atMs: number): string {
  const offsetMs = new Date(atMs).getTimezoneOffset() * MS_PER_MINUTE;
  return new Date(atMs - offsetMs).toISOString().slice(0, 19).replace("T", " ");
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

const TIME = /^(?:(\d{4}-\d\d-\d\d)[ T]?)?(?:(\d\d?):(\d\d)(?::(\d\d))?(Z|[+-]\d\d:\d\d)?)?$/;

/**
 * Returns the last moment that `--at` includes. `14:00` is the whole minute, because the backup of 14:00
 * starts a moment later. Without a date it is the last such time. 0 stands for the newest backup,
 * which the user's clock must not decide.
 */
export function parseAt(text: string, nowMs: number): number {
  const ago = parseDurationMs(text);
  if (ago === 0) return 0;
  if (ago !== null && ago < nowMs) return nowMs - ago;
  const [, day, hour, minute = "59", second, zone = ""] = TIME.exec(text) ?? [];
  const clock = `${(hour ?? "23").padStart(2, "0")}:${minute}:${second ?? "59"}`;
  const at = new Date(`${day ?? dateText(nowMs).slice(0, 10)}T${clock}${zone}`);
  if ((day ?? hour) === undefined || !(at.getTime() > 0)) {
    const forms = "use 14:00, '2026-03-01 14:00', or a duration before now such as 2h";
    throw new CliError(`invalid time '${text}': ${forms}`, EXIT_USAGE);
  }
  if (day === undefined && at.getTime() - MS_PER_MINUTE > nowMs) at.setDate(at.getDate() - 1);
  return at.getTime() + MS_PER_S - 1;
}
