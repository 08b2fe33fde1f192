import { deepEqual } from "../../../base/deep-equal.ts";
import { servicesOfStack } from "../../../control/core/lookup.ts";
import type { Moment } from "../../../control/core/services/service-rows.ts";
import type { NamedSpec } from "../../../model/api/service-spec.ts";
import { changeLine } from "../../../model/service/change-words.ts";
import { projectCode, releaseCode } from "../../../model/service/code.ts";
import { containerNamesOf } from "../../../model/service/container-names.ts";
import { roleOf } from "../../../model/service/role.ts";
import { sameTasks } from "../../../model/service/spec-equality.ts";
import {
  asReleased,
  isStopped,
  sameVersion,
  withStateOf,
} from "../../../model/service/stopping.ts";
import type { Change } from "../../../model/state/change.ts";
import { patchOf } from "../../../model/state/change.ts";
import type { DataHistory } from "../../../model/state/data-history.ts";
import type {
  DataBefore,
  Release,
  ReleaseFields,
  ReleaseState,
} from "../../../model/state/release-rows.ts";
import {
  currentOf,
  fallbackOf,
  hasFailedLate,
  isUnproven,
  releasesOf,
} from "../../../model/state/releases.ts";
import { authorOf } from "../../../model/state/rows.ts";
import type { StateView } from "../../../model/state/view.ts";
import { dataHistory } from "../../backups/core/project-record.ts";
import { repeatsLastRelease } from "./down.ts";
import { keptReleases } from "./kept-releases.ts";
import { releaseProgressOf } from "./progress.ts";

/**
 * Appends releases to the history of a stack, and compares the running services with the last release.
 *
 * An *outside change* is a change that made no release, such as `docker service update`. The next release
 * first records such changes as a separate release with the origin `outside`. A spec is *proven* once a
 * service has been seen working with it. The `watched` services of a release are those that must work for
 * the release to succeed.
 */

/** Releases deleted per transaction. A whole week's releases can expire at once, and would not fit. */
const FORGOTTEN_AT_ONCE = 10;
/** Release numbers are padded, because ids sort as strings. */
const NUMBER_DIGITS = 10;

/** One line for each service that differs between two lists. */
export function changesBetween(
  stack: string,
  before: readonly NamedSpec[],
  after: readonly NamedSpec[],
): readonly string[] {
  const old = byName(before);
  const now = byName(after);
  return [...new Set([...old.keys(), ...now.keys()])].sort().flatMap(name => {
    const was = old.get(name);
    const is = now.get(name);
    if (was === undefined || is === undefined) return changeLine(stack, was, is);
    return sameVersion(was, is) ? [] : changeLine(stack, withStateOf(was, is), is);
  });
}

function byName(specs: readonly NamedSpec[]): ReadonlyMap<string, NamedSpec> {
  return new Map(specs.map(spec => [spec.Name, spec]));
}

export interface OutsideChanges {
  readonly by: string;
  readonly atMs: number;
  readonly changes: readonly string[];
  /** The failed release whose images were kept, as in `Release`. */
  readonly keptFrom?: number;
}

/**
 * What other clients have changed since the current release, or null. After an automatic rollback, steps
 * such as migrations are ignored, because the rollback leaves their specs as they are.
 */
export function outsideChanges(view: StateView, stack: string): OutsideChanges | null {
  const releases = releasesOf(view, stack);
  const services = servicesOfStack(view, stack);
  const wasRolledBack = releases.at(-1)?.state === "rolled back";
  const steps = services.filter(service => wasRolledBack && roleOf(view, service) === "step");
  const counts = (spec: NamedSpec): boolean => !steps.some(step => step.spec.Name === spec.Name);
  const changes = changesBetween(
    stack,
    (currentOf(releases)?.services ?? []).filter(counts),
    services.map(({ spec }) => spec).filter(counts),
  );
  if (changes.length === 0) return null;
  const sinceMs = releases.at(-1)?.createdAtMs ?? 0;
  const authors = services
    .flatMap(service => authorOf(service) ?? [])
    .filter(({ atMs }) => atMs > sinceMs);
  const by = [...new Set(authors.map(author => author.by))].join(", ");
  const atMs = Math.max(sinceMs, ...authors.map(author => author.atMs));
  const { number = 0, failure } = releases.at(-1) ?? {};
  // If no user has changed anything, the differences may just be the new images that the automatic
  // rollback has left in place.
  const isKept = authors.length === 0 && failure?.keptImages?.length === changes.length;
  return { by, atMs, changes, ...(isKept && { keptFrom: number }) };
}

type NewRelease = Omit<ReleaseFields, "id" | "stack" | "number">;

/** The specs whose service is not ready, or runs another spec. In the second case, `progress` is null. */
function unprovenOf({ view, nowMs }: Moment, specs: readonly NamedSpec[]) {
  return specs.flatMap(spec => {
    const service = view.serviceByName(spec.Name);
    const isSame =
      service !== undefined &&
      !isStopped(service) &&
      sameTasks(service.spec, withStateOf(spec, service.spec));
    const progress = isSame ? releaseProgressOf(view, service, nowMs) : null;
    return progress?.state === "ready" ? [] : { name: spec.Name, progress };
  });
}

type Unproven = ReturnType<typeof unprovenOf>;

/**
 * Whether an open release only waits for workers that have exited with 0 and start again, as after Laravel's
 * `queue:restart`. Its other services do their work by then, and the data may have been migrated for them. So
 * it is a better way back than the release before it.
 */
function onlyAwaitsWorkers(view: StateView, release: Release, unproven: Unproven): boolean {
  const restarts = (name: string): boolean => {
    const service = view.serviceByName(name);
    if (service === undefined || roleOf(view, service) !== "worker") return false;
    const states = view
      .tasksOfService(service.id)
      .flatMap(task => (task.specVersion === service.specVersion ? task.status.state : []));
    return states.includes("complete") && !states.includes("failed");
  };
  // The updates of a switch complete only with the release.
  const switched = release.switch?.serves === "new" ? release.switch.services : [];
  // Without a switch, nobody asks the sites while a worker is missing.
  if (release.sites?.isOpen && switched.length === 0) return false;
  return (
    unproven.some(({ name }) => restarts(name)) &&
    !release.watched.every(restarts) &&
    unproven.every(
      ({ name, progress }) =>
        progress?.state === "waiting" && (restarts(name) || switched.includes(name)),
    )
  );
}

/**
 * Turns the outside changes into a release, or returns null if there are none. Nobody watches that release,
 * so its state is decided at once: `failed` if a changed service has failed, `replaced` if one is not
 * proven yet, and else `deployed`. A rollback returns to it only if it works. `earlier` in the result has
 * the last proven specs of the services that do not work now.
 *
 * @param neverWorked - the services that no release has seen working.
 */
function outsideRelease(moment: Moment, stack: string, neverWorked: readonly string[]) {
  const outside = outsideChanges(moment.view, stack);
  const services = servicesOfStack(moment.view, stack).map(({ spec }) => asReleased(spec));
  if (outside === null || services.length === 0) return null;
  const releases = releasesOf(moment.view, stack);
  const before = currentOf(releases)?.services ?? [];
  const judged = services.filter(
    spec => neverWorked.includes(spec.Name) || !before.some(old => sameVersion(old, spec)),
  );
  // A completed update proves that its tasks work, even if one of them is restarting just now.
  const unproven = unprovenOf(moment, judged).filter(
    ({ name, progress }) =>
      progress?.state === "failed" ||
      moment.view.serviceByName(name)?.updateStatus?.state !== "completed",
  );
  const { name: service = "", progress } =
    unproven.find(entry => entry.progress?.state === "failed") ?? {};
  let state: ReleaseState = "deployed";
  if (progress) state = "failed";
  else if (unproven.length > 0) state = "replaced";
  const { files, sites } = currentOf(releases) ?? {};
  const release: NewRelease = {
    origin: "outside",
    ...(files && { files }),
    // The sites that the current release has left in maintenance have not answered for this one either.
    ...(sites?.unproven && { sites }),
    by: outside.by,
    ...(outside.keptFrom && { keptFrom: outside.keptFrom }),
    services,
    watched: unproven.map(({ name }) => name),
    changes: outside.changes,
    state,
    ...(progress && { failure: { service, reason: progress.text, jobs: [] } }),
  };
  const proven = releases.findLast(({ state }) => state === "deployed")?.services ?? [];
  return {
    release,
    earlier: proven.filter(spec => unproven.some(entry => entry.name === spec.Name)),
  };
}

/**
 * `target` plus the changes that other clients have made since, which an automatic rollback must not
 * undo. The exceptions are a change that did not work, and that a later release has replaced, and the
 * services of an unproven release on which the changes were made.
 */
export function withOutsideChanges(releases: readonly Release[], target: Release): Release {
  const found = releases.findLast(
    release => release.origin === "outside" && release.number > target.number,
  );
  if (found === undefined) return target;
  const later = releases.filter(({ number }) => number > found.number);
  const isReplaced = (name: string): boolean =>
    later.some(release => release.watched.includes(name) || !byName(release.services).has(name));
  const skipped = releases.filter(
    release =>
      release.number > target.number &&
      release.number < found.number &&
      release.origin !== "outside" &&
      isUnproven(release) &&
      isUnproven(found),
  );
  const dropped = [
    ...found.watched.filter(isReplaced),
    ...skipped.flatMap(({ watched }) => watched),
  ];
  const removed = target.services.filter(
    ({ Name }) =>
      !byName(found.services).has(Name) &&
      skipped.some(({ services }) => !byName(services).has(Name)),
  );
  const proven = byName(target.services);
  const services = found.services.flatMap(spec =>
    dropped.includes(spec.Name) ? (proven.get(spec.Name) ?? []) : spec,
  );
  return { ...target, services: [...services, ...removed] };
}

interface AddedRelease extends Omit<NewRelease, "state" | "dataBefore"> {
  readonly dataBefore?: Omit<DataBefore, "release"> | undefined;
  /** The services that it leaves stopped, and so cannot watch. Absent: those that are stopped now. */
  readonly stopped?: readonly string[];
}

export function stoppedNames(view: StateView, stack: string): readonly string[] {
  return servicesOfStack(view, stack)
    .filter(isStopped)
    .map(({ spec }) => spec.Name);
}

/**
 * Appends a release and deletes old ones. Changes by other clients are first recorded as their own
 * release.
 */
export function appendRelease(
  moment: Moment,
  stack: string,
  { dataBefore, stopped = stoppedNames(moment.view, stack), ...added }: AddedRelease,
): { readonly number: number; readonly changes: readonly Change[] } {
  const earlier = releasesOf(moment.view, stack);
  const last = earlier.at(-1);
  const isOpen = last?.state === "deploying" || last?.state === "failed";
  // Keep watching the last release's unproven services: a first release often fails for an external
  // reason, and works later.
  const unproven = isOpen || last?.state === "down" ? unprovenOf(moment, last.services) : [];
  const inherited = unproven
    .filter(({ name, progress }) => progress !== null && last?.watched.includes(name))
    .map(({ name }) => name);
  // `stack deploy` has made its changes already, so they cannot be told from those of others.
  const found = added.origin === "stack deploy" ? null : outsideRelease(moment, stack, inherited);
  const watched = [...new Set([...added.watched, ...inherited])].filter(
    name => !stopped.includes(name),
  );
  // Another client may have broken a service that this release does not touch. The release then records
  // that service's last proven spec, so that a rollback to this release does not bring the broken one back.
  const unadopted = byName(found?.earlier.filter(spec => !watched.includes(spec.Name)) ?? []);
  const services = added.services.map(spec => unadopted.get(spec.Name) ?? asReleased(spec));
  const { history, outside } = withHistory(moment, stack, found?.release);
  const savedData = dataBefore &&
    history && { dataBefore: { ...dataBefore, release: history.release, history } };
  // `began` is the history of the data on which the release starts. A restore brings its own.
  const began = added.restored ? added.began : history;
  // A `down` runs no new code, so it keeps the fingerprint of the code that last had the data.
  const code = (added.down && history?.code) ?? releaseCode(earlier, { ...added, services });
  const containerNames = containerNamesOf(moment.view, stack);
  // A rollback returns to the files of its target.
  const source = earlier.find(({ number }) => number === added.returnsTo) ?? currentOf(earlier);
  const files = added.origin === "stack deploy" ? undefined : source?.files;
  const openNetworks = currentOf(earlier)?.openNetworks;
  const restartsWith = source?.restartsWith;
  const release: NewRelease = {
    ...(containerNames && { containerNames }),
    ...(files && { files }),
    ...(openNetworks && { openNetworks }),
    ...(restartsWith && { restartsWith }),
    ...added,
    ...savedData,
    ...(began && { began }),
    ...(added.origin === "compose up" &&
      repeatsLastRelease(moment.view, stack, services) && { isRepetition: true }),
    code,
    services,
    watched,
    state: added.down ? "down" : "deploying",
  };
  const rows = (outside ? [outside, release] : [release]).map((fields, i): ReleaseFields => {
    const number = (last?.number ?? 0) + i + 1;
    const id = `${stack}/${String(number).padStart(NUMBER_DIGITS, "0")}`;
    return { id, stack, number, ...fields };
  });
  const changes: Change[] = rows.map(row => ({ op: "create", table: "releases", row }));
  // The last release is no longer watched, so it gets its final state. It counts as deployed if all its
  // services work by now, unless the check of its sites is unfinished and has noted a doubt. Otherwise an
  // unfinished release is `replaced`, and a failed one stays failed. A closed page is ignored, so that a
  // rollback of the next release does not reopen it.
  if (isOpen && (unproven.length === 0 || last.state === "deploying")) {
    const { isOpen: isUnjudged, notes = [], isClosing, inMaintenance } = last.sites ?? {};
    const hasDoubt = !isClosing && (notes.length > 0 || inMaintenance !== undefined);
    const awaitsSite = last.state === "deploying" && isUnjudged && hasDoubt;
    const works = unproven.length === 0 || onlyAwaitsWorkers(moment.view, last, unproven);
    changes.push(
      patchOf("releases", last, { state: works && !awaitsSite ? "deployed" : "replaced" }),
    );
  }
  if (last && hasFailedLate(last)) changes.push(patchOf("releases", last, { state: "replaced" }));
  if (last?.state === "down") {
    const state = stateAfterDown(earlier, inherited.length === 0);
    changes.push(patchOf("releases", last, { state }));
  }
  const kept = keptReleases([...earlier, ...rows], moment.nowMs);
  for (const { id } of earlier.filter(other => !kept.has(other)).slice(0, FORGOTTEN_AT_ONCE))
    changes.push({ op: "delete", table: "releases", id });
  return { number: rows.at(-1)?.number ?? 0, changes };
}

/** Writes what is known of the files into the current release, because that does not justify a new one. */
export function amendFiles(
  view: StateView,
  stack: string,
  fields: Pick<Release, "files" | "openNetworks" | "restartsWith">,
): readonly Change[] {
  const current = currentOf(releasesOf(view, stack));
  if (current === undefined || deepEqual({ ...current, ...fields }, current)) return [];
  return [{ op: "patch", table: "releases", id: current.id, fields }];
}

/**
 * The final state of a `down`, when the next release follows it. If it has left some services, it is judged
 * by them like any release. If it has removed all, it becomes `replaced` while it is recent, so that a
 * failure of the next release returns to the one before the `down`. A rollback never goes back past the
 * state `down`.
 */
function stateAfterDown(releases: readonly Release[], isProven: boolean): ReleaseState {
  const { down, services = [] } = releases.at(-1) ?? {};
  if (services.length > 0) return isProven ? "deployed" : "replaced";
  return down?.isRecent && fallbackOf(releases) ? "replaced" : "down";
}

/**
 * The history of the project's data, and the outside release `found` with the fingerprint of its code. If
 * there is such a release, the history names it as the release that has the data.
 */
function withHistory(
  { view, nowMs }: Moment,
  stack: string,
  found: NewRelease | undefined,
): { readonly history: DataHistory | undefined; readonly outside?: NewRelease } {
  const present = dataHistory(view, stack, nowMs);
  if (found === undefined) return { history: present };
  const release = (releasesOf(view, stack).at(-1)?.number ?? 0) + 1;
  const { beganAtMs = Math.floor(nowMs), jobs = [], gaps = [], others: all = [] } = present ?? {};
  const others = all.filter(({ kind }) => kind !== "outside");
  // If the outside changes have changed no code, as with a new replica count, the fingerprint stays.
  // Otherwise that code no longer counts as `others`: it is the code of the outside release.
  const code = present && others.length === all.length ? present.code : projectCode(found.services);
  return { history: { beganAtMs, release, code, jobs, others, gaps }, outside: { ...found, code } };
}
