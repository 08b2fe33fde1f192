import { boundedText, countOf, fieldsOf, itemsOf, timeOf } from "../api/untrusted.ts";

/**
 * The history of a project's data: which code has run on it, and which writes restores have discarded.
 * Releases and backups record it, so that a restore knows which migrations must run again, and what it
 * will discard (docs/design/undo.md).
 */

/** The history up to one moment. */
export interface DataHistory {
  /** When the project got its first release. Release numbers may begin again after `compose down`. */
  readonly beganAtMs: number;
  /** The release whose services ran, and the fingerprint of its code. */
  readonly release: number;
  readonly code: string;
  /** The fingerprints of the jobs, such as migrations, that have run on the data. */
  readonly jobs: readonly string[];
  /** Other code that has run on the data, and may have changed it in ways that this release cannot read. */
  readonly others: readonly OtherCode[];
  /** The periods whose writes recent restores have discarded, the oldest restore first. */
  readonly gaps: readonly Gap[];
}

/** A period whose writes a restore has discarded: from the time of the restored data until the restore. */
interface Gap {
  readonly fromMs: number;
  readonly toMs: number;
  /** Whether all volumes lost these writes. Otherwise some volumes have kept a part of them. */
  readonly isWhole: boolean;
}

const GAPS_MAX = 20;

export function withGap(history: DataHistory, { fromMs, toMs, isWhole }: Gap): DataHistory {
  const gap = { fromMs: Math.floor(fromMs), toMs: Math.floor(toMs), isWhole };
  return { ...history, gaps: [...history.gaps, gap].slice(-GAPS_MAX) };
}

/**
 * The earliest time from which a restore of `saved` may discard writes. Usually that is the time of the
 * saved data, but it is earlier if the saved data has a gap that the present data lacks.
 *
 * For example, at 12:00 a user restores the data of 10:00, a backup follows at 13:00, and the user then
 * undoes the restore. That backup lacks the writes since 10:00, so restoring it discards those too.
 */
export function lossBeginsAt(
  saved: { readonly atMs: number; readonly history?: DataHistory | undefined },
  present: DataHistory | undefined,
): number {
  const presentGaps = present?.gaps ?? [];
  // A full list has dropped its oldest gaps, so gaps up to this time cannot be compared.
  const forgottenMs = presentGaps.length === GAPS_MAX ? (presentGaps[0]?.toMs ?? 0) : 0;
  // The gaps that only the saved data has. A gap is identified by its end, the time of its restore.
  const savedOnly = (saved.history?.gaps ?? []).filter(
    ({ toMs }) => toMs > forgottenMs && presentGaps.every(gap => gap.toMs !== toMs),
  );
  // The first time from `atMs` on whose writes the present data still has. Writes in one of its own gaps
  // are lost already, so this restore does not discard them.
  const firstKept = (atMs: number): number => {
    const gap = presentGaps.find(
      ({ fromMs, toMs, isWhole }) => isWhole && fromMs <= atMs && atMs < toMs,
    );
    return gap === undefined ? atMs : firstKept(gap.toMs);
  };
  const losses = savedOnly.filter(({ fromMs, toMs }) => firstKept(fromMs) < toMs);
  return Math.min(saved.atMs, ...losses.map(({ fromMs }) => firstKept(fromMs)));
}

/** A release that failed or was rolled back, a `compose run` of new code, or a change by another client. */
export type OtherCode =
  | { readonly kind: "release"; readonly number: number }
  | { readonly kind: "run"; readonly service: string }
  | { readonly kind: "outside" };

/** What each snapshot of a project's backup says about the whole project. */
export interface ProjectRecord {
  /** All its volumes that get backups, also those that were not due. */
  readonly volumes: readonly string[];
  /** The services whose database dump before the backup was not renewed, because they did not run. */
  readonly oldDumps: readonly string[];
  /** Absent without a release, and if containers changed during the copy. */
  readonly history?: DataHistory | undefined;
}

const ITEMS_MAX = 200;

/** Undefined if the value is not a record. */
export function decodeProjectRecord(value: unknown): ProjectRecord | undefined {
  const { volumes, oldDumps, history } = fieldsOf(value);
  if (!Array.isArray(volumes)) return undefined;
  const record = { volumes: decodeNames(volumes), oldDumps: decodeNames(oldDumps) };
  return history ? { ...record, history: decodeHistory(history) } : record;
}

function decodeNames(value: unknown): readonly string[] {
  return itemsOf(value, ITEMS_MAX, item => boundedText(item));
}

function decodeHistory(value: unknown): DataHistory {
  const { beganAtMs, release, code, jobs, others, gaps } = fieldsOf(value);
  return {
    beganAtMs: timeOf(beganAtMs),
    release: countOf(release),
    code: boundedText(code),
    jobs: decodeNames(jobs),
    others: itemsOf(others, ITEMS_MAX, decodeOtherCode),
    gaps: itemsOf(gaps, GAPS_MAX, item => {
      const { fromMs, toMs, isWhole } = fieldsOf(item);
      return { fromMs: timeOf(fromMs), toMs: timeOf(toMs), isWhole: isWhole === true };
    }),
  };
}

function decodeOtherCode(value: unknown): OtherCode {
  const { kind, number, service } = fieldsOf(value);
  if (kind === "release") return { kind, number: countOf(number) };
  return kind === "run" ? { kind, service: boundedText(service) } : { kind: "outside" };
}

/** Such as `release 2, compose run web`. */
export function otherCodeText(others: readonly OtherCode[]): string {
  const texts = others.map(code => {
    if (code.kind === "release") return `release ${code.number}`;
    return code.kind === "run"
      ? `compose run ${code.service}`
      : "code that another client deployed";
  });
  return [...new Set(texts)].join(", ");
}
