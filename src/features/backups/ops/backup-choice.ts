import { errorMessage } from "../../../base/errors.ts";
import { MS_PER_MINUTE, MS_PER_S } from "../../../base/units.ts";
import type { OperationContext } from "../../../control/context.ts";
import { refuse, rpcError } from "../../../control/core/errors.ts";
import type { ListedBackup } from "../../../model/answers/bucket-views.ts";
import type { Snapshot } from "../../../model/node/backup-work.ts";
import type { Backup } from "../../../model/state/bucket-rows.ts";
import { backupOf } from "../../../model/volumes/backups.ts";
import { storedName } from "../../../model/volumes/directories.ts";
import { homesOf } from "../../../model/volumes/homes.ts";
import { namesInCluster } from "../../../model/volumes/listing.ts";
import { hostOf } from "../../../model/volumes/standbys.ts";
import { isGone, nodeOf } from "../../../orchestrator/core/nodes.ts";
import { readDueTimes } from "../../../orchestrator/due-times.ts";
import { checkName } from "../../volumes/ops/volume-data.ts";
import {
  type Chosen,
  commonMoments,
  copiedTogether,
  type History,
  isNamedBy,
  ofLastProject,
  preferred,
  warningsAbout,
} from "../core/choice.ts";
import { withheldUntil } from "../core/former-owners.ts";
import { backupPolicyOf, safestSchedule } from "../core/policy.ts";
import { theBucket } from "./bucket.ts";

/** Reads the bucket, and chooses the backups for a restore or an export. */

const UPLOAD_WAIT_MS = 30 * MS_PER_S;
/** The copies of one backup of a project are at most this far apart. */
const PARTS_APART_MS = MS_PER_MINUTE;

/**
 * Waits for the copies until `atMs` that are being uploaded, because `up` and `down` do not. If one is
 * still missing, an earlier backup will be chosen: this warns of that, or throws if `atMs` names the copy.
 */
export async function awaitUploads(
  ctx: OperationContext,
  names: readonly string[],
  atMs: number | null,
): Promise<void> {
  const { view } = ctx;
  const untilMs = (atMs ?? Number.POSITIVE_INFINITY) + PARTS_APART_MS;
  const held = names.flatMap(name => {
    const { unsent } = backupOf(view, name) ?? {};
    return unsent && unsent.atMs <= untilMs ? { name, ...unsent } : [];
  });
  const rowIfUnsent = (copy: (typeof held)[number]): Backup | undefined => {
    const row = backupOf(view, copy.name);
    return row?.unsent?.atMs === copy.atMs ? row : undefined;
  };
  const isUploading = (): boolean =>
    !theBucket(view).isPaused &&
    held.some(copy => rowIfUnsent(copy)?.failure === null && !isGone(nodeOf(view, copy.nodeId)));
  if (held.length > 0 && isUploading())
    await ctx.waitFor(["backups", "nodes"], () => !isUploading(), UPLOAD_WAIT_MS);
  for (const copy of held.filter(rowIfUnsent)) {
    // The row may lag behind the bucket, as in a state that was backed up during the upload.
    if ((await backupsOf(ctx, copy.name)).some(backup => backup.atMs === copy.atMs)) continue;
    const host = hostOf(view, copy.nodeId);
    const text = `the last backup of ${copy.name} has not reached the bucket from ${host}`;
    if (isNamedBy(atMs, copy.atMs)) refuse(`${text}: see swarmd bucket status, and try again`);
    ctx.warn(`${text}, so it is not taken`);
  }
}

/**
 * A volume's complete backups, the newest first. If an earlier volume of that name was removed before the
 * caller's access key was made, its backups are left out.
 */
export async function backupsOf(
  ctx: OperationContext,
  name: string,
): Promise<readonly ListedBackup[]> {
  checkName(storedName(name));
  const all = await ctx.catalog
    .list(theBucket(ctx.view), name, ctx.signal)
    .catch((error: unknown) => {
      ctx.signal.throwIfAborted();
      return refuse(`cannot read the backups of volume ${name}: ${errorMessage(error)}`);
    });
  const untilMs = withheldUntil(ctx.view, ctx.person, name, ctx.nowMs);
  return untilMs === undefined ? all : all.filter(({ atMs }) => atMs > untilMs);
}

/**
 * Drops the project's record from a backup that is shown to users. Its fingerprints of the services are
 * computed from their environment variables, which not every user may know.
 */
export function withoutRecord<T extends Snapshot>({ record: _, ...backup }: T): Omit<T, "record"> {
  return backup;
}

/** Lists a volume's backups. A name that neither the cluster nor the bucket knows is refused. */
export async function listBackups(
  ctx: OperationContext,
  { name }: { readonly name: string },
): Promise<readonly ListedBackup[]> {
  const all = await backupsOf(ctx, name);
  const isKnown = backupOf(ctx.view, name) !== undefined || namesInCluster(ctx.view).includes(name);
  if (all.length > 0 || isKnown) return all.map(withoutRecord);
  return refuse(`no service has volume ${name}, and the bucket has no backup of it`);
}

async function historyOf(
  ctx: OperationContext,
  name: string,
  atMs: number | null,
): Promise<History> {
  const all = await backupsOf(ctx, name);
  const { schedules, pauseLimitMs } = backupPolicyOf(ctx.view, name);
  const schedule = safestSchedule(schedules, readDueTimes);
  return { name, policy: `${schedule} ${pauseLimitMs}`, all, candidates: preferred(all, atMs) };
}

function whyNoBackup({ view, person, nowMs }: OperationContext, { name, all }: History): string {
  if (withheldUntil(view, person, name, nowMs) !== undefined) {
    return (
      `volume ${name} has no such backup. An earlier volume of that name was removed before your key ` +
      "was made: ask an admin for its backups"
    );
  }
  if (all.length > 0) {
    return (
      `the bucket has no backup of volume ${name} from that time or earlier: ` +
      `see swarmd volume backup --list ${name}`
    );
  }
  const { last, failure } = backupOf(view, name) ?? {};
  if (last)
    return `the bucket has no backup of volume ${name}, although one was made: check its address`;
  const why = failure ? `. The last attempt has failed: ${failure.message}` : "";
  return `volume ${name} never had a backup in this bucket${why}`;
}

/** STORED(0.3): a backup without a receipt counts unless it provably lacks files. */
export async function isWhole(ctx: OperationContext, backup: Chosen): Promise<boolean> {
  // A backup with a writer has a receipt, which proves that it is complete.
  if (backup.writer !== undefined) return true;
  const what = `backup ${backup.id.slice(0, 8)} of ${backup.name}`;
  try {
    if (!(await ctx.catalog.isPartial(theBucket(ctx.view), backup.name, backup, ctx.signal)))
      return true;
    ctx.warn(`${what} lacks files, so an earlier one is taken`);
    return false;
  } catch (error) {
    ctx.signal.throwIfAborted();
    ctx.warn(`cannot check whether ${what} has all files: ${errorMessage(error)}`);
    return true;
  }
}

/**
 * Chooses one backup for each volume of the group: those of the best moment at which all have a complete
 * one.
 */
async function chooseMoment(
  ctx: OperationContext,
  group: readonly History[],
): Promise<readonly Chosen[]> {
  const moments = commonMoments(group);
  for (const { name, candidates } of group) {
    if (candidates[0]?.atMs === moments[0]?.[0]?.atMs) continue;
    ctx.warn(`a later backup of ${name} is not taken, because the other volumes lack that moment`);
  }
  for (const moment of moments) {
    if ((await Promise.all(moment.map(backup => isWhole(ctx, backup)))).every(Boolean))
      return moment;
  }
  const names = group.map(({ name }) => name).join(" and ");
  throw rpcError(
    "not_found",
    `the bucket has no complete backup of ${names} from that time or earlier`,
  );
}

export interface BackupChoice {
  readonly chosen: readonly Chosen[];
  /** The times of backups from before a recent loss of data, which the user may want instead. */
  readonly rivals: readonly number[];
}

/**
 * Chooses a backup of each volume: the newest, or the last until `atMs`. Volumes that were copied
 * together come from one moment. An `optional` volume without a backup is left out.
 */
export async function chooseBackups(
  ctx: OperationContext,
  names: readonly string[],
  optional: readonly string[],
  atMs: number | null,
): Promise<BackupChoice> {
  await awaitUploads(ctx, [...names, ...optional], atMs);
  const all = await Promise.all([...names, ...optional].map(name => historyOf(ctx, name, atMs)));
  for (const history of all.filter(({ candidates }) => candidates.length === 0)) {
    if (names.includes(history.name)) throw rpcError("not_found", whyNoBackup(ctx, history));
    ctx.warn(`volume ${history.name} is not restored: ${whyNoBackup(ctx, history)}`);
  }
  const groups = copiedTogether(all.filter(({ candidates }) => candidates.length > 0));
  const chosen = (await Promise.all(groups.map(group => chooseMoment(ctx, group)))).flat();
  const rivals = new Set<number>();
  for (const history of all) {
    const backup = chosen.find(({ name }) => name === history.name);
    if (backup?.isForeign) ctx.warn(`another cluster has made this backup of ${backup.name}`);
    const homes = homesOf(ctx.view, history.name);
    // After the loss of a host, the user wants the data that it had. So give no hints at backups from
    // before the project was last removed and deployed anew.
    const isLost = homes.length > 0 && homes.every(home => isGone(nodeOf(ctx.view, home.nodeId)));
    const compared = isLost ? ofLastProject(history.all) : history.all;
    // A user who has named a time needs no hint at other backups.
    if (backup === undefined || atMs !== null) continue;
    for (const { text, rival } of warningsAbout(backup, compared)) {
      ctx.warn(`${text}: see swarmd volume backup --list ${history.name}`);
      if (rival !== undefined) rivals.add(rival.atMs);
    }
  }
  return { chosen, rivals: [...rivals] };
}
