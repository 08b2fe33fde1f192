import { MS_PER_DAY, MS_PER_HOUR, MS_PER_MINUTE } from "../../../base/units.ts";
import {
  type BackupView,
  type BucketView,
  NOT_IN_USE,
} from "../../../model/answers/bucket-views.ts";
import { OFF } from "../../../model/service/options/backup.ts";
import type { ReadDueTimes } from "../../../model/service/schedule.ts";
import {
  type Backup,
  type BackupFields,
  type Bucket,
  CLUSTER_BACKUP,
} from "../../../model/state/bucket-rows.ts";
import type { StateView } from "../../../model/state/view.ts";
import { composeCommand } from "../../../model/text/compose-commands.ts";
import { backupOf, bucketOf } from "../../../model/volumes/backups.ts";
import { isDirectory, readDirectory } from "../../../model/volumes/directories.ts";
import { homesOf } from "../../../model/volumes/homes.ts";
import { hostOf } from "../../../model/volumes/standbys.ts";
import { isGone, nodeOf } from "../../../orchestrator/core/nodes.ts";
import { hasNoData, sourceNames } from "./coverage.ts";
import { neededCopy } from "./needed-copies.ts";
import { backupPolicyOf, CHECK_EVERY_MS, DEFAULT_POLICY, safestSchedule } from "./policy.ts";
import { CLOCK_TOLERANCE_MS } from "./snapshots.ts";
import { nodesOfSource, usersOfSource } from "./sources.ts";

/**
 * Computes what `swarmd bucket status` shows: the last backup, the next one and the problem of each
 * volume. The leader starts backups by the same due times.
 */

/** Up to this many consecutive failures are not reported if a deployment or a restart caused them. */
const DISTURBED_ATTEMPTS_MAX = 2;
/** The first backoff after a failure. It doubles each time, because each attempt may pause a database. */
const RETRY_MS = 2 * MS_PER_MINUTE;
/** The first backup of a restored volume waits this long, so that its services start first. */
const START_WAIT_MS = MS_PER_MINUTE;
/**
 * The cluster's state is backed up on a schedule too. If it has changed, as by a deployment, its next
 * backup is due earlier: this long after the last one.
 */
const CHANGES_WAIT_MS = 5 * MS_PER_MINUTE;
/** A failing clean-up is reported only after this long, because a dead host's lock blocks it for a while. */
const CLEAN_UP_GRACE_MS = 3 * MS_PER_DAY;

export function newBackup(id: string, nowMs: number): BackupFields {
  return {
    id,
    generation: nowMs,
    isAwaited: false,
    last: null,
    failure: null,
    run: null,
    isRequested: false,
    isCheckRequested: false,
    check: null,
    cleanUp: { atMs: nowMs, problem: "" },
  };
}

export function shownLast(last: Backup["last"]): BackupView["last"] {
  if (last === null) return null;
  const { atMs, bytes, pauseMs, hasOldDump } = last;
  return { atMs, bytes, pauseMs, ...(hasOldDump && { hasOldDump }) };
}

export function bucketView(view: StateView, nowMs: number, read: ReadDueTimes): BucketView {
  const { address = "", isPaused = false } = bucketOf(view) ?? {};
  const backups = plannedBackups(view, nowMs, read).filter(({ name }) => !hasNoData(view, name));
  return { address, isPaused, backups };
}

/** All that the leader tries to back up. That includes paths without data, because they may get some. */
export function plannedBackups(
  view: StateView,
  nowMs: number,
  read: ReadDueTimes,
): readonly BackupView[] {
  const bucket = bucketOf(view);
  if (bucket === undefined) return [];
  const ofSources = [CLUSTER_BACKUP, ...sourceNames(view)].map(name =>
    backupView(view, bucket, name, { nowMs, read }),
  );
  // The next backup uploads a held copy first. If none follows, the upload is work of its own.
  const isScheduled = (id: string): boolean =>
    ofSources.some(({ name, schedule }) => name === id && schedule !== OFF);
  const uploads = [...view.table("backups").all()]
    .filter(row => neededCopy(view, row) !== null && !isScheduled(row.id))
    .map(row => uploadView(view, bucket, row, nowMs));
  return [...ofSources.filter(({ name }) => uploads.every(one => one.name !== name)), ...uploads];
}

/** Data that gets no further backups, and whose last copy the bucket does not have yet. */
function uploadView(view: StateView, bucket: Bucket, row: Backup, nowMs: number): BackupView {
  const { id: name, last, failure, unsent } = row;
  const retryMs =
    failure === null || failure.atMs > nowMs + CLOCK_TOLERANCE_MS
      ? nowMs
      : failure.atMs + Math.min(backoffMs(failure), MS_PER_HOUR);
  const host = hostOf(view, unsent?.nodeId ?? "");
  return {
    name,
    service: homesOf(view, name)[0]?.serviceName ?? "",
    schedule: NOT_IN_USE,
    pauseLimitMs: 0,
    last: shownLast(last),
    failure: failure && { atMs: failure.atMs, message: failure.message },
    ...(unsent && { unsentAtMs: unsent.atMs }),
    dueMs: bucket.isPaused ? null : retryMs,
    lateAtMs: null,
    isBusy: !bucket.isPaused && (row.isRequested || failure === null),
    isChecking: false,
    check: row.check,
    checkDueMs: null,
    isLost: false,
    problem: failure
      ? `its last copy has not reached the bucket from ${host}: ${failure.message}`
      : "",
  };
}

function backoffMs({ count }: NonNullable<BackupFields["failure"]>): number {
  return RETRY_MS * 2 ** (count - 1);
}

function backupView(
  view: StateView,
  bucket: Bucket,
  name: string,
  { nowMs, read }: { readonly nowMs: number; readonly read: ReadDueTimes },
): BackupView {
  const isCluster = name === CLUSTER_BACKUP;
  const { schedules, pauseLimitMs } = isCluster
    ? { ...DEFAULT_POLICY, pauseLimitMs: 0 }
    : backupPolicyOf(view, name);
  const schedule = safestSchedule(schedules, read);
  const stored = backupOf(view, name);
  const row = stored ?? newBackup(name, nowMs);
  const { last, failure, check } = row;
  const nextDue = (afterMs: number | null): number | null =>
    schedule === OFF || afterMs === null ? null : read(schedule, "UTC").next(afterMs);
  // Treats a time in the future, which comes from a wrong clock, as long ago, so that it postpones nothing.
  const zeroIfFuture = (atMs: number): number => (atMs > nowMs + CLOCK_TOLERANCE_MS ? 0 : atMs);
  const changedMs =
    isCluster && last && hasChanged(view, last.atMs, zeroIfFuture) ? CHANGES_WAIT_MS : null;
  const sinceMs = stored?.createdAtMs ?? nowMs;
  const isScheduled = !bucket.isPaused && schedule !== OFF;
  // Backups are late once two scheduled times have passed since `lateFromMs`. That is the time of the last
  // backup, or of the row's creation if there is none. If a wrong clock has put it into the future, it is
  // the start of the running backup, or else now.
  const lateFromMs =
    zeroIfFuture(last?.atMs ?? sinceMs) || zeroIfFuture(row.run?.atMs ?? 0) || nowMs;
  const shown = {
    name,
    service: isCluster ? "" : (usersOfSource(view, name)[0]?.service.spec.Name ?? ""),
    schedule,
    pauseLimitMs,
    last: shownLast(last),
    failure: failure && schedule !== OFF ? { atMs: failure.atMs, message: failure.message } : null,
    dueMs: isScheduled ? dueOf(row, nextDue, zeroIfFuture, changedMs) : null,
    lateAtMs: nextDue(nextDue(lateFromMs)),
    isBusy: row.isRequested || row.run !== null,
    isChecking: row.isCheckRequested,
    check,
    // No further check after a failed one: a sample that passes would hide the damage.
    checkDueMs:
      isScheduled && last && !failure && !check?.problem
        ? zeroIfFuture(check?.atMs ?? sinceMs) + CHECK_EVERY_MS
        : null,
    isLost: !isCluster && nodesOfSource(view, name).every(nodeId => isGone(nodeOf(view, nodeId))),
  };
  return { ...shown, problem: backupProblem(shown, row, bucket, nowMs) };
}

/**
 * When the next backup is due, or null if none is. After a failure, that is the retry. The first backup is
 * due at once, and the first of replaced data soon (`generation` is the time at which the volume got its
 * present data). Otherwise the schedule decides, or `changedMs` if the cluster's state has changed.
 */
function dueOf(
  { last, failure, generation }: BackupFields,
  nextDue: (afterMs: number) => number | null,
  zeroIfFuture: (atMs: number) => number,
  changedMs: number | null,
): number | null {
  if (failure !== null) {
    const retryMs = zeroIfFuture(failure.atMs) + backoffMs(failure);
    return Math.min(retryMs, nextDue(zeroIfFuture(failure.atMs)) ?? retryMs);
  }
  if (last === null) return zeroIfFuture(generation);
  if (last.generation !== generation) return zeroIfFuture(generation) + START_WAIT_MS;
  const dueMs = nextDue(zeroIfFuture(last.atMs));
  return changedMs === null || dueMs === null ? dueMs : Math.min(dueMs, last.atMs + changedMs);
}

/** Whether anything that users would miss after a restore was written after `sinceMs`. */
function hasChanged(
  view: StateView,
  sinceMs: number,
  zeroIfFuture: (atMs: number) => number,
): boolean {
  const tables = [
    "bucket",
    "cluster",
    "serviceSpecs",
    "secrets",
    "configs",
    "networks",
    "certificates",
    "volumes",
  ] as const;
  return tables.some(table => {
    const rows: readonly { readonly updatedAtMs: number }[] = view.table(table).unordered();
    return rows.some(({ updatedAtMs }) => zeroIfFuture(updatedAtMs) > sinceMs);
  });
}

/** Whether the failure will probably pass: a backup that collides with a deployment succeeds next time. */
function isTransient({
  isDisturbed = false,
  count,
}: NonNullable<BackupFields["failure"]>): boolean {
  return count <= DISTURBED_ATTEMPTS_MAX && isDisturbed;
}

/** Why the backups of a volume need attention. Empty if they do not, as in the API's answer. */
function backupProblem(
  { name, schedule, check, lateAtMs, isLost, last }: Omit<BackupView, "problem">,
  { cleanUp, isAwaited, failure }: BackupFields,
  bucket: Bucket,
  nowMs: number,
): string {
  // The host is lost, and tasks wait for a restore or there is a backup to restore.
  if (isLost && (isAwaited || last !== null)) {
    if (bucket.isPaused)
      return "its host has not connected. If the old hosts are permanently lost, run: swarmd bucket restore";
    const remedy = isDirectory(name)
      ? `deploy the project on another host, and run: ${composeCommand(readDirectory(name).stack, "restore")}`
      : `run: swarmd volume restore ${name}`;
    return `its host is down or gone. If that is permanent, ${remedy}`;
  }
  // A failure matters only while backups are wanted, and if it will not pass by itself.
  if (failure !== null && schedule !== OFF && !bucket.isPaused && !isTransient(failure))
    return failure.message;
  if (check?.problem)
    return `the check failed: ${check.problem}. To repeat it: swarmd bucket check`;
  if (bucket.isPaused) {
    // A volume without a schedule is never late, so the pause does not affect it.
    return lateAtMs === null ? "" : "paused. Unless this is a drill, run: swarmd bucket resume";
  }
  if (lateAtMs !== null && nowMs >= lateAtMs) return "the last two scheduled backups are missing";
  const isOverdue = cleanUp.problem !== "" && nowMs - cleanUp.atMs > CLEAN_UP_GRACE_MS;
  return isOverdue ? `old backups cannot be removed: ${cleanUp.problem}` : "";
}
