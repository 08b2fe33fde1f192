import { errorMessage, isSwarmError } from "../../../base/errors.ts";
import { checkReferences } from "../../../control/core/conflicts/references.ts";
import { servicesOfStack } from "../../../control/core/lookup.ts";
import type { NamedSpec } from "../../../model/api/service-spec.ts";
import { roleOf } from "../../../model/service/role.ts";
import { sameTasks } from "../../../model/service/spec-equality.ts";
import { isStopped } from "../../../model/service/stopping.ts";
import type { Change, RowEvent } from "../../../model/state/change.ts";
import { patchOf } from "../../../model/state/change.ts";
import {
  EMPTY_PLAN,
  earliest,
  type Plan,
  type PlanContext,
  type Planner,
  type PlannerCache,
} from "../../../model/state/planner.ts";
import type { Release, ReleaseFailure } from "../../../model/state/release-rows.ts";
import {
  currentOf,
  fallbackOf,
  hasFailedLate,
  isDown,
  releasesOf,
} from "../../../model/state/releases.ts";
import { authorOf, type Service } from "../../../model/state/rows.ts";
import { stackOf } from "../../../model/state/stack-names.ts";
import { updateText } from "../../../model/state/update-text.ts";
import type { StateView } from "../../../model/state/view.ts";
import { stopsServices } from "../../../model/volumes/project-restores.ts";
import { removedParts } from "../../../orchestrator/core/held-versions.ts";
import { runsOfStep } from "../../../orchestrator/core/stop-order.ts";
import { planDown } from "./down.ts";
import { withOutsideChanges } from "./history.ts";
import { type Culprits, withoutRiskyDowngrades } from "./kept-images.ts";
import { hasFailedSiteCheck, type ReleaseProgress, releaseProgressOf } from "./progress.ts";
import { specsToRestore, stepChanges, stepsBackTo } from "./steps.ts";
import { needsPreparation } from "./way-back.ts";

/**
 * Watches each new release until its services work or one fails. After a failure, it returns the stack
 * to the last release that has worked. It also deletes the releases of a stack that was removed, except
 * by `compose down`. Keys are stack names.
 */
export class ReleasePlanner implements Planner, PlannerCache {
  readonly name = "releases";
  readonly keysAreIndependent = true;
  readonly caches = [this];
  /** The stacks of the releases that are deploying or have failed late, by release id. */
  readonly #watched = new Map<string, string>();

  reset(view: StateView): void {
    this.#watched.clear();
    for (const release of view.table("releases").all()) {
      if (isUndecided(release)) this.#watched.set(release.id, release.stack);
    }
  }

  observe(event: RowEvent): void {
    if (event.table !== "releases") return;
    if (event.after && isUndecided(event.after)) this.#watched.set(event.id, event.after.stack);
    else this.#watched.delete(event.id);
  }

  keysOf(event: RowEvent, view: StateView): Iterable<string> {
    if (view.table("releases").size === 0) return [];
    if (event.table === "releases") return [event.after?.stack ?? ""];
    if (event.table === "networks") return [stackOf(event.after?.spec.Labels)];
    // Replan all deploying stacks, because a service may wait for a service of another stack.
    const affectsReleases = ["services", "tasks", "nodes", "moves"].includes(event.table);
    const watched = affectsReleases ? [...this.#watched.values()] : [];
    if (event.table !== "services") return watched;
    // A stack that is not deploying needs a plan too if a service is changed or removed, or its update
    // fails.
    const isSame = event.after?.pendingDelete === false && event.after.spec === event.before?.spec;
    const isPaused = event.after?.updateStatus?.state === "paused";
    return isSame && !isPaused ? watched : [...watched, stackOf(event.before?.spec.Labels)];
  }

  allKeys(view: StateView): Iterable<string> {
    return new Set([...view.table("releases").all()].map(({ stack }) => stack));
  }

  plan(view: StateView, stack: string, ctx: PlanContext): Plan {
    const releases = releasesOf(view, stack);
    const last = releases.at(-1);
    if (last === undefined) return EMPTY_PLAN;
    if (!isDown(last) && isRemoved(view, last)) return { ...EMPTY_PLAN, changes: forget(releases) };
    const ofDown = planDown(view, releases, ctx.nowMs);
    const plan = stopsServices(view, stack) ? EMPTY_PLAN : planOutcome(view, releases, last, ctx);
    const wakeAtMs = earliest(plan.wakeAtMs, ofDown.wakeAtMs);
    return { ...plan, changes: [...ofDown.changes, ...plan.changes], wakeAtMs };
  }
}

function isUndecided(release: Release): boolean {
  return release.state === "deploying" || hasFailedLate(release);
}

/** Deletes the releases. The newest goes last, because it tells whether the others are still wanted. */
export function forget(releases: readonly Release[]): readonly Change[] {
  return releases.map(({ id }) => ({ op: "delete", table: "releases", id }));
}

/** Decides whether the last release has succeeded, has failed, or must wait longer. */
function planOutcome(
  view: StateView,
  releases: readonly Release[],
  last: Release,
  ctx: PlanContext,
): Plan {
  if (last.state === "rolled back") return planLateRollbacks(view, releases, ctx);
  if (hasFailedLate(last)) return planSiteFailure(view, releases, ctx) ?? EMPTY_PLAN;
  if (last.state !== "deploying") return EMPTY_PLAN;
  const results = watchedProgress(view, last, ctx);
  const failed = results.filter(({ state }) => state === "failed");
  // Blame a service that has failed by itself, rather than one that waits for a dependency (`startWait`).
  const cause = failed.find(({ service }) => !service.startWait) ?? failed[0];
  if (cause !== undefined) {
    const { spec } = cause.service;
    const isSite = hasFailedSiteCheck(view, last, spec.Name);
    const names = failed.flatMap(({ service }) => (service.startWait ? [] : service.spec.Name));
    const culprits = { failed: names, ...(isSite && { site: spec.Name }) };
    return planFailure(view, releases, { service: spec.Name, reason: cause.text }, culprits, ctx);
  }
  if (results.every(({ state }) => state === "ready")) {
    // The services work, so the check of the sites decides. `isOpen` means that it has no result yet.
    const ofSites = planSiteFailure(view, releases, ctx);
    if (ofSites) return ofSites;
    if (last.sites?.isOpen) return EMPTY_PLAN;
    // If another client has changed a watched service meanwhile, the release is not proven to work.
    const watched = last.services.filter(spec => last.watched.includes(spec.Name));
    const state = results.length < watched.length ? "replaced" : "deployed";
    return { ...EMPTY_PLAN, changes: [patchOf("releases", last, { state })] };
  }
  const times = results.map(({ wakeAtMs = null }) => wakeAtMs);
  return { ...EMPTY_PLAN, wakeAtMs: times.reduce(earliest, null) };
}

/** Undefined unless a site has failed the last release. */
function planSiteFailure(
  view: StateView,
  releases: readonly Release[],
  ctx: PlanContext,
): Plan | undefined {
  const { failure } = releases.at(-1)?.sites ?? {};
  if (failure === undefined) return undefined;
  return planFailure(
    view,
    releases,
    failure,
    { failed: [failure.service], site: failure.service },
    ctx,
  );
}

/** Whether the services of a release work now. A release that has failed may start working later. */
export function isWorking(view: StateView, release: Release, nowMs: number): boolean {
  return watchedProgress(view, release, { nowMs }).every(({ state }) => state === "ready");
}

/** Whether the stack has no services left, as after `docker stack rm`. */
function isRemoved(view: StateView, { stack, services }: Release): boolean {
  const hasService = services.some(
    spec => stackOf(view.serviceByName(spec.Name)?.spec.Labels) === stack,
  );
  return !hasService && servicesOfStack(view, stack).length === 0;
}

/**
 * The progress of each watched service. A service that another client has changed since is left out, unless
 * only an external secret has a new version: then it still runs the release's code.
 */
function watchedProgress(
  view: StateView,
  release: Release,
  { nowMs, watchedForMs }: Pick<PlanContext, "nowMs" | "watchedForMs">,
): readonly (ReleaseProgress & { readonly service: Service })[] {
  const { services, watched } = release;
  return services.flatMap(spec => {
    const service = watched.includes(spec.Name) ? view.serviceByName(spec.Name) : undefined;
    if (service === undefined || isStopped(service)) return [];
    const isSame = (other: NamedSpec): boolean => sameTasks(service.spec, other);
    if (isSame(spec) || specsToRestore(view, { ...release, services: [spec] }).some(isSame))
      return { ...releaseProgressOf(view, service, nowMs, watchedForMs), service };
    const { state = "", message = "" } = service.updateStatus ?? {};
    // The service no longer has the release's spec. If no user is recorded as the author of that change,
    // the service has rolled itself back after a failed update, which fails the release.
    const hasGivenUp = state.startsWith("rollback") && authorOf(service) === null;
    return hasGivenUp ? { state: "failed", text: updateText(message), service } : [];
  });
}

/** The release's watched services that do their work once, such as migrations. */
function watchedSteps(view: StateView, { watched }: Release): readonly Service[] {
  return watched
    .flatMap(name => view.serviceByName(name) ?? [])
    .filter(service => roleOf(view, service) === "step");
}

function startedJobs(view: StateView, release: Release): readonly string[] {
  const hasStarted = ({ id }: Service): boolean =>
    view
      .tasksOfService(id)
      .some(task => task.createdAtMs >= release.createdAtMs && task.status.containerId !== "");
  return watchedSteps(view, release)
    .filter(hasStarted)
    .map(({ spec }) => spec.Name);
}

/**
 * Rolls the stack back after its last release has failed. Only a `compose up` is rolled back, and only if
 * there is a release to return to. Otherwise the release is marked as failed, and the services stay as
 * they are. If images or networks are missing, `prepareRollbacks` gets them first (`wayBack`).
 */
function planFailure(
  view: StateView,
  releases: readonly Release[],
  cause: Pick<ReleaseFailure, "service" | "reason">,
  culprits: Culprits,
  { nowMs, ids }: PlanContext,
): Plan {
  const last = releases.at(-1);
  const target = fallbackOf(releases);
  if (last === undefined) return EMPTY_PLAN;
  const failure = { ...cause, jobs: startedJobs(view, last) };
  const failInPlace = (reason: string): Plan => ({
    ...EMPTY_PLAN,
    changes: [patchOf("releases", last, { state: "failed", failure: { ...failure, reason } })],
  });
  if (target === undefined || last.origin !== "compose up") return failInPlace(failure.reason);
  // The rollback waits for running jobs, because a migration must not be stopped half-way. It does not wait
  // for a job that is still pulling its image (`preparing`): that pull may be the very failure.
  const runs = watchedSteps(view, last).flatMap(step => runsOfStep(view, step));
  if (runs.some(({ status }) => status.state !== "preparing")) return EMPTY_PLAN;
  const complete = stepsBackTo(view, withOutsideChanges(releases, target), nowMs, last);
  const { steps: all, keptImages } = withoutRiskyDowngrades(view, complete, culprits);
  const specs = all.flatMap(({ after }) => after ?? []);
  const blocked = (why: string): Plan =>
    failInPlace(`${failure.reason}; cannot return to release ${target.number}: ${why}`);
  const { wayBack } = last;
  if (wayBack?.state === "preparing") return EMPTY_PLAN;
  if (wayBack?.state === "blocked") return blocked(wayBack.reason);
  if (wayBack === undefined && needsPreparation(view, last.stack, specs, nowMs)) {
    const preparing = { state: "preparing", services: specs.map(({ Name }) => Name) } as const;
    return { ...EMPTY_PLAN, changes: [patchOf("releases", last, { wayBack: preparing })] };
  }
  try {
    for (const spec of specs) checkReferences(view, spec);
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    return blocked(errorMessage(error));
  }
  const rollback = `release ${last.number} of the stack has failed: ${failure.reason}`;
  // The failed service goes last. If a long plan is cut off, the next leader still sees the failure,
  // and does the rest.
  const isCause = (name = ""): number => Number(name === failure.service);
  const steps = all.toSorted((a, b) => isCause(a.before?.spec.Name) - isCause(b.before?.spec.Name));
  const changes = steps.flatMap(step => stepChanges(step, { view, nowMs }, { ids, all, rollback }));
  const end = patchOf("releases", last, {
    state: "rolled back",
    returnsTo: target.number,
    failure: { ...failure, ...(keptImages.length > 0 && { keptImages }) },
  });
  const id = view.serviceByName(failure.service)?.id ?? "";
  return {
    changes: [...changes, end],
    wakeAtMs: null,
    notes: [{ kind: "service", id, text: rollback }],
  };
}

/**
 * An automatic rollback leaves some services on their new image, because it may have converted their data
 * (kept-images.ts). If the update to that image fails afterwards, this rolls such a service back too.
 */
function planLateRollbacks(
  view: StateView,
  releases: readonly Release[],
  { nowMs, ids }: PlanContext,
): Plan {
  const last = releases.at(-1);
  const target = currentOf(releases);
  if (last?.failure?.keptImages === undefined || target === undefined) return EMPTY_PLAN;
  const { keptImages: earlier } = last.failure;
  const kept = watchedProgress(view, { ...last, watched: earlier }, { nowMs }).map(
    ({ service }) => service,
  );
  const failed = kept
    .filter(
      ({ updateStatus }) =>
        updateStatus?.state === "paused" && updateStatus.startedAtMs <= last.updatedAtMs,
    )
    .map(({ spec }) => spec.Name);
  if (failed.length === 0) return EMPTY_PLAN;
  // Only those services can return, and only if their old secrets, configs and networks still exist.
  const possible = stepsBackTo(view, withOutsideChanges(releases, target), nowMs, last).filter(
    ({ before, after }) =>
      before && after && kept.includes(before) && removedParts(view, after).length === 0,
  );
  const { steps: all } = withoutRiskyDowngrades(view, possible, { failed });
  if (all.length === 0) return EMPTY_PLAN;
  const rollback = `release ${last.number} of the stack has failed`;
  const changes = all.flatMap(step => stepChanges(step, { view, nowMs }, { ids, all, rollback }));
  const keptImages = earlier.filter(name => all.every(({ after }) => after?.Name !== name));
  const end = patchOf("releases", last, { failure: { ...last.failure, keptImages } });
  return { ...EMPTY_PLAN, changes: [...changes, end] };
}
