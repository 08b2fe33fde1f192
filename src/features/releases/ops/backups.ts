import { SwarmError } from "../../../base/errors.ts";
import { againIfStale, type OperationContext } from "../../../control/context.ts";
import { refusePlainly } from "../../../control/core/errors.ts";
import { servicesOfStack } from "../../../control/core/lookup.ts";
import type { Moment } from "../../../control/core/services/service-rows.ts";
import type { ListedBackup } from "../../../model/answers/bucket-views.ts";
import type { ListedProjectBackup, ProjectVolume } from "../../../model/answers/project-data.ts";
import type { NamedSpec } from "../../../model/api/service-spec.ts";
import { serviceCode } from "../../../model/service/code.ts";
import { imagesOf } from "../../../model/service/images.ts";
import { readService } from "../../../model/service/read-service.ts";
import { roleOf } from "../../../model/service/role.ts";
import type { Change } from "../../../model/state/change.ts";
import { patchOf } from "../../../model/state/change.ts";
import type { DataBefore, RunOfNewCode } from "../../../model/state/release-rows.ts";
import { currentNumber, releasesOf } from "../../../model/state/releases.ts";
import { unscoped } from "../../../model/state/stack-names.ts";
import type { StateView } from "../../../model/state/view.ts";
import { composeCommand, undoCommand } from "../../../model/text/compose-commands.ts";
import { backupOf, bucketOf } from "../../../model/volumes/backups.ts";
import { directoriesWrittenBy } from "../../../model/volumes/directories.ts";
import { holdOnProject, holdText } from "../../../model/volumes/holds.ts";
import { homesOf } from "../../../model/volumes/homes.ts";
import { standbysOf } from "../../../model/volumes/standbys.ts";
import type { Listed } from "../../backups/core/choice.ts";
import { PROJECT_VOLUMES_MAX } from "../../backups/core/coverage.ts";
import { projectBackups } from "../../backups/core/project-backups.ts";
import { dataHistory } from "../../backups/core/project-record.ts";
import { restorableOf, unsavedOfProject, volumesOfProject } from "../../backups/core/projects.ts";
import { usersOfSource } from "../../backups/core/sources.ts";
import { backupsOf } from "../../backups/ops/backup-choice.ts";
import { patchBackups, theBucket } from "../../backups/ops/bucket.ts";
import { replacesTasks, type Step } from "../core/steps.ts";
import { keptVolumesOf } from "./data-places.ts";

/** The backups of a whole project, including the backup before a release (docs/design/undo.md). */

interface Named {
  readonly name: string;
}

/** The project's volumes and directories with backups. Throws if there are none, or too many. */
export function requireProjectVolumes(
  view: StateView,
  stack: string,
  namesOf = restorableOf,
): readonly string[] {
  // Throws if no bucket is set.
  theBucket(view);
  if (servicesOfStack(view, stack).length === 0)
    throw new SwarmError(
      "not_found",
      `project ${stack} is not deployed: ${composeCommand(stack, "up")}`,
    );
  const names = namesOf(view, stack);
  if (names.length === 0) {
    const [unsaved] = unsavedOfProject(view, stack);
    refusePlainly(
      unsaved === undefined
        ? `project ${stack} has no volume of its own that is backed up: see swarmd bucket status`
        : `${unsaved.place} has no backup: ${unsaved.reason}`,
    );
  }
  if (names.length > PROJECT_VOLUMES_MAX) {
    refusePlainly(
      `project ${stack} has ${names.length} volumes, and at most ${PROJECT_VOLUMES_MAX} are backed up ` +
        "together: use swarmd volume backup and swarmd volume restore",
    );
  }
  return names;
}

interface BackupRequest extends Named {
  /** Does only the work that precedes the pause of the services, while a release sends its images. */
  readonly prepare?: boolean;
  /** Continues a prepared backup if there is one. */
  readonly claim?: boolean;
}

/**
 * Requests a backup of all volumes of the project, and returns their names. A deployment does this in two
 * calls: with `prepare` while it still sends its images, and with `claim` when it is ready. A prepared
 * backup that nobody claims is dropped.
 */
export async function requestProjectBackup(
  ctx: OperationContext,
  { name, prepare, claim }: BackupRequest,
): Promise<readonly string[]> {
  // The project's only directory may have been left out since the release was planned.
  if (claim && volumesOfProject(ctx.view, name).length === 0) return [];
  const names = requireProjectVolumes(ctx.view, name, volumesOfProject);
  if (theBucket(ctx.view).isPaused)
    refusePlainly("this cluster writes nothing to the bucket before swarmd bucket resume");
  const hold = holdOnProject(ctx.view, name, "backup");
  if (hold !== undefined) refusePlainly(holdText(hold));
  if (prepare) return prepareBackup(ctx, names);
  const isPrepared = (volume: string): boolean => {
    const { isUnclaimed = false, isProjectRequested, run, copy } = backupOf(ctx.view, volume) ?? {};
    // The prepared backup has not started yet, or runs but has not made its local copy.
    return isUnclaimed && (isProjectRequested || (Boolean(run) && !copy));
  };
  const continuesPrepared = claim && names.every(isPrepared);
  const request = continuesPrepared ? {} : { isProjectRequested: true };
  await ctx.submit(patchBackups(ctx, names, { isUnclaimed: false, ...request }));
  return names;
}

/** Requests the preparation of a backup. Returns the volumes that are being prepared: all, or none. */
function prepareBackup(
  ctx: OperationContext,
  names: readonly string[],
): Promise<readonly string[]> {
  return againIfStale(async () => {
    if (!canPrepare(ctx.view, names)) return [];
    // The patches check the rows' versions. Otherwise they could mark another user's new request as
    // unclaimed, and it would be dropped.
    const rows = names.flatMap(name => backupOf(ctx.view, name) ?? []);
    const fields = { isProjectRequested: true, isUnclaimed: true };
    await ctx.submit(rows.map(row => patchOf("backups", row, fields)));
    return names;
  });
}

/**
 * Whether a backup can be prepared ahead of a release. It cannot if a service makes a dump, which would be
 * outdated by then, or if a volume has a standby, which leaves nothing to prepare.
 */
function canPrepare(view: StateView, names: readonly string[]): boolean {
  const isIdle = (name: string): boolean => {
    const { last, run, failure, unsent, isProjectRequested } = backupOf(view, name) ?? {};
    return Boolean(last) && !run && !failure && !unsent && !isProjectRequested;
  };
  const hasDump = (name: string): boolean =>
    usersOfSource(view, name).some(
      ({ service }) => readService(service.spec).backup.before !== null,
    );
  return (
    standbysOf(view, names).length === 0 && names.every(name => isIdle(name) && !hasDump(name))
  );
}

export function projectVolumes(view: StateView, stack: string): readonly ProjectVolume[] {
  return volumesOfProject(view, stack).map(name => {
    const {
      isProjectRequested,
      run,
      last = null,
      copy = null,
      failure,
      unsent,
    } = backupOf(view, name) ?? {};
    const state = isProjectRequested ? "waiting" : run ? "running" : "ended";
    // A release may go ahead as soon as the node has its local `copy`, before the upload ends. After a
    // failed backup the upload will probably fail again, so the copy is not shown, and the release waits
    // for the upload.
    const isRetrying = state === "running" && Boolean(failure);
    const message = state === "ended" ? (failure?.message ?? "") : "";
    return {
      name,
      state,
      last,
      copy: isRetrying ? null : copy,
      failure: message,
      ...(unsent && { unsentAtMs: unsent.atMs }),
    };
  });
}

/** The backups of each volume, by its name. */
export async function historiesOf(
  ctx: OperationContext,
  names: readonly string[],
): Promise<ReadonlyMap<string, readonly ListedBackup[]>> {
  return new Map(
    await Promise.all(names.map(async name => [name, await backupsOf(ctx, name)] as const)),
  );
}

export async function listProjectBackups(
  ctx: OperationContext,
  { name: stack }: Named,
): Promise<readonly ListedProjectBackup[]> {
  const backups = projectBackups(await historiesOf(ctx, requireProjectVolumes(ctx.view, stack)));
  const releases = releasesOf(ctx.view, stack);
  // Whether the backup is the data saved before a release. Data that a restore set aside has no `atMs`.
  const isIn = ({ volumes }: Listed, saved: DataBefore["volumes"] = []): boolean =>
    saved.some(
      volume =>
        "atMs" in volume &&
        volumes.some(({ name, atMs }) => name === volume.name && atMs === volume.atMs),
    );
  return backups.map(backup => {
    const { volumes, ...facts } = backup;
    const precedes =
      releases.find(({ dataBefore }) => isIn(backup, dataBefore?.volumes))?.number ?? 0;
    return { ...facts, precedes, bytes: volumes.reduce((sum, { bytes }) => sum + bytes, 0) };
  });
}

interface BackupPlan {
  /** The release runs a job, or changes the image of a service with data. */
  readonly needsBackup: boolean;
  /** The release needs a backup, or brings any other new code. */
  readonly wantsBackup?: boolean;
  readonly canPrepareBackup?: boolean;
  readonly notes: readonly string[];
}

/**
 * Whether a backup precedes a release or a `compose run`. It does if the steps bring new code. It does not
 * if the project has no bucket or no backed-up volumes, if it is down, or if backups are paused, as they
 * are in a cluster that was restored as a test. In the last two cases a note says so.
 */
export function backupPlan(view: StateView, stack: string, steps: readonly Step[]): BackupPlan {
  const bucket = bucketOf(view);
  const none = { needsBackup: false, notes: [] };
  const ofRelease = steps.filter(({ after }) => readService(after).oneOff === null);
  const needsBackup = putsDataAtRisk(view, ofRelease);
  const wantsBackup =
    needsBackup || ofRelease.some(hasNewCode) || newRuns(view, stack, steps).length > 0;
  if (bucket === undefined || !wantsBackup) return none;
  const noBackupBecause = (reason: string): BackupPlan => ({
    needsBackup: false,
    notes: [`no backup precedes this release, because ${reason}`],
  });
  // A project without services has no release to return to, even if a `compose run` job uses a volume.
  if (servicesOfStack(view, stack).length === 0) {
    const specs = steps.flatMap(({ after }) => (after && hasData(view, after) ? after : []));
    if (specs.length === 0) return none;
    const atMs = lastCommonBackup(
      view,
      specs.flatMap(spec => [...keptVolumesOf(spec), ...directoriesWrittenBy(spec)]),
    );
    if (atMs === null) return noBackupBecause("the project is down");
    const command = undoCommand(stack, undefined, atMs);
    const note = `the project is down. To return to its last backup afterwards: ${command}`;
    return { needsBackup: false, notes: [note] };
  }
  if (restorableOf(view, stack).length === 0) return none;
  if (bucket.isPaused) return noBackupBecause("backups are paused: see swarmd bucket status");
  const names = volumesOfProject(view, stack);
  const canPrepareBackup =
    names.length > 0 && names.length <= PROJECT_VOLUMES_MAX && canPrepare(view, names);
  return { needsBackup, wantsBackup, canPrepareBackup, notes: [] };
}

/** The time of the volumes' last joint backup. Null unless all that have backups are in it. */
function lastCommonBackup(view: StateView, names: readonly string[]): number | null {
  const rows = names
    .flatMap(name => backupOf(view, name) ?? [])
    .filter(({ last, unsent }) => last ?? unsent);
  const copies = rows.flatMap(({ copy, run, failure, unsent }) =>
    copy && (unsent?.isBeforeDown || (!run && !failure)) ? copy : [],
  );
  const isOneMoment =
    copies.length === rows.length && new Set(copies.map(copy => copy.moment)).size === 1;
  return isOneMoment ? Math.min(...copies.map(({ atMs }) => atMs)) : null;
}

/** Whether the step brings new code. Any program may migrate its data when it starts. */
function hasNewCode({ before, after }: Step): boolean {
  return after !== undefined && (!before || serviceCode(before.spec) !== serviceCode(after));
}

/** The one-off jobs with images or files that have not run on the project's data. */
function newRuns(view: StateView, stack: string, steps: readonly Step[]): readonly RunOfNewCode[] {
  const known = new Set([
    ...servicesOfStack(view, stack).flatMap(({ spec }) => imagesOf(readService(spec))),
    ...(releasesOf(view, stack).at(-1)?.runs ?? []).flatMap(({ images }) => images),
  ]);
  return steps.flatMap(({ before, after }) => {
    const settings = readService(after);
    const images = imagesOf(settings).filter(image => !known.has(image));
    if (before !== undefined || settings.oneOff === null || images.length === 0) return [];
    return { service: unscoped(stack, settings.name).replace(/-run-\w+$/, ""), images };
  });
}

const RUNS_MAX = 10;

/** Records the runs of new code with the newest release. `moment` is the id of their backup, or 0. */
export function recordRuns(
  { view, nowMs }: Moment,
  stack: string,
  steps: readonly Step[],
  moment: number,
): readonly Change[] {
  const last = releasesOf(view, stack).at(-1);
  const history = dataHistory(view, stack, nowMs);
  const added = newRuns(view, stack, steps);
  if (last === undefined || history === undefined || added.length === 0) return [];
  const saved = moment > 0 && {
    dataBefore: { ...dataBeforeRelease(view, stack, moment), release: history.release, history },
  };
  const all = [...(last.runs ?? []), ...added.map(run => ({ ...run, ...saved }))];
  // Keep the newest runs, and always the first, because only its saved data is untouched by any run.
  const runs = all.filter((_, i) => i === 0 || i > all.length - RUNS_MAX);
  return [patchOf("releases", last, { runs })];
}

function hasData(view: StateView, spec: NamedSpec): boolean {
  return (
    keptVolumesOf(spec).some(name => homesOf(view, name).length > 0) ||
    directoriesWrittenBy(spec).some(name => backupOf(view, name)?.last)
  );
}

/** Whether the steps run a job, or change the image of a service with data. Such a release needs a backup. */
function putsDataAtRisk(view: StateView, steps: readonly Step[]): boolean {
  const mayChangeData = (step: Step): boolean => {
    const { before, after } = step;
    if (after === undefined) return false;
    const { isJob, schedule, image } = readService(after);
    if (isJob) return schedule === null;
    if (before !== undefined && roleOf(view, before) === "step") return replacesTasks(step);
    return hasData(view, after) && image !== readService(before?.spec).image;
  };
  return steps.some(mayChangeData);
}

/**
 * Describes the project's backup with the id `moment`, for the field `dataBefore` of a new release. Throws
 * `backup-outdated` if another backup or release has followed it.
 */
export function dataBeforeRelease(
  view: StateView,
  stack: string,
  moment: number,
): Omit<DataBefore, "release"> {
  const release = currentNumber(view, stack);
  const copies = projectVolumes(view, stack).map(({ name, copy, failure }) => {
    if (copy?.moment === moment && copy.release === release && failure === "")
      return { name, ...copy };
    throw new SwarmError(
      "failed_precondition",
      `project ${stack} has changed since its backup: try again`,
      {
        refusal: "backup-outdated",
      },
    );
  });
  return {
    atMs: Math.min(...copies.map(({ atMs }) => atMs)),
    isOneMoment: copies.every(({ isTogether }) => isTogether),
    volumes: copies.map(({ name, atMs }) => ({ name, atMs })),
  };
}
