import { MS_PER_DAY, MS_PER_MINUTE, MS_PER_S, NS_PER_MS } from "../../src/base/units.ts";
import { parseDuration } from "../../src/model/text/quantities.ts";
import { CliError, EXIT_USAGE } from "../errors.ts";

/** Reads all times that users type: `--at`, `--since` and `--until`. */

/** `14:00` is a whole minute, and a date a whole day. A duration is an instant. */
export interface TypedTime {
  readonly firstMs: number;
  readonly lastMs: number;
}

const AGO = /^(?:(\d+)w)?(?:(\d+(?:\.\d+)?)d)?((?:(?:\d+(?:\.\d*)?|\.\d+)(?:[nuµμm]?s|m|h))*)$/;
const CLOCK = /(\d\d?):(\d\d)(?::(\d\d)(?:\.(\d+))?)?/.source;
const ZONE = /Z|UTC|GMT|[+-]\d\d(?::?\d\d)?/.source;
const TIME = new RegExp(`^(?:(\\d{4}-\\d\\d-\\d\\d)[ T]?)?(?:${CLOCK})? ?(${ZONE})?$`, "i");
const FORMS =
  "use 14:00, '2026-03-01 14:00', '14:00 UTC', or a duration before now such as 2h or 3d";

export function invalidTime(text: string, reason = FORMS): CliError {
  return new CliError(`invalid time '${text}': ${reason}`, EXIT_USAGE);
}

/** Without a zone, the time is on the user's clock. Without a date, it is the last such time. */
export function parseTime(text: string, nowMs: number): TypedTime {
  const [ago, weeks = 0, days = 0, rest] = AGO.exec(text) ?? [];
  if (ago) {
    const restMs = rest ? parseDuration(rest) / NS_PER_MS : 0;
    return instant(nowMs - (Number(weeks) * 7 + Number(days)) * MS_PER_DAY - restMs);
  }
  const [, date, hour, minute = "00", second, fraction, zone] = TIME.exec(text) ?? [];
  if ((date ?? hour) === undefined) throw invalidTime(text);
  const offsetMs = zone === undefined ? null : zoneOffsetMs(zone, text);
  const clock = `${(hour ?? "0").padStart(2, "0")}:${minute}:${second ?? "00"}`;
  const day = date ?? lastDayWith(clock, wallTime(nowMs, offsetMs));
  const at = (time: string): number =>
    offsetMs === null ? Date.parse(`${day}T${time}`) : Date.parse(`${day}T${time}Z`) - offsetMs;
  const firstMs = at(clock);
  // JavaScript takes 30 February for 2 March, and moves an hour that summer time skips.
  const typed = hour === undefined ? day : `${day}T${clock}`;
  if (Number.isNaN(firstMs) || !wallTime(firstMs, offsetMs).startsWith(typed))
    throw invalidTime(text, "there is no such date or time");
  if (fraction !== undefined) return instant(firstMs + Number(fraction.padEnd(3, "0").slice(0, 3)));
  if (hour === undefined) return { firstMs, lastMs: at("23:59:59.999") };
  return { firstMs, lastMs: firstMs + (second === undefined ? MS_PER_MINUTE : MS_PER_S) - 1 };
}

function instant(atMs: number): TypedTime {
  return { firstMs: atMs, lastMs: atMs };
}

function zoneOffsetMs(zone: string, text: string): number {
  const [, hours = "+00", minutes = "00"] = /^([+-]\d\d):?(\d\d)?$/.exec(zone) ?? [];
  const offsetMs = -Date.parse(`1970-01-01T00:00${hours}:${minutes}`);
  if (Number.isNaN(offsetMs)) throw invalidTime(text, "there is no such time zone");
  return offsetMs;
}

/**
 * What a clock shows, as `2026-03-01T14:00:07`. Without an offset, it is the user's clock. Only `Date`
 * knows that clock: Temporal takes `TZ=JST-9` or the path of a zone's file for UTC, and fails if
 * `TZ` is empty.
 */
export function wallTime(atMs: number, offsetMs: number | null = null): string {
  const ownMs = -new Date(atMs).getTimezoneOffset() * MS_PER_MINUTE;
  return new Date(atMs + (offsetMs ?? ownMs)).toISOString().slice(0, 19);
}

/** The cluster's clock, from which the user has the time, may be a minute ahead. */
function lastDayWith(clock: string, now: string): string {
  const nowMs = Date.parse(`${now}Z`);
  const isToCome = Date.parse(`${now.slice(0, 10)}T${clock}Z`) >= nowMs + MS_PER_MINUTE;
  return wallTime(isToCome ? nowMs - MS_PER_DAY : nowMs, 0).slice(0, 10);
}
