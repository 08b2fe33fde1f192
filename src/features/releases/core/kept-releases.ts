import { MS_PER_DAY } from "../../../base/units.ts";
import { releaseCode } from "../../../model/service/code.ts";
import { releasesWithAssets } from "../../../model/service/earlier-images.ts";
import type { ReleaseFields } from "../../../model/state/release-rows.ts";
import {
  isRollbackTarget,
  isUnproven,
  lastDownOf,
  savedData,
} from "../../../model/state/releases.ts";

/** Which releases the history keeps. Their images and backups stay with them. */

const KEPT_RELEASES = 5;
/** How long a release can be undone together with its data, by `rollback --data`. */
const UNDO_MS = 7 * MS_PER_DAY;
/** The most successful releases that are kept for such an undo. */
export const UNDOABLE_MAX = 50;
/** The most failed releases that are kept for such an undo. */
const FAILED_MAX = 10;

type Dated = ReleaseFields & { readonly createdAtMs?: number };

/**
 * The releases to keep of `all`, which is sorted oldest first. Failed attempts and scaling never
 * displace a release that can be undone.
 */
export function keptReleases(all: readonly Dated[], nowMs: number): ReadonlySet<Dated> {
  const deployed = all.filter(isRollbackTarget);
  const codes = deployed.map(release => releaseCode(all, release));
  // Scaling makes several releases with the same code. Take the last release of each such series.
  const lastOfEachCode = deployed.filter((_, i) => codes[i] !== codes[i + 1]);
  const withSavedData = all.filter(release => savedData(release).length > 0);
  const isRecent = (release: Dated): boolean =>
    nowMs - Math.max(release.createdAtMs ?? nowMs, ...savedData(release).map(({ atMs }) => atMs)) <
    UNDO_MS;
  const hasFailed = ({ state }: Dated): boolean => state === "rolled back" || state === "failed";
  const good = withSavedData.filter(release => !hasFailed(release));
  const failed = withSavedData.filter(release => hasFailed(release) && isRecent(release));
  // Of a series of failed attempts, only the first has saved data that no attempt has touched.
  const firstAttempts = failed.filter(release => !release.dataBefore?.history?.others.length);
  const undoable = [
    ...good.slice(-1),
    ...good.filter(isRecent).slice(-UNDOABLE_MAX),
    ...failed.slice(-FAILED_MAX),
    ...firstAttempts.slice(-FAILED_MAX),
  ];
  // An undo also needs the release that had the saved data.
  const targets = new Set(undoable.flatMap(savedData).map(({ release }) => release));
  const kept = new Set([
    ...all.slice(-KEPT_RELEASES),
    ...deployed.slice(1 - KEPT_RELEASES),
    ...lastOfEachCode.slice(-2),
    ...deployed.filter(release => !isUnproven(release)).slice(-1),
    ...undoable,
    ...releasesWithAssets(all),
    ...all.filter(({ number }) => targets.has(number)),
  ]);
  // The releases before a `down` need the networks that it has recorded.
  const down = lastDownOf(all);
  return down && [...kept].some(({ number }) => number < down.number) ? kept.add(down) : kept;
}
