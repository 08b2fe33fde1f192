import { MS_PER_DAY, MS_PER_S } from "../../../src/base/units.ts";
import { bucketView, newBackup } from "../../../src/features/backups/core/bucket-view.ts";
import { backupPolicyOf } from "../../../src/features/backups/core/policy.ts";
import { projectBackups } from "../../../src/features/backups/core/project-backups.ts";
import { projectRecord } from "../../../src/features/backups/core/project-record.ts";
import {
  dueProjects,
  jointVolumes,
  pinnedBackups,
  volumesOfProject,
} from "../../../src/features/backups/core/projects.ts";
import { expired } from "../../../src/features/backups/core/retention.ts";
import { snapshotsIn, tagsOf } from "../../../src/features/backups/core/snapshots.ts";
import type { ProjectTags } from "../../../src/features/backups/host/joint-part.ts";
import { JointPart } from "../../../src/features/backups/host/joint-part.ts";
import { JointBackup } from "../../../src/features/backups/joint-backup.ts";
import { HOLD_MS } from "../../../src/model/node/backup-work.ts";
import { readService } from "../../../src/model/service/read-service.ts";
import type { BackupFields } from "../../../src/model/state/bucket-rows.ts";
import { specOfTask } from "../../../src/model/state/view.ts";
import type { VolumeMove } from "../../../src/model/state/volume-rows.ts";
import { backupOf } from "../../../src/model/volumes/backups.ts";
import { isUnderWay } from "../../../src/model/volumes/moves.ts";
import type { MoveStep } from "../../../src/orchestrator/core/move-planner.ts";
import { patchMove } from "../../../src/orchestrator/core/move-planner.ts";
import { newDueTimesReader } from "../../../src/orchestrator/due-times.ts";
import { never } from "../../support/control-calls.ts";
import { ProjectCluster } from "../../support/project-cluster.ts";

/**
 * The leader's operations, planners, schedules and retention are real. The hosts and the bucket are a model
 * that knows each write and each migration. Without Raft, an hour takes one step.
 */

export const DATABASE = "shop_db";

export interface Write {
  readonly atMs: number;
  /** The release of the application that has taken it. */
  readonly version: number;
  readonly previous: Write | null;
}

export interface Content {
  readonly last: Write | null;
  /** The last migration. Only the database has any. */
  readonly schema: number;
}

const EMPTY: Content = { last: null, schema: 0 };

export class UndoWorld extends ProjectCluster {
  /** By the name of a volume or a path, or by the id of a snapshot. */
  readonly contents = new Map<string, Content>();
  /** The backups of this volume fail. */
  failing = "";
  /** Only the first host of a restore installs its volumes. */
  isStuck = false;
  readonly #read = newDueTimesReader();
  #order = 0;

  content(name: string): Content {
    return this.contents.get(name) ?? EMPTY;
  }

  get parts(): readonly VolumeMove[] {
    return [...this.store.view.table("moves").all()].filter(isUnderWay);
  }

  /** That of the application that is deployed. */
  get version(): number {
    return Number(/\d+/.exec(readService(this.store.view.serviceByName("shop_web")?.spec).image));
  }

  /** Each running task writes to all that it mounts. Returns these places. */
  write(): readonly string[] {
    const { view } = this.store;
    const tasks = view
      .table("tasks")
      .unordered()
      .filter(({ status }) => status.state === "running");
    const places = tasks.flatMap(task =>
      readService(specOfTask(view, task)?.spec).mounts.map(({ Source = "" }) =>
        Source.replace("{{.Task.Slot}}", String(task.slot)),
      ),
    );
    this.clock.advance(MS_PER_S);
    for (const place of places) {
      const { last: previous, schema } = this.content(place);
      this.contents.set(place, {
        schema,
        last: { atMs: this.clock.nowMs(), version: this.version, previous },
      });
    }
    this.clock.advance(MS_PER_S);
    return places;
  }

  async tick(seconds = 1): Promise<void> {
    for (let i = 0; i < seconds; i += 1) {
      this.pass(1);
      for (const image of this.started.splice(0)) {
        const { last, schema } = this.content(DATABASE);
        const [, migration = 0] = /^migrates(\d+)/.exec(image) ?? [];
        this.contents.set(DATABASE, { last, schema: Math.max(schema, Number(migration)) });
      }
      this.#restore();
      await this.#backUp();
    }
  }

  #restore(): void {
    const { parts } = this;
    const isStopped = parts.every(({ phase }) => phase === "stopped");
    for (const move of parts) {
      if (move.step === undefined) this.store.put(patchMove(move, { step: "filled" }));
      if (move.step !== "filled" || !isStopped) continue;
      const fails = this.isStuck && move !== parts[0];
      this.store.put(
        patchMove(move, fails ? { message: "the disk is broken" } : this.#install(move)),
      );
    }
  }

  #install({ id, toId, names, backups = [] }: VolumeMove): MoveStep {
    const asideNames = names.map((name, i) => {
      const [replaced, { snapshot = "", copyOf = snapshot } = {}] = [`${name}.${id}`, backups[i]];
      this.volumes.get(toId)?.set(replaced, 1);
      this.contents.set(replaced, this.content(name)).set(name, this.content(copyOf));
      return replaced;
    });
    return { asideNames, step: "installed" };
  }

  async #backUp(): Promise<void> {
    const [{ view }, nowMs, read] = [this.store, this.clock.nowMs(), this.#read];
    for (const { nodeId, name } of view.table("volumes").unordered()) {
      if (backupOf(view, name) !== undefined) continue;
      this.volumes.set(nodeId, new Map(this.volumes.get(nodeId)).set(name, 1));
      this.store.put({ op: "create", table: "backups", row: newBackup(name, nowMs) });
    }
    const projects = jointVolumes(view, bucketView(view, nowMs, read).backups);
    for (const work of dueProjects(view, projects, { nowMs, read, isInProgress: () => false })) {
      const joint = new JointBackup(work, this.clock);
      const project = { release: work.release, record: projectRecord(view, "shop", nowMs) };
      const copies = work.parts.map(async ({ names }) => {
        const part = new JointPart(this.clock);
        const led = joint.conduct(
          (stage, cue) => part.answer(stage, cue, never),
          () => project,
          never,
        );
        await part.ready(never);
        await part.hold(HOLD_MS, never);
        const tags = part.copied(nowMs, true);
        await led;
        for (const name of names) this.#upload(name, tags);
      });
      await Promise.all(copies);
      for (const name of work.parts.flatMap(({ names }) => names)) this.#cleanUp(name);
    }
  }

  #upload(name: string, tags: ProjectTags): void {
    const [atMs, order] = [this.clock.nowMs(), ++this.#order];
    const { generation = 0 } = backupOf(this.store.view, name) ?? {};
    const record = (fields: Partial<BackupFields>): void =>
      void this.store.put({
        op: "patch",
        table: "backups",
        id: name,
        fields: { ...fields, isProjectRequested: false },
      });
    if (name === this.failing) {
      record({ copy: null, failure: { atMs, message: "no room", count: 1 } });
      return;
    }
    const [id, facts] = [String(order), { atMs, generation, bytes: 1 }];
    const stored = snapshotsIn([
      { id, tags: tagsOf({ ...tags, ...facts, isLive: false, writer: 1 }) },
    ]);
    const listed = stored.map(one => ({ ...one, order, isForeign: false }));
    this.snapshots.set(name, [...listed, ...(this.snapshots.get(name) ?? [])]);
    this.contents.set(id, this.content(name));
    const { moment = 0, release = 0, isTogether = false } = tags;
    record({
      failure: null,
      last: { ...facts, pauseMs: 1 },
      copy: { atMs, moment, release, isTogether },
    });
  }

  #cleanUp(name: string): void {
    const [{ view }, atMs] = [this.store, this.clock.nowMs()];
    if (atMs - (backupOf(view, name)?.cleanUp.atMs ?? 0) < MS_PER_DAY) return;
    const all = new Map(
      volumesOfProject(view, "shop").map(one => [one, this.snapshots.get(one) ?? []]),
    );
    const [complete = [], { keep }] = [all.get(name), backupPolicyOf(view, name)];
    const volume = { complete, unconfirmed: [], keep, pinned: pinnedBackups(view, name) };
    const [old = []] = expired([volume], projectBackups(all));
    this.snapshots.set(
      name,
      complete.filter(one => !old.includes(one)),
    );
    this.store.put({
      op: "patch",
      table: "backups",
      id: name,
      fields: { cleanUp: { atMs, problem: "" } },
    });
  }
}
