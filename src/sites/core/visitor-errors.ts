import { addedFailures, failingPaths, newFailures } from "../../control/core/edge/error-rise.ts";
import type { SeenTraffic } from "../../control/core/edge/site-traffic.ts";
import { LASTING_ERRORS_MS } from "../../model/state/site-check.ts";

/** Errors that have paused for this long were those of a program's start. Hosts report every 10 s. */
const PAUSE_MS = 15_000;
/** The release ends after this time, even if hosts have stopped reporting. */
const WAIT_MAX_MS = 2 * LASTING_ERRORS_MS;

/** The traffic of a site since the last task of a release has started, `ageMs` ago. */
export interface NewTraffic {
  readonly traffic: SeenTraffic;
  readonly ageMs: number;
  /** The share of errors before the release. */
  readonly shareBefore: number;
}

export interface VisitorVerdict {
  /** `warn`: the errors have not ended, but there is too little evidence to blame the release. */
  readonly effect: "wait" | "warn" | "blame";
  readonly paths: string;
}

/** Follows the errors of one site's visitors. They show broken pages that swarmd does not request. */
export class VisitorErrors {
  #errors: { readonly sinceMs: number; readonly lastMs: number; readonly paths: string } | null =
    null;

  /** Null unless visitors get new errors. `seen` is null while the traffic says nothing about the release. */
  judge(seen: NewTraffic | null, nowMs: number): VisitorVerdict | null {
    if (seen !== null) this.#note(seen, nowMs);
    if (this.#errors === null) return null;
    const { sinceMs, lastMs, paths } = this.#errors;
    if (lastMs - sinceMs < LASTING_ERRORS_MS)
      return { effect: nowMs - sinceMs < WAIT_MAX_MS ? "wait" : "warn", paths };
    return { effect: seen !== null && isProven(seen) ? "blame" : "warn", paths };
  }

  #note({ traffic, ageMs, shareBefore }: NewTraffic, nowMs: number): void {
    const failures = addedFailures(traffic, ageMs, shareBefore);
    const { sinceMs = nowMs, lastMs: knownMs = -Infinity, paths = "" } = this.#errors ?? {};
    const lastMs = failures.reduce((ms, { agoMs }) => Math.max(ms, nowMs - agoMs), knownMs);
    this.#errors =
      nowMs - lastMs < PAUSE_MS
        ? { sinceMs, lastMs, paths: failingPaths(failures) || paths }
        : null;
  }
}

function isProven({ traffic, ageMs, shareBefore }: NewTraffic): boolean {
  return newFailures(traffic, ageMs, shareBefore).length > 0;
}
