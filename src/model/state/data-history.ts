import * as json from "../api/decoders.ts";
import { boundedText, countOf, fieldsOf } from "../api/untrusted.ts";

/**
 * The history of a project's data: which code has run on it, and which writes restores have discarded.
 * Releases and backups record it, so that a restore knows which migrations must run again, and what it
 * will discard (docs/design/undo.md).
 */

const GAPS_MAX = 20;
const ITEMS_MAX = 200;
const texts = json.list(ITEMS_MAX, json.text());

/** A period whose writes a restore has discarded: from the time of the restored data until the restore. */
interface Gap extends json.Decoded<typeof decodeGap> {}
const decodeGap = json.object({
  fromMs: json.time,
  toMs: json.time,
  /** Whether all volumes lost these writes. Otherwise some volumes have kept a part of them. */
  isWhole: json.boolean,
});

/** The history up to one moment. */
export interface DataHistory extends json.Decoded<typeof decodeHistory> {}
const decodeHistory = json.object({
  /** When the project got its first release. Release numbers may begin again after `compose down`. */
  beganAtMs: json.time,
  /** The release whose services ran, and the fingerprint of its code. */
  release: json.count(),
  code: json.text(),
  /** The fingerprints of the jobs, such as migrations, that have run on the data. */
  jobs: texts,
  /** Other code that has run on the data, and may have changed it in ways that this release cannot read. */
  others: json.list(ITEMS_MAX, decodeOtherCode),
  /** The periods whose writes recent restores have discarded, the oldest restore first. */
  gaps: json.list(GAPS_MAX, decodeGap),
});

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

export const decodeProjectRecord = json.object({
  volumes: json.required(texts, Array.isArray),
  oldDumps: texts,
  history: json.optional(decodeHistory, Boolean),
} satisfies json.FieldsOf<ProjectRecord>);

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
