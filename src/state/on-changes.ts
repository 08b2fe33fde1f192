import { newDeferred, withSignal } from "../base/async.ts";
import { type Clock, sleep } from "../base/clock.ts";
import { errorMessage, isSwarmError } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import type { RowEvent } from "../model/state/change.ts";
import type { TableName } from "../model/state/rows.ts";
import type { StateStore } from "./ports.ts";

/** Pause before a failed step is repeated. */
const RETRY_MS = 1_000;

export interface Duty {
  /** The step runs again after each commit that changes one of these tables. */
  readonly tables: readonly TableName[];
  /** Limits that to some of their changes. */
  concerns?(event: RowEvent): boolean;
  /** Log message when the step fails. */
  readonly failure: string;
  /** The level of that message. Default: `warn`. */
  readonly level?: "error";
  /** Returns the milliseconds until the next step; null to wait for a change. */
  step(signal: AbortSignal): Promise<number | null>;
  /** Gets a function that runs the step again without a change. */
  onWake?(wake: () => void): void;
}

type Watched = Pick<StateStore, "onCommit" | "onRestore">;

export interface DutyDeps {
  readonly store: StateStore;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Runs the duty's step now and after changes, until the signal aborts. */
export async function onChanges(
  duty: Duty,
  deps: Omit<DutyDeps, "store"> & { readonly store: Watched },
  signal: AbortSignal,
): Promise<void> {
  const { store, clock, logger } = deps;
  let changed = newDeferred<void>();
  const stop = watch(store, duty, () => changed.resolve());
  duty.onWake?.(() => changed.resolve());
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
          logger[duty.level ?? "warn"](duty.failure, { error: errorMessage(error) });
        }
        await sleep(clock, RETRY_MS, signal);
      }
    }
  } finally {
    stop();
  }
}

/** Resolves when `isSo`, which reads these tables, returns true. Rejects if the signal aborts first. */
export async function untilState(
  store: Watched,
  tables: readonly TableName[],
  isSo: () => boolean,
  signal: AbortSignal,
): Promise<void> {
  const done = newDeferred<void>();
  const check = (): void => {
    if (isSo()) done.resolve();
  };
  const stop = watch(store, { tables }, check);
  check();
  await withSignal(done.promise, signal).finally(stop);
}

/** A manager that was away may get a change with a snapshot instead of a commit. */
function watch(
  store: Watched,
  { tables, concerns }: Pick<Duty, "tables" | "concerns">,
  listener: () => void,
): () => void {
  const stops = [
    store.onRestore(listener),
    store.onCommit(({ events }) => {
      if (events.some(event => tables.includes(event.table) && concerns?.(event) !== false))
        listener();
    }),
  ];
  return () => {
    for (const stop of stops) stop();
  };
}
