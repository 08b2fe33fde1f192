import { Socket } from "node:net";
import type { Duplex } from "node:stream";
import { type Clock, sleep } from "../../../base/clock.ts";
import { waitAtMost } from "../../../base/deadline.ts";
import { errnoOf, errorMessage, SwarmError } from "../../../base/errors.ts";
import { withLinked } from "../../../base/linked-controller.ts";
import type { Logger } from "../../../base/logger.ts";
import type { VolumeHold } from "../../../engine/volume-hold.ts";
import type {
  BackupJob,
  BackupPart,
  BackupResult,
  RestoreJob,
  StageCopyJob,
  UpkeepJob,
} from "../../../model/node/backup-work.ts";
import type { Answerers, Question } from "../../../model/node/questions.ts";
import type {
  PooledStage,
  PromoteJob,
  RoundJob,
  StandbyJob,
} from "../../../model/node/standby-work.ts";
import type { TunnelTarget } from "../../../model/node/tunnel.ts";
import type {
  CopyJob,
  JobOnNode,
  LocalJob,
  MeasuredVolume,
  StreamJob,
} from "../../../model/node/volume-work.ts";
import { isDirectory } from "../../../model/volumes/directories.ts";
import type { TunnelEnd } from "../../../rpc/tunnel/dialer.ts";
import { joinStreams } from "../../../rpc/tunnel/stream.ts";
import { flush } from "../../../system/files/durable.ts";
import { packManifest } from "../../project-files/host/manifest-place.ts";
import type { CopiedDirectories } from "./copied-directories.ts";
import { copyDirectory, draftStageIdOf } from "./directory-copy.ts";
import { type DirectoryOptions, DirectoryRestore } from "./directory-restore.ts";
import { findVolumes } from "./find.ts";
import { checkUnused, type Engine, folderOf } from "./folders.ts";
import { type JobOrder, Jobs } from "./jobs.ts";
import { writeMarks } from "./marks.ts";
import { VolumeMeter } from "./measure.ts";
import { receiveRound, SentJournals, sendRound } from "./move-rounds.ts";
import { detachWhenFree } from "./removal.ts";
import { sendFolder, type Transfer } from "./rsync.ts";
import { Stages } from "./stages.ts";
import { DiskStamp } from "./stamp.ts";
import { exportFolder, importFolder } from "./tar.ts";
import { type DeleteFiles, sweepTrash } from "./trash.ts";
import { type UserWatch, watchUsers } from "./volume-users.ts";

/**
 * The node's side of all work on volumes: it answers the managers' requests, and runs their long *jobs*,
 * such as copies, backups and restores. New data is first collected in a *stage*, a temporary volume, and
 * then swapped in (stages.ts). A *shadow copy* is the copy of a volume that a backup reads, and the *pool*
 * is the btrfs file system for volumes with a standby.
 */

/** The interval at which old jobs are forgotten. */
const TIDY_MS = 600_000;
/** The first wait after a failed sweep at the start. It doubles, because some files can never be deleted. */
const SWEEP_RETRY_MS = 1_000;
/** A removal is answered after this time even if files are left, so that its request does not time out. */
const REMOVAL_ANSWER_MS = 10_000;
/** A pseudo stage id that makes the jobs which use shadow copies run one after another. */
const SHADOW_COPIES = "shadow-copies";

/** Does the jobs that use the bucket. */
export interface BucketWorker {
  backUp(job: BackupJob, signal: AbortSignal, id: string): Promise<BackupResult>;
  copyToStages(job: StageCopyJob, signal: AbortSignal, id: string): Promise<BackupResult>;
  restore(job: RestoreJob, signal: AbortSignal): Promise<void>;
  download(part: BackupPart, dir: string, signal: AbortSignal): Promise<void>;
  maintain(job: UpkeepJob, signal: AbortSignal): Promise<void>;
}

/** Does the jobs that use the pool. */
export interface PoolWorker {
  createStage(
    stageId: string,
    name: string,
    pooled: PooledStage,
    signal: AbortSignal,
  ): Promise<void>;
  work(job: StandbyJob, signal: AbortSignal): Promise<void>;
  transfer(job: RoundJob, stream: Duplex, signal: AbortSignal): Promise<void>;
}

export interface HostVolumesDeps {
  /** Absent: copied directories are not remembered. */
  readonly copied?: Pick<CopiedDirectories, "remember">;
  readonly bucket: BucketWorker;
  readonly pool: PoolWorker;
  readonly engine: Engine;
  readonly volumeHold: Pick<VolumeHold, "without" | "renew">;
  /** Opens a tunnel to another node, which only a manager can do. */
  readonly openTunnel: (
    nodeId: string,
    target: TunnelTarget,
    signal: AbortSignal,
  ) => Promise<Duplex>;
  readonly clock: Clock;
  readonly logger: Logger;
}

type VolumeQuestion =
  | "copy-directory"
  | "find-volumes"
  | "keep-stages"
  | "mark-volumes"
  | "measure-volumes"
  | "remove-volume"
  | "stamp-disk"
  | "volume-job"
  | "relay-volume";

/** What a node does with its volumes. Only managers give the orders. */
export class HostVolumes {
  readonly answers: Answerers<VolumeQuestion>;
  readonly #options: { readonly nodeId: string; readonly runDir: string };
  readonly #deps: HostVolumesDeps;
  readonly #jobs: Jobs;
  readonly #stages: Stages;
  readonly #journals: SentJournals;
  readonly #directories: DirectoryRestore;
  readonly #stopped = new AbortController();

  constructor(options: DirectoryOptions & { readonly nodeId: string }, deps: HostVolumesDeps) {
    this.#options = options;
    this.#deps = deps;
    this.#jobs = new Jobs(deps.clock);
    this.#stages = new Stages(deps.engine);
    this.#journals = new SentJournals(deps.clock);
    this.#directories = new DirectoryRestore(options, deps);
    const meter = new VolumeMeter({ ...deps, signal: this.#stopped.signal });
    const stamp = new DiskStamp(deps);
    this.answers = {
      "copy-directory": (job, signal) => {
        const run: JobOrder["run"] = async inner => {
          const atMs = deps.clock.nowMs();
          await copyDirectory(job, { ...deps, ...options }, inner);
          if (job.isLast) await deps.copied?.remember({ volume: job.name, path: job.path, atMs });
        };
        this.#jobs.start({ id: job.id, stageId: draftStageIdOf(job), isInterruptible: false, run });
        return this.#jobs.report(job.id, signal);
      },
      "find-volumes": (question, signal) => findVolumes(question, deps, signal),
      "keep-stages": async ({ ids }) => {
        await this.#sweep(id => !ids.includes(id), this.#stopped.signal);
        return {};
      },
      "mark-volumes": (question, signal) => writeMarks(question, deps, signal),
      "measure-volumes": async (question, signal) => {
        const describe = (name: string): Promise<MeasuredVolume> =>
          this.#directories.describe(name, signal, dir => meter.sizeWithin(dir, question.waitMs));
        const [{ volumes, ...report }, directories] = await Promise.all([
          meter.report(question, signal),
          Promise.all(question.names.filter(isDirectory).map(describe)),
        ]);
        return { ...report, volumes: [...directories, ...volumes] };
      },
      "remove-volume": ({ name }, signal) => this.#remove(name, signal),
      "relay-volume": (question, signal) => this.#relay(question, signal),
      "stamp-disk": (question, signal) => stamp.answer(question, signal),
      "volume-job": ({ id, start }, signal) => {
        if (start !== undefined) this.#start(id, start);
        return this.#jobs.report(id, signal);
      },
    };
  }

  /** Works until the signal aborts. First removes the scratch stages that the previous process left. */
  async run(signal: AbortSignal): Promise<void> {
    try {
      let isSwept = false;
      let waitMs = SWEEP_RETRY_MS;
      for (;;) {
        const trash = this.#deleteFiles(inner => sweepTrash(this.#deps.engine, inner), signal);
        if (!isSwept) isSwept = await this.#sweep((_, isScratch) => isScratch, signal);
        // The Engine may not be up yet, and a volume whose removal was interrupted waits for its folder.
        if ((await trash) === null) waitMs = TIDY_MS;
        await sleep(this.#deps.clock, waitMs, signal);
        waitMs = Math.min(2 * waitMs, TIDY_MS);
        this.#jobs.forgetOld();
      }
    } finally {
      this.#stopped.abort(signal.reason);
      await this.#jobs.close();
      await this.#journals[Symbol.asyncDispose]();
    }
  }

  /**
   * Removes the stages that `isOver` selects, and returns whether that succeeded. Stages with a recent job
   * stay, even if the leader's list of stages to keep lacks them. Their move may have begun after the
   * leader sent that list, and an import has no move until its archive is unpacked.
   */
  async #sweep(isOver: Parameters<Stages["discard"]>[0], signal: AbortSignal): Promise<boolean> {
    try {
      await this.#stages.discard(
        (id, isScratch) => isOver(id, isScratch) && !this.#jobs.usesStage(id),
        signal,
      );
      return true;
    } catch (error) {
      signal.throwIfAborted();
      const fields = { error: errorMessage(error) };
      this.#deps.logger.info("unused copies of volumes are removed later", fields);
      return false;
    }
  }

  /**
   * Runs a job that this node has ordered itself, and waits for its end. Each `report` waits for a moment.
   */
  async perform(id: string, job: LocalJob, signal: AbortSignal): Promise<void> {
    this.#start(id, job);
    for (;;) {
      const { state, error } = await this.#jobs.report(id, signal);
      if (state === "done") return;
      if (state !== "running") throw new SwarmError("failed_precondition", error);
    }
  }

  /**
   * Called when a manager opens a tunnel to this node for a job. Checks the job, and returns the tunnel's
   * end, whose `join` starts it. Rejects with an error for the user.
   */
  async reach(job: StreamJob, signal: AbortSignal): Promise<TunnelEnd> {
    // A job with a `round` sends or receives a standby's snapshot. All others copy or archive a folder.
    if (!("round" in job)) return this.#reachCopy(job, signal);
    const isSource = job.action === "send-round";
    const join = (stream: Duplex): void =>
      this.#startAt(stream, { id: job.id, stageId: job.standbyId, isSource }, inner =>
        this.#deps.pool.transfer(job, stream, inner),
      );
    return { join, abandon: () => undefined };
  }

  /** Starts a job that reads or writes the stream of a tunnel. */
  #startAt(
    stream: Duplex,
    { id, stageId, isSource }: Pick<JobOrder, "id" | "stageId"> & { readonly isSource: boolean },
    work: JobOrder["run"],
  ): void {
    const run: JobOrder["run"] = async (signal, startedAtMs) => {
      try {
        await work(signal, startedAtMs);
        // A sender leaves the stream open, because the receiver may not have read the last bytes yet.
        if (!isSource) stream.destroy();
      } catch (error) {
        stream.destroy();
        throw error;
      }
    };
    this.#jobs.start({
      id,
      stageId,
      isInterruptible: true,
      bytes: countBytes(stream, isSource),
      run,
    });
  }

  async #reachCopy(job: CopyJob, signal: AbortSignal): Promise<TunnelEnd> {
    const { engine } = this.#deps;
    const readsVolume = job.action === "send" || job.action === "export";
    const isSource = readsVolume || job.action === "export-backup" || job.action === "send-stage";
    const source = readsVolume ? await folderOf(engine, job.name, signal) : "";
    if (job.action === "send" && job.isLast)
      await checkUnused(engine, job.unused?.names ?? [job.name], signal);
    const order = { id: job.id, stageId: "stageId" in job ? job.stageId : null, isSource };
    const join = (stream: Duplex): void =>
      this.#startAt(stream, order, (inner, startedAtMs) => {
        const transfer = { dir: source, stream, signal: inner };
        if (job.action === "send") return this.#send(job, transfer);
        if (job.action === "send-stage") return this.#sendStage(job, stream, inner);
        if (job.action === "export") return exportFolder(transfer, startedAtMs);
        if (job.action === "export-backup") return this.#exportBackup(job, stream, inner);
        return this.#fill(job, stream, inner);
      });
    return { join, abandon: () => undefined };
  }

  async #send(job: Extract<StreamJob, { action: "send" }>, transfer: Transfer): Promise<void> {
    const round = { isLive: !job.isLast, journals: job.usesJournal ? this.#journals : null };
    const send = (): Promise<void> => sendRound(transfer, round, this.#options.runDir);
    if (!job.isLast) return send();
    // A copy takes several rounds of rsync. The last one counts only if no container uses the volumes from
    // its start to its end, which `check` proves from the Engine's events.
    const sendAlone = async ({ users: [user], check }: UserWatch): Promise<void> => {
      if (user !== undefined)
        throw new SwarmError(
          "failed_precondition",
          `container ${user.name} was started: stop it first`,
        );
      // Put the manifest, the record of the project's files, into the data, so that it moves along.
      await packManifest(transfer.dir).catch((error: unknown) => {
        // Continue without the manifest: it must be possible to move data off a failed, read-only disk.
        if (errnoOf(error) !== "EROFS") throw error;
        this.#deps.logger.warn("a volume on a read-only disk moves as data", { volume: job.name });
      });
      await send();
      await check(Number.POSITIVE_INFINITY);
    };
    await watchUsers(job.unused, sendAlone, this.#deps, transfer.signal);
  }

  async #sendStage(
    { stageId, name }: Extract<StreamJob, { action: "send-stage" }>,
    stream: Duplex,
    signal: AbortSignal,
  ): Promise<void> {
    const dir = await this.#stages.folderOfComplete(stageId, name, signal);
    await sendFolder({ dir, stream, signal }, { isLive: false }, this.#options.runDir);
  }

  async #exportBackup(
    { stageId, name, part }: Extract<StreamJob, { action: "export-backup" }>,
    stream: Duplex,
    signal: AbortSignal,
  ): Promise<void> {
    const left = new AbortController();
    stream.on("error", () => stream.destroy());
    stream.once("close", () => left.abort(new SwarmError("canceled", "the client has left")));
    try {
      const dir = await this.#stages.openScratch(stageId, name, signal);
      await withLinked([signal, left.signal], both => this.#deps.bucket.download(part, dir, both));
      await exportFolder({ dir, stream, signal }, null);
    } finally {
      // The client waits for the job's end, and the deletion may take longer than the export.
      const discard: DeleteFiles = inner => this.#stages.discard(id => id === stageId, inner);
      void this.#deleteFiles(discard, this.#stopped.signal);
    }
  }

  /** Fills a stage from the stream: with a round of rsync (`receive`), or with a tar archive (`import`). */
  async #fill(
    job: Extract<StreamJob, { action: "receive" | "import" }>,
    stream: Duplex,
    signal: AbortSignal,
  ): Promise<void> {
    const { stageId, name } = job;
    if (job.action === "receive") {
      const { flushedAtMs, pooled } = job;
      if (pooled)
        await this.#deps.pool
          .createStage(stageId, name, pooled, signal)
          .catch((error: unknown) => this.#warnOfPool(error, signal));
      const dir = await this.#stages.open(stageId, name, signal);
      await receiveRound({ dir, stream, signal }, job);
      // Only the last round, which has no `flushedAtMs`, completes the stage.
      if (flushedAtMs !== null) return;
    } else {
      const dir = await this.#stages.openScratch(stageId, name, signal);
      await importFolder({ dir, stream, signal }).catch(async (error: unknown) => {
        // Discard at once, because the failed import may have filled the disk.
        await this.#stages.discard(id => id === stageId, signal);
        throw error;
      });
    }
    await this.#stages.complete(stageId, name, signal);
  }

  #start(id: string, job: LocalJob): void {
    // `keep-stills` removes the shadow copies that are no longer needed.
    const usesShadowCopies = job.action === "backup" || job.action === "keep-stills";
    const sharedStageId = usesShadowCopies ? SHADOW_COPIES : null;
    const isCopy = job.action === "copy-to-stages";
    let result: BackupResult | undefined;
    this.#jobs.start({
      id,
      stageId: "stageId" in job ? job.stageId : sharedStageId,
      names: job.action === "backup" || isCopy ? job.volumes.map(({ name }) => name) : undefined,
      // A restore is interruptible, so that the stage of a canceled restore can be discarded. So is a copy,
      // which must not hold up a backup of its volumes either.
      isInterruptible: isCopy || job.action === "restore" || (job.action === "pool" && !job.isLast),
      result: () => result,
      run: async signal => {
        if (job.action === "backup") result = await this.#deps.bucket.backUp(job, signal, id);
        else if (isCopy) result = await this.#deps.bucket.copyToStages(job, signal, id);
        // The services of a move wait for its job, so the job does not wait for the hold.
        else
          await this.#work(job, signal).finally(
            () => void this.#deps.volumeHold.renew(this.#stopped.signal),
          );
      },
    });
  }

  async #work(
    job: Exclude<LocalJob, BackupJob | StageCopyJob>,
    signal: AbortSignal,
  ): Promise<void> {
    if (job.action === "flush") {
      for (const name of job.names)
        await flush(await folderOf(this.#deps.engine, name, signal), signal);
    } else if (job.action === "install") {
      const { volumes = [], directories } = Object.groupBy(job.volumes, ({ name }) =>
        isDirectory(name) ? "directories" : "volumes",
      );
      if (directories) await this.#directories.install(job.stageId, directories, signal);
      await this.#stages.installComplete(job.stageId, volumes, signal);
    } else if (job.action === "promote") {
      await this.#promote(job, signal);
    } else if (job.action === "restore") {
      await this.#restore(job, signal);
    } else if (job.action === "set-aside") {
      await this.#stages.setAside(job.name, job.keptAs, signal);
      await this.#remove(job.name, signal);
    } else if (job.action === "pool" || "standbyId" in job) {
      await this.#deps.pool.work(job, signal);
    } else if (job.action === "discard") {
      await this.#stages.discard(id => id === job.stageId, signal);
    } else {
      await this.#deps.bucket.maintain(job, signal);
    }
  }

  async #remove(name: string, signal: AbortSignal): Promise<object> {
    const { clock, volumeHold } = this.#deps;
    const untilMs = clock.monoMs() + REMOVAL_ANSWER_MS;
    const detach = (): Promise<DeleteFiles> => detachWhenFree(name, this.#deps, signal);
    const rest = await volumeHold.without(name, detach, signal);
    const deleted = this.#deleteFiles(rest, this.#stopped.signal).then(problem => {
      if (problem === null) return;
      throw new SwarmError(
        "failed_precondition",
        `volume ${name} is removed, but its files still take up space: ${problem}. ` +
          "The host keeps trying to delete them. Repeat the command to finish the removal",
      );
    });
    await waitAtMost(clock, Math.max(0, untilMs - clock.monoMs()), deleted, signal);
    return {};
  }

  /** Logs and returns why the work has failed, or null. A later sweep tries again. */
  async #deleteFiles(work: DeleteFiles, signal: AbortSignal): Promise<string | null> {
    const error = await work(signal).then(() => null, errorMessage);
    if (error !== null && !signal.aborted)
      this.#deps.logger.warn("cannot delete the files of removed volumes", { error });
    return error;
  }

  async #restore(job: RestoreJob, signal: AbortSignal): Promise<void> {
    const { bucket, pool } = this.#deps;
    const { stageId, volumes } = job;
    // Restore unpooled volumes first, because the pool reserves a part of the free space.
    await bucket.restore({ ...job, volumes: volumes.filter(({ pooled }) => !pooled) }, signal);
    try {
      for (const volume of volumes) {
        if (!volume.pooled) continue;
        await pool.createStage(stageId, volume.name, volume.pooled, signal);
        await bucket.restore({ ...job, volumes: [volume] }, signal);
      }
    } catch (error) {
      // Fall back to the plain disk: a damaged pool may be the very reason for the restore.
      this.#warnOfPool(error, signal);
      await this.#stages.discard(id => id === stageId, signal);
      await bucket.restore(job, signal);
    }
    for (const { name, copyOf } of volumes) {
      if (isDirectory(name))
        await this.#directories.prepare(stageId, { name, staysEmpty: copyOf === "" }, signal);
      await this.#stages.complete(stageId, name, signal);
    }
  }

  #warnOfPool(error: unknown, signal: AbortSignal): void {
    signal.throwIfAborted();
    this.#deps.logger.warn("cannot put new data into the pool, and tries the disk", {
      error: errorMessage(error),
    });
  }

  /** Promotes a standby. A promotion that a restart has interrupted is finished instead of repeated. */
  async #promote(job: PromoteJob, signal: AbortSignal): Promise<void> {
    const volumes = job.volumes.map(({ as: name, keptAs }) => {
      return { name, labels: {}, needsEmpty: false, ...(keptAs && { keptAs }) };
    });
    if (await this.#stages.isInstalling(job.stageId, volumes, signal))
      await this.#stages.installComplete(job.stageId, volumes, signal);
    else await this.#deps.pool.work(job, signal);
  }

  /** Connects the jobs of two nodes. This runs on a manager, because workers accept no connections. */
  async #relay({ from, to }: Question<"relay-volume">, signal: AbortSignal): Promise<object> {
    // If this node is one of the two ends, it is `near`, and needs no tunnel.
    const [near, far] = from.nodeId === this.#options.nodeId ? [from, to] : [to, from];
    const stream = await this.#open(far, signal);
    try {
      if (near.nodeId === this.#options.nodeId) (await this.reach(near.job, signal)).join(stream);
      else joinStreams(stream, await this.#open(near, signal));
      return {};
    } catch (error) {
      stream.destroy();
      throw error;
    }
  }

  #open({ nodeId, job }: JobOnNode, signal: AbortSignal): Promise<Duplex> {
    return this.#deps.openTunnel(nodeId, { kind: "volume", job }, signal);
  }
}

/** Returns a function that tells how much was sent or received from now on. */
function countBytes(stream: Duplex, isSent: boolean): () => number {
  let bytes = 0;
  if (!(stream instanceof Socket)) return () => bytes;
  const total = (): number => (isSent ? stream.bytesWritten : stream.bytesRead);
  const before = total();
  return () => {
    // A closed socket may have forgotten its numbers.
    bytes = Math.max(bytes, (total() || 0) - before);
    return bytes;
  };
}
