import { allOf, withSignal } from "../base/async.ts";
import { type BackoffOptions, backoffMs } from "../base/backoff.ts";
import { type Clock, sleep } from "../base/clock.ts";
import { errorMessage } from "../base/errors.ts";
import type { IdSource } from "../base/ids.ts";
import type { Logger } from "../base/logger.ts";
import { type Change, type Commit, isStale } from "../model/state/change.ts";
import { type Plan, type PlanNote, type Planner, PlannerCaches } from "../model/state/planner.ts";
import type { StateStore } from "../state/ports.ts";
import { checkPlan } from "./core/plan-check.ts";
import { Stalls } from "./stalls.ts";
import { Watch } from "./watch.ts";
import { WorkQueue } from "./work-queue.ts";

export interface PlannerLoopOptions {
  /** Time between a change and planning, so that commits close together are planned once. */
  readonly debounceMs?: number;
}

export interface PlannerLoopDeps {
  readonly store: StateStore;
  readonly clock: Clock;
  readonly ids: IdSource;
  readonly logger: Logger;
  /** In the order of a task's life: each planner continues the work of the one before. */
  readonly planners: readonly Planner[];
  /** Remembers plans that blocked this manager, also in earlier terms as leader. Absent: none are known. */
  readonly stalls?: Stalls;
  /** How long the leader has been in contact with a node; 0 if it is not. Absent: always in contact. */
  readonly heardForMs?: (nodeId: string) => number;
  readonly onNotes?: (planner: string, notes: readonly PlanNote[]) => void;
}

const DEFAULT_DEBOUNCE_MS = 2;
/**
 * Limits of one transaction, in changes and in approximate bytes. The state store's own limits are higher.
 */
const MAX_BATCH_CHANGES = 200;
const MAX_BATCH_BYTES = 1024 * 1024;
/** Transactions of one plan that are written at the same time. */
const MAX_BATCHES_IN_FLIGHT = 8;
/**
 * A long round is followed by a pause up to this long, so that the next round covers more commits.
 */
const MAX_PAUSE_MS = 100;
/** Other work gets a turn on the event loop after this long. */
const MAX_SLICE_MS = 20;
/** Longest sleep. The wall clock may jump, so due times are checked at least this often. */
const MAX_TIMER_MS = 10_000;
const RETRY: BackoffOptions = { baseMs: 20, maxMs: 10_000 };
/** Faults that are logged for one bad plan. */
const MAX_FAULTS_LOGGED = 5;

/** Changes for one transaction, and the keys whose plans they come from. */
class Batch {
  readonly changes: Change[] = [];
  readonly keys = new Set<string>();
  #bytes = 0;

  /** Returns false, and adds nothing, if the batch is full. */
  add(key: string, change: Change): boolean {
    const bytes = JSON.stringify(change).length;
    const full = this.changes.length >= MAX_BATCH_CHANGES || this.#bytes + bytes > MAX_BATCH_BYTES;
    if (full && this.changes.length > 0) return false;
    this.changes.push(change);
    this.keys.add(key);
    this.#bytes += bytes;
    return true;
  }
}

/**
 * The leader's planning loop. A planner divides its work by keys, such as service ids, and each commit marks
 * the keys that it concerns as dirty. The loop plans dirty keys, checks the plans and submits them in
 * limited batches. If a plan is refused, its key is planned again. One round runs at a time, and a plan can
 * ask for a later wake-up. The loop stores nothing about the cluster between rounds.
 */
export class PlannerLoop {
  readonly #debounceMs: number;
  readonly #deps: PlannerLoopDeps;
  readonly #caches: PlannerCaches;
  readonly #stalls: Stalls;
  readonly #watch: Watch;
  #queue: WorkQueue;
  #wakeSignal: PromiseWithResolvers<void> | null = null;
  #sliceStartMs = 0;
  /** Time that planning took in the last round. */
  #planningMs = 0;
  #jumpsSeen = 0;

  constructor(options: PlannerLoopOptions, deps: PlannerLoopDeps) {
    this.#debounceMs = options.debounceMs ?? DEFAULT_DEBOUNCE_MS;
    this.#deps = deps;
    this.#stalls = deps.stalls ?? new Stalls(deps);
    this.#watch = new Watch(deps.clock, deps.heardForMs);
    this.#caches = new PlannerCaches(deps.planners);
    this.#queue = new WorkQueue(deps.planners.length);
  }

  /**
   * Runs while this manager leads, until the signal aborts. The caller must first wait until the local state
   * has all committed changes (a read barrier). The loop begins by planning all keys once.
   */
  async run(signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#deps;
    this.#queue = new WorkQueue(this.#deps.planners.length);
    using subscriptions = new DisposableStack();
    subscriptions.defer(store.onCommit(commit => this.#onCommit(commit)));
    subscriptions.defer(store.onRestore(() => this.#markAll()));
    try {
      this.#markAll();
      while (!signal.aborted) {
        await this.#untilWork(signal);
        await sleep(clock, this.#pauseMs(), signal);
        await this.#round(signal);
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }

  #pauseMs(): number {
    return Math.max(this.#debounceMs, Math.min(MAX_PAUSE_MS, this.#planningMs));
  }

  #onCommit({ events }: Commit): void {
    const { planners, store, logger } = this.#deps;
    try {
      for (const event of events) this.#caches.observe(event, store.view);
    } catch (error) {
      logger.error("planners read the whole state again", { error: errorMessage(error) });
      this.#markAll();
      return;
    }
    planners.forEach((planner, plannerIndex) => {
      try {
        for (const event of events)
          this.#queue.mark(plannerIndex, planner.keysOf(event, store.view));
      } catch (error) {
        this.#report(planner, "*", "cannot tell what a commit concerns", errorMessage(error));
        this.#queue.mark(plannerIndex, planner.allKeys(store.view));
      }
    });
    if (this.#queue.hasDirty) this.#wakeUp();
  }

  #markAll(): void {
    const { planners, store } = this.#deps;
    this.#caches.reset(store.view);
    planners.forEach((planner, plannerIndex) => {
      this.#queue.mark(plannerIndex, planner.allKeys(store.view));
    });
    this.#wakeUp();
  }

  #wakeUp(): void {
    this.#wakeSignal?.resolve();
    this.#wakeSignal = null;
  }

  /** Resolves when a key is dirty or due. */
  async #untilWork(signal: AbortSignal): Promise<void> {
    const { clock } = this.#deps;
    for (;;) {
      // After a jump of the clock, all wake-up times are wrong. Infinity makes all of them due now.
      this.#queue.wake(this.#hasJumped() ? Number.POSITIVE_INFINITY : clock.nowMs());
      if (this.#queue.hasDirty) return;
      this.#wakeSignal = Promise.withResolvers();
      const untilMs = Math.max(0, this.#queue.nextWakeMs - clock.nowMs());
      using _timer = clock.setTimer("planner wake-up", Math.min(untilMs, MAX_TIMER_MS), () =>
        this.#wakeUp(),
      );
      await withSignal(this.#wakeSignal.promise, signal);
    }
  }

  /** Whether the wall clock has jumped since the last call. */
  #hasJumped(): boolean {
    const before = this.#jumpsSeen;
    this.#jumpsSeen = this.#watch.jumps();
    return this.#jumpsSeen !== before;
  }

  /** Gives each planner one turn, in which it plans all its dirty keys. */
  async #round(signal: AbortSignal): Promise<void> {
    this.#sliceStartMs = this.#deps.clock.monoMs();
    this.#planningMs = 0;
    for (const [plannerIndex, planner] of this.#deps.planners.entries()) {
      let batch = new Batch();
      for (const key of this.#queue.take(plannerIndex)) {
        // An earlier plan has blocked this manager for too long. Pause, so that users can remove the cause.
        if (this.#stalls.needsPause) {
          batch = await this.#flush(plannerIndex, batch, signal);
          await this.#stalls.pause(signal);
        }
        // A plan is submitted alone if other plans depend on its result, or if it has failed before and could
        // make the whole batch fail.
        const needsOwnBatch =
          planner.keysAreIndependent !== true || this.#queue.hasFailed(plannerIndex, key);
        if (needsOwnBatch) batch = await this.#flush(plannerIndex, batch, signal);
        batch = await this.#planKey(plannerIndex, key, batch, signal);
        if (needsOwnBatch) batch = await this.#flush(plannerIndex, batch, signal);
        await this.#yieldIfSliceIsUsed(signal);
      }
      await this.#flush(plannerIndex, batch, signal);
    }
  }

  /**
   * Plans one key into the batch, and submits batches as they fill. Returns the batch to continue
   * with.
   */
  async #planKey(
    plannerIndex: number,
    key: string,
    batch: Batch,
    signal: AbortSignal,
  ): Promise<Batch> {
    const plan = this.#plan(plannerIndex, key);
    if (plan === null) return batch;
    this.#queue.setWake(plannerIndex, key, plan.wakeAtMs);
    if (plan.changes.length === 0) this.#queue.succeed(plannerIndex, key);
    const independent = this.#deps.planners[plannerIndex]?.changesAreIndependent === true;
    const inFlight: Promise<Batch>[] = [];
    let current = batch;
    for (const change of plan.changes) {
      if (current.add(key, change)) continue;
      // The batch is full. Independent changes need not wait until it is committed.
      if (independent) {
        inFlight.push(this.#flush(plannerIndex, current, signal));
        if (inFlight.length >= MAX_BATCHES_IN_FLIGHT) await allOf(inFlight.splice(0));
        current = new Batch();
        current.add(key, change);
        continue;
      }
      current = await this.#flush(plannerIndex, current, signal);
      // If the beginning of a plan was refused, the rest is void: the key will be planned again.
      if (this.#queue.hasFailed(plannerIndex, key)) return current;
      current.add(key, change);
    }
    if (inFlight.length === 0) return current;
    await allOf([...inFlight, this.#flush(plannerIndex, current, signal)]);
    return new Batch();
  }

  /** Returns null if the planner threw an error or its plan breaks a rule. */
  #plan(plannerIndex: number, key: string): Plan | null {
    const planner = this.#deps.planners[plannerIndex];
    if (planner === undefined) return null;
    const { store, clock, ids } = this.#deps;
    const startMs = clock.monoMs();
    const onService = (id: string): void => {
      const service = store.view.table("services").get(id)?.spec.Name;
      this.#stalls.planning({ planner: planner.name, key, ...(service && { service }) });
    };
    try {
      // Record which service is being planned, for the log if the plan stalls. The keys of most planners are
      // ids of services. Other planners can call `onService` themselves.
      onService(key);
      const isTimeUp = (): boolean => clock.monoMs() - startMs >= MAX_SLICE_MS;
      const plan = planner.plan(store.view, key, {
        nowMs: clock.nowMs(),
        ids,
        isTimeUp,
        onService,
        watchedForMs: nodeId => this.#watch.forMs(nodeId),
      });
      const faults = checkPlan(store.view, plan.changes);
      if (faults.length > 0) {
        this.#report(planner, key, "a plan breaks the rules and is dropped", faults);
        this.#retryLater(plannerIndex, key);
        return null;
      }
      if (plan.notes.length > 0) this.#deps.onNotes?.(planner.name, plan.notes);
      return plan;
    } catch (error) {
      this.#report(planner, key, "a planner failed", errorMessage(error));
      this.#retryLater(plannerIndex, key);
      return null;
    } finally {
      const tookMs = clock.monoMs() - startMs;
      this.#planningMs += tookMs;
      this.#stalls.planned(tookMs);
    }
  }

  /**
   * Submits the batch and returns an empty one. If that fails, its keys are planned again later.
   */
  async #flush(plannerIndex: number, batch: Batch, signal: AbortSignal): Promise<Batch> {
    if (batch.changes.length === 0) return batch;
    try {
      await this.#deps.store.submit(batch.changes, signal);
      for (const key of batch.keys) this.#queue.succeed(plannerIndex, key);
    } catch (error) {
      if (signal.aborted) throw error;
      this.#onRefused(plannerIndex, batch, error);
    }
    this.#sliceStartMs = this.#deps.clock.monoMs();
    return new Batch();
  }

  #onRefused(plannerIndex: number, batch: Batch, error: unknown): void {
    const stale = isStale(error);
    const fields = { planner: this.#deps.planners[plannerIndex]?.name, error: errorMessage(error) };
    if (stale) this.#deps.logger.debug("a plan is stale and is computed again", fields);
    else this.#deps.logger.warn("a plan was not committed", fields);
    for (const key of batch.keys) this.#retryLater(plannerIndex, key);
  }

  #retryLater(plannerIndex: number, key: string): void {
    const failures = this.#queue.fail(plannerIndex, key);
    const delayMs = backoffMs(RETRY, failures - 1);
    this.#queue.setWake(plannerIndex, key, this.#deps.clock.nowMs() + delayMs);
  }

  #report(planner: Planner, key: string, message: string, detail: string | string[]): void {
    const shown = Array.isArray(detail) ? detail.slice(0, MAX_FAULTS_LOGGED) : detail;
    this.#deps.logger.error(message, { planner: planner.name, key, detail: shown });
  }

  async #yieldIfSliceIsUsed(signal: AbortSignal): Promise<void> {
    const { clock } = this.#deps;
    if (clock.monoMs() - this.#sliceStartMs < MAX_SLICE_MS) return;
    await sleep(clock, 0, signal);
    this.#sliceStartMs = clock.monoMs();
  }
}
