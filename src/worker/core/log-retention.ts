import { MB, MS_PER_DAY, MS_PER_HOUR } from "../../base/units.ts";
import { KEPT_LOGS_MAX, type KeptLog } from "../../model/node/kept-logs.ts";

/** How long, and within which limits, a node keeps the logs of containers that were removed. */

export const LOG_BYTES_MAX = MB;
export const KEEP_MS = 7 * MS_PER_DAY;
const TOTAL_BYTES_MAX = 256 * MB;
/** The share of the disk that all logs together may take. */
const DISK_SHARE = 0.02;
/** How many logs a replica keeps. Logs with `isFirstFailure` do not count. */
const LOGS_PER_REPLICA = 10;
/** Failures of a service that are less than this apart belong to the same crash loop. */
const CRASH_LOOP_GAP_MS = MS_PER_HOUR;

export interface StoredLog extends KeptLog {
  readonly keptAtMs: number;
  readonly hasFailed: boolean;
  /** The log is the first of a crash loop, and so probably shows the cause. */
  readonly isFirstFailure: boolean;
}

export function totalLimit(diskBytes: number | undefined): number {
  return Math.min(TOTAL_BYTES_MAX, (diskBytes ?? Number.POSITIVE_INFINITY) * DISK_SHARE);
}

/** Whether no other task of the service has failed shortly before this log ends. */
export function beginsCrashLoop(
  logs: readonly StoredLog[],
  { service, untilMs }: KeptLog,
): boolean {
  return !logs.some(other => {
    const gapMs = untilMs - other.untilMs;
    return other.hasFailed && other.service === service && gapMs >= 0 && gapMs < CRASH_LOOP_GAP_MS;
  });
}

/**
 * Selects the logs to remove: expired logs, then the oldest of each replica that has too many, then the
 * oldest of the service that uses the most space until the rest fits `limitBytes`. First failures go
 * last.
 */
export function surplusOf(
  logs: readonly StoredLog[],
  nowMs: number,
  limitBytes: number,
): readonly StoredLog[] {
  const current = logs
    .filter(({ keptAtMs }) => nowMs - keptAtMs < KEEP_MS)
    .sort((a, b) => Number(a.isFirstFailure) - Number(b.isFirstFailure) || a.untilMs - b.untilMs);
  const ordinary = current.filter(({ isFirstFailure }) => !isFirstFailure);
  const replicas = Map.groupBy(ordinary, ({ service, slot }) => `${service}.${slot}`);
  const kept = new Set(current);
  for (const ofReplica of replicas.values())
    for (const log of ofReplica.slice(0, -LOGS_PER_REPLICA)) kept.delete(log);

  // Each log has a minimum weight, so that the limit of bytes also limits the number of logs.
  const weightOf = (group: readonly StoredLog[]): number =>
    group.reduce((sum, { bytes }) => sum + Math.max(bytes, limitBytes / KEPT_LOGS_MAX), 0);
  while (weightOf([...kept]) > limitBytes) {
    const services = [...Map.groupBy([...kept], ({ service }) => service).values()];
    const [oldest] = services.reduce((a, b) => (weightOf(a) >= weightOf(b) ? a : b));
    if (oldest !== undefined) kept.delete(oldest);
  }
  return logs.filter(log => !kept.has(log));
}
