import { errorMessage } from "../../base/errors.ts";
import { MS_PER_DAY } from "../../base/units.ts";
import type { BackupJob, BackupResult } from "../../model/node/backup-work.ts";
import type { Backup, BackupFields, UnsentCopy } from "../../model/state/bucket-rows.ts";
import { backupOf, isCopyInUse } from "../../model/volumes/backups.ts";
import { homesOf } from "../../model/volumes/homes.ts";
import { isGone, nodeOf } from "../../orchestrator/core/nodes.ts";
import type { NodeJobs } from "../volumes/node-jobs.ts";
import type { MoverDeps } from "../volumes/open-move.ts";
import { neededCopy } from "./core/needed-copies.ts";
import type { WorkItem } from "./core/schedule.ts";
import { failure } from "./restic.ts";

/**
 * The leader's side of *held* copies, which a node keeps until the bucket has them (host/held-copies.ts):
 * it has them uploaded, and then released.
 */

/**
 * The result of a backup. `order` is the sequence number of its *receipt*, the file in the bucket that
 * marks it as complete (core/receipts.ts).
 */
export type Confirmed = BackupResult & { readonly order?: number };
/** Returns the fields to change in a row. `index` is the row's position in the work item. */
export type Edit = (row: Backup, index: number) => Partial<BackupFields>;

/** Writes the receipt for the volumes' snapshots of that time, and returns its order. */
export type Confirm = (names: readonly string[], atMs: number, nodeId?: string) => Promise<number>;

type Deps = Pick<MoverDeps, "store" | "clock" | "logger">;

/** The `BackupRun` that the uploads are a part of. */
interface Run {
  readonly item: WorkItem;
  /** The backup rows of the item, as they were at the start. */
  readonly rows: readonly Backup[];
  readonly jobs: NodeJobs;
  readonly write: (edit: Edit, signal: AbortSignal) => Promise<void>;
}

export class HeldUploads {
  readonly #run: Run;
  readonly #deps: Deps;

  constructor(run: Run, deps: Deps) {
    this.#run = run;
    this.#deps = deps;
  }

  /**
   * Uploads the held copy of a volume that gets no further backups, as after `compose down`. It records no
   * `run`: if the services returned, a new leader would resume that as a backup, which replaces the copy.
   */
  async uploadLast(
    job: BackupJob,
    open: () => Promise<Confirm>,
    signal: AbortSignal,
  ): Promise<void> {
    const { store, clock, logger } = this.#deps;
    const [row] = this.#run.rows;
    if (!row?.unsent) return;
    const { id: name, unsent } = row;
    const atMs = clock.nowMs();
    const upload = async (): Promise<Confirmed | null> => {
      const node = nodeOf(store.view, unsent.nodeId);
      if (node === undefined) return null;
      if (isGone(node)) throw failure("that host is down");
      return this.#send(job, name, unsent, await open(), signal);
    };
    const sent = await upload().catch(errorMessage);
    signal.throwIfAborted();
    const ended = { run: null, isRequested: false };
    if (sent !== null && typeof sent !== "string") {
      const {
        bytes: [bytes = 0],
        pauseMs,
        order,
      } = sent;
      await this.#run.write(
        ({ last, isAwaited }) => ({
          ...ended,
          failure: null,
          unsent: null,
          // The volume may have been removed or replaced since the copy, so its generation is not claimed.
          last: {
            atMs: unsent.atMs,
            bytes,
            pauseMs,
            generation: last?.generation ?? 0,
            ...(order && { order }),
            ...(unsent.hasOldDump && { hasOldDump: true }),
          },
          isAwaited: isAwaited || homesOf(store.view, name).length > 0,
        }),
        signal,
      );
      return this.release(unsent, signal);
    }
    const message = sent ?? "the copy is gone. The project gets a new backup when it is up again";
    logger.error("a backup has failed", { volumes: [name], error: message });
    // Nothing brings a lost copy back, so it is a problem only until the copy would be a day old.
    const isGivenUp =
      sent === null && row.failure !== null && Math.abs(atMs - unsent.atMs) > MS_PER_DAY;
    await this.#run.write(
      ({ failure }) => ({
        ...ended,
        failure: { atMs, message, count: (failure?.count ?? 0) + 1 },
        ...(isGivenUp && { unsent: null }),
      }),
      signal,
    );
  }

  /**
   * Uploads the held copies that are still needed, because the new copy is about to replace them. Returns
   * whether a restore reads one of them, which forbids a new copy.
   */
  async uploadEarlier(
    job: BackupJob,
    id: string,
    confirm: Confirm,
    signal: AbortSignal,
  ): Promise<boolean> {
    const {
      store: { view },
      logger,
    } = this.#deps;
    // Whether the node holds a copy (`unsent`) other than the one that this run has made (`copy`).
    const isEarlier = ({ unsent, copy }: Backup): boolean =>
      Boolean(unsent) && unsent?.atMs !== copy?.atMs;
    const rows = this.#run.rows.flatMap(row => backupOf(view, row.id) ?? []).filter(isEarlier);
    if (rows.length === 0) return false;
    for (const row of rows) {
      const needed = neededCopy(view, row);
      if (needed === null) continue;
      const { nodeId } = needed;
      // The copy may be on a node that the volume has left since. If that node is gone, give the copy up,
      // or it would block all further backups.
      const sent =
        isGone(nodeOf(view, nodeId)) && nodeId !== this.#run.item.nodeId
          ? null
          : await this.#send(job, row.id, needed, confirm, signal, `${id}-${row.id}`);
      if (sent === null) logger.error("the copy from before a release is lost", { volume: row.id });
    }
    await this.#run.write(() => ({ unsent: null }), signal);
    return rows.some(row => isCopyInUse(view, row.id));
  }

  /** Uploads one held copy, and writes its receipt. Null if its node does not have it any more. */
  async #send(
    job: BackupJob,
    name: string,
    { nodeId, atMs }: UnsentCopy,
    confirm: Confirm,
    signal: AbortSignal,
    id?: string,
  ): Promise<Confirmed | null> {
    const volumes = job.volumes.filter(volume => volume.name === name);
    const { result } = await this.#run.jobs.run(
      nodeId,
      { ...job, volumes, heldAtMs: atMs },
      signal,
      id,
    );
    if (result?.atMs !== atMs) return null;
    return { ...result, order: await confirm([name], atMs, nodeId) };
  }

  /** Lets the node remove its held copy. If that fails, the next backup removes it. */
  async release({ nodeId, atMs }: UnsentCopy, signal: AbortSignal): Promise<void> {
    const { store, logger } = this.#deps;
    const { names } = this.#run.item;
    // The copy is still unsent if another bucket was set during its upload.
    const isNeeded = (name: string): boolean =>
      isCopyInUse(store.view, name) || backupOf(store.view, name)?.unsent?.atMs === atMs;
    if (names.some(isNeeded)) return;
    const error = await this.#run.jobs
      .run(nodeId, { action: "release-copies", names, atMs }, signal)
      .then(() => null, errorMessage);
    if (error !== null && !signal.aborted)
      logger.warn("copies for backups are removed later", { error });
  }
}
