import { MS_PER_DAY, MS_PER_HOUR } from "../../base/units.ts";
import type { Snapshot } from "../../model/node/backup-work.ts";
import type { Retention } from "../../model/state/bucket-rows.ts";

/** What swarmd notes in the tags of restic's snapshots, and which snapshots it keeps. */

export interface Tagged {
  readonly id: string;
  readonly tags: readonly string[];
}

/** The values of the tags `KEY=VALUE`. */
export function tagValues({ tags }: Tagged, key: string): readonly string[] {
  return tags.filter(tag => tag.startsWith(`${key}=`)).map(tag => tag.slice(key.length + 1));
}

export function tagsOf({ atMs, bytes, generation, isLive }: Omit<Snapshot, "id">): string[] {
  return [`at=${atMs}`, `bytes=${bytes}`, `generation=${generation}`, ...(isLive ? ["live"] : [])];
}

/** The newest first. Snapshots that swarmd did not make are left out, so it never removes them. */
export function snapshotsIn<T extends Tagged>(all: readonly T[]): readonly (T & Snapshot)[] {
  const own = all.flatMap(one => {
    const numberOf = (key: string): number => Number(tagValues(one, key)[0]);
    const facts = {
      atMs: numberOf("at"),
      bytes: numberOf("bytes"),
      generation: numberOf("generation"),
    };
    if (!Object.values(facts).every(Number.isSafeInteger)) return [];
    return { ...one, ...facts, isLive: one.tags.includes("live") };
  });
  return own.sort((a, b) => b.generation - a.generation || b.atMs - a.atMs);
}

/** The newest snapshot, or the last one at or before a time. `snapshots` has the newest first. */
export function snapshotAt(
  snapshots: readonly Snapshot[],
  atMs: number | null,
): Snapshot | undefined {
  return snapshots.find(one => atMs === null || one.atMs <= atMs);
}

export function hasShrunk(before: Snapshot, after: Snapshot): boolean {
  return after.bytes < before.bytes / 2;
}

/** A volume that shrinks regularly must not fill the bucket. */
const PROTECTED_MAX = 10;
/** 1 January 1970 was a Thursday, and weeks begin on Monday. */
const DAYS_SINCE_MONDAY = 3;

/**
 * The snapshots that are no longer kept. The last one before the volume shrank or got other data stays,
 * because all later ones may be of an empty database. `snapshots` has the newest first.
 */
export function expired<T extends Snapshot>(snapshots: readonly T[], keep: Retention): T[] {
  const sinceMs = (snapshots[0]?.atMs ?? 0) - keep.hours * MS_PER_HOUR;
  const lastOfEach = (periodOf: (day: number) => number, count: number): readonly T[] => {
    const periods = snapshots.map(({ atMs }) => periodOf(Math.floor(atMs / MS_PER_DAY)));
    return snapshots.filter((_, i) => periods[i] !== periods[i - 1]).slice(0, count);
  };
  const beforeBreaks = snapshots.filter((one, i) => {
    const next = snapshots[i - 1];
    return next !== undefined && (next.generation !== one.generation || hasShrunk(one, next));
  });
  const kept = new Set([
    ...lastOfEach(day => day, keep.days),
    ...lastOfEach(day => Math.floor((day + DAYS_SINCE_MONDAY) / 7), keep.weeks),
    ...beforeBreaks.slice(0, PROTECTED_MAX),
  ]);
  return snapshots.filter(one => one.atMs < sinceMs && !kept.has(one));
}
