import { withSignal } from "../base/async.ts";
import { Backoff, type BackoffOptions } from "../base/backoff.ts";
import { type Clock, sleep } from "../base/clock.ts";
import { errorMessage } from "../base/errors.ts";
import { firstOf } from "../base/first-of.ts";
import type { Logger } from "../base/logger.ts";
import type { Rng } from "../base/rng.ts";

const RETRY: BackoffOptions = { baseMs: 100, maxMs: 5_000 };

export interface RetryingWorkerDeps {
  readonly clock: Clock;
  readonly rng: Rng;
  readonly logger: Logger;
  /** Ends the retries. */
  readonly signal: AbortSignal;
}

/**
 * Runs one kind of work on one object, never twice at the same time. Requests during a run share the
 * next run. A failed run is retried with backoff until it succeeds.
 */
export class RetryingWorker {
  readonly #name: string;
  readonly #work: () => Promise<void>;
  readonly #deps: RetryingWorkerDeps;
  #running: Promise<void> = Promise.resolve();
  /** The next run, if one was requested and has not begun. */
  #waiting: Promise<void> | null = null;
  /** Resolves at the next failure, and is then replaced. */
  #failed = Promise.withResolvers<void>();
  #isRunning = false;
  /** Error of the last run; null if it succeeded. */
  #error: string | null = null;
  /**
   * Why the work cannot be done; null if it is done or under way. A single failure is not a problem:
   * another change at the same moment may be the cause, and the next run follows at once.
   */
  problem: string | null = null;

  constructor(name: string, work: () => Promise<void>, deps: RetryingWorkerDeps) {
    this.#name = name;
    this.#work = work;
    this.#deps = deps;
  }

  /**
   * Resolves when a run that began after this call has succeeded. Rejects when the signal aborts.
   */
  request(): Promise<void> {
    if (this.#waiting !== null) return this.#waiting;
    this.#waiting = this.#running.then(
      () => this.#start(),
      () => this.#start(),
    );
    // The caller may ignore the promise, so its rejection must not count as unhandled.
    this.#waiting.catch(() => undefined);
    return this.#waiting;
  }

  /** Requests a run and waits for its end, whether or not it succeeds. */
  attempt(): Promise<void> {
    void this.request();
    const tried = this.tried().then(() => undefined);
    // As for `request`, the caller may ignore the result.
    tried.catch(() => undefined);
    return tried;
  }

  /**
   * Like `settled`, but also resolves when a run fails, because the retries may go on for ever. It resolves
   * at once if the last run has failed. Returns false after a failure.
   */
  async tried(): Promise<boolean> {
    if (this.#error === null) await firstOf([this.settled(), this.#failed.promise]);
    return this.#error === null;
  }

  /** Whether everything requested so far is done. */
  get isIdle(): boolean {
    return this.#waiting === null && !this.#isRunning;
  }

  /** Resolves when everything requested so far is done. */
  settled(): Promise<void> {
    return this.#waiting ?? this.#running;
  }

  #start(): Promise<void> {
    this.#waiting = null;
    this.#isRunning = true;
    this.#running = this.#untilDone();
    return this.#running;
  }

  async #untilDone(): Promise<void> {
    const { clock, rng, logger, signal } = this.#deps;
    const backoff = new Backoff(RETRY, rng);
    for (;;) {
      signal.throwIfAborted();
      try {
        await withSignal(this.#work(), signal);
        this.#error = null;
        this.problem = null;
        this.#isRunning = false;
        return;
      } catch (error) {
        signal.throwIfAborted();
        const text = errorMessage(error);
        // Only the second failure in a row counts as a problem.
        if (this.#error !== null) this.problem = text;
        this.#error = text;
        this.#failed.resolve();
        this.#failed = Promise.withResolvers();
        logger.warn("cannot program the data path", { what: this.#name, error: text });
      }
      await sleep(clock, backoff.nextMs(), signal);
    }
  }
}
