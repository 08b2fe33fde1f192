import type { DataBefore, Release, ReleaseFields } from "./release-rows.ts";
import type { StateView } from "./view.ts";

/** The oldest first. */
export function releasesOf(view: StateView, stack: string): readonly Release[] {
  const found: Release[] = [];
  for (const release of view.table("releases").after(`${stack}/`)) {
    if (!release.id.startsWith(`${stack}/`)) break;
    if (release.stack === stack) found.push(release);
  }
  return found;
}

/** The release whose specs the cluster has last given to the stack. */
export function currentOf(releases: readonly Release[]): Release | undefined {
  const last = releases.at(-1);
  if (last?.state !== "rolled back") return last;
  return releases.find(({ number }) => number === last.returnsTo);
}

export function isUndo({ restored, origin }: ReleaseFields): boolean {
  return restored !== undefined && origin === "rollback";
}

/**
 * Whether a rollback may choose the release by itself. A deployment that has waited for an undo replaces
 * it before its services are proven, and only its code is known to fit the data.
 */
export function isRollbackTarget(release: ReleaseFields): boolean {
  return release.state === "deployed" || (release.state === "replaced" && isUndo(release));
}

/** Where the stack returns if its last release fails. A release from before an undo does not fit the data. */
export function fallbackOf(releases: readonly Release[]): Release | undefined {
  const earlier = releases.slice(0, -1);
  return earlier.slice(Math.max(0, releases.findLastIndex(isUndo))).findLast(isRollbackTarget);
}

/** The number of the stack's current release. 0 if it has none. */
export function currentNumber(view: StateView, stack: string): number {
  return currentOf(releasesOf(view, stack))?.number ?? 0;
}

/** The data that was saved before the release, and before its runs. */
export function savedData({ dataBefore, runs = [] }: ReleaseFields): readonly DataBefore[] {
  return [dataBefore, ...runs.map(run => run.dataBefore)].filter(one => one !== undefined);
}
