import { Cron } from "croner";
import { errorMessage } from "../base/errors.ts";
import { MS_PER_MINUTE, MS_PER_S } from "../base/units.ts";
import { refusal } from "../model/api/validate-errors.ts";
import type { DueTimes, ReadDueTimes } from "../model/service/schedule.ts";
import { parseDurationMs } from "../model/text/durations.ts";

/** Five fields, six with seconds first, or a name such as @daily. */
const FIELDS = /^(?:@[a-z]+|\S+(?:\s+\S+){4,5})$/i;
const MIN_PERIOD_MS = 1_000;
/** The limit of entries in each cache below. A full cache is emptied. */
const MAX_KNOWN = 1_000;

/**
 * The due times of a cron expression. Clock changes are handled as in Debian's cron: a skipped time
 * is due right after the gap, a repeated one is due once, and wildcards in hours or minutes follow
 * the new time at once.
 */
export function readDueTimes(text: string, timezone: string): DueTimes {
  const expression = text.trim();
  checkTimezone(timezone);
  const [, period] = /^@every\s+(\S+)$/.exec(expression) ?? [];
  if (period !== undefined) return everyPeriod(expression, period);
  if (!FIELDS.test(expression)) throw invalid(expression, "it needs 5 fields, such as 0 3 * * *");
  const cron = parse(expression, timezone);
  if (cron.nextRun(new Date(0)) === null) throw invalid(expression, "it is never due");
  // The library is slow, and thousands of volumes may ask for the same schedule. All times within one minute
  // (or one second, with six fields) have the same answer, so it is cached by that step.
  const stepMs = expression.split(/\s+/).length === 6 ? MS_PER_S : MS_PER_MINUTE;
  const known = new Map<number, number | null>();
  return {
    next: ms => {
      const step = Math.floor(ms / stepMs);
      if (known.size >= MAX_KNOWN) known.clear();
      return known.getOrInsertComputed(step, () => cron.nextRun(new Date(ms))?.getTime() ?? null);
    },
    // The library returns only times before the given one. Add 1 ms to include `ms` itself.
    latest: ms => cron.previousRuns(1, new Date(ms + 1))[0]?.getTime() ?? null,
  };
}

/**
 * Returns a `readDueTimes` that caches parsed expressions. Parsing takes longer than computing the times,
 * and the planner needs them after each change of a service.
 */
export function newDueTimesReader(): ReadDueTimes {
  const known = new Map<string, DueTimes>();
  return (text, timezone) => {
    const key = JSON.stringify([text, timezone]);
    const times = known.get(key) ?? readDueTimes(text, timezone);
    if (known.size >= MAX_KNOWN) known.clear();
    known.set(key, times);
    return times;
  };
}

function parse(expression: string, timezone: string): Cron {
  try {
    return new Cron(expression, {
      timezone,
      paused: true,
      mode: "5-or-6-parts",
      fixedTimeRule: "no-wildcard",
      // `5/15` means `5-59/15`, as in Kubernetes and swarm-cronjob.
      sloppyRanges: true,
    });
  } catch (error) {
    throw invalid(expression, errorMessage(error).replace(/^CronPattern: /, ""));
  }
}

/** `@every 5m` and the like. Periods are counted from 1970, so that every manager gets the same times. */
function everyPeriod(expression: string, period: string): DueTimes {
  const ms = parseDurationMs(period) ?? 0;
  if (ms < MIN_PERIOD_MS) throw invalid(expression, "it needs a duration of a second or more");
  const latest = (atMs: number): number => Math.floor(atMs / ms) * ms;
  return { next: atMs => latest(atMs) + ms, latest };
}

function checkTimezone(timezone: string): void {
  try {
    // The constructor throws for an unknown time zone.
    new Intl.DateTimeFormat("en", { timeZone: timezone });
  } catch {
    throw refusal(`unknown time zone '${timezone}': use a name such as Europe/Berlin`);
  }
}

function invalid(expression: string, why: string): Error {
  return refusal(`invalid cron expression '${expression}': ${why}`);
}
