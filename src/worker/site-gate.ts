import { type BackoffOptions, backoffMs } from "../base/backoff.ts";
import type { Clock, Timer } from "../base/clock.ts";
import { withDeadline } from "../base/deadline.ts";
import { deepEqual } from "../base/deep-equal.ts";
import { errorMessage } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import { SLOW_ANSWER_MS } from "../model/sites/thresholds.ts";
import {
  answerText,
  isAnswer,
  isClosure,
  NO_ANSWER,
  type SiteAnswer,
  type SiteCheck,
} from "../model/state/site-check.ts";
import type { CheckStatus } from "./core/check-tally.ts";
import type { Executor, SiteTarget } from "./executor.ts";

const RETRY: BackoffOptions = { baseMs: 100, maxMs: 1_000 };

export interface SiteDeps {
  readonly executor: Pick<Executor, "requestSite">;
  readonly clock: Clock;
  readonly logger: Logger;
}

interface SiteRequests {
  /** Null while the task cannot be asked. */
  readonly target: SiteTarget | null;
  readonly checks: readonly SiteCheck[];
}

/** Requests each site from the task. Returns an empty list without a target. */
export function askSites(
  { target, checks, limitMs }: SiteRequests & { readonly limitMs: number },
  { executor, clock, logger }: SiteDeps,
  signal: AbortSignal,
): Promise<readonly SiteAnswer[]> {
  if (target === null) return Promise.resolve([]);
  const answerOf = (check: SiteCheck): Promise<SiteAnswer> =>
    withDeadline(clock, "a request", limitMs, signal, inner =>
      executor.requestSite(target, check, inner),
    ).catch((error: unknown) => {
      logger.debug("a site gives no answer", { site: check.site, error: errorMessage(error) });
      return { status: NO_ANSWER };
    });
  return Promise.all(checks.map(answerOf));
}

/** Whether the answer is good enough for a new task to become ready. */
export function passes({ mustStayOpen }: SiteCheck, status: number): boolean {
  return isAnswer(status) && !(mustStayOpen && isClosure(status));
}

/**
 * Keeps a new task from being ready until it has answered a request for each of its *sites*: the host
 * names and paths that the reverse proxy routes to its service.
 */
export class SiteGate {
  readonly #deps: SiteDeps & { readonly onChange: () => void };
  #asked: SiteRequests = { target: null, checks: [] };
  #asking: AbortController | null = null;
  #timer: Timer | undefined;
  #result: "pending" | "passed" | { readonly failure: string } = "pending";

  constructor(deps: SiteDeps & { readonly onChange: () => void }) {
    this.#deps = deps;
  }

  /**
   * Starts requesting the sites from this target, and repeats that until all answer well. A call with the
   * same arguments changes nothing. With null the requests stop, and the task stays not ready unless
   * `checks` is empty.
   */
  follow(target: SiteTarget | null, checks: readonly SiteCheck[]): void {
    if (deepEqual({ target, checks }, this.#asked)) return;
    this.#asked = { target, checks };
    this.#result = "pending";
    this.#asking?.abort();
    this.#timer?.cancel();
    this.#asking = target !== null && checks.length > 0 ? new AbortController() : null;
    if (this.#asking !== null) void this.#ask(0, this.#asking.signal);
  }

  /**
   * Returns the result of the task's other checks, changed to not ready while a site has not answered well.
   */
  applyTo(status: CheckStatus): CheckStatus {
    const hasPassed = this.#asked.checks.length === 0 || this.#result === "passed";
    if (hasPassed || !status.isReady || !status.isLive) return status;
    const why = typeof this.#result === "object" ? this.#result.failure : null;
    return { ...status, isReady: false, why, isAwaitingSites: true };
  }

  async #ask(attempt: number, signal: AbortSignal): Promise<void> {
    const answers = await askSites({ ...this.#asked, limitMs: SLOW_ANSWER_MS }, this.#deps, signal);
    if (signal.aborted) return;
    // The answers are in the order of the checks. If all are good, `at` is -1 and `failed` undefined.
    const at = this.#asked.checks.findIndex(
      (check, i) => !passes(check, answers[i]?.status ?? NO_ANSWER),
    );
    const failed = this.#asked.checks[at];
    this.#result =
      failed === undefined
        ? "passed"
        : { failure: answerText(failed, answers[at]?.status ?? NO_ANSWER) };
    this.#deps.onChange();
    if (failed === undefined) return;
    const again = (): void => void this.#ask(attempt + 1, signal);
    this.#timer = this.#deps.clock.setTimer("site check", backoffMs(RETRY, attempt), again);
  }
}
