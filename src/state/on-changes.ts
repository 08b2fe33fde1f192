import { newDeferred, withSignal } from "../base/async.ts";
import { type Clock, sleep } from "../base/clock.ts";
import { errorMessage, isSwarmError } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import type { StateStore } from "./ports.ts";

/** Pause before a failed step is repeated. */
const RETRY_MS = 1_000;

export interface Duty {
  /** The step runs again after each commit that changes one of these tables. */
  readonly tables: readonly string[];
  /** Log message when the step fails. */
  readonly failure: string;
  /** Returns the milliseconds until the next step; null to wait for a change. */
  step(signal: AbortSignal): Promise<number | null>;
}

export interface DutyDeps {
  readonly store: StateStore;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Runs the duty's step now and after changes, until the signal aborts. */
export async function onChanges(duty: Duty, deps: DutyDeps, signal: AbortSignal): Promise<void> {
  const { store, clock, logger } = deps;
  const tables = new Set(duty.tables);
  let changed = newDeferred<void>();
  const stop = store.onCommit(commit => {
    if (commit.events.some(({ table }) => tables.has(table))) changed.resolve();
  });
  try {
    while (!signal.aborted) {
      changed = newDeferred();
      try {
        const dueMs = await duty.step(signal);
        const timer = dueMs === null ? null : clock.setTimer("duty", dueMs, changed.resolve);
        await withSignal(changed.promise, signal).finally(() => timer?.cancel());
      } catch (error) {
        if (signal.aborted) return;
        // Out of sequence: another write changed the row first.
        if (!isSwarmError(error, "out_of_sequence")) {
          logger.warn(duty.failure, { error: errorMessage(error) });
        }
        await sleep(clock, RETRY_MS, signal);
      }
    }
  } finally {
    stop();
  }
}
