import { MS_PER_DAY } from "../../../base/units.ts";
import { type StartCheckView, startResultText } from "../../../model/answers/bucket-views.ts";
import type { Problem } from "../../../model/answers/problem.ts";
import type { Bucket, StartCheck, StartResult } from "../../../model/state/bucket-rows.ts";
import { type Change, patchOf } from "../../../model/state/change.ts";
import { releasesOf } from "../../../model/state/releases.ts";
import type { StateView } from "../../../model/state/view.ts";
import { backupOf, bucketOf } from "../../../model/volumes/backups.ts";
import { isLeftOut, projectOf, sourceNames } from "./coverage.ts";
import { CHECK_EVERY_MS, isBackedUp } from "./policy.ts";
import { CLOCK_TOLERANCE_MS } from "./snapshots.ts";

/**
 * The records of *start checks*, which start a compose project from the bucket alone: which one is due, and
 * what users are told of them. The feature `forks` carries them out.
 */

/** An attempt that has downloaded nothing costs nothing, so it is repeated sooner. */
const RETRY_MS = MS_PER_DAY;

/** A result replaces those of its own and of later verdicts. So only a success ends a failure. */
const VERDICTS: readonly StartResult["verdict"][] = ["proven", "failed", "unproven"];

/** The compose projects whose data has had its first backups, sorted. */
export function projectsWithBackups(view: StateView): readonly string[] {
  const sources = sourceNames(view).filter(
    name => isBackedUp(view, name) && !isLeftOut(view, name),
  );
  return [...Map.groupBy(sources, name => projectOf(view, name))]
    .flatMap(([project, names]) =>
      project !== null && names.some(name => backupOf(view, name)?.last) ? project : [],
    )
    .sort();
}

function checkOf(bucket: Bucket, project: string): StartCheck {
  const stored = bucket.startChecks?.find(check => check.project === project);
  return stored ?? { project, isRequested: false, results: [] };
}

/** Stores these checks, and drops those of projects that were removed. */
function storing(view: StateView, bucket: Bucket, changed: readonly StartCheck[]): Change {
  const others = (bucket.startChecks ?? []).filter(
    ({ project }) =>
      !changed.some(check => check.project === project) && releasesOf(view, project).length > 0,
  );
  return patchOf("bucket", bucket, { startChecks: [...others, ...changed] });
}

export function requestStarts(
  view: StateView,
  bucket: Bucket,
  projects: readonly string[],
): Change {
  const checks = projects.map(project => ({ ...checkOf(bucket, project), isRequested: true }));
  return storing(view, bucket, checks);
}

export function recordStart(
  view: StateView,
  bucket: Bucket,
  project: string,
  result: StartResult,
): Change {
  const earlier = checkOf(bucket, project).results.filter(
    ({ verdict }) => VERDICTS.indexOf(verdict) < VERDICTS.indexOf(result.verdict),
  );
  return storing(view, bucket, [{ project, isRequested: false, results: [...earlier, result] }]);
}

/** The project to check now, if any. Requests come first. */
export function dueStart(view: StateView, nowMs: number): string | undefined {
  const bucket = bucketOf(view);
  const requested = bucket?.startChecks?.find(({ isRequested }) => isRequested);
  if (requested || !bucket?.startsWeekly || bucket.isPaused) return requested?.project;
  return projectsWithBackups(view).find(project => {
    // A release needs the hosts' room and time itself.
    if (releasesOf(view, project).at(-1)?.state === "deploying") return false;
    const last = checkOf(bucket, project).results.at(-1);
    // A time in the future comes from a wrong clock, and must not postpone the check.
    if (last === undefined || last.atMs > nowMs + CLOCK_TOLERANCE_MS) return true;
    return nowMs - last.atMs >= (last.backupAtMs === 0 ? RETRY_MS : CHECK_EVERY_MS);
  });
}

/** The checks of the projects that still get backups. */
export function startCheckViews(view: StateView): readonly StartCheckView[] {
  const bucket = bucketOf(view);
  if (!bucket?.startChecks?.length && !bucket?.startsWeekly) return [];
  const forks = view.table("forks").unordered();
  return projectsWithBackups(view)
    .map(project => ({
      ...checkOf(bucket, project),
      phase: forks.find(({ of, purpose }) => of === project && purpose === "check")?.state ?? "",
    }))
    .filter(({ isRequested, results, phase }) => isRequested || results.length > 0 || phase !== "");
}

/** A failure needs attention. The other results are notes. */
export function startProblems(view: StateView, nowMs: number): readonly Problem[] {
  return startCheckViews(view).flatMap(({ project, results }) =>
    results.map(result => ({
      key: `start/${project}/${result.verdict}`,
      kind: "backup",
      level: result.verdict === "failed" ? "warning" : "note",
      ...startResultText(project, result, nowMs),
      command: "swarmd bucket status",
      link: "#/storage",
      owner: project,
    })),
  );
}
