import { TaskGroup } from "../base/async.ts";
import { errorMessage } from "../base/errors.ts";
import type { BackupView } from "../model/answers/bucket-views.ts";
import type { ReadDueTimes } from "../model/service/schedule.ts";
import type { Change } from "../model/state/change.ts";
import { MAX_CHANGES_PER_TRANSACTION } from "../model/state/change.ts";
import { backupOf, bucketOf } from "../model/volumes/backups.ts";
import { newDueTimesReader } from "../orchestrator/due-times.ts";
import { onChanges } from "../state/on-changes.ts";
import { NodeJobs } from "../volumes/node-jobs.ts";
import { BackupRun, type BackupRunDeps } from "./backup-run.ts";
import {
  dueWorkItems,
  hasMovedDuringRun,
  neededShadowCopies,
  RECHECK_MS,
  START_AGAIN,
  type WorkItem,
} from "./core/agenda.ts";
import { bucketView, newBackup } from "./core/bucket-view.ts";

/** Runs on the leader. It starts backups and checks, one at a time on each node. */
export class Backups {
  readonly #deps: BackupRunDeps;
  readonly #read: ReadDueTimes = newDueTimesReader();
  readonly #running = new Set<WorkItem>();
  /** By node id: the list of shadow copies that it was last told to keep. */
  readonly #shadowCopies = new Map<string, string>();
  #wake: () => void = () => undefined;

  constructor(deps: BackupRunDeps) {
    this.#deps = deps;
  }

  /** Runs until the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const group = new TaskGroup(signal);
    const duty = {
      tables: ["bucket", "backups", "volumes", "moves"],
      failure: "cannot start backups",
      step: () => this.#step(group),
      onWake: (wake: () => void) => {
        this.#wake = wake;
      },
    } as const;
    group.start("backups", inner => onChanges(duty, this.#deps, inner));
    await group.ended().finally(() => group.close());
  }

  async #step(group: TaskGroup): Promise<number | null> {
    const { store, clock } = this.#deps;
    const { view } = store;
    if (bucketOf(view) === undefined && this.#shadowCopies.size === 0) return null;
    const nowMs = clock.nowMs();
    const { backups } = bucketView(view, nowMs, this.#read);
    const changes = backups.flatMap(({ name: id }): readonly Change[] => {
      const row = backupOf(view, id);
      if (row === undefined) return [{ op: "create", table: "backups", row: newBackup(id, nowMs) }];
      if (!hasMovedDuringRun(view, row)) return [];
      // Recorded at once, because the volume may move back before the job ends.
      return [{ op: "patch", table: "backups", id, fields: START_AGAIN, ifVersion: row.version }];
    });
    if (changes.length > 0) {
      await store.submit(changes.slice(0, MAX_CHANGES_PER_TRANSACTION), group.signal);
      return 0;
    }
    this.#removeShadowCopies(backups, group);
    for (const item of dueWorkItems(view, backups, nowMs)) this.#start(item, group);
    if (bucketOf(view) === undefined) return null;
    const waits = backups.flatMap(({ dueMs }) =>
      dueMs !== null && dueMs > nowMs ? dueMs - nowMs : [],
    );
    return waits.reduce((a, b) => Math.min(a, b), RECHECK_MS);
  }

  /** Does nothing while another item is in the way. */
  #start(item: WorkItem, group: TaskGroup): void {
    const isInWay = ({ names, nodeId }: WorkItem): boolean =>
      names.some(name => item.names.includes(name)) || nodeId === item.nodeId;
    if ([...this.#running].some(isInWay)) return;
    this.#running.add(item);
    group.start(item.kind, inner =>
      new BackupRun(item, this.#deps).run(inner).finally(() => {
        this.#running.delete(item);
        this.#wake();
      }),
    );
  }

  #removeShadowCopies(backups: readonly BackupView[], group: TaskGroup): void {
    const { store, logger } = this.#deps;
    const jobs = new NodeJobs({ ...this.#deps, view: store.view });
    for (const [nodeId, names] of neededShadowCopies(store.view, backups)) {
      if (this.#shadowCopies.get(nodeId) === names.join()) continue;
      this.#shadowCopies.set(nodeId, names.join());
      group.start("shadow copies", async inner => {
        await jobs.run(nodeId, { action: "keep-stills", names }, inner).catch((error: unknown) => {
          if (inner.aborted) return;
          this.#shadowCopies.set(nodeId, "?");
          logger.warn("copies for backups are removed later", { error: errorMessage(error) });
        });
      });
    }
  }
}
