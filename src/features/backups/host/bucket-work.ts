import { basename, dirname } from "node:path";
import { type Clock, sleep } from "../../../base/clock.ts";
import { SwarmError } from "../../../base/errors.ts";
import type {
  BackupJob,
  BackupPart,
  BackupResult,
  Repository,
  RestoreJob,
  Snapshot,
  StageCopyJob,
  UpkeepJob,
} from "../../../model/node/backup-work.ts";
import type { Answerers } from "../../../model/node/questions.ts";
import { isDirectory } from "../../../model/volumes/directories.ts";
import { CLUSTER_PATH } from "../../../recovery/repositories.ts";
import { flush } from "../../../system/files/durable.ts";
import { copyManifest } from "../../project-files/host/manifest-place.ts";
import type { DirectoryOptions } from "../../volumes/host/directory-restore.ts";
import { type Engine, folderOf, isEmptyFolder } from "../../volumes/host/folders.ts";
import type { BucketWorker } from "../../volumes/host/host-volumes.ts";
import { needRoom } from "../../volumes/host/measure.ts";
import { outputOf } from "../../volumes/host/programs.ts";
import { copyFolder, hasRsync } from "../../volumes/host/rsync.ts";
import type { VolumeSnapshot } from "../../volumes/host/snapshot.ts";
import { Stages } from "../../volumes/host/stages.ts";
import { type Survey, surveyFolder } from "../../volumes/host/survey.ts";
import { tagsOf } from "../core/snapshots.ts";
import { quickly } from "../quickly.ts";
import { BackupRepository } from "../repository.ts";
import { checkRestic, Restic } from "../restic.ts";
import type { NotedCopy } from "./held-copies.ts";
import { HeldCopies, type ListSnapshots } from "./held-copies.ts";
import { JointPart } from "./joint-part.ts";
import { checkMounts, type SnapshotPool, takeMoment } from "./moment.ts";
import type { PauseDeps } from "./pause.ts";
import { keepShadowCopies, removeShadowCopy, ShadowCopies } from "./shadow-copies.ts";

const ANSWER_LIMIT_MS = 12_000;
/** A placeholder for a test of the connection. restic refuses an empty password before it connects. */
const NO_PASSWORD = "not known here";
/** Delays the answer about a job that has not begun, because the leader asks again at once. */
const NOT_BEGUN_MS = 50;
const WITH_HOLES = " (restic before 0.15 fills the holes of sparse files)";

export interface BucketWorkOptions extends DirectoryOptions {
  readonly cacheDir: string;
  readonly engineSocket: string;
}

export interface BucketWorkDeps {
  readonly engine: Engine;
  readonly clock: Clock;
  /** The standby pool: storage for volumes with a standby. Absent if the node has none. */
  readonly pool?: SnapshotPool & { readonly backupSnapshots: ListSnapshots };
}

/**
 * Runs a node's backup jobs for the leader: it copies volumes, uploads them, restores and checks them.
 * The bucket's keys come with each job, and are never stored.
 *
 * A backup first makes a local copy while the containers are paused (a shadow copy, or a snapshot of the
 * standby pool), and then has restic upload that copy. A restore fills a *stage*, a temporary volume that
 * replaces the real one later. A *held* copy stays on the node until the bucket has it. A *part* is this
 * node's share of a project's backup, whose pauses the leader coordinates.
 */
export class BucketWork implements BucketWorker {
  readonly answers: Answerers<"can-back-up" | "joint-backup"> = {
    "joint-backup": async ({ id, stage, cue }, signal) => {
      const part = this.#parts.get(id);
      if (part !== undefined) return part.answer(stage, cue, signal);
      await sleep(this.#deps.clock, NOT_BEGUN_MS, signal);
      return { stage: "preparing", atMs: 0, isTogether: false };
    },
    "can-back-up": async ({ address }, signal) => {
      await checkPrograms(signal);
      if (address === undefined) return {};
      const locked = {
        bucket: address,
        path: CLUSTER_PATH,
        credentials: {},
        password: NO_PASSWORD,
      };
      const limit = { address, clock: this.#deps.clock, limitMs: ANSWER_LIMIT_MS };
      await quickly(limit, signal, inner => this.#restic(locked, inner).reach());
      return {};
    },
  };
  readonly #cacheDir: string;
  readonly #deps: PauseDeps & BucketWorkDeps;
  readonly #shadowCopies: ShadowCopies;
  readonly #held: HeldCopies;
  readonly #stages: Stages;
  readonly #options: DirectoryOptions;
  /** The running parts of project backups, by the id of their job. */
  readonly #parts = new Map<string, JointPart>();
  /** Serializes uploads. The parts of a project are copied concurrently, but restic needs too much memory. */
  #uploads = Promise.resolve();

  constructor(options: BucketWorkOptions, deps: BucketWorkDeps) {
    const { cacheDir, engineSocket } = options;
    this.#cacheDir = cacheDir;
    this.#options = options;
    this.#deps = { ...deps, engineSocket };
    this.#held = new HeldCopies(
      deps.engine,
      async (signal, names) =>
        deps.pool?.backupSnapshots(
          signal,
          names?.filter(name => !isDirectory(name)),
        ) ?? [],
    );
    this.#stages = new Stages(deps.engine);
    this.#shadowCopies = new ShadowCopies(options, this.#deps);
  }

  async backUp(job: BackupJob, signal: AbortSignal, id = ""): Promise<BackupResult> {
    if (job.isJoint) this.#parts.set(id, new JointPart(this.#deps.clock));
    return this.#resumeOrBackUp(job, id, signal).finally(() => this.#parts.delete(id));
  }

  /**
   * Uploads the job's held copy if there is one, and otherwise makes a new backup. The leader repeats a
   * job after a restart, and a new copy would include later writes.
   */
  async #resumeOrBackUp(job: BackupJob, id: string, signal: AbortSignal): Promise<BackupResult> {
    const held = await this.#held.find(
      job.volumes.map(({ name }) => name),
      signal,
    );
    const own = held.filter(({ jobId, facts }) => jobId === id || facts.atMs === job.heldAtMs);
    if (own[0] !== undefined && own.length === job.volumes.length) {
      this.#parts.get(id)?.copied(own[0].facts.atMs, /* isStill */ false, /* isHeld */ true);
      return this.#uploadInTurn(job, own, signal);
    }
    // The job was only to upload a held copy, which is gone. The empty result tells the leader so.
    if (job.heldAtMs !== undefined) return { pauseMs: 0, bytes: [] };
    await this.#held.release(held);
    return this.#backUp(job, id, signal);
  }

  async #backUp(job: BackupJob, jobId: string, signal: AbortSignal): Promise<BackupResult> {
    const part = this.#parts.get(jobId);
    const { volumes } = job;
    await checkPrograms(signal);
    for (const source of volumes.filter(({ name }) => isDirectory(name))) {
      await checkMounts(this.#deps.engine, source, signal);
      await this.#shadowCopies.checkDirectory(source.name, source.repository.bucket, signal);
    }
    const names = volumes.map(({ name }) => name);
    const pausesContainers = job.pauseLimitMs > 0;
    let pooled: VolumeSnapshot | null = null;
    let isHeld = false;
    try {
      const taken = await takeMoment(job, { part, copies: this.#shadowCopies }, this.#deps, signal);
      const { folders, atMs, pauseMs, wasPaused } = taken;
      pooled = taken.pooled;
      // Volumes in the pool need no shadow copy any more.
      const isPooled = (name: string): boolean => pooled !== null && !isDirectory(name);
      for (const name of names.filter(isPooled)) await removeShadowCopy(this.#deps.engine, name);
      const copies = volumes.map(({ name, generation }, i): NotedCopy => {
        const facts = { ...part?.tags(wasPaused), atMs, generation, isLive: !pausesContainers };
        const isReused = !isPooled(name) && !this.#shadowCopies.isClone(name);
        return { name, dir: folders[i] ?? "", jobId, pauseMs, facts, isReused };
      });
      if (job.holdsCopy) {
        await this.#held.hold(copies, signal);
        isHeld = true;
      }
      part?.copied(atMs, wasPaused, isHeld);
      return await this.#uploadInTurn(job, copies, signal);
    } finally {
      if (!isHeld) {
        await pooled?.remove();
        await this.#shadowCopies.release(names);
      }
    }
  }

  #uploadInTurn(
    job: BackupJob,
    copies: readonly NotedCopy[],
    signal: AbortSignal,
  ): Promise<BackupResult> {
    const upload = this.#uploads.then(() => this.#upload(job, copies, signal));
    this.#uploads = Promise.allSettled([upload]).then(() => undefined);
    return upload;
  }

  async #upload(
    { volumes, writer }: BackupJob,
    copies: readonly NotedCopy[],
    signal: AbortSignal,
  ): Promise<BackupResult> {
    const shadowCopies: (Survey & NotedCopy)[] = [];
    for (const copy of copies)
      shadowCopies.push({ ...copy, ...(await surveyFolder(copy.dir, signal)) });
    const { pauseMs = 0, facts: { atMs = 0 } = {} } = copies[0] ?? {};
    for (const [i, { name, repository }] of volumes.entries()) {
      const copy = shadowCopies[i];
      if (copy === undefined) throw new SwarmError("internal", `volume ${name} has no copy`);
      const { dir, bytes, length, files, facts } = copy;
      const tags = tagsOf({ ...facts, bytes, length, writer });
      // Pass the directory by its name, because restic 0.14 loses the owner of `.`.
      const content = { cwd: dirname(dir), folder: basename(dir) };
      await this.#restic(repository, signal).backUp(content, atMs, tags);
      // Count the files again after the upload. A user may have removed the shadow copy meanwhile, and
      // restic ignores files that have vanished.
      if ((await surveyFolder(dir, signal)).files !== files) {
        await this.#held.release(await this.#held.find([name], signal));
        const text = `the copy of volume ${name} has lost files during the upload`;
        throw new SwarmError("failed_precondition", text);
      }
    }
    return { pauseMs, bytes: shadowCopies.map(({ bytes }) => bytes), atMs };
  }

  /** Makes the local copy of a backup in stages. It touches no shadow copy, and nothing that is held. */
  async copyToStages(job: StageCopyJob, signal: AbortSignal, id: string): Promise<BackupResult> {
    const { stageId, volumes } = job;
    const targets = new Map(volumes.map(({ name, as }) => [name, as]));
    const open = (name: string): Promise<string> =>
      this.#stages.open(stageId, targets.get(name) ?? name, signal);
    const copies = new ShadowCopies(this.#options, this.#deps, open);
    const part = new JointPart(this.#deps.clock);
    let pooled: VolumeSnapshot | null = null;
    this.#parts.set(id, part);
    try {
      for (const source of volumes.filter(({ name }) => isDirectory(name)))
        await checkMounts(this.#deps.engine, source, signal);
      const taken = await takeMoment(job, { part, copies, copyId: id }, this.#deps, signal);
      const { folders, atMs, pauseMs, wasPaused } = taken;
      pooled = taken.pooled;
      const { isTogether } = part.copied(atMs, wasPaused);
      for (const [i, { name, as }] of volumes.entries()) {
        const dir = await open(name);
        // The copy leaves the pool, so that its users cannot fill the room of the original.
        if (pooled !== null && !isDirectory(name))
          await this.#copyVolume(name, folders[i] ?? "", dir, signal);
        else await flush(dir, signal);
        await this.#stages.complete(stageId, as, signal);
      }
      return { pauseMs, bytes: [], atMs, ...(isTogether && { isTogether }) };
    } finally {
      this.#parts.delete(id);
      await pooled?.remove();
    }
  }

  async restore({ stageId, volumes, skipsCache }: RestoreJob, signal: AbortSignal): Promise<void> {
    // Each stage is filled from a held copy (`heldAtMs`), from a local volume (`copyOf`), or from the
    // bucket.
    for (const { name, repository, snapshot, length = 0, copyOf, heldAtMs } of volumes) {
      const dir = await this.#stages.open(stageId, name, signal);
      // Clear what an earlier attempt has left before the daemon restarted.
      if (!(await isEmptyFolder(dir)))
        await outputOf(["find", dir, "-mindepth", "1", "-delete"], signal);
      if (heldAtMs !== undefined) {
        await this.#copyHeld(name, heldAtMs, dir, signal);
        continue;
      }
      if (copyOf !== undefined) {
        // The stage gets a copy of a local volume, or stays empty if the job names none.
        if (copyOf !== "")
          await this.#copyVolume(
            copyOf,
            await folderOf(this.#deps.engine, copyOf, signal),
            dir,
            signal,
          );
        continue;
      }
      const restic = this.#restic(repository, signal, skipsCache ? null : this.#cacheDir);
      // The leader has checked for room without the holes of sparse files. An old restic writes them out,
      // and so needs the files' full `length`.
      if (!(await restic.keepsHoles())) await needRoom(dir, length, `volume ${name}${WITH_HOLES}`);
      await restic.restore(snapshot, dir);
      await flush(dir, signal);
    }
  }

  async #copyHeld(name: string, atMs: number, to: string, signal: AbortSignal): Promise<void> {
    const folder = async (): Promise<string> => {
      const [held] = await this.#held.findAt([name], atMs, signal);
      if (held !== undefined) return held.dir;
      const text = `its copy of volume ${name} is gone. The bucket may have it by now: try again`;
      throw new SwarmError("failed_precondition", text);
    };
    await this.#copyVolume(name, await folder(), to, signal);
    // Look the held copy up again, which throws if it was released during the copying. It is always
    // released before it is changed, so finding it proves that it has stayed intact.
    await folder();
  }

  /** Copies a volume into a stage. It is not moved, so that a failure loses nothing. */
  async #copyVolume(name: string, from: string, to: string, signal: AbortSignal): Promise<void> {
    const { files, bytes } = await surveyFolder(from, signal);
    await needRoom(to, bytes, `a copy of volume ${name}`);
    await copyFolder({ from, to, runDir: this.#options.runDir }, "none", signal);
    // Somebody may be removing the source with `docker volume rm`.
    if ((await surveyFolder(to, signal)).files !== files)
      throw new SwarmError("failed_precondition", `volume ${name} has changed during its copy`);
    await copyManifest(from, to);
    await flush(to, signal);
  }

  /** Restores some paths of a backup into `dir`, for an export. */
  async download(part: BackupPart, dir: string, signal: AbortSignal): Promise<void> {
    const { repository, snapshot, paths } = part;
    const restic = this.#restic(repository, signal);
    const all = await roomFor(part, restic);
    const some = paths.length === 0 ? all : await restic.lengthOf(snapshot, basename(dir), paths);
    await needRoom(dir, Math.min(all, some), "the export");
    await restic.restore(snapshot, dir, { paths });
  }

  /** Runs a job that removes local copies, or that restores the newest backup as a test. */
  async maintain(job: UpkeepJob, signal: AbortSignal): Promise<void> {
    if (job.action === "release-copies")
      return this.#held.release(await this.#held.findAt(job.names, job.atMs, signal));
    if (job.action === "keep-stills") {
      await keepShadowCopies(this.#deps.engine, job.names, signal);
      return this.#held.keepSnapshots(job.names, signal);
    }
    await checkRestic(signal);
    // Use no cache: a check must read the bucket itself.
    const repository = new BackupRepository(job.repository, null, this.#deps.clock, signal);
    const [newest] = (await repository.contents()).complete;
    if (newest === undefined) throw new SwarmError("not_found", "the bucket has no backup of it");
    const stages = this.#stages;
    try {
      const dir = await stages.openScratch(job.stageId, job.name, signal);
      await needRoom(dir, await roomFor(newest, repository.restic), "the check");
      await repository.restic.restore(newest.id, dir, { isVerified: true });
    } finally {
      await stages.discard(id => id === job.stageId, signal);
    }
  }

  #restic(
    repository: Repository,
    signal: AbortSignal,
    cacheDir: string | null = this.#cacheDir,
  ): Restic {
    return new Restic(repository, cacheDir, this.#deps.clock, signal);
  }
}

/** The disk space that a backup takes when it is restored. */
async function roomFor(
  { bytes, length = 0 }: Pick<Snapshot, "bytes" | "length">,
  restic: Restic,
): Promise<number> {
  return (await restic.keepsHoles()) ? bytes : Math.max(bytes, length);
}

async function checkPrograms(signal: AbortSignal): Promise<void> {
  await checkRestic(signal);
  if (await hasRsync(signal)) return;
  throw new SwarmError(
    "failed_precondition",
    "rsync is not installed: install it, for example with apt install rsync",
  );
}
