import { MS_PER_DAY, MS_PER_HOUR } from "../../../base/units.ts";
import type { Snapshot } from "../../../model/node/backup-work.ts";
import type { Retention } from "../../../model/state/bucket-rows.ts";
import type { Listed } from "./choice.ts";
import { hasShrunk } from "./snapshots.ts";

/** Which backups are kept. All lists have the newest backup first, even if their times say otherwise. */

/** At most this many backups are kept by each of `beforeBreaks` and `beforeDowns`, to limit their space. */
const PROTECTED_MAX = 10;
/** The last backup before `compose down` stays as long as a release can be undone. */
const DOWN_KEPT_MS = 7 * MS_PER_DAY;
/** 1 January 1970 was a Thursday, and weeks begin on Monday. */
const DAYS_SINCE_MONDAY = 3;

/**
 * The largest selection of the backups in which the times fall from each to the next, as they should. The
 * others were dated by a wrong clock.
 */
function withPlausibleTimes<T extends Snapshot>(backups: readonly T[]): readonly T[] {
  interface Chain {
    readonly last: T;
    readonly before: Chain | undefined;
  }
  // `chains[n]` is a selection of n + 1 backups so far, as a linked list. Of all such selections it is the
  // one that ends with the latest time, because that one is the easiest to extend.
  const chains: Chain[] = [];
  for (const last of backups) {
    // Search from the end, where the match nearly always is.
    const length = chains.findLastIndex(chain => chain.last.atMs >= last.atMs) + 1;
    chains[length] = { last, before: chains[length - 1] };
  }
  const found: T[] = [];
  for (let chain = chains.at(-1); chain !== undefined; chain = chain.before) found.push(chain.last);
  return found.reverse();
}

/**
 * The number of backups made after the longest gap in the last `hours`. That gap does not count toward
 * the age of any backup, because a clock that has jumped ahead would look the same.
 */
function countSinceJump(backups: readonly Snapshot[], hours: number): number {
  const sinceMs = (backups[0]?.atMs ?? 0) - hours * MS_PER_HOUR;
  const intervals = backups.flatMap(({ atMs }, i) => {
    return atMs < sinceMs ? [] : atMs - (backups[i + 1]?.atMs ?? atMs);
  });
  return intervals.indexOf(intervals.reduce((a, b) => Math.max(a, b), 0)) + 1;
}

/** The backups that `keep` retains: all of the last hours, and the last one of each day and week. */
function keptByTime<T extends Snapshot>(backups: readonly T[], keep: Retention): readonly T[] {
  const trusted = withPlausibleTimes(backups);
  const count = countSinceJump(trusted, keep.hours);
  const earlier = trusted.slice(count);
  // All backups of the last `keep.hours` stay, and the longest gap is not counted. For example, with 24
  // hours and 2 hours of backups since the gap (`passedMs`), the last 22 hours before the gap stay too.
  const passedMs = (trusted[0]?.atMs ?? 0) - (trusted[count - 1]?.atMs ?? 0);
  const sinceMs = (earlier[0]?.atMs ?? 0) + passedMs - keep.hours * MS_PER_HOUR;
  const firstOld = earlier.find(({ atMs }) => atMs <= sinceMs);
  const lastOfEach = (periodOf: (day: number) => number, most: number): readonly T[] => {
    const periods = earlier.map(({ atMs }) => periodOf(Math.floor(atMs / MS_PER_DAY)));
    return earlier.filter((_, i) => periods[i] !== periods[i - 1]).slice(0, most);
  };
  return [
    ...(firstOld === undefined ? backups : backups.slice(0, backups.indexOf(firstOld))),
    ...lastOfEach(day => day, keep.days),
    ...lastOfEach(day => Math.floor((day + DAYS_SINCE_MONDAY) / 7), keep.weeks),
  ];
}

/**
 * Like `keptByTime`, but makes all volumes of a project keep the same backups, although each node's
 * volumes expire separately. It applies the rule three times: to all backups, to those that have all the
 * project's volumes, and to those whose volumes were also paused together. So a day's last complete
 * backup stays, even if an incomplete one followed it.
 */
function keptWithProject<T extends Snapshot>(
  backups: readonly T[],
  keep: Retention,
  project: readonly Listed[],
): readonly T[] {
  const byId = new Map(
    project.flatMap(whole => whole.volumes.map(({ id }) => [id, whole] as const)),
  );
  const dated = backups.map(backup => ({
    ...backup,
    atMs: backup.moment ?? backup.atMs,
    backup,
  }));
  const complete = dated.filter(({ id }) => byId.get(id)?.lacks.length === 0);
  const together = dated.filter(({ id, isTogether }) => byId.get(id)?.isOneMoment ?? isTogether);
  return [dated, complete, together]
    .flatMap(some => keptByTime(some, keep))
    .map(({ backup }) => backup);
}

/**
 * The last backups before the volume shrank to less than half or its data was replaced. They are kept
 * because all later backups may be of an empty database.
 */
function beforeBreaks<T extends Snapshot>(backups: readonly T[]): readonly T[] {
  const found = backups.filter((backup, i) => {
    const next = backups[i - 1];
    return next !== undefined && (next.generation !== backup.generation || hasShrunk(backup, next));
  });
  return found.slice(0, PROTECTED_MAX);
}

/**
 * The last backups before a recent `compose down`. No release refers to them, so nothing else would keep
 * them. A `down` shows in that the next backup's history has another `beganAtMs`.
 */
function beforeDowns<T extends Snapshot>(backups: readonly T[]): readonly T[] {
  const sinceMs = (backups[0]?.atMs ?? 0) - DOWN_KEPT_MS;
  const found = backups.filter((backup, i) => {
    const following = backups[i - 1];
    const beganMs = backup.record?.history?.beganAtMs;
    const nextBeganMs = following?.record?.history?.beganAtMs;
    const hasBegunAnew =
      beganMs !== undefined && nextBeganMs !== undefined && beganMs !== nextBeganMs;
    return hasBegunAnew && (following?.atMs ?? 0) > sinceMs;
  });
  return found.slice(0, PROTECTED_MAX);
}

export interface Retained<T extends Snapshot> {
  readonly keep: Retention;
  /** The times of the backups that releases need. */
  readonly pinned?: readonly number[] | undefined;
  readonly complete: readonly T[];
  /** Snapshots whose upload has failed, or that have lost their receipt. */
  readonly unconfirmed: readonly T[];
}

/**
 * The snapshots to remove, for each of the volumes that are copied together. If one volume keeps its
 * backup of a certain time, all do. An unconfirmed snapshot may be intact, so it stays until it is older
 * than any complete one could get.
 */
export function expired<T extends Snapshot>(
  volumes: readonly Retained<T>[],
  project: readonly Listed[] = [],
): readonly (readonly T[])[] {
  const kept = volumes.flatMap(({ complete, keep }) => {
    return [
      ...keptWithProject(complete, keep, project),
      ...beforeBreaks(complete),
      ...beforeDowns(complete),
    ];
  });
  const moments = new Set(kept.map(({ atMs }) => atMs));
  return volumes.map(({ complete, unconfirmed, keep, pinned = [] }) => {
    const longestMs = Math.max(keep.hours / 24, keep.days, keep.weeks * 7) * MS_PER_DAY;
    // The start of the longest retention period, or the oldest kept backup if that is earlier.
    const limitMs = complete.reduce(
      (min, { atMs }) => (moments.has(atMs) ? Math.min(min, atMs) : min),
      (complete[0]?.atMs ?? 0) - longestMs,
    );
    return [
      ...complete.filter(({ atMs }) => !moments.has(atMs) && !pinned.includes(atMs)),
      ...unconfirmed.filter(({ atMs }) => atMs < limitMs && !pinned.includes(atMs)),
    ];
  });
}
