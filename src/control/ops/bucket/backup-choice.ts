import { errorMessage } from "../../../base/errors.ts";
import {
  type Chosen,
  commonMoments,
  copiedTogether,
  type History,
  preferred,
} from "../../../bucket/core/moments.ts";
import { backupPolicyOf } from "../../../bucket/core/policy.ts";
import { hasShrunk } from "../../../bucket/core/snapshots.ts";
import type { ListedBackup } from "../../../model/answers/bucket-views.ts";
import { formatBytes } from "../../../model/service/resources.ts";
import { backupOf } from "../../../model/volumes/backups.ts";
import { namesInCluster } from "../../../volumes/core/listing.ts";
import type { OperationContext } from "../../context.ts";
import { refuse, rpcError } from "../../core/errors.ts";
import { checkName } from "../volumes/volume-data.ts";
import { theBucket } from "./bucket.ts";

/** Reads the bucket, and chooses the backups for a restore or an export. */

/** The complete backups, the newest first. */
export async function backupsOf(
  ctx: OperationContext,
  name: string,
): Promise<readonly ListedBackup[]> {
  checkName(name);
  return ctx.catalog.list(theBucket(ctx.view), name, ctx.signal).catch((error: unknown) => {
    ctx.signal.throwIfAborted();
    return refuse(`cannot read the backups of volume ${name}: ${errorMessage(error)}`);
  });
}

/** A name that neither the cluster nor the bucket knows is probably mistyped. */
export async function listBackups(
  ctx: OperationContext,
  { name }: { readonly name: string },
): Promise<readonly ListedBackup[]> {
  const all = await backupsOf(ctx, name);
  const isKnown = backupOf(ctx.view, name) !== undefined || namesInCluster(ctx.view).includes(name);
  if (all.length > 0 || isKnown) return all;
  return refuse(`no service has volume ${name}, and the bucket has no backup of it`);
}

async function historyOf(
  ctx: OperationContext,
  name: string,
  atMs: number | null,
): Promise<History> {
  const all = await backupsOf(ctx, name);
  const { schedule, pauseLimitMs } = backupPolicyOf(ctx.view, name);
  return { name, policy: `${schedule} ${pauseLimitMs}`, all, candidates: preferred(all, atMs) };
}

function lackOf({ view }: OperationContext, { name, all }: History): string {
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

/** COMPAT(0.3): a backup without a receipt counts unless it provably lacks files. */
export async function isWhole(ctx: OperationContext, backup: Chosen): Promise<boolean> {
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
    if ((await Promise.all(moment.map(one => isWhole(ctx, one)))).every(Boolean)) return moment;
  }
  const names = group.map(({ name }) => name).join(" and ");
  throw rpcError(
    "not_found",
    `the bucket has no complete backup of ${names} from that time or earlier`,
  );
}

/** Says why the user may want another backup than the newest. */
function warnOfNewest(ctx: OperationContext, { name, all }: History, chosen: Chosen): void {
  const see = `see swarmd volume backup --list ${name}`;
  const larger = all.find(one => one.atMs < chosen.atMs && hasShrunk(one, chosen));
  if (larger !== undefined) {
    ctx.warn(
      `this backup of ${name} has ${formatBytes(chosen.bytes)}, and an earlier one has ` +
        `${formatBytes(larger.bytes)}: ${see}`,
    );
  }
  if (all[0]?.isForeign) ctx.warn(`another cluster has made a later backup of ${name}: ${see}`);
}

/**
 * Volumes that were copied together come from one moment. An `optional` one without a backup is left
 * out. `atMs`: the last backups until then; null: the newest.
 */
export async function chooseBackups(
  ctx: OperationContext,
  names: readonly string[],
  optional: readonly string[],
  atMs: number | null,
): Promise<readonly Chosen[]> {
  const all = await Promise.all([...names, ...optional].map(name => historyOf(ctx, name, atMs)));
  for (const history of all.filter(({ candidates }) => candidates.length === 0)) {
    if (names.includes(history.name)) throw rpcError("not_found", lackOf(ctx, history));
    ctx.warn(`volume ${history.name} is not restored: ${lackOf(ctx, history)}`);
  }
  const groups = copiedTogether(all.filter(({ candidates }) => candidates.length > 0));
  const chosen = (await Promise.all(groups.map(group => chooseMoment(ctx, group)))).flat();
  for (const history of all) {
    const one = chosen.find(({ name }) => name === history.name);
    if (one?.isForeign) ctx.warn(`another cluster has made this backup of ${one.name}`);
    if (one !== undefined && atMs === null) warnOfNewest(ctx, history, one);
  }
  return chosen;
}
