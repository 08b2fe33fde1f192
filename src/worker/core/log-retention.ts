import { groupBy } from "../../base/group-by.ts";
import { MB, MS_PER_DAY, MS_PER_HOUR } from "../../base/units.ts";
import { KEPT_LOGS_MAX, type KeptLog } from "../../model/node/kept-logs.ts";

export const LOG_BYTES_MAX = MB;
export const KEEP_MS = 7 * MS_PER_DAY;
const TOTAL_BYTES_MAX = 256 * MB;
/** On a small disk, the total is this share of it. */
const DISK_SHARE = 0.02;
/** Besides its first failures. */
const LOGS_PER_REPLICA = 10;
/** Failures with shorter pauses belong to the same crash loop. */
const LOOP_PAUSE_MS = MS_PER_HOUR;

export interface StoredLog extends KeptLog {
  readonly keptAtMs: number;
  readonly hasFailed: boolean;
  /** It begins a series of failures, and so probably tells their cause. */
  readonly isFirstFailure: boolean;
}

export function totalLimit(diskBytes: number | undefined): number {
  return Math.min(TOTAL_BYTES_MAX, (diskBytes ?? Number.POSITIVE_INFINITY) * DISK_SHARE);
}

export function beginsFailures(logs: readonly StoredLog[], { service, untilMs }: KeptLog): boolean {
  return !logs.some(other => {
    const pauseMs = untilMs - other.untilMs;
    return other.hasFailed && other.service === service && pauseMs >= 0 && pauseMs < LOOP_PAUSE_MS;
  });
}

/** The logs to remove. The service that takes the most room loses its oldest, and first failures last. */
export function surplusOf(
  logs: readonly StoredLog[],
  nowMs: number,
  limitBytes: number,
): readonly StoredLog[] {
  const current = logs
    .filter(({ keptAtMs }) => nowMs - keptAtMs < KEEP_MS)
    .sort((a, b) => Number(a.isFirstFailure) - Number(b.isFirstFailure) || a.untilMs - b.untilMs);
  const usual = current.filter(({ isFirstFailure }) => !isFirstFailure);
  const replicas = groupBy(usual, ({ service, slot }) => `${service}.${slot}`);
  const kept = new Set(current);
  for (const own of replicas.values())
    for (const log of own.slice(0, -LOGS_PER_REPLICA)) kept.delete(log);

  // A log counts as at least its share of the total, which also limits their number.
  const weightOf = (some: readonly StoredLog[]): number =>
    some.reduce((sum, { bytes }) => sum + Math.max(bytes, limitBytes / KEPT_LOGS_MAX), 0);
  while (weightOf([...kept]) > limitBytes) {
    const services = [...groupBy([...kept], ({ service }) => service).values()];
    const [oldest] = services.reduce((a, b) => (weightOf(a) >= weightOf(b) ? a : b));
    if (oldest !== undefined) kept.delete(oldest);
  }
  return logs.filter(log => !kept.has(log));
}
