import { aborted, TaskGroup } from "../base/async.ts";
import { errorMessage } from "../base/errors.ts";
import type { BackupView } from "../model/answers/bucket-views.ts";
import type { ReadDueTimes } from "../model/service/schedule.ts";
import type { Change } from "../model/state/change.ts";
import { MAX_CHANGES_PER_TRANSACTION } from "../model/state/change.ts";
import { backupOf, bucketOf } from "../model/volumes/backups.ts";
import { newDueTimesReader } from "../orchestrator/due-times.ts";
import { onChanges } from "../state/on-changes.ts";
import { NodeJobs } from "../volumes/node-jobs.ts";
import { type Errand, errandsOf, LOOK_AGAIN_MS, stillsOf } from "./core/agenda.ts";
import { bucketView, newBackup } from "./core/standing.ts";
import { ErrandRun, type ErrandRunDeps } from "./errand-run.ts";

/** Runs on the leader. It starts backups and checks, one at a time on each node. */
export class Backups {
  readonly #deps: ErrandRunDeps;
  readonly #read: ReadDueTimes = newDueTimesReader();
  readonly #running = new Set<Errand>();
  /** By node id: the list of stills that it was last told to keep. */
  readonly #stills = new Map<string, string>();
  #wake: () => void = () => undefined;

  constructor(deps: ErrandRunDeps) {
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
    await Promise.race([group.done, aborted(signal)]).finally(() => group.close());
  }

  async #step(group: TaskGroup): Promise<number | null> {
    const { store, clock } = this.#deps;
    const { view } = store;
    if (bucketOf(view) === undefined && this.#stills.size === 0) return null;
    const nowMs = clock.nowMs();
    const { backups } = bucketView(view, nowMs, this.#read);
    const rows = backups
      .filter(({ name }) => backupOf(view, name) === undefined)
      .map(({ name }): Change => ({ op: "create", table: "backups", row: newBackup(name, nowMs) }));
    if (rows.length > 0) {
      await store.submit(rows.slice(0, MAX_CHANGES_PER_TRANSACTION), group.signal);
      return 0;
    }
    this.#removeStills(backups, group);
    for (const errand of errandsOf(view, backups, nowMs)) this.#start(errand, group);
    if (bucketOf(view) === undefined) return null;
    const waits = backups.flatMap(({ dueMs }) =>
      dueMs !== null && dueMs > nowMs ? dueMs - nowMs : [],
    );
    return waits.reduce((a, b) => Math.min(a, b), LOOK_AGAIN_MS);
  }

  /** Does nothing while another errand is in the way. */
  #start(errand: Errand, group: TaskGroup): void {
    const isInWay = ({ names, nodeId }: Errand): boolean =>
      names.some(name => errand.names.includes(name)) || nodeId === errand.nodeId;
    if ([...this.#running].some(isInWay)) return;
    this.#running.add(errand);
    group.start(errand.kind, inner =>
      new ErrandRun(errand, this.#deps).run(inner).finally(() => {
        this.#running.delete(errand);
        this.#wake();
      }),
    );
  }

  #removeStills(backups: readonly BackupView[], group: TaskGroup): void {
    const { store, logger } = this.#deps;
    const jobs = new NodeJobs({ ...this.#deps, view: store.view });
    for (const [nodeId, names] of stillsOf(store.view, backups)) {
      if (this.#stills.get(nodeId) === names.join()) continue;
      this.#stills.set(nodeId, names.join());
      group.start("stills", async inner => {
        await jobs.run(nodeId, { action: "keep-stills", names }, inner).catch((error: unknown) => {
          if (inner.aborted) return;
          this.#stills.set(nodeId, "?");
          logger.warn("copies for backups are removed later", { error: errorMessage(error) });
        });
      });
    }
  }
}
