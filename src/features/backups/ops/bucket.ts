import { errorMessage } from "../../../base/errors.ts";
import type { Asked } from "../../../control/access/powers.ts";
import { sees, shownText } from "../../../control/access/sight.ts";
import { ADMINS, ofAnyProject, ofCluster } from "../../../control/access/subjects.ts";
import {
  againIfStale,
  askerOf,
  type OperationContext,
  submitInParts,
} from "../../../control/context.ts";
import { refuse } from "../../../control/core/errors.ts";
import { clusterOf, nodeHostname } from "../../../control/core/lookup.ts";
import { operation } from "../../../control/operation.ts";
import type { None } from "../../../control/views.ts";
import { isLimited } from "../../../model/access/projects.ts";
import type { BucketView } from "../../../model/answers/bucket-views.ts";
import { askAll } from "../../../model/node/ask.ts";
import { BACKUP_LABEL, OFF } from "../../../model/service/options/backup.ts";
import { DATA_LABEL } from "../../../model/service/options/data.ts";
import {
  type Backup,
  type BackupFields,
  BUCKET_ID,
  type Bucket,
  type BucketAccess,
  CLUSTER_BACKUP,
} from "../../../model/state/bucket-rows.ts";
import type { Change } from "../../../model/state/change.ts";
import { whyNotYet } from "../../../model/state/versions.ts";
import type { StateView } from "../../../model/state/view.ts";
import { backupOf, bucketOf, newGeneration } from "../../../model/volumes/backups.ts";
import { newDueTimesReader } from "../../../orchestrator/due-times.ts";
import { ofVolumeGroup } from "../../volumes/ops/access.ts";
import { readyNodes } from "../../volumes/ops/volume-reports.ts";
import { checkAccess } from "../core/address.ts";
import { bucketView, newBackup } from "../core/bucket-view.ts";
import { unsavedData } from "../core/coverage.ts";
import { neededCopy } from "../core/needed-copies.ts";
import { hasSchedule } from "../core/projects.ts";
import { writerOf } from "../core/receipts.ts";
import { projectsWithBackups, requestStarts, startCheckViews } from "../core/start-checks.ts";
import { unusedBackups } from "../core/unused.ts";

/**
 * The operations behind `swarmd bucket`. They only set the bucket and record requests: the leader's
 * `Backups` then makes the backups.
 */

const BUCKET_TIMEOUT_MS = 90_000;
/** At most this many nodes that cannot make backups are named in warnings. */
const NAMED_MAX = 10;

export function theBucket(view: StateView): Bucket {
  return bucketOf(view) ?? refuse("no bucket is set: see swarmd bucket set --help");
}

function status({ view, nowMs }: OperationContext): BucketView {
  const bucket = bucketView(view, nowMs, newDueTimesReader());
  if (bucket.address === "") return bucket;
  const planned = new Set(bucket.backups.map(({ name }) => name));
  const unused = unusedBackups(view).filter(({ name }) => !planned.has(name));
  const startChecks = startCheckViews(view);
  return {
    ...bucket,
    unsaved: unsavedData(view),
    ...(unused.length > 0 && { unused }),
    ...(bucketOf(view)?.startsWeekly && { startsWeekly: true }),
    ...(startChecks.length > 0 && { startChecks }),
  };
}

/** The status, reduced to what the caller may see. */
function shownStatus(asked: Asked, bucket: BucketView): BucketView {
  const backups = bucket.backups
    .filter(({ service }) => sees(asked, service))
    .map(({ problem, failure, check, ...backup }) => ({
      ...backup,
      problem: shownText(asked, problem),
      failure: failure && { ...failure, message: shownText(asked, failure.message) },
      check: check && { ...check, problem: shownText(asked, check.problem) },
    }));
  const unsaved = bucket.unsaved?.filter(({ service }) => sees(asked, service));
  const unused = bucket.unused?.filter(({ service }) => sees(asked, service));
  const startChecks = bucket.startChecks
    ?.filter(({ project }) => sees(asked, project))
    .map(check => ({
      ...check,
      results: check.results.map(result => ({
        ...result,
        text: shownText(asked, result.text),
        // A log can have secrets, and only admins may run the check.
        log: isLimited(asked.person) ? [] : result.log,
      })),
    }));
  return {
    ...bucket,
    backups,
    ...(unsaved && { unsaved }),
    ...(unused && { unused }),
    ...(startChecks && { startChecks }),
  };
}

/** The rows whose held copy a release or a `down` relies on. */
function withNeededCopy(view: StateView): readonly Backup[] {
  return [...view.table("backups").all()].filter(row => neededCopy(view, row) !== null);
}

/**
 * Replaces the row by one that knows nothing of the old bucket, but still has its held copy. It is a new
 * row, so that a run for the old bucket cannot record its result there.
 */
function carryOver({ id, unsent, copy, removedAtMs }: Backup, nowMs: number): readonly Change[] {
  const kept = { unsent: unsent ?? null, copy: copy ?? null, ...(removedAtMs && { removedAtMs }) };
  return [
    { op: "delete", table: "backups", id },
    { op: "create", table: "backups", row: { ...newBackup(id, nowMs), ...kept } },
  ];
}

/**
 * This cluster's id as the bucket's *writer*. Each backup has a *receipt*, a file that marks it as complete
 * and names its writer. The id survives `bucket unset`, so that a *drill* (a test restore of the cluster on
 * other hosts) never looks like the original cluster.
 */
function ownWriter(view: StateView): number {
  const { bucketWriter, createdAtMs } = clusterOf(view);
  return writerOf(bucketOf(view) ?? { createdAtMs: bucketWriter ?? createdAtMs });
}

function requireForks(view: StateView): void {
  const why = whyNotYet(view, "0.9");
  if (why !== null) refuse(`projects cannot be started from their backups yet: ${why}`);
}

/**
 * Sets the bucket. Nothing is stored unless the leader can open it. Without `startsWeekly`, that setting
 * stays as it is.
 */
async function setBucket(
  ctx: OperationContext,
  { startsWeekly, ...access }: BucketAccess & Pick<Bucket, "startsWeekly">,
): Promise<{ readonly unableNodes: number }> {
  const { view, signal } = ctx;
  checkAccess(access);
  if (startsWeekly) requireForks(view);
  const { nodeId } = ctx.status();
  const isSame = (known: Bucket | undefined): boolean =>
    known?.address === access.address && known.password === access.password;
  // Whether the state records a backup in this very bucket.
  const isRecorded = isSame(bucketOf(view)) && Boolean(backupOf(view, CLUSTER_BACKUP)?.last);
  const last = await ctx.catalog.open(access, isRecorded, signal).catch((error: unknown) => {
    signal.throwIfAborted();
    const text = `node ${nodeHostname(view, nodeId)} cannot open the bucket: ${errorMessage(error)}`;
    const hasOtherPassword = bucketOf(view)?.address === access.address && !isSame(bucketOf(view));
    if (!hasOtherPassword) return refuse(text);
    return refuse(
      `${text}. The cluster uses it with another recovery file. If that is lost, write it again: ` +
        "swarmd bucket recovery-file FILE",
    );
  });
  if (last.clusterId !== undefined && last.clusterId !== clusterOf(view).id) {
    refuse(
      "the bucket has the backups of another cluster. Restore that one with swarmd up --restore, " +
        "or add a new path to the address",
    );
  }
  await ctx.exclusive(["bucket"], async () => {
    const { address, credentials, password } = access;
    const weekly = (startsWeekly ?? bucketOf(view)?.startsWeekly) ? { startsWeekly: true } : {};
    if (isSame(bucketOf(view))) {
      // Turning the checks off forgets their results: nothing else would end the failure of a project that
      // cannot start in a fork.
      const off = startsWeekly === false && { startsWeekly, startChecks: [] };
      const fields = { credentials, ...weekly, ...off };
      return ctx.submit([{ op: "patch", table: "bucket", id: BUCKET_ID, fields }]);
    }
    const writer = ownWriter(view);
    // If the last backup has another writer, backups start paused: this cluster then writes nothing to the
    // bucket until a user resumes them.
    const isPaused = last.writer !== undefined && last.writer !== writer;
    const row = { id: BUCKET_ID, address, credentials, password, isPaused, writer, ...weekly };
    if (isPaused) {
      ctx.warn("the last backup in this bucket is from a drill, or from this cluster's original");
    } else {
      const force = true; // The last writer was checked above.
      await ctx.catalog.takeOver({ ...row, createdAtMs: ctx.nowMs }, force, signal);
    }
    await removeBucket(ctx);
    await ctx.submit([{ op: "create", table: "bucket", row }]);
  });
  const ids = readyNodes(ctx).map(({ id }) => id);
  // Ask each node whether it can make backups. An sftp server or a directory has no credentials, so each
  // host needs its own ssh key or mount, and tests the address too. S3 is not tested, because a worker gets
  // credentials only with a job.
  const own = Object.keys(access.credentials).length === 0 && { address: access.address };
  const { silent } = await askAll(askerOf(ctx), ids, { kind: "can-back-up", ...own }, signal);
  for (const [id, why] of [...silent].slice(0, NAMED_MAX)) {
    ctx.warn(`node ${nodeHostname(view, id)} cannot make backups: ${why}`);
  }
  return { unableNodes: silent.size };
}

/**
 * Unsets the bucket. Its row is deleted before the backups' rows, so that the leader adds none meanwhile.
 * The held copies that are needed stay for the next bucket: after `down --volumes`, one is all that is left.
 */
async function removeBucket(ctx: OperationContext): Promise<void> {
  const { view } = ctx;
  if (bucketOf(view)) {
    // STORED(0.3): a bucket that was set by that release has its own writer id, which must be preserved.
    const fields = { bucketWriter: ownWriter(view) };
    await ctx.submit([
      { op: "patch", table: "cluster", id: clusterOf(view).id, fields },
      { op: "delete", table: "bucket", id: BUCKET_ID },
    ]);
  }
  const carried = new Set<string>();
  for (const row of withNeededCopy(view)) {
    await ctx.submit(carryOver(row, ctx.nowMs));
    carried.add(row.id);
  }
  const others = [...view.table("backups").all()].filter(({ id }) => !carried.has(id));
  await submitInParts(
    ctx,
    others.map(({ id }): Change => ({ op: "delete", table: "backups", id })),
  );
}

async function unsetBucket(ctx: OperationContext): Promise<None> {
  const { view } = ctx;
  await ctx.exclusive(["bucket"], () => removeBucket(ctx));
  for (const { id, unsent } of withNeededCopy(view)) {
    ctx.warn(
      `the last backup of ${id} has not reached the bucket. It stays on ` +
        `${nodeHostname(view, unsent?.nodeId ?? "")}, and is uploaded after the next swarmd bucket set`,
    );
  }
  return {};
}

/** Makes this cluster the one that writes to the bucket. `force` also accepts that backups are gone. */
async function resume(
  ctx: OperationContext,
  { force = false }: { readonly force?: boolean },
): Promise<None> {
  const { view, nowMs, signal } = ctx;
  const bucket = theBucket(view);
  const { replacedAtMs } = bucket;
  if (replacedAtMs && !force) refuse("another cluster has replaced this one: see swarmd status");
  // `order` is the sequence number of the bucket's last receipt. With `force`, it is stored as
  // `acceptedOrder`, so that checks no longer report lost backups up to it.
  const order = await ctx.catalog.takeOver(bucket, force, signal).catch((error: unknown) => {
    signal.throwIfAborted();
    return refuse(`backups are not resumed: ${errorMessage(error)}`);
  });
  if (!bucket.isPaused && !force) return {};
  const names = [...view.table("backups").all()].map(({ id }) => id);
  const fields = {
    isPaused: false,
    ...(force && { acceptedOrder: order }),
    ...(replacedAtMs && { replacedAtMs: null, recoveredAtMs: replacedAtMs }),
  };
  await submitInParts(ctx, [
    ...newGeneration(view, names, nowMs, { order, ...(force && { last: null }) }),
    { op: "patch", table: "bucket", id: BUCKET_ID, fields },
  ]);
  return {};
}

function keys({ view }: OperationContext): BucketAccess {
  const { address, credentials, password } = theBucket(view);
  return { address, credentials, password };
}

/** Sets fields of the backups' rows, and creates the rows that the leader has not created yet. */
export function patchBackups(
  { view, nowMs }: OperationContext,
  names: readonly string[],
  fields: Partial<Omit<BackupFields, "id">>,
): readonly Change[] {
  return names.map(id => {
    if (backupOf(view, id) !== undefined) return { op: "patch", table: "backups", id, fields };
    return { op: "create", table: "backups", row: { ...newBackup(id, nowMs), ...fields } };
  });
}

/** Requests a backup, and returns the names to wait for. An empty name means all volumes and the state. */
async function requestBackup(
  ctx: OperationContext,
  { name }: { readonly name: string },
): Promise<readonly string[]> {
  if (theBucket(ctx.view).isPaused) {
    refuse("this cluster writes nothing to the bucket before swarmd bucket resume");
  }
  const listed = status(ctx).backups.filter(backup => name === "" || backup.name === name);
  const names = listed.filter(({ schedule }) => schedule !== OFF).map(backup => backup.name);
  if (listed.length === 0) {
    refuse(
      `no service keeps a volume ${name}: give its service the label ${DATA_LABEL}=keep, ` +
        "or find its name with swarmd bucket status",
    );
  }
  if (names.length === 0)
    refuse(`the labels ${BACKUP_LABEL} of its service exclude volume ${name}`);
  await submitInParts(ctx, patchBackups(ctx, names, { isRequested: true }));
  return names;
}

async function requestCheck(ctx: OperationContext): Promise<readonly string[]> {
  theBucket(ctx.view); // Throws if no bucket is set.
  const names = status(ctx)
    .backups.filter(hasSchedule)
    .map(({ name }) => name);
  await submitInParts(ctx, patchBackups(ctx, names, { isCheckRequested: true }));
  return names;
}

/** Returns the projects to wait for. */
async function requestStartChecks(ctx: OperationContext): Promise<readonly string[]> {
  const { view } = ctx;
  theBucket(view); // Throws if no bucket is set.
  requireForks(view);
  const projects = projectsWithBackups(view);
  if (projects.length === 0) refuse("no compose project has a backup: see swarmd bucket status");
  await againIfStale(() => ctx.submit([requestStarts(view, theBucket(view), projects)]));
  return projects;
}

export const BUCKET_OPERATIONS = {
  /** The address, and the backups of each kept volume. Never the keys. */
  "bucket.status": operation({
    kind: "read",
    access: { role: "view", on: ofAnyProject, show: shownStatus },
    run: status,
  }),
  "bucket.set": operation({
    kind: "write",
    repeatable: true,
    timeoutMs: BUCKET_TIMEOUT_MS,
    access: ADMINS,
    run: setBucket,
  }),
  /** Ends the backups. Nothing in the bucket is removed. */
  "bucket.unset": operation({
    kind: "write",
    repeatable: true,
    access: ADMINS,
    run: unsetBucket,
  }),
  "bucket.resume": operation({
    kind: "write",
    repeatable: true,
    timeoutMs: BUCKET_TIMEOUT_MS,
    access: ADMINS,
    run: resume,
  }),
  /** Returns the bucket's address and keys, for a new recovery file. */
  "bucket.keys": operation({ kind: "read", access: ADMINS, run: keys }),
  "bucket.check": operation({ kind: "write", repeatable: true, access: ADMINS, run: requestCheck }),
  "bucket.checkStart": operation({
    kind: "write",
    repeatable: true,
    access: ADMINS,
    run: requestStartChecks,
  }),
  /** Needs rights to the volume's whole group, because a backup pauses all services connected with it. */
  "bucket.backUp": operation({
    kind: "write",
    repeatable: true,
    access: {
      role: ({ name }) => (isAll(name) ? "admin" : "deploy"),
      on: (asked, args) => (isAll(args.name) ? ofCluster() : ofVolumeGroup(asked, args)),
    },
    run: requestBackup,
  }),
};

function isAll(name: string): boolean {
  return name === "" || name === CLUSTER_BACKUP;
}
