import { sleep } from "../../base/clock.ts";
import { errorMessage } from "../../base/errors.ts";
import { LinkedController } from "../../base/linked-controller.ts";
import { MS_PER_DAY } from "../../base/units.ts";
import type { BackupJob, JointReport } from "../../model/node/backup-work.ts";
import { isDisturbance, type JobReport, leftOutBy } from "../../model/node/volume-work.ts";
import {
  type Backup,
  type BackupFields,
  type Bucket,
  CLUSTER_BACKUP,
  type LocalCopy,
} from "../../model/state/bucket-rows.ts";
import { type Change, isStale } from "../../model/state/change.ts";
import { currentNumber } from "../../model/state/releases.ts";
import { backupOf, bucketOf } from "../../model/volumes/backups.ts";
import { whyHeld } from "../../model/volumes/holds.ts";
import { hostOf } from "../../model/volumes/standbys.ts";
import { nodeOf } from "../../orchestrator/core/nodes.ts";
import { resticRepository } from "../../recovery/repositories.ts";
import { checkDisk } from "../volumes/disk-stamps.ts";
import { NodeJobs } from "../volumes/node-jobs.ts";
import type { MoverDeps } from "../volumes/open-move.ts";
import type { Catalog } from "./catalog.ts";
import type { ClusterBackup } from "./cluster-backup.ts";
import { copiedSource } from "./core/copied-source.ts";
import { PROJECT_VOLUMES_MAX, projectOf, sampleBytes } from "./core/coverage.ts";
import { leftOutAfter } from "./core/left-out.ts";
import { backupPolicyOf, cannotDump, commandsBefore, pauseLimitOf } from "./core/policy.ts";
import { projectRecord } from "./core/project-record.ts";
import { pinnedBackups, restorableOf } from "./core/projects.ts";
import { writerOf } from "./core/receipts.ts";
import {
  backupSource,
  hasMovedDuringRun,
  isAtRest,
  START_AGAIN,
  type WorkItem,
} from "./core/schedule.ts";
import { usersOfSource } from "./core/sources.ts";
import { type Confirm, type Confirmed, type Edit, HeldUploads } from "./held-uploads.ts";
import type { JointBackup } from "./joint-backup.ts";
import { failure } from "./restic.ts";

/**
 * One backup or check of a repository, which `Backups` starts on the leader. It has the volume's node do
 * the work, and records the result in the table `backups`, which has a row for each volume. The work *item*
 * names the volumes that are copied together.
 *
 * A project's backup can be *prepared* ahead of a release: the nodes copy what they can without a pause,
 * and wait until the release *claims* the backup. If no release does, the backup is *dropped*. A *held*
 * copy is one that its node keeps until the bucket has it (held-uploads.ts).
 */

export interface BackupRunDeps extends Omit<MoverDeps, "sendRound"> {
  readonly cluster: Pick<ClusterBackup, "backUp" | "verify">;
  readonly catalog: Pick<Catalog, "prepare" | "complete" | "expire" | "check">;
}

const RETRY_MS = 1_000;

function clearUnclaimed({ isUnclaimed }: Backup): Partial<BackupFields> {
  return isUnclaimed ? { isUnclaimed: false } : {};
}

/**
 * The fields that record a dropped prepared backup. If a release claimed it too late, a new one is
 * requested.
 */
function dropped({ isUnclaimed }: Backup): Partial<BackupFields> {
  return { run: null, isUnclaimed: false, ...(!isUnclaimed && { isProjectRequested: true }) };
}

/** Makes one backup or check, and records how it has ended. */
export class BackupRun {
  readonly #item: WorkItem;
  readonly #deps: BackupRunDeps;
  readonly #jobs: NodeJobs;
  readonly #bucket: Bucket | undefined;
  /** The backup rows of the item, as they were at the start. */
  readonly #rows: readonly Backup[];
  readonly #joint: JointBackup | undefined;
  readonly #held: HeldUploads;
  /** Whether the run has made no copy, because a restore is reading the previous one. */
  #hasYieldedToRestore = false;
  #hasReachedBucket = false;
  /** The sources whose dump this run has not renewed. */
  #withOldDump: readonly string[] = [];

  /** @param joint - the backup of a project, of which the item is a part. */
  constructor(item: WorkItem, deps: BackupRunDeps, joint?: JointBackup) {
    const { view } = deps.store;
    this.#joint = joint;
    this.#item = item;
    this.#deps = deps;
    this.#jobs = new NodeJobs({ ...deps, view });
    this.#bucket = bucketOf(view);
    this.#rows = item.names.flatMap(name => backupOf(view, name) ?? []);
    const write = this.#write.bind(this);
    this.#held = new HeldUploads({ item, rows: this.#rows, jobs: this.#jobs, write }, deps);
  }

  /** Never rejects. If the signal aborts, the next leader repeats whatever was not recorded. */
  async run(signal: AbortSignal): Promise<void> {
    const { logger, clock } = this.#deps;
    try {
      const bucket = this.#bucket;
      if (bucket === undefined) return;
      if (this.#item.kind === "backup") await this.#backUp(bucket, signal);
      else if (this.#item.kind === "upload")
        await this.#held.uploadLast(this.#jobFor(bucket), () => this.#open(bucket, signal), signal);
      else await this.#check(bucket, signal);
    } catch (error) {
      if (signal.aborted) return;
      logger.warn("cannot record a backup", { error: errorMessage(error) });
      await sleep(clock, RETRY_MS);
    } finally {
      this.#joint?.leave();
    }
  }

  async #backUp(bucket: Bucket, signal: AbortSignal): Promise<void> {
    const { ids, clock, logger } = this.#deps;
    const { nodeId, names } = this.#item;
    // If an earlier leader has started a job for these rows on this node, follow that job.
    const earlier = this.#rows[0]?.run;
    const isResumed =
      earlier?.nodeId === nodeId && this.#rows.every(row => row.run?.id === earlier.id);
    // All parts of a project share a start time, so that those which fail together are retried together.
    const startMs = this.#joint?.moment ?? clock.nowMs();
    const run = isResumed ? earlier : { id: ids.newId(), nodeId, atMs: startMs };
    const { atMs } = run;
    const clearProjectRequest = this.#joint?.work.isRequested && { isProjectRequested: false };
    // A prepared backup may still be dropped, so it must not clear another request (`isRequested`).
    const begin: Edit = row =>
      this.#joint?.work.needsClaim
        ? { run, copy: null, ...clearProjectRequest }
        : { run, copy: null, isRequested: false, ...clearProjectRequest, ...clearUnclaimed(row) };
    if (!isResumed) await this.#write(begin, signal);
    const result = await this.#copy(bucket, run.id, signal).catch((error: unknown) => ({
      message: errorMessage(error),
      isDisturbed: isDisturbance(error),
      blamed: leftOutBy(error),
    }));
    this.#joint?.leave();
    signal.throwIfAborted();
    // Only a failure has a message.
    if ("message" in result) {
      if (this.#isOutdated(run.id) || this.#hasYieldedToRestore)
        return this.#write(() => START_AGAIN, signal);
      if (this.#joint?.isDropped) return this.#write(dropped, signal);
      logger.error("a backup has failed", { volumes: names, error: result.message });
      const { message, isDisturbed, blamed } = result;
      const isOfNode = this.#hasReachedBucket && !isDisturbed;
      const leftOuts = leftOutAfter(this.#rows, { blamed, isOfNode });
      await this.#write((row, i) => {
        const { id, failure, generation } = row;
        // Not a failure if a restore has replaced the data meanwhile, as after the loss of its host.
        if (generation !== this.#rows[i]?.generation) return START_AGAIN;
        const leftOut = leftOuts.get(id);
        // The others start again at once, without the directories that have failed.
        if (leftOuts.size > 0 && leftOut === undefined)
          return this.#joint?.work.isRequested ? dropped(row) : START_AGAIN;
        const count = (failure?.count ?? 0) + 1;
        const causes = { ...(isDisturbed && { isDisturbed }), ...(leftOut && { leftOut }) };
        return {
          run: null,
          failure: { atMs, message, count, ...causes },
          ...(leftOut && clearUnclaimed(row)),
        };
      }, signal);
      if (this.#mayBeShortOfSpace()) await this.#cleanUp(bucket, signal, { mayBeFull: true });
      return;
    }
    const held = backupOf(this.#deps.store.view, names[0] ?? "")?.unsent;
    await this.#write((row, i) => {
      const generation = this.#rows[i]?.generation ?? 0;
      const { bytes, pauseMs, order } = result;
      const last = {
        atMs,
        bytes: bytes[i] ?? 0,
        pauseMs,
        generation,
        ...(order && { order }),
        ...this.#dumpOf(row),
      };
      // With `isAwaited`, tasks wait for a restore if the volume is lost. A backup sets it, unless a user
      // has given up the data meanwhile, which begins a new generation.
      const isAwaited =
        row.id !== CLUSTER_BACKUP && (row.generation === generation || row.isAwaited);
      // Keep the recorded copy, unless the node has restarted and made a new one.
      const copy = row.copy?.atMs === result.atMs ? (row.copy ?? null) : this.#copyOf(result);
      return {
        run: null,
        failure: null,
        last,
        isAwaited,
        copy,
        ...(row.unsent && { unsent: null }),
      };
    }, signal);
    if (held) await this.#held.release(held, signal);
    // Clean up once a day. A last clean-up in the future comes from a wrong clock, so it counts as old.
    if (this.#rows.some(({ cleanUp }) => Math.abs(atMs - cleanUp.atMs) >= MS_PER_DAY)) {
      await this.#cleanUp(bucket, signal);
    }
  }

  /** Throws unless the item may be written to the bucket. */
  async #open(bucket: Bucket, signal: AbortSignal): Promise<Confirm> {
    const { store, catalog } = this.#deps;
    const { blocker } = this.#item;
    const names = this.#rows.map(row => row.id);
    if (bucket.isPaused) throw failure("backups are paused");
    if (blocker !== null) throw failure(blocker);
    // Throws while a hold forbids backups of the volumes, because this node may have outdated data.
    const checkNotBlocked = (): void => {
      const reason = whyHeld(store.view, names, "backup");
      if (reason !== null) throw failure(reason);
    };
    await this.#checkDisk(signal);
    checkNotBlocked();
    const expected = this.#rows.map(row => ({ name: row.id, isRecorded: row.last !== null }));
    await catalog.prepare(bucket, expected, signal);
    this.#hasReachedBucket = true;
    const record = async (order: number): Promise<void> => {
      // A recovery on other hosts may have replaced this cluster. Check that again, because an overdue
      // backup can begin before a new leader has noticed it.
      if (bucketOf(this.#deps.store.view)?.replacedAtMs)
        throw failure("another cluster has replaced this one");
      // A standby may have shown during the upload that the data is outdated.
      checkNotBlocked();
      await this.#write(() => ({ order }), signal);
    };
    return (sent, atMs, nodeId = this.#deps.nodeId) => {
      const host = nodeId === this.#deps.nodeId ? undefined : hostOf(store.view, nodeId);
      return catalog.complete(bucket, { names: sent, atMs, host }, record, signal);
    };
  }

  #jobFor(bucket: Bucket): BackupJob {
    const { view } = this.#deps.store;
    const volumes = this.#rows.map(({ id: name, generation }) => {
      const repository = resticRepository(bucket, name);
      return { ...copiedSource(view, name), generation, repository };
    });
    const pauseLimitMs = pauseLimitOf(view, this.#item.names);
    return { action: "backup", volumes, before: [], pauseLimitMs, writer: writerOf(bucket) };
  }

  /** Copies the item to the bucket and writes its receipt. Throws the reason if the backup fails. */
  async #copy(bucket: Bucket, id: string, signal: AbortSignal): Promise<Confirmed> {
    const { store, cluster } = this.#deps;
    const { nodeId } = this.#item;
    const names = this.#rows.map(row => row.id);
    const [first] = this.#rows;
    const confirm = await this.#open(bucket, signal);
    if (first?.id === CLUSTER_BACKUP) {
      const { atMs, bytes, fault } = await cluster.backUp(bucket, first.generation, signal);
      const order = await confirm(names, atMs);
      if (fault !== null) throw failure(fault);
      return { pauseMs: 0, bytes: [bytes], order };
    }
    const job = this.#jobFor(bucket);
    this.#hasYieldedToRestore = await this.#held.uploadEarlier(job, id, confirm, signal);
    if (this.#hasYieldedToRestore) throw failure("a restore reads the previous copy");
    const before = commandsBefore(store.view, nodeId, names);
    if (typeof before === "string") throw failure(before);
    this.#withOldDump = names.filter(name =>
      usersOfSource(store.view, name).some(({ service }) => cannotDump(store.view, service)),
    );
    const { result } = await this.#runJob({ ...job, before }, id, signal);
    if (result?.atMs === undefined || result.bytes.length !== names.length)
      throw failure("the node has backed up other volumes");
    if (this.#isOutdated(id)) throw failure("a volume has moved during its backup");
    return { ...result, order: await confirm(names, result.atMs, nodeId) };
  }

  /**
   * Checks that the node's disk was not reset to an earlier snapshot. The backup of a host that has just
   * returned may start before the regular check of its disk.
   */
  async #checkDisk(signal: AbortSignal): Promise<void> {
    const { view } = this.#deps.store;
    const { nodeId } = this.#item;
    if (nodeOf(view, nodeId)?.diskStampMs === undefined) return;
    await checkDisk(
      this.#deps,
      nodeId,
      question => this.#jobs.ask(nodeId, question, signal),
      signal,
    );
  }

  /**
   * Runs the node's job. For a part of a project's backup, it also tells the node when to pause and
   * resume, and records the local copy before the upload.
   */
  async #runJob(job: BackupJob, id: string, signal: AbortSignal): Promise<JobReport> {
    const { store, logger } = this.#deps;
    const joint = this.#joint;
    const { nodeId } = this.#item;
    if (joint === undefined) return this.#jobs.run(nodeId, job, signal, id);
    const ended = new LinkedController(signal);
    const jobs = new NodeJobs({ ...this.#deps, view: store.view }, { awaitsLostNodes: false });
    const conducted = joint
      .conduct(
        (stage, cue) =>
          jobs.ask(nodeId, { kind: "joint-backup", id, stage, ...(cue && { cue }) }, ended.signal),
        () => ({
          release: currentNumber(store.view, joint.work.stack),
          record: projectRecord(store.view, joint.work.stack, this.#deps.clock.nowMs()),
        }),
        ended.signal,
      )
      .then(report => {
        const held = (row: Backup) =>
          report.isHeld && { unsent: { nodeId, atMs: report.atMs, ...this.#dumpOf(row) } };
        return this.#write(row => ({ copy: this.#copyOf(report), ...held(row) }), signal);
      })
      .catch((error: unknown) => {
        joint.leave();
        if (ended.signal.aborted) return;
        logger.warn("a backup continues without its project", { error: errorMessage(error) });
      });
    try {
      return await this.#jobs.run(
        nodeId,
        { ...job, isJoint: true, holdsCopy: joint.work.isRequested },
        signal,
        id,
      );
    } finally {
      ended.abort();
      await conducted;
    }
  }

  #dumpOf({ id }: Backup): { readonly hasOldDump?: true } {
    return this.#withOldDump.includes(id) ? { hasOldDump: true } : {};
  }

  #copyOf({ atMs, isTogether = false }: Partial<JointReport>): LocalCopy | null {
    if (this.#joint === undefined || atMs === undefined) return null;
    const { moment, work } = this.#joint;
    return { atMs, moment, release: work.release, isTogether };
  }

  /** Whether the run's result is useless, because another run has replaced it or a volume has moved. */
  #isOutdated(runId: string): boolean {
    const { view } = this.#deps.store;
    return this.#rows
      .flatMap(({ id }) => backupOf(view, id) ?? [])
      .some(row => row.run?.id !== runId || hasMovedDuringRun(view, row));
  }

  /**
   * Whether a full bucket may be why the backup has failed. Providers report that in different ways, so it
   * is assumed after any repeated failure that no deployment, restart or missing node explains.
   */
  #mayBeShortOfSpace(): boolean {
    const { view } = this.#deps.store;
    const isUnexplained = (name: string): boolean => {
      const { count = 0, isDisturbed, leftOut } = backupOf(view, name)?.failure ?? {};
      return count > 1 && !isDisturbed && !leftOut && backupSource(view, name).blocker === null;
    };
    const { names } = this.#item;
    // Do not clean up while a move runs, because a restore may be reading one of the expired backups.
    const isIdle = names.every(name => isAtRest(view, name));
    return this.#hasReachedBucket && isIdle && names.every(isUnexplained);
  }

  async #cleanUp(bucket: Bucket, signal: AbortSignal, { mayBeFull = false } = {}): Promise<void> {
    const { store, catalog, clock, logger } = this.#deps;
    // The services may have been removed during the backup, and the retention in their labels with them.
    const hasLabels = ({ id }: Backup): boolean =>
      id === CLUSTER_BACKUP || usersOfSource(store.view, id).length > 0;
    if (!this.#rows.every(hasLabels)) return;
    const volumes = this.#rows.map(({ id }) => ({
      name: id,
      keep: backupPolicyOf(store.view, id).keep,
      pinned: pinnedBackups(store.view, id),
    }));
    const stack = projectOf(store.view, this.#item.names[0] ?? "");
    const all = stack === null ? [] : restorableOf(store.view, stack);
    // A larger project is not backed up as a whole, so its volumes expire separately.
    const project = all.length <= PROJECT_VOLUMES_MAX ? all : [];
    const isUnfinished = this.#rows.some(({ cleanUp }) => cleanUp.problem !== "");
    const options = { project, mayBeFull, isUnfinished };
    const problem = await failureMessage(catalog.expire(bucket, volumes, signal, options));
    signal.throwIfAborted();
    if (problem !== null) {
      logger.warn("old backups are removed later", { volumes: this.#item.names, error: problem });
    }
    await this.#write(({ cleanUp }) => {
      // A clean-up for a full bucket does not repack, so it does not postpone the daily one.
      const isComplete = problem === null && !mayBeFull;
      return {
        cleanUp: { atMs: isComplete ? clock.nowMs() : cleanUp.atMs, problem: problem ?? "" },
      };
    }, signal);
  }

  /**
   * Checks a repository. The weekly check reads a sample; a requested check also restores the newest
   * backup.
   */
  async #check(bucket: Bucket, signal: AbortSignal): Promise<void> {
    const { store, catalog, clock } = this.#deps;
    const [name = ""] = this.#item.names;
    const isRequested = this.#item.kind === "check";
    const atMs = clock.nowMs();
    const work = async (): Promise<void> => {
      if (isRequested) await this.#verify(bucket, name, signal);
      const last = this.#rows[0]?.last ?? null;
      await catalog.check(bucket, { name, last }, sampleBytes(store.view), signal);
    };
    const check = { atMs, problem: (await failureMessage(work())) ?? "" };
    await this.#write(() => (isRequested ? { check, isCheckRequested: false } : { check }), signal);
  }

  /** Restores the newest backup as a test. The leader does that if the volume's host is gone. */
  async #verify(bucket: Bucket, name: string, signal: AbortSignal): Promise<void> {
    const { cluster, ids, nodeId: leader } = this.#deps;
    if (name === CLUSTER_BACKUP) return cluster.verify(bucket, signal);
    const repository = resticRepository(bucket, name);
    const job = { action: "verify", stageId: ids.newId(), name, repository } as const;
    await this.#jobs.run(this.#item.nodeId || leader, job, signal);
  }

  /** Applies `edit` to the item's rows. Skips rows that were recreated meanwhile, as for a new bucket. */
  async #write(edit: Edit, signal: AbortSignal): Promise<void> {
    const { store } = this.#deps;
    signal.throwIfAborted();
    const changes = this.#rows.flatMap(({ id, createdAtMs }, i): readonly Change[] => {
      const row = backupOf(store.view, id);
      if (row?.createdAtMs !== createdAtMs) return [];
      return [{ op: "patch", table: "backups", id, fields: edit(row, i), ifVersion: row.version }];
    });
    try {
      if (changes.length > 0) await store.submit(changes, signal);
    } catch (error) {
      // Retry after a conflict, for example because a user has requested a backup meanwhile.
      if (!isStale(error)) throw error;
      await this.#write(edit, signal);
    }
  }
}

/** The message of the work's error. Null on success. */
function failureMessage(work: Promise<unknown>): Promise<string | null> {
  return work.then(() => null, errorMessage);
}
