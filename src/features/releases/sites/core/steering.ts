import { HANDOVER_MS } from "../../../../model/sites/thresholds.ts";
import type { Switch } from "../../../../model/state/release-rows.ts";

/**
 * Decides which tasks get the traffic during the switch of a release (docs/design/switch.md). Whether a site
 * works is not decided here, but by the judge of sites. A *try* is a period in which the new tasks serve.
 */

/** The pauses after failed tries. The fifth try begins when errors count as lasting (`LASTING_ERRORS_MS`). */
const PAUSES_MS = [3_000, 7_000, 15_000, 30_000];
/** Until this time after a change of sides, the reverse proxy may still use connections to the other side. */
const REUSE_MS = 1_000;
/** Failed checks in a row that show that the old tasks fail too. */
const OLD_FAILURES_MIN = 2;
/** If both sides fail, the old one is checked once more after this time. Its failure may have been brief. */
const SECOND_CHANCE_MS = 5_000;
/** Checks are never further apart. They must not be so frequent that they reach a site's rate limit. */
const CHECK_INTERVAL_MS = 1_500;
/**
 * How long the release's last check waits for the old tasks to end. A proxy in the project may have kept
 * connections to them, which would hide a fault of the new tasks. Servers close these as they begin to stop.
 */
export const ENDING_MS = 500;

export interface SwitchFacts {
  readonly atMs: number;
  /** Whether old tasks still work, and the project has room for both versions. */
  readonly isPossible: boolean;
  /** Whether each old task has a successor that is ready. */
  readonly areAllReady: boolean;
  /** Whether all services of the release work, and their monitor period ends within `ENDING_MS`. */
  readonly isWorking: boolean;
  /** Whether a lost host or a starting service may explain a failure. */
  readonly isDisturbed: boolean;
  readonly haveOldEnded: boolean;
  /** The result of a check of the sites. Null if they were not asked, or a host has not replied. */
  readonly sites: "work" | "fail" | null;
}

export interface Steering {
  /** Null: the switch is over, and what is left of the updates rolls as in swarm mode. */
  readonly serves: Switch["serves"] | null;
  readonly sinceMs: number;
  readonly failedTries: number;
  /** The results of the last checks of the side that serves. */
  readonly isPassing: boolean;
  readonly failuresInARow: number;
  /** Whether the old tasks have lost the traffic because they failed, and have not worked since. */
  readonly haveOldFailed: boolean;
}

const UNCHECKED = { isPassing: false, failuresInARow: 0 };

export function firstSteering(serves: Switch["serves"], atMs: number): Steering {
  return { serves, sinceMs: atMs, failedTries: 0, haveOldFailed: false, ...UNCHECKED };
}

export function nextSteering(last: Steering, facts: SwitchFacts): Steering {
  const { atMs, sites, isDisturbed } = facts;
  const ageMs = atMs - last.sinceMs;
  const counts = sites !== null && ageMs >= REUSE_MS;
  const failuresInARow = sites === "fail" ? last.failuresInARow + 1 : 0;
  const seen = counts ? { ...last, isPassing: sites === "work", failuresInARow } : last;
  const to = (serves: Steering["serves"], more?: Partial<Steering>): Steering => ({
    ...seen,
    serves,
    sinceMs: atMs,
    ...UNCHECKED,
    ...more,
  });
  if (last.serves === "ending") return facts.haveOldEnded || ageMs >= ENDING_MS ? to(null) : last;
  if (!facts.isPossible) return to(null);
  if (last.serves === "new") {
    const mayReturn = !last.haveOldFailed || (!isDisturbed && ageMs >= SECOND_CHANCE_MS);
    if (sites === "fail" && mayReturn) return to("old", { failedTries: last.failedTries + 1 });
    return seen.isPassing && facts.isWorking && ageMs >= HANDOVER_MS ? to("ending") : seen;
  }
  // A migration has probably broken the old tasks, so the new ones are the only hope.
  if (seen.failuresInARow >= OLD_FAILURES_MIN)
    return last.haveOldFailed && !isDisturbed ? to(null) : to("new", { haveOldFailed: true });
  const haveOldFailed = last.haveOldFailed && !seen.isPassing;
  const pauseMs = PAUSES_MS[Math.min(last.failedTries, PAUSES_MS.length) - 1] ?? 0;
  const isDue = (facts.areAllReady || facts.isWorking) && ageMs >= pauseMs && !haveOldFailed;
  return isDue ? to("new", { haveOldFailed }) : { ...seen, haveOldFailed };
}

/** The time between two checks of the sites. It is short while visitors may be getting errors. */
export function checkIntervalMs(
  { serves, sinceMs, failuresInARow }: Steering,
  nowMs: number,
): number {
  if (serves === "new") return Math.min(CHECK_INTERVAL_MS, (nowMs - sinceMs) / 2);
  return failuresInARow > 0 ? CHECK_INTERVAL_MS / 3 : CHECK_INTERVAL_MS;
}
