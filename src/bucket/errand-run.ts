import { sleep } from "../base/clock.ts";
import { errorMessage, SwarmError } from "../base/errors.ts";
import { MS_PER_DAY } from "../base/units.ts";
import type { BackupResult } from "../model/node/backup-work.ts";
import {
  type Backup,
  type BackupFields,
  type Bucket,
  CLUSTER_BACKUP,
} from "../model/state/bucket-rows.ts";
import type { Change } from "../model/state/change.ts";
import { backupOf, bucketOf } from "../model/volumes/backups.ts";
import { repositoryOf } from "../recovery/repositories.ts";
import type { MoverDeps } from "../volumes/move-run.ts";
import { NodeJobs } from "../volumes/node-jobs.ts";
import type { ClusterBackup } from "./cluster-backup.ts";
import type { Errand } from "./core/agenda.ts";
import { commandsBefore, policyOf } from "./core/policy.ts";

export interface ErrandRunDeps extends MoverDeps {
  readonly cluster: Pick<ClusterBackup, "backUp" | "expire" | "verify">;
}

const RETRY_MS = 1_000;

type Edit = (row: Backup, index: number) => Partial<BackupFields>;

/** Makes one backup or check, and records how it has ended. */
export class ErrandRun {
  readonly #errand: Errand;
  readonly #deps: ErrandRunDeps;
  readonly #jobs: NodeJobs;
  readonly #bucket: Bucket | undefined;
  /** As they were at the start. */
  readonly #rows: readonly Backup[];

  constructor(errand: Errand, deps: ErrandRunDeps) {
    const { view } = deps.store;
    this.#errand = errand;
    this.#deps = deps;
    this.#jobs = new NodeJobs({ ...deps, view });
    this.#bucket = bucketOf(view);
    this.#rows = errand.names.flatMap(name => backupOf(view, name) ?? []);
  }

  /** Never rejects. What is not recorded when the signal aborts, the next leader does again. */
  async run(signal: AbortSignal): Promise<void> {
    const { logger, clock } = this.#deps;
    try {
      if (this.#bucket === undefined) return;
      if (this.#errand.kind === "check") await this.#check(this.#bucket, signal);
      else await this.#backUp(this.#bucket, signal);
    } catch (error) {
      if (signal.aborted) return;
      logger.warn("cannot record a backup", { error: errorMessage(error) });
      await sleep(clock, RETRY_MS);
    }
  }

  async #backUp(bucket: Bucket, signal: AbortSignal): Promise<void> {
    const { ids, clock, logger } = this.#deps;
    const { nodeId, names } = this.#errand;
    const earlier = this.#rows[0]?.run;
    const isSame =
      earlier?.nodeId === nodeId && this.#rows.every(row => row.run?.id === earlier.id);
    const run = isSame ? earlier : { id: ids.newId(), nodeId, atMs: clock.nowMs() };
    const { atMs } = run;
    if (!isSame) await this.#write(() => ({ run, isRequested: false }), signal);
    const result = await this.#copy(bucket, run.id, signal).catch(errorMessage);
    signal.throwIfAborted();
    if (typeof result === "string") {
      logger.error("a backup has failed", { volumes: names, error: result });
      return this.#write(({ failure }) => {
        return { run: null, failure: { atMs, message: result, count: (failure?.count ?? 0) + 1 } };
      }, signal);
    }
    await this.#write((row, i) => {
      const generation = this.#rows[i]?.generation ?? 0;
      const last = { atMs, bytes: result.bytes[i] ?? 0, pauseMs: result.pauseMs, generation };
      // A user may have given up the data meanwhile.
      const isAwaited =
        row.id !== CLUSTER_BACKUP && (row.generation === generation || row.isAwaited);
      return { run: null, failure: null, last, isAwaited };
    }, signal);
    for (const row of this.#rows) {
      if (atMs - row.cleanUp.atMs >= MS_PER_DAY) await this.#cleanUp(bucket, row, signal);
    }
  }

  async #copy(bucket: Bucket, id: string, signal: AbortSignal): Promise<BackupResult> {
    const { store, cluster } = this.#deps;
    const { nodeId, names, obstacle } = this.#errand;
    const [first] = this.#rows;
    if (bucket.isPaused) throw new SwarmError("failed_precondition", "backups are paused");
    if (first?.id === CLUSTER_BACKUP) {
      return { pauseMs: 0, bytes: [await cluster.backUp(bucket, first.generation, signal)] };
    }
    const before = obstacle || commandsBefore(store.view, nodeId, names);
    if (typeof before === "string") throw new SwarmError("failed_precondition", before);
    const volumes = this.#rows.map(({ id: name, generation }) => {
      return { name, generation, repository: repositoryOf(bucket, name) };
    });
    const { pauseLimitMs } = policyOf(store.view, first?.id ?? "");
    const job = { action: "backup", volumes, before, pauseLimitMs } as const;
    const { result } = await this.#jobs.run(nodeId, job, signal, id);
    if (result?.bytes.length === volumes.length) return result;
    throw new SwarmError("failed_precondition", "the node has backed up other volumes");
  }

  async #cleanUp(bucket: Bucket, { id, cleanUp }: Backup, signal: AbortSignal): Promise<void> {
    const { store, cluster, clock, logger } = this.#deps;
    const { keep } = policyOf(store.view, id);
    const job = { action: "expire", repository: repositoryOf(bucket, id), keep } as const;
    const problem = await problemOf(
      id === CLUSTER_BACKUP
        ? cluster.expire(bucket, signal)
        : this.#jobs.run(this.#errand.nodeId, job, signal),
    );
    signal.throwIfAborted();
    if (problem !== "")
      logger.warn("old backups are removed later", { volume: id, error: problem });
    const done = { atMs: problem === "" ? clock.nowMs() : cleanUp.atMs, problem };
    await this.#write(row => (row.id === id ? { cleanUp: done } : {}), signal);
  }

  /** A volume whose host is gone can be checked too. */
  async #check(bucket: Bucket, signal: AbortSignal): Promise<void> {
    const { cluster, clock, ids, nodeId: leader } = this.#deps;
    const [name = ""] = this.#errand.names;
    const repository = repositoryOf(bucket, name);
    const job = { action: "verify", stageId: ids.newId(), name, repository } as const;
    const atMs = clock.nowMs();
    const problem = await problemOf(
      name === CLUSTER_BACKUP
        ? cluster.verify(bucket, signal)
        : this.#jobs.run(this.#errand.nodeId || leader, job, signal),
    );
    await this.#write(() => ({ isCheckRequested: false, check: { atMs, problem } }), signal);
  }

  /** Skips the rows of a bucket that was replaced meanwhile. */
  async #write(edit: Edit, signal: AbortSignal): Promise<void> {
    const { store } = this.#deps;
    signal.throwIfAborted();
    const changes = this.#rows.flatMap(({ id, createdAtMs }, i): readonly Change[] => {
      const row = backupOf(store.view, id);
      if (row?.createdAtMs !== createdAtMs) return [];
      return [{ op: "patch", table: "backups", id, fields: edit(row, i), ifVersion: row.version }];
    });
    if (changes.length > 0) await store.submit(changes, signal);
  }
}

/** Empty if the work succeeds. */
function problemOf(work: Promise<unknown>): Promise<string> {
  return work.then(() => "", errorMessage);
}
