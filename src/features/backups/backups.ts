import { TaskGroup } from "../../base/async.ts";
import { errorMessage } from "../../base/errors.ts";
import type { BackupView } from "../../model/answers/bucket-views.ts";
import type { ReadDueTimes } from "../../model/service/schedule.ts";
import type { Change } from "../../model/state/change.ts";
import { MAX_CHANGES_PER_TRANSACTION } from "../../model/state/change.ts";
import { backupOf, bucketOf } from "../../model/volumes/backups.ts";
import { newDueTimesReader } from "../../orchestrator/due-times.ts";
import { onChanges } from "../../state/on-changes.ts";
import { NodeJobs } from "../volumes/node-jobs.ts";
import { BackupRun, type BackupRunDeps } from "./backup-run.ts";
import { newBackup, plannedBackups } from "./core/bucket-view.ts";
import { neededShadowCopies } from "./core/needed-copies.ts";
import { dueProjects, jointVolumes, type ProjectWork } from "./core/projects.ts";
import {
  dueWorkItems,
  hasMovedDuringRun,
  RECHECK_MS,
  START_AGAIN,
  type WorkItem,
} from "./core/schedule.ts";
import { JointBackup } from "./joint-backup.ts";

/**
 * Runs on the leader. It starts backups and checks, one at a time on each node, except for the parts of a
 * project's backup.
 */
export class Backups {
  readonly #deps: BackupRunDeps;
  readonly #read: ReadDueTimes = newDueTimesReader();
  /** The running items, each with the project's backup of which it is a part. */
  readonly #running = new Map<WorkItem, JointBackup | undefined>();
  /**
   * By node id: the volumes whose shadow copies (local copies that backups read) the node was last told to
   * keep, joined by commas. After a failure it is `?`, which equals no list, so that the node is told
   * again.
   */
  readonly #shadowCopies = new Map<string, string>();
  #wake: () => void = () => undefined;

  constructor(deps: BackupRunDeps) {
    this.#deps = deps;
  }

  /** Runs until the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const group = new TaskGroup(signal);
    const duty = {
      tables: ["bucket", "backups", "volumes", "moves", "releases"],
      failure: "cannot start backups",
      step: () => this.#step(group),
      onWake: (wake: () => void) => {
        this.#wake = wake;
      },
    } as const;
    group.start("backups", inner => onChanges(duty, this.#deps, inner));
    await group.ended().finally(() => group.close());
  }

  /** Starts what is due. Returns the time until the next step, or null to wait for a change. */
  async #step(group: TaskGroup): Promise<number | null> {
    const { store, clock } = this.#deps;
    const { view } = store;
    if (bucketOf(view) === undefined && this.#shadowCopies.size === 0) return null;
    const nowMs = clock.nowMs();
    const backups = plannedBackups(view, nowMs, this.#read);
    const changes = backups.flatMap(({ name: id }): readonly Change[] => {
      const row = backupOf(view, id);
      if (row === undefined) return [{ op: "create", table: "backups", row: newBackup(id, nowMs) }];
      if (!hasMovedDuringRun(view, row)) return [];
      // The volume has moved during its backup. Request a new backup now: the volume may move back before
      // the job ends, and nothing would then show that the job has read a stale copy.
      return [{ op: "patch", table: "backups", id, fields: START_AGAIN, ifVersion: row.version }];
    });
    if (changes.length > 0) {
      await store.submit(changes.slice(0, MAX_CHANGES_PER_TRANSACTION), group.signal);
      return 0;
    }
    // A backup that was started ahead of a release waits before it pauses any container. Let it go on once
    // the release has claimed it, which clears `isUnclaimed`.
    for (const [{ names }, joint] of this.#running) {
      const rows = names.flatMap(name => backupOf(view, name) ?? []);
      if (rows.some(({ run, isUnclaimed }) => run && !isUnclaimed)) joint?.claim();
    }
    this.#removeShadowCopies(backups, group);
    const inWork = new Set([...this.#running.keys()].flatMap(({ names }) => names));
    const occasion = { nowMs, read: this.#read, isInProgress: (name: string) => inWork.has(name) };
    const projects = jointVolumes(view, backups);
    for (const work of dueProjects(view, projects, occasion)) this.#startProject(work, group);
    const joint = new Set([...projects.values()].flat().map(({ name }) => name));
    for (const item of dueWorkItems(view, backups, nowMs)) {
      const [name = ""] = item.names;
      // A project's volume is backed up alone only to finish a job that an earlier leader has started.
      const isOfProject = item.kind === "backup" && joint.has(name) && !backupOf(view, name)?.run;
      if (!isOfProject && !this.#conflictsWithRunning(item)) this.#start(item, group);
    }
    if (bucketOf(view) === undefined) return null;
    const waits = backups.map(({ dueMs }) => (dueMs ?? nowMs) - nowMs).filter(waitMs => waitMs > 0);
    return waits.reduce((a, b) => Math.min(a, b), RECHECK_MS);
  }

  #conflictsWithRunning(item: WorkItem): boolean {
    return [...this.#running.keys()].some(
      ({ names, nodeId }) =>
        names.some(name => item.names.includes(name)) || nodeId === item.nodeId,
    );
  }

  /**
   * Starts a project's backup. Unless it was requested, it waits while another project is copying on
   * one of its nodes, because they would lengthen each other's pauses.
   */
  #startProject(work: ProjectWork, group: TaskGroup): void {
    const { store, clock } = this.#deps;
    const isCopying = [...this.#running].some(([{ names, nodeId }, joint]) => {
      if (joint === undefined || joint.work.stack === work.stack) return false;
      const isShared = work.parts.some(part => part.nodeId === nodeId);
      // The other backup is still copying on that node until its row has a `copy` with that backup's
      // `moment`.
      return isShared && backupOf(store.view, names[0] ?? "")?.copy?.moment !== joint.moment;
    });
    if (isCopying && !work.isRequested) return;
    const joint = new JointBackup(work, clock);
    for (const part of work.parts) this.#start(part, group, joint);
  }

  #start(item: WorkItem, group: TaskGroup, joint?: JointBackup): void {
    this.#running.set(item, joint);
    group.start(item.kind, inner =>
      new BackupRun(item, this.#deps, joint).run(inner).finally(() => {
        this.#running.delete(item);
        this.#wake();
      }),
    );
  }

  /** Has each node remove the shadow copies (local copies that backups read) that are no longer needed. */
  #removeShadowCopies(backups: readonly BackupView[], group: TaskGroup): void {
    const { store, logger } = this.#deps;
    const jobs = new NodeJobs({ ...this.#deps, view: store.view });
    for (const [nodeId, names] of neededShadowCopies(store.view, backups)) {
      if (this.#shadowCopies.get(nodeId) === names.join()) continue;
      // The node would refuse during a backup, whose end causes another step.
      if ([...this.#running.keys()].some(item => item.nodeId === nodeId)) continue;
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
