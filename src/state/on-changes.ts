import { withSignal } from "../base/async.ts";
import { type Clock, sleep } from "../base/clock.ts";
import { errorMessage, isSwarmError } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import type { RowEvent } from "../model/state/change.ts";
import type { TableName } from "../model/state/rows.ts";
import type { StateStore } from "./ports.ts";

/** Delay before a failed step is retried. */
const RETRY_MS = 1_000;

/** A background job whose `step` runs again whenever certain tables change. `onChanges` runs it. */
export interface Duty {
  /** The step runs again after each commit that changes one of these tables. */
  readonly tables: readonly TableName[];
  /** If present, only the changes for which this returns true trigger the step. */
  concerns?(event: RowEvent): boolean;
  /** Log message when the step fails. */
  readonly failure: string;
  /** The level of that message. Default: `warn`. */
  readonly level?: "error";
  /** Returns the milliseconds until the next step; null to wait for a change. */
  step(signal: AbortSignal): Promise<number | null>;
  /** Called once, with a function that triggers the step without a change of the state. */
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
  let changed = Promise.withResolvers<void>();
  using _watch = watch(store, duty, () => changed.resolve());
  duty.onWake?.(() => changed.resolve());
  while (!signal.aborted) {
    // Renewed before the step, so that a change during the step makes it run again at once.
    changed = Promise.withResolvers();
    try {
      const dueMs = await duty.step(signal);
      using _timer = dueMs === null ? null : clock.setTimer("duty", dueMs, changed.resolve);
      await withSignal(changed.promise, signal);
    } catch (error) {
      if (signal.aborted) return;
      // out_of_sequence only means that another write came first, so it is retried without a log line.
      if (!isSwarmError(error, "out_of_sequence")) {
        logger[duty.level ?? "warn"](duty.failure, { error: errorMessage(error) });
      }
      await sleep(clock, RETRY_MS, signal);
    }
  }
}

/** Resolves when `condition`, which reads these tables, returns true. Rejects if the signal aborts first. */
export async function untilState(
  store: Watched,
  tables: readonly TableName[],
  condition: () => boolean,
  signal: AbortSignal,
): Promise<void> {
  const done = Promise.withResolvers<void>();
  const check = (): void => {
    if (condition()) done.resolve();
  };
  using _watch = watch(store, { tables }, check);
  check();
  await withSignal(done.promise, signal);
}

/**
 * Calls the listener after each relevant commit, and whenever a Raft snapshot replaces the state
 * (`onRestore`): a manager that was behind gets changes that way too. Disposing of the result unsubscribes.
 */
function watch(
  store: Watched,
  { tables, concerns }: Pick<Duty, "tables" | "concerns">,
  listener: () => void,
): Disposable {
  const isRelevant = (event: RowEvent): boolean =>
    tables.includes(event.table) && (concerns?.(event) ?? true);
  const subscriptions = new DisposableStack();
  subscriptions.defer(store.onRestore(listener));
  subscriptions.defer(
    store.onCommit(({ events }) => {
      if (events.some(isRelevant)) listener();
    }),
  );
  return subscriptions;
}
