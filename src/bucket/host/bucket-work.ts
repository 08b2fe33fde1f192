import { basename, dirname } from "node:path";
import type { Clock } from "../../base/clock.ts";
import { startDeadline, withDeadline } from "../../base/deadline.ts";
import { SwarmError } from "../../base/errors.ts";
import { MS_PER_HOUR, MS_PER_S } from "../../base/units.ts";
import {
  type BackupJob,
  type BackupResult,
  type Repository,
  type RestoreJob,
  SNAPSHOTS_MAX,
  type UpkeepJob,
} from "../../model/node/backup-work.ts";
import type { Answerers } from "../../model/node/questions.ts";
import { CLUSTER_PATH } from "../../recovery/repositories.ts";
import { type Engine, isEmptyFolder } from "../../volumes/host/folders.ts";
import type { BucketWorker } from "../../volumes/host/host-volumes.ts";
import { bytesOf } from "../../volumes/host/measure.ts";
import { flush, outputOf } from "../../volumes/host/programs.ts";
import { hasRsync } from "../../volumes/host/rsync.ts";
import { Stages } from "../../volumes/host/stages.ts";
import { expired, snapshotsIn, tagsOf, tagValues } from "../core/snapshots.ts";
import { checkRestic, Restic } from "../restic.ts";
import { runBefore } from "./before.ts";
import type { PauseDeps } from "./pause.ts";
import { keepStills, needRoom, Stills } from "./stills.ts";

/** restic repeats a request for minutes if the bucket is silent, or does not exist. */
const ANSWER_LIMIT_MS = 12_000;
/** restic refuses an empty one before it connects. */
const NO_PASSWORD = "not known here";
/** A dump that hangs must not prevent the backups of the node's other volumes for long. */
const BEFORE_LIMIT_MS = 3 * MS_PER_HOUR;

export interface BucketWorkOptions {
  readonly runDir: string;
  readonly cacheDir: string;
  readonly engineSocket: string;
}

export interface BucketWorkDeps {
  readonly engine: Engine;
  readonly clock: Clock;
}

/** What a node does with the bucket. It gets the keys with each order, and stores none. */
export class BucketWork implements BucketWorker {
  readonly answers: Answerers<"can-back-up" | "open-bucket" | "snapshots"> = {
    "can-back-up": async ({ address }, signal) => {
      await checkPrograms(signal);
      if (address === undefined) return {};
      const locked = {
        bucket: address,
        path: CLUSTER_PATH,
        credentials: {},
        password: NO_PASSWORD,
      };
      await this.#quickly(locked, one => one.reach(), signal);
      return {};
    },
    "open-bucket": async ({ repository }, signal) => {
      const [newest] = snapshotsIn(await this.#quickly(repository, one => one.open(), signal));
      return { clusterId: (newest && tagValues(newest, "cluster")[0]) ?? "" };
    },
    snapshots: async ({ repository }, signal) => {
      const all = snapshotsIn(await this.#quickly(repository, one => one.snapshots(), signal));
      return { snapshots: all.slice(0, SNAPSHOTS_MAX).map(({ tags, ...snapshot }) => snapshot) };
    },
  };
  readonly #cacheDir: string;
  readonly #deps: PauseDeps;
  readonly #stills: Stills;
  readonly #stages: Stages;

  constructor({ runDir, cacheDir, engineSocket }: BucketWorkOptions, deps: BucketWorkDeps) {
    this.#cacheDir = cacheDir;
    this.#deps = { ...deps, engineSocket };
    this.#stages = new Stages(deps.engine);
    this.#stills = new Stills(runDir, this.#deps);
  }

  async backUp(job: BackupJob, signal: AbortSignal): Promise<BackupResult> {
    const { volumes, before, pauseLimitMs } = job;
    await checkPrograms(signal);
    for (const command of before) {
      await withDeadline(this.#deps.clock, "the dump", BEFORE_LIMIT_MS, signal, inner =>
        runBefore(command, this.#deps, inner),
      );
    }
    const names = volumes.map(({ name }) => name);
    const { folders, atMs, pauseMs } = await this.#stills.take(names, pauseLimitMs, signal);
    const sizes: number[] = [];
    for (const [i, { repository, generation }] of volumes.entries()) {
      const dir = folders[i] ?? "";
      const bytes = await bytesOf(dir, signal);
      const tags = tagsOf({ atMs, bytes, generation, isLive: pauseLimitMs === 0 });
      // By its name, because restic 0.14 loses the owner of `.`.
      const content = { cwd: dirname(dir), folder: basename(dir) };
      await this.#restic(repository, signal).backUp(content, atMs, tags);
      sizes.push(bytes);
    }
    return { pauseMs, bytes: sizes };
  }

  async restore({ stageId, volumes }: RestoreJob, signal: AbortSignal): Promise<void> {
    for (const { name, repository, snapshot } of volumes) {
      const dir = await this.#stages.open(stageId, name, signal);
      // The daemon has restarted during an earlier attempt.
      if (!(await isEmptyFolder(dir)))
        await outputOf(["find", dir, "-mindepth", "1", "-delete"], signal);
      await this.#restic(repository, signal).restore(snapshot, dir, { isVerified: false });
      await flush(dir, signal);
    }
  }

  async maintain(job: UpkeepJob, signal: AbortSignal): Promise<void> {
    if (job.action === "keep-stills") return keepStills(this.#deps.engine, job.names, signal);
    await checkRestic(signal);
    // A check must read the bucket, and not what an earlier command has left here.
    const restic = new Restic(
      job.repository,
      job.action === "verify" ? null : this.#cacheDir,
      this.#deps.clock,
      signal,
    );
    const snapshots = snapshotsIn(await restic.snapshots());
    if (job.action === "expire")
      return restic.forget(expired(snapshots, job.keep).map(({ id }) => id));
    const [newest] = snapshots;
    if (newest === undefined) throw new SwarmError("not_found", "the bucket has no backup of it");
    const stages = this.#stages;
    try {
      const dir = await stages.open(job.stageId, job.name, signal);
      await needRoom(dir, newest.bytes, "the check");
      await restic.restore(newest.id, dir, { isVerified: true });
    } finally {
      await stages.discard(id => id === job.stageId, signal);
    }
  }

  #restic(repository: Repository, signal: AbortSignal): Restic {
    return new Restic(repository, this.#cacheDir, this.#deps.clock, signal);
  }

  async #quickly<T>(
    repository: Repository,
    ask: (restic: Restic) => Promise<T>,
    signal: AbortSignal,
  ): Promise<T> {
    await checkRestic(signal);
    const limit = startDeadline(this.#deps.clock, "the bucket", ANSWER_LIMIT_MS, signal);
    try {
      return await ask(this.#restic(repository, limit.signal));
    } catch (error) {
      if (!limit.expired) throw error;
      throw new SwarmError(
        "failed_precondition",
        `no valid answer from ${repository.bucket} within ${ANSWER_LIMIT_MS / MS_PER_S} s: ` +
          "check its address, its name and the credentials",
      );
    } finally {
      limit.done();
    }
  }
}

async function checkPrograms(signal: AbortSignal): Promise<void> {
  await checkRestic(signal);
  if (await hasRsync(signal)) return;
  throw new SwarmError("failed_precondition", "rsync is not installed: run apt install rsync");
}
