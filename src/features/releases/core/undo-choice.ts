import { releaseCode, serviceCode } from "../../../model/service/code.ts";
import type { DataHistory, OtherCode } from "../../../model/state/data-history.ts";
import type { DataBefore, Release } from "../../../model/state/release-rows.ts";
import { currentOf } from "../../../model/state/releases.ts";
import type { Service } from "../../../model/state/rows.ts";

/**
 * Decides which saved data `compose rollback --data` (an *undo*) returns to.
 *
 * A *save point* is the data as it was saved just before new code ran, in a release or a `compose run`.
 * For example, the backup before release 8 is a save point with the `target` 7 and the `holder` 8. If
 * release 8 fails and release 9 tries again, release 7 has a second save point, whose data release 8 may
 * have changed. An undo discards writes, so it chooses by itself only if one save point is clearly meant.
 */

/** Data that was saved before other code ran. */
export interface SavePoint {
  readonly data: DataBefore;
  /** The release that had the data. */
  readonly target: Release;
  /** The release that records the save point. */
  readonly holder: Release;
  /** The release or run before which the data was saved. */
  readonly precedes: OtherCode;
  /** Code other than the target's that had already run on this data, such as a failed release. */
  readonly others: readonly OtherCode[];
}

/** The save points of these releases, the oldest first. */
export function savePoints(releases: readonly Release[]): readonly SavePoint[] {
  return releases.flatMap(holder => {
    const point = (data: DataBefore | undefined, precedes: OtherCode): readonly SavePoint[] => {
      const target = releases.find(({ number }) => number === data?.release);
      if (data === undefined || target === undefined) return [];
      const others = data.history?.others ?? attemptsBetween(target, holder);
      return [{ data, target, holder, precedes, others }];
    };
    return [
      ...point(holder.dataBefore, { kind: "release", number: holder.number }),
      ...(holder.runs ?? []).flatMap(({ dataBefore, service }) =>
        point(dataBefore, { kind: "run", service }),
      ),
    ];
  });
}

/** STORED(0.5): that release recorded no history, but a gap in the numbers means a failed release. */
function attemptsBetween(target: Release, holder: Release): readonly OtherCode[] {
  return holder.number > target.number + 1 ? [{ kind: "release", number: target.number + 1 }] : [];
}

/**
 * The release to return to. `to` is the number that the user has named, or 0 for none. Then it is the
 * release that the last one has replaced.
 */
export function undoTarget(releases: readonly Release[], to: number): Release | undefined {
  const wanted = to || releases.at(-1)?.dataBefore?.release;
  return wanted
    ? releases.find(({ number }) => number === wanted)
    : currentOf(releases.slice(0, -1).filter(({ services }) => services.length > 0));
}

/** The save points of all releases with the target's code. */
export function pointsWithCode(
  releases: readonly Release[],
  target: Release,
): readonly SavePoint[] {
  const code = releaseCode(releases, target);
  return savePoints(releases).filter(point => releaseCode(releases, point.target) === code);
}

/**
 * The save point that the user must mean. Undefined if there is none, or if another is equally likely.
 *
 * @param to - as for `undoTarget`.
 * @param isLastMeant - the user wants to undo exactly the last release, whatever had run before it.
 */
export function obviousPoint(
  releases: readonly Release[],
  to: number,
  isLastMeant: boolean,
): SavePoint | undefined {
  const last = releases.at(-1);
  const target = undoTarget(releases, to);
  if (last === undefined || target === undefined) return undefined;
  const points = pointsWithCode(releases, target).filter(
    point => point.target.number >= target.number,
  );
  if (to === 0) {
    // After a `compose run` with new code, the user may mean either that run or the release.
    const point = last.runs?.length ? undefined : points.find(({ holder }) => holder === last);
    // The point before the last release is obvious if no other code had touched its data, or if the user
    // has said so. It also is if that release is a restore, whose undo always means the data that it has
    // set aside.
    return isLastMeant || last.restored || point?.others.length === 0 ? point : undefined;
  }
  // A named release must have exactly one save point, which no other code has touched.
  const [only, second] = points;
  if (only === undefined || second !== undefined || only.others.length > 0) return undefined;
  return hasServedAfter(releases, only) ? undefined : only;
}

/** The current release, if another client has replaced its code. The user may mean to undo only that. */
export function changedRelease(
  releases: readonly Release[],
  running: readonly Service[],
): Release | undefined {
  const current = currentOf(releases);
  if (current === undefined) return undefined;
  // After a failed release, each service has either its new spec or the last spec that worked.
  const proven = releases.findLast(({ state }) => state === "deployed") ?? current;
  const since = releases.filter(({ number }) => number >= Math.min(proven.number, current.number));
  const released = new Set(since.flatMap(({ services }) => services.map(serviceCode)));
  return running.some(({ spec }) => !released.has(serviceCode(spec))) ? current : undefined;
}

/**
 * Whether the target's code has run again after the save point, as after an automatic rollback. It has then
 * written data that the point lacks, and that the user may not expect to lose.
 */
function hasServedAfter(
  releases: readonly Release[],
  { holder, target, precedes }: SavePoint,
): boolean {
  const later = releases.filter(({ number }) => number > holder.number);
  if (later.length === 0) return false;
  if (holder.state === "rolled back" || precedes.kind === "run") return true;
  return later.some(release => releaseCode(releases, release) === releaseCode(releases, target));
}

/**
 * The release of the last undo, if that undo is still in effect: no other code has run since. Repeating it
 * would only discard the writes made after it.
 */
export function undoInEffect(
  releases: readonly Release[],
  present: DataHistory | undefined,
): Release | undefined {
  const undo = releases.findLast(({ restored }) => restored !== undefined);
  if (undo?.origin !== "rollback" || present === undefined) return undefined;
  const since = releases.filter(({ number }) => number >= undo.number);
  const isSame = since.every(release => releaseCode(releases, release) === present.code);
  const hasOtherCodeRun = present.others.length > (undo.began?.others.length ?? 0);
  return isSame && !hasOtherCodeRun ? undo : undefined;
}

const OFFERED_MAX = 5;

/** The newest save points that the user may mean, and the last point that no other code has touched. */
export function offeredPoints(releases: readonly Release[], to: number): readonly SavePoint[] {
  const all = savePoints(releases);
  const target = undoTarget(releases, to);
  const own = new Set((target ? pointsWithCode(releases, target) : []).map(({ data }) => data));
  const meant = all.filter(
    point => own.has(point.data) || (to === 0 && point.holder === releases.at(-1)),
  );
  if (meant.length === 0) return all.slice(-1);
  const untouched = meant.findLast(({ others }) => others.length === 0);
  return meant.toReversed().filter((point, i) => i < OFFERED_MAX || point === untouched);
}
