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
/**
 * How long the release's last check waits for the old tasks to end. A proxy in the project may have kept
 * connections to them, which would hide a fault of the new tasks. Servers close these as they begin to stop.
 */
const ENDING_MS = 500;

export interface SwitchFacts {
  readonly atMs: number;
  /** Whether old tasks still work, and the project has room for both versions. */
  readonly isPossible: boolean;
  /** Whether each old task has a successor that is ready. */
  readonly areAllReady: boolean;
  /** Whether all services of the release work, and have passed their monitor period. */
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
  /** The failed checks in a row since the old tasks last worked. */
  readonly oldFailures: number;
}

export function firstSteering(serves: Switch["serves"], atMs: number): Steering {
  return { serves, sinceMs: atMs, failedTries: 0, oldFailures: 0 };
}

export function nextSteering(last: Steering, facts: SwitchFacts): Steering {
  const ageMs = facts.atMs - last.sinceMs;
  const to = (serves: Steering["serves"], more?: Partial<Steering>): Steering => ({
    ...last,
    serves,
    sinceMs: facts.atMs,
    ...more,
  });
  if (last.serves === "ending") return facts.haveOldEnded || ageMs >= ENDING_MS ? to(null) : last;
  if (!facts.isPossible) return to(null);
  if (last.serves === "new") {
    // Old tasks that have failed get another chance only when what may have caused that is over.
    const mayReturn = last.oldFailures < OLD_FAILURES_MIN || !facts.isDisturbed;
    if (facts.sites === "fail" && mayReturn)
      return to("old", { failedTries: last.failedTries + 1, oldFailures: 0 });
    const hasPassed = facts.sites === "work" && facts.isWorking && ageMs >= HANDOVER_MS;
    return hasPassed ? to("ending") : last;
  }
  const counts = facts.sites !== null && (last.failedTries === 0 || ageMs >= REUSE_MS);
  const failures = facts.sites === "fail" ? last.oldFailures + 1 : 0;
  const oldFailures = counts ? failures : last.oldFailures;
  // A migration has probably broken the old tasks, so the new ones are the only hope.
  if (oldFailures >= OLD_FAILURES_MIN) return to(facts.isDisturbed ? "new" : null, { oldFailures });
  const pauseMs = PAUSES_MS[Math.min(last.failedTries, PAUSES_MS.length) - 1] ?? 0;
  const isDue = (facts.areAllReady || facts.isWorking) && ageMs >= pauseMs;
  return isDue ? to("new", { oldFailures: 0 }) : { ...last, oldFailures };
}

/** The time between two checks of the sites. It is shortest when a try begins, as visitors may get errors. */
export function checkIntervalMs({ serves, sinceMs }: Steering, nowMs: number): number {
  return serves === "new" ? Math.min(500, (nowMs - sinceMs) / 3) : 500;
}
