import { withSignal } from "./async.ts";
import type { Clock, Timer } from "./clock.ts";
import { SwarmError } from "./errors.ts";
import { firstOf } from "./first-of.ts";
import { LinkedController } from "./linked-controller.ts";
import { MS_PER_S } from "./units.ts";

/** A signal that also aborts after a time. It must be released, by `using` or by `done`. */
export interface Deadline extends Disposable {
  readonly signal: AbortSignal;
  /** Whether the time has run out. The signal may also have aborted for another reason. */
  readonly expired: boolean;
  /** Restarts the timer, optionally with a new limit. For work that makes progress. */
  extend(limitMs?: number): void;
  done(): void;
}

/** The signal aborts when `parent` does, or after `limitMs` with an error that names `what`. */
export function startDeadline(
  clock: Clock,
  what: string,
  limitMs: number,
  parent: AbortSignal,
): Deadline {
  const controller = new LinkedController(parent);
  let expired = false;
  const startTimer = (forMs: number): Timer =>
    clock.setTimer(what, forMs, () => {
      expired = true;
      controller.abort(tooLate(what, forMs));
    });
  let timer = startTimer(limitMs);
  const done = (): void => {
    timer.cancel();
    controller.unlink();
  };
  return {
    signal: controller.signal,
    get expired() {
      return expired;
    },
    extend: (nextMs = limitMs) => {
      timer.cancel();
      timer = startTimer(nextMs);
    },
    done,
    [Symbol.dispose]: done,
  };
}

/**
 * Runs `fn` with a deadline. If `fn` fails after the signal has aborted, this rejects with the signal's
 * reason instead of `fn`'s error. `fn` must watch the signal, because nothing else stops it.
 */
export async function withDeadline<T>(
  clock: Clock,
  what: string,
  limitMs: number,
  parent: AbortSignal,
  fn: (signal: AbortSignal, extend: Deadline["extend"]) => Promise<T>,
): Promise<T> {
  using deadline = startDeadline(clock, what, limitMs, parent);
  try {
    return await fn(deadline.signal, deadline.extend);
  } catch (error) {
    throw deadline.signal.aborted ? deadline.signal.reason : error;
  }
}

/** Resolves when the work has ended, or after `limitMs`. The work itself is not cancelled. */
export async function waitAtMost(
  clock: Clock,
  limitMs: number,
  work: Promise<unknown>,
  signal: AbortSignal,
): Promise<void> {
  const late = Promise.withResolvers<void>();
  using _timer = clock.setTimer("waiting", limitMs, () => late.resolve());
  await withSignal(firstOf([work, late.promise]), signal);
}

/** A signal that aborts after `limitMs` with an error that names `what`. */
export function timeoutSignal(clock: Clock, what: string, limitMs: number): AbortSignal {
  const controller = new AbortController();
  clock.setTimer(what, limitMs, () => controller.abort(tooLate(what, limitMs)));
  return controller.signal;
}

function tooLate(what: string, limitMs: number): SwarmError {
  return new SwarmError(
    "deadline_exceeded",
    `${what} did not finish within ${limitMs / MS_PER_S} s`,
  );
}
