import { listed } from "../../../base/text.ts";
import { visibleServices } from "../../../control/core/lookup.ts";
import type { Finding, Problem } from "../../../model/answers/problem.ts";
import { keptImageNotes } from "../../../model/answers/stack-views.ts";
import { undoAdvice } from "../../../model/answers/undo-advice.ts";
import { isUndone } from "../../../model/service/code.ts";
import { hasCrashed } from "../../../model/service/lifetime.ts";
import { readService } from "../../../model/service/read-service.ts";
import { roleOf } from "../../../model/service/role.ts";
import { sameTasks } from "../../../model/service/spec-equality.ts";
import { withStateOf } from "../../../model/service/stopping.ts";
import { SUSPECTED_MS } from "../../../model/sites/thresholds.ts";
import type { Release } from "../../../model/state/release-rows.ts";
import { awaitsProof, fallbackOf, isUnproven, releasesOf } from "../../../model/state/releases.ts";
import { authorOf, type Service, type Task } from "../../../model/state/rows.ts";
import { stackOf } from "../../../model/state/stack-names.ts";
import { overdueUpdateText } from "../../../model/state/update-text.ts";
import type { StateView } from "../../../model/state/view.ts";
import type { RestorePhase } from "../../../model/state/volume-rows.ts";
import { composeCommand, rollbackCommand } from "../../../model/text/compose-commands.ts";
import { holdOnProject } from "../../../model/volumes/holds.ts";
import { readRestores } from "../../../model/volumes/project-restores.ts";
import { openNetworkProblems } from "./open-networks.ts";
import { overdueOf, releaseProgressOf } from "./progress.ts";
import { isWorking } from "./release-planner.ts";
import { restoreText, whyStalled } from "./restore-progress.ts";

/** The problems of releases, updates and restores, for `swarmd status`. */

export function releaseProblems(view: StateView, nowMs: number): readonly Problem[] {
  const stacks = new Set(
    view
      .table("releases")
      .unordered()
      .map(({ stack }) => stack),
  );
  const ofReleases = [...stacks].flatMap((stack): Problem | [] => {
    const last = releasesOf(view, stack).at(-1);
    const found = last && releaseFinding(view, last, nowMs);
    if (!found) return [];
    return {
      ...found,
      key: `release/${stack}/${last.number}`,
      kind: "release",
      link: `#/stacks/${stack}`,
      owner: stack,
    };
  });
  const ofNetworks = [...stacks].flatMap(stack => openNetworkProblems(view, stack));
  return [...ofReleases, ...ofNetworks, ...overdueUpdates(view), ...undoneJobs(view)];
}

/** The problem of a stack's newest release. A failed one is reported until it works or is replaced. */
function releaseFinding(
  view: StateView,
  release: Release,
  nowMs: number,
): Omit<Finding, "kind"> | null {
  const { stack, number, state, failure, returnsTo } = release;
  const name = `Release ${number} of ${stack}`;
  const overdue = overdueOf(view, release, nowMs);
  if (overdue !== undefined) {
    const text = `${name} has missed its deadline`;
    return {
      level: "urgent",
      text,
      detail: overdue.reason,
      command: `swarmd logs ${overdue.service}`,
    };
  }
  const cause = failure === undefined ? "" : `${failure.service}: ${failure.reason}`;
  const detail = [cause, ...keptImageNotes(release)].join(". ");
  const command = `swarmd stack ps ${stack}`;
  // The services of an unproven release work, and no command has reported the failure of its site.
  if (state === "failed" && (isUnproven(release) || !isWorking(view, release, nowMs)))
    return {
      level: "urgent",
      text: `${name} failed`,
      detail,
      command,
      ...undoOfRollback(view, release, detail),
    };
  if (awaitsProof(release)) return unprovenFinding(view, release);
  if (state !== "rolled back") return turnedAwayFinding(view, release);
  const broken = release.watched.filter(service =>
    failsAfterRollback(view, release, service, nowMs),
  );
  if (broken.length === 0)
    return { level: "warning", text: `${name} was rolled back`, detail, command };
  const remedies = remediesOf(view, release, broken);
  return {
    level: "urgent",
    text: `${name} was rolled back, and release ${returnsTo} fails too`,
    detail: [detail, ...remedies.sentences].join(". "),
    command: remedies.command,
  };
}

/** Nothing undoes a failed rollback by itself, although the release that it has left may still work. */
function undoOfRollback(view: StateView, release: Release, cause: string): Partial<Finding> {
  const left = release.origin === "rollback" && fallbackOf(releasesOf(view, release.stack));
  if (!left || left.number <= (release.returnsTo ?? 0)) return {};
  return {
    detail: `${cause}. If the old version cannot read the data, deploy release ${left.number} again`,
    command: rollbackCommand(left),
  };
}

/** A note while a site is in maintenance, and a problem if it fails afterwards without a rollback. */
function unprovenFinding(
  view: StateView,
  { stack, number, sites }: Release,
): Omit<Finding, "kind"> {
  const name = `Release ${number} of ${stack}`;
  const { lateFault, inMaintenance = [] } = sites ?? {};
  if (lateFault === undefined) {
    const detail = `${listed(inMaintenance)} must leave maintenance and answer`;
    return { level: "note", text: `${name} is not proven`, detail, command: "swarmd edge ls" };
  }
  const before = fallbackOf(releasesOf(view, stack));
  return {
    level: "urgent",
    text: `${name} does not work, and was not rolled back`,
    detail: lateFault.reason + (before ? `. To go back: ${rollbackCommand(before)}` : ""),
    command: `swarmd logs ${lateFault.service}`,
  };
}

/**
 * Reports that a site has answered with redirects, 401 or 429 since the release. This is only a note,
 * because the site may have been moved or protected on purpose.
 */
function turnedAwayFinding(view: StateView, release: Release): Omit<Finding, "kind"> | null {
  const { stack, number, sites: { turnedAway = [] } = {} } = release;
  if (turnedAway.length === 0) return null;
  const before = fallbackOf(releasesOf(view, stack));
  return {
    level: "note",
    text: `Since release ${number}, ${stack} turns its visitors away`,
    detail: turnedAway.map(({ reason }) => reason).join(". "),
    command: before ? rollbackCommand(before) : `swarmd stack history ${stack}`,
  };
}

/** The advice to undo the release's changes to the data. None if the data was not saved before it. */
export function undoNotes(release: Release): readonly string[] {
  const { stack, number, dataBefore } = release;
  if (dataBefore === undefined) return [];
  const { command, caveats } = undoAdvice(stack, release, dataBefore);
  return [`If release ${number} has changed the data, take that back too: ${command}`, ...caveats];
}

/**
 * What the user can do if the services still fail after the automatic rollback. The failed release may
 * have changed the data, but a restore is never the suggested command, because it discards writes.
 */
function remediesOf(
  view: StateView,
  release: Release,
  broken: readonly string[],
): { readonly sentences: readonly string[]; readonly command: string } {
  const { number, services, failure } = release;
  const undo = undoNotes(release);
  const hasSameImage = (name: string): boolean =>
    readService(services.find(({ Name }) => Name === name)).image ===
    readService(view.serviceByName(name)?.spec).image;
  // The broken services still have the failed release's images, so the cause is not an old version that
  // meets newer data. Deploying that release again would not help, so point to the logs.
  if (failure && broken.includes(failure.service) && broken.every(hasSameImage))
    return { sentences: undo, command: `swarmd logs ${failure.service}` };
  const again =
    `If the old version of ${listed(broken)} cannot read the data, ` +
    `deploy release ${number} again`;
  return { sentences: [again, ...undo], command: rollbackCommand(release) };
}

/**
 * Whether a service still fails after the automatic rollback. Services that run once (the role `step`), and
 * those that kept their new image, were not rolled back, and do not count.
 */
function failsAfterRollback(
  view: StateView,
  { failure }: Release,
  name: string,
  nowMs: number,
): boolean {
  const service = view.serviceByName(name);
  if (
    service === undefined ||
    roleOf(view, service) === "step" ||
    failure?.keptImages?.includes(name)
  )
    return false;
  // A service with an author was changed by a user after the rollback.
  return authorOf(service) === null && releaseProgressOf(view, service, nowMs).state === "failed";
}

/** Updates that have missed their deadline, except those that the problem of a release covers. */
function overdueUpdates(view: StateView): readonly Problem[] {
  return [...visibleServices(view)].flatMap(service => {
    const { id, spec } = service;
    const detail = overdueUpdateText(service);
    if (detail === null) return [];
    const release = releasesOf(view, stackOf(spec.Labels)).at(-1);
    if (release?.state === "deploying" && release.watched.includes(spec.Name)) return [];
    return {
      key: `update/${id}`,
      kind: "update",
      level: "urgent",
      text: `The update of ${spec.Name} has missed its deadline`,
      detail,
      command: `swarmd logs ${spec.Name}`,
      link: `#/services/${id}`,
      owner: spec.Name,
    };
  });
}

/** A release that may have caused a fault. */
export interface Suspect {
  readonly release: Release;
  /** The good release before it. */
  readonly before: Release;
}

/** The current release of the service's stack, if it may have introduced a fault. */
export function suspectFor(view: StateView, service: Service): Suspect | null {
  const releases = releasesOf(view, stackOf(service.spec.Labels));
  const release = releases.at(-1);
  const before = fallbackOf(releases);
  if (release?.state !== "deployed" || before === undefined) return null;
  const isRollbackOrRestore = release.origin === "rollback" || release.origin === "restore";
  return isRollbackOrRestore ? null : { release, before };
}

/** Adds the release to the problem of a crash loop that began soon after the release changed the service. */
export function withSuspectedRelease(view: StateView, problem: Problem): Problem {
  const service = view.serviceByName(problem.owner);
  const suspect = service && suspectFor(view, service);
  if (!suspect) return problem;
  const { release, before } = suspect;
  const runsSpecOf = ({ services }: Release): boolean =>
    services.some(
      spec =>
        spec.Name === problem.owner && sameTasks(withStateOf(spec, service.spec), service.spec),
    );
  const isEarlyCrash = (task: Task): boolean =>
    hasCrashed(view, task) &&
    task.createdAtMs >= release.createdAtMs &&
    task.endedAtMs - release.createdAtMs < SUSPECTED_MS;
  const wasChangedByRelease = runsSpecOf(release) && !runsSpecOf(before);
  if (!wasChangedByRelease || !view.tasksOfService(service.id).some(isEarlyCrash)) return problem;
  return {
    ...problem,
    text: `${problem.text} since release ${release.number}`,
    detail: `${problem.detail}. To go back: ${rollbackCommand(before)}`,
  };
}

const KEEPS_STOPPED: readonly RestorePhase[] = ["stopping", "replacing", "starting"];

/** The projects that a restore keeps stopped. A `torn` restore has failed half-way. */
export function restoreProblems(view: StateView): readonly Problem[] {
  const stacks = view
    .table("moves")
    .unordered()
    .flatMap(({ project }) => project?.stack ?? []);
  return [...new Set(stacks)].flatMap(stack => {
    const restores = readRestores(view, stack);
    const restore =
      restores.find(({ phase }) => KEEPS_STOPPED.includes(phase)) ??
      restores.findLast(({ phase }) => phase === "torn");
    if (restore === undefined) return [];
    const hold = restore.phase === "torn" ? holdOnProject(view, stack, "start") : undefined;
    const text = restoreText(view, restore);
    const state = whyStalled(view, restore.parts) === null ? "is in progress" : "cannot continue";
    return {
      key: `restore/${stack}`,
      kind: "data",
      level: "urgent",
      text: `${stack} is stopped, because its restore ${hold ? "has failed half-way" : state}`,
      detail: hold ? `${text}. Its volumes may not fit each other: ${hold.remedy}` : text,
      command: "swarmd volume moves",
      link: `#/stacks/${stack}`,
      owner: stack,
    };
  });
}

/**
 * Reports jobs whose work a restore has undone. It is only a note, because a job may have had nothing
 * to do.
 */
function undoneJobs(view: StateView): readonly Problem[] {
  return [...visibleServices(view)].filter(isUndone).map(({ id, spec }) => {
    const stack = stackOf(spec.Labels);
    const command = composeCommand(stack, "up");
    return {
      key: `undone/${id}`,
      kind: "data",
      level: "note",
      text: `The restored data of ${stack} may lack the work of ${spec.Name}`,
      detail: `to run it again: ${command}`,
      command,
      link: `#/stacks/${stack}`,
      owner: stack,
    };
  });
}
