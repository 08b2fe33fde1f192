import { addedFailures, failingPaths, newFailures } from "../../control/core/edge/error-rise.ts";
import type { SeenTraffic } from "../../control/core/edge/site-traffic.ts";
import { LASTING_ERRORS_MS } from "../../model/state/site-check.ts";

/** Errors that have paused for this long were those of a program's start. */
const PAUSE_MS = 5_000;

/** The traffic of a site since the last task of a release has started, `ageMs` ago. */
export interface NewTraffic {
  readonly traffic: SeenTraffic;
  readonly ageMs: number;
  /** The share of errors before the release. */
  readonly shareBefore: number;
}

export interface VisitorVerdict {
  /** `warn`: the errors last, but too few visitors get them to blame the release. */
  readonly effect: "wait" | "warn" | "blame";
  readonly paths: string;
}

/** Follows the errors of one site's visitors. They show broken pages that swarmd does not request. */
export class VisitorErrors {
  #sinceMs: number | null = null;

  /** Null unless visitors get new errors now. */
  judge({ traffic, ageMs, shareBefore }: NewTraffic, nowMs: number): VisitorVerdict | null {
    const failures = addedFailures(traffic, ageMs, shareBefore);
    if (!failures.some(({ agoMs }) => agoMs < PAUSE_MS)) {
      this.#sinceMs = null;
      return null;
    }
    this.#sinceMs ??= nowMs;
    const paths = failingPaths(failures);
    if (nowMs - this.#sinceMs < LASTING_ERRORS_MS) return { effect: "wait", paths };
    const isProven = newFailures(traffic, ageMs, shareBefore).length > 0;
    return { effect: isProven ? "blame" : "warn", paths };
  }
}
