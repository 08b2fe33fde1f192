import type { NamedSpec } from "../api/service-spec.ts";
import type { DataBefore, Down, Release, ReleaseFields, Switch } from "./release-rows.ts";
import type { StateView } from "./view.ts";

/**
 * Queries on a stack's history of releases: which release is current, and to which a rollback returns. An
 * *undo* is a rollback that restores the data too (`rollback --data`).
 */

/** The releases of a stack, the oldest first. */
export function releasesOf(view: StateView, stack: string): readonly Release[] {
  const found: Release[] = [];
  for (const release of view.table("releases").after(`${stack}/`)) {
    if (!release.id.startsWith(`${stack}/`)) break;
    if (release.stack === stack) found.push(release);
  }
  return found;
}

/** The release whose specs the stack has now: the last one, or the one to which that was rolled back. */
export function currentOf(releases: readonly Release[]): Release | undefined {
  const last = releases.at(-1);
  if (last?.state !== "rolled back") return last;
  return releases.find(({ number }) => number === last.returnsTo);
}

export function openSwitchOf(release: Release | undefined): Switch | null {
  return (release?.state === "deploying" && release.switch) || null;
}

export function isUndo({ restored, origin }: ReleaseFields): boolean {
  return restored !== undefined && origin === "rollback";
}

/**
 * Whether a rollback may choose the release by default. Normally it must have been `deployed`. An undo
 * counts even in the state `replaced`, which it gets if the next deployment begins before its services have
 * proven to work, because only the undo's code is known to fit the restored data.
 */
export function isRollbackTarget(release: ReleaseFields): boolean {
  return release.state === "deployed" || (release.state === "replaced" && isUndo(release));
}

/** Whether a site has been in maintenance since the release, so that nobody knows whether it works. */
export function isUnproven(release: ReleaseFields | undefined): boolean {
  return release?.sites?.unproven !== undefined;
}

/** Whether the release is unproven, and has neither failed nor been replaced. */
export function awaitsProof(release: ReleaseFields | undefined): boolean {
  return release?.state === "deployed" && isUnproven(release);
}

/** Whether the release has ended, but its site has failed after its maintenance, and a rollback is due. */
export function hasFailedLate({ state, sites }: ReleaseFields): boolean {
  return state === "deployed" && sites?.failure !== undefined;
}

/**
 * The release to which the stack returns if its last release fails. Releases from before an undo are
 * skipped, because their code does not fit the data. So are those from before a release in the state
 * `down`, which means that the project stayed down for an hour: nobody expects them to return. An unproven
 * release is the last resort.
 */
export function fallbackOf(releases: readonly Release[]): Release | undefined {
  const earlier = releases.slice(0, -1);
  const start = Math.max(0, releases.findLastIndex(isUndo), earlier.findLastIndex(isDown));
  const candidates = earlier.slice(start);
  const proven = candidates.filter(release => !isUnproven(release));
  return lastTargetOf(proven, releases.at(-1)) ?? lastTargetOf(candidates, releases.at(-1));
}

/**
 * The newest of these releases to which `from` can roll back. After `compose down`, a script may start
 * a project in parts, such as only the database for a migration. Such partial releases are skipped,
 * because a rollback to one would take the site down.
 */
export function lastTargetOf(
  releases: readonly Release[],
  from: Release | undefined,
): Release | undefined {
  const targets = releases.filter(isRollbackTarget);
  const lastDown = lastDownOf(releases);
  // Only a `compose down` of the last hour counts.
  const beforeDown = lastDown?.down?.isRecent
    ? targets.findLast(target => target.number < lastDown.number)
    : undefined;
  const has = (release: Release | undefined, { Name }: NamedSpec): boolean =>
    release?.services.some(spec => spec.Name === Name) === true;
  // The services that `compose down` has removed, and that `from` has again. The target must have them all.
  const returned =
    beforeDown?.services.filter(spec => has(from, spec) && !has(lastDown, spec)) ?? [];
  return targets.findLast(target => returned.every(spec => has(target, spec)));
}

/** Whether the release has left the project without services. */
export function isDown(release: ReleaseFields | undefined): boolean {
  return release?.state === "down" && release.services.length === 0;
}

export function lastDownOf<R extends ReleaseFields>(releases: readonly R[]): R | undefined {
  return releases.findLast(({ down }) => down !== undefined);
}

/** The last specs of the services that the stack has not had since its last `compose down`. */
export function removedByDown(view: StateView, stack: string): readonly NamedSpec[] {
  const releases = releasesOf(view, stack);
  const downNumber = lastDownOf(releases)?.number ?? 0;
  const specs = new Map<string, NamedSpec>();
  // Collects the services from before the `compose down`, and drops those that the stack has had since.
  for (const [i, { number }] of releases.entries()) {
    for (const spec of currentOf(releases.slice(0, i + 1))?.services ?? []) {
      if (number < downNumber) specs.set(spec.Name, spec);
      else specs.delete(spec.Name);
    }
  }
  return [...specs.values()].filter(({ Name }) => view.serviceByName(Name) === undefined);
}

/** `removedByDown` for all stacks with a `compose down` that passes `isCounted`. */
export function allRemovedByDown(
  view: StateView,
  isCounted: (down: Down) => boolean = () => true,
): readonly NamedSpec[] {
  const stacks = view
    .table("releases")
    .unordered()
    .filter(({ down }) => down && isCounted(down))
    .map(({ stack }) => stack);
  return [...new Set(stacks)].flatMap(stack => removedByDown(view, stack));
}

/** The number of the stack's current release. 0 if it has none. */
export function currentNumber(view: StateView, stack: string): number {
  return currentOf(releasesOf(view, stack))?.number ?? 0;
}

/** The data that was saved before the release, and before each `compose run` of new code during it. */
export function savedData({ dataBefore, runs = [] }: ReleaseFields): readonly DataBefore[] {
  return [dataBefore, ...runs.map(run => run.dataBefore)].filter(data => data !== undefined);
}
