import { addAbortListener } from "node:events";
import { withSignal } from "../../../base/async.ts";
import type { Clock } from "../../../base/clock.ts";
import { errorMessage, SwarmError } from "../../../base/errors.ts";
import { firstOf } from "../../../base/first-of.ts";
import type { BackupResult } from "../../../model/node/backup-work.ts";
import { isDisturbance, type JobReport, leftOutBy } from "../../../model/node/volume-work.ts";

/** A request for the report of a running job waits at most this long for the job's end. */
const REPORT_AFTER_MS = 1_000;
/** A finished job is forgotten after this time. */
const FORGOTTEN_AFTER_MS = 3_600_000;

export interface JobOrder {
  readonly id: string;
  /**
   * The *stage*, a temporary volume, on which the job works. Jobs of one stage run one after another. Null
   * if the job uses none.
   */
  readonly stageId: string | null;
  /**
   * The only volumes that the job touches. Jobs with disjoint `names` run concurrently, and others one after
   * another, whatever their stages. A job without `names` fails instead of waiting for one of its stage that
   * has them.
   */
  readonly names?: readonly string[] | undefined;
  /** Whether a later job aborts this job if they conflict. Otherwise the later job waits. */
  readonly isInterruptible: boolean;
  readonly bytes?: () => number;
  readonly result?: () => BackupResult | undefined;
  readonly run: (signal: AbortSignal, startedAtMs: number) => Promise<void>;
}

type Failure = Pick<JobReport, "error" | "isDisturbed" | "leftOut">;

function failureOf(error: unknown): Failure {
  const leftOut = leftOutBy(error);
  return {
    error: errorMessage(error),
    isDisturbed: isDisturbance(error),
    ...(leftOut && { leftOut }),
  };
}

interface Job {
  /** Replaced by a summary when the job ends, so that its streams and buffers are not kept for an hour. */
  order: Omit<JobOrder, "run">;
  readonly startedAtMs: number;
  readonly controller: AbortController;
  readonly ended: Promise<void>;
  /** Null while the job waits or runs. `failure` is null if it has succeeded. */
  end: { readonly failure: Failure | null; readonly atMs: number } | null;
}

const UNKNOWN: JobReport = { state: "unknown", error: "", startedAtMs: 0, bytes: 0 };

/** All jobs share this error, because the stack trace of a new error would retain the next job's streams. */
const REPLACED = new SwarmError("canceled", "it was replaced");
const BUSY = new SwarmError("failed_precondition", "a backup is running");

/** Runs a step of a job that must end before a later job may interrupt it. Other aborts pass at once. */
export async function uninterrupted(
  signal: AbortSignal,
  step: (signal: AbortSignal) => Promise<void>,
): Promise<void> {
  signal.throwIfAborted();
  const own = new AbortController();
  using _listener = addAbortListener(signal, () => {
    if (signal.reason !== REPLACED) own.abort(signal.reason);
  });
  await step(own.signal);
  signal.throwIfAborted();
}

function finished(order: Job["order"]): Job["order"] {
  const { id, stageId, isInterruptible } = order;
  const bytes = order.bytes?.() ?? 0;
  const result = order.result?.();
  return { id, stageId, isInterruptible, bytes: () => bytes, result: () => result };
}

/** Runs work that takes longer than a request from the leader may. Jobs survive a change of leader. */
export class Jobs {
  readonly #clock: Clock;
  readonly #jobs = new Map<string, Job>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Does nothing if a job with this id is known. */
  start(order: JobOrder): void {
    if (this.#jobs.has(order.id)) return;
    const { stageId, names } = order;
    // A job without `names` conflicts with every job of its stage.
    const conflicts = ({ order: other }: Job): boolean =>
      names !== undefined && other.names !== undefined
        ? other.names.some(name => names.includes(name))
        : stageId !== null && other.stageId === stageId;
    const earlier = [...this.#jobs.values()].filter(job => job.end === null && conflicts(job));
    // The backups of one project wait for each other, to pause their services together. If a job without
    // `names` were queued between two of them, it would wait for the first and hold up the second for ever.
    // So it fails instead.
    const isBackupRunning = earlier.some(
      ({ order: other }) => other.names && !other.isInterruptible,
    );
    if (names === undefined && isBackupRunning) {
      this.start({ ...order, stageId: null, run: () => Promise.reject(BUSY) });
      return;
    }
    for (const { order: other, controller } of earlier) {
      if (other.isInterruptible) controller.abort(REPLACED);
    }
    const controller = new AbortController();
    const startedAtMs = this.#clock.nowMs();
    const turn = Promise.all(earlier.map(other => other.ended));
    // An interrupted job gives up its turn, or it would chain one part of a backup to another.
    const ended = (names === undefined ? turn : withSignal(turn, controller.signal))
      .then(() => order.run(controller.signal, startedAtMs))
      .then(() => null, failureOf)
      .then(failure => {
        job.order = finished(job.order);
        job.end = { failure, atMs: this.#clock.monoMs() };
      });
    const job: Job = { order, startedAtMs, controller, ended, end: null };
    this.#jobs.set(order.id, job);
  }

  /** Reports the job's state, after waiting briefly for its end. */
  async report(id: string, signal: AbortSignal): Promise<JobReport> {
    const job = this.#jobs.get(id);
    if (job === undefined) return UNKNOWN;
    const late = Promise.withResolvers<void>();
    const timer = this.#clock.setTimer("job report", REPORT_AFTER_MS, () => late.resolve());
    await withSignal(firstOf([job.ended, late.promise]), signal).finally(() => timer.cancel());
    const { end, startedAtMs, order } = job;
    const outcome = end?.failure === null ? "done" : "failed";
    const state = end === null ? "running" : outcome;
    const result = order.result?.();
    const bytes = order.bytes?.() ?? 0;
    return { state, error: "", ...end?.failure, startedAtMs, bytes, ...(result && { result }) };
  }

  usesStage(stageId: string): boolean {
    return this.#jobs.values().some(({ order }) => order.stageId === stageId);
  }

  /** Forgets the jobs that ended long ago. */
  forgetOld(): void {
    for (const [id, { end }] of this.#jobs) {
      const isOld = end !== null && this.#clock.monoMs() - end.atMs >= FORGOTTEN_AFTER_MS;
      if (isOld) this.#jobs.delete(id);
    }
  }

  /** Ends all jobs, and waits for that. */
  async close(): Promise<void> {
    const jobs = [...this.#jobs.values()];
    for (const job of jobs) job.controller.abort(new SwarmError("canceled", "the daemon stops"));
    await Promise.all(jobs.map(({ ended }) => ended));
  }
}
