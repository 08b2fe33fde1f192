import { isLaterCode, isUndone, releaseCode, serviceCode } from "../../../model/service/code.ts";
import { lifetimeOf } from "../../../model/service/lifetime.ts";
import { readService } from "../../../model/service/read-service.ts";
import type { DataHistory, OtherCode, ProjectRecord } from "../../../model/state/data-history.ts";
import type { Release } from "../../../model/state/release-rows.ts";
import { currentOf, isDown, releasesOf } from "../../../model/state/releases.ts";
import type { Service, Task } from "../../../model/state/rows.ts";
import { stackOf } from "../../../model/state/stack-names.ts";
import { isTerminal } from "../../../model/state/task-state.ts";
import type { StateView } from "../../../model/state/view.ts";
import { specOfTask } from "../../../model/state/view.ts";
import { outcomeOfJob } from "../../../orchestrator/core/job-outcome.ts";
import { cannotDump } from "./policy.ts";
import { restorableOf } from "./projects.ts";

/**
 * What each backup of a project records about its data: which code has run on it, and which jobs have
 * completed. An undo uses this to tell whether old data fits a release (docs/design/undo.md).
 *
 * *Code* is a fingerprint of what services run, without replicas, ports or limits. `DataHistory.others`
 * lists code besides the current release's that has run on the data: another release, a `compose run`, or a
 * change from *outside*, such as `docker service update`.
 */

/**
 * The most entries in `DataHistory.others`. Further ones can be dropped, because a single entry is enough
 * to make an undo ask the user.
 */
const OTHERS_MAX = 20;

export function projectRecord(view: StateView, stack: string, nowMs: number): ProjectRecord {
  return {
    volumes: restorableOf(view, stack),
    oldDumps: oldDumpsOf(view, stack),
    history: dataHistory(view, stack, nowMs),
  };
}

/** The services of the project, without the one-off jobs of `compose run`. */
export function ownServices(view: StateView, stack: string): readonly Service[] {
  return view
    .table("services")
    .unordered()
    .filter(({ spec, pendingDelete }) => !pendingDelete && stackOf(spec.Labels) === stack)
    .filter(({ spec }) => readService(spec).oneOff === null);
}

/** The stopped services that make a dump before each backup. Their dumps are not renewed. */
export function oldDumpsOf(view: StateView, stack: string): readonly string[] {
  return ownServices(view, stack)
    .filter(service => cannotDump(view, service))
    .map(({ spec }) => spec.Name);
}

/** Which code has run on the project's current data. Undefined if the project has no release. */
export function dataHistory(
  view: StateView,
  stack: string,
  nowMs: number,
): DataHistory | undefined {
  const releases = releasesOf(view, stack);
  // `last` is the newest release, and `current` the one whose services run. They differ after a rollback,
  // for example. `last.began` is the history of the data when `last` started.
  const last = releases.at(-1);
  const current = currentOf(releases);
  if (last === undefined || current === undefined) return undefined;
  const runs = (last.runs ?? []).map(({ service }) => ({ kind: "run", service }) as const);
  // While a project is down, only one-off jobs can run on its data.
  if (isDown(last) && last.began)
    return { ...last.began, others: [...last.began.others, ...runs].slice(0, OTHERS_MAX) };
  const code = releaseCode(releases, current);
  const services = ownServices(view, stack);
  const completed = services.filter(service => hasCompleted(view, service, nowMs));
  // Whether the job has run on this data, in this release or an earlier one.
  const hasRunOnData = (service: Service): boolean =>
    !isUndone(service) &&
    (completed.includes(service) || last.began?.jobs.includes(serviceCode(service.spec)) === true);
  const released = new Set(current.services.map(serviceCode));
  // A rollback leaves a completed job with the spec of the failed release. That spec differs from the
  // current release's, but is no change from outside.
  const isJobOfFailedRelease = (service: Service): boolean =>
    last !== current && completed.includes(service);
  const isChangedOutside = services.some(
    service => !released.has(serviceCode(service.spec)) && !isJobOfFailedRelease(service),
  );
  const others: readonly OtherCode[] = [
    ...inheritedCode(releases, last, code),
    ...runs,
    ...(isChangedOutside ? [{ kind: "outside" } as const] : []),
  ];
  return {
    beganAtMs: last.began?.beganAtMs ?? Math.floor((releases[0] ?? last).createdAtMs),
    release: current.number,
    code,
    jobs: services
      .filter(hasRunOnData)
      .map(({ spec }) => serviceCode(spec))
      .sort(),
    others: others.slice(0, OTHERS_MAX),
    gaps: last.began?.gaps ?? [],
  };
}

/** The other code that had already run on the data when `code` became the project's code. */
function inheritedCode(
  releases: readonly Release[],
  last: Release,
  code: string,
): readonly OtherCode[] {
  const { began, number, state, origin } = last;
  const earlier = began?.others ?? [];
  if (state === "rolled back")
    return releaseCode(releases, last) === code
      ? earlier
      : [...earlier, { kind: "release", number }];
  if (began === undefined || began.code === code) return earlier;
  // The last release has changed the code. New code is written for the data that it finds, so nothing
  // counts as other code. Old code that returns in a rollback or restore does not know what a later release
  // did to the data, so that release counts.
  if (origin !== "rollback" && origin !== "restore") return [];
  const isLater = isLaterCode(releases, began.code, code);
  return isLater ? [...earlier, { kind: "release", number: began.release }] : earlier;
}

/** Whether the service runs only once, and has completed with its current code. */
export function hasCompleted(view: StateView, service: Service, nowMs: number): boolean {
  const { isJob, schedule } = readService(service.spec);
  if (schedule !== null || lifetimeOf(service.spec) !== "once") return false;
  if (isJob && outcomeOfJob(view, service, nowMs) !== "complete") return false;
  const tasks = view
    .tasksOfService(service.id)
    .filter(task => !isJob || task.jobIteration === service.jobIteration);
  const isDone = (task: Task): boolean =>
    task.status.state === "complete" &&
    serviceCode(specOfTask(view, task)?.spec ?? {}) === serviceCode(service.spec);
  return tasks.some(isDone) && tasks.every(({ status }) => isTerminal(status.state));
}
