import {
  CHECK_KINDS,
  type Check,
  type CheckKind,
  type Checks,
} from "../../model/service/options/checks.ts";

/**
 * Counts the answers to a task's checks, which the labels `swarmd.startup`, `swarmd.ready` and
 * `swarmd.live` define, and derives whether the task is ready and live. task-checks.ts makes the checks.
 */

/** The result of one check so far. */
export interface Tally {
  /** Null until there were enough successes or failures. */
  readonly isGood: boolean | null;
  /** Number of successes in a row, or of failures in a row. */
  readonly inRow: number;
  /** The error of the last answer; null if it was good. */
  readonly error: string | null;
}

export const NO_ANSWERS: Tally = { isGood: null, inRow: 0, error: null };
/** The result of a check that was good before swarmd restarted. */
export const WAS_GOOD: Tally = { isGood: true, inRow: 0, error: null };

/**
 * Adds an answer to the result.
 *
 * @param error - null for a good answer.
 */
export function tally(
  before: Tally,
  error: string | null,
  check: Pick<Check, "successes" | "failures">,
): Tally {
  const wasSuccess = before.error === null;
  const isSuccess = error === null;
  const inRow = wasSuccess === isSuccess ? before.inRow + 1 : 1;
  const isEnough = inRow >= (isSuccess ? check.successes : check.failures);
  return { isGood: isEnough ? isSuccess : before.isGood, inRow, error };
}

export type Tallies = Readonly<Record<CheckKind, Tally>>;

/** The result of all checks of a task. */
export interface CheckStatus {
  /** Whether the task gets connections. */
  readonly isReady: boolean;
  /** False if the `startup` or `live` check has failed, so that the task must be stopped. */
  readonly isLive: boolean;
  /** Why the task is not ready or not live. Null if it is both, or if no check has failed yet. */
  readonly why: string | null;
  /** The task only waits for its sites to answer. Copied to the task's status. */
  readonly isAwaitingSites?: true;
}

/** The checks that are due in this phase. `ready` and `live` begin after the start-up. */
export function dueKinds(checks: Checks, tallies: Tallies): readonly CheckKind[] {
  if (checks.startup !== undefined && tallies.startup.isGood !== true) return ["startup"];
  return CHECK_KINDS.filter(kind => kind !== "startup" && checks[kind] !== undefined);
}

export function checkStatusOf(checks: Checks, tallies: Tallies): CheckStatus {
  const isStarted = checks.startup === undefined || tallies.startup.isGood === true;
  const isReady = isStarted && (checks.ready === undefined || tallies.ready.isGood === true);
  const failedKind = (["startup", "live"] as const).find(kind => tallies[kind].isGood === false);
  const waitsFor = isStarted ? "ready" : "startup";
  if (failedKind !== undefined) return { isReady, isLive: false, why: reason(failedKind) };
  return { isReady, isLive: true, why: isReady ? null : reason(waitsFor) };

  function reason(kind: CheckKind): string | null {
    const { error } = tallies[kind];
    const check = checks[kind];
    if (error === null || check === undefined) return null;
    // Omit the path: it can contain a token, and everybody who can see the task sees this text.
    return `swarmd.${kind} ${check.scheme}://:${check.port}: ${error}`;
  }
}
