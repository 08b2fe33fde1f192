import type { Clock, Timer } from "../base/clock.ts";
import { errorMessage } from "../base/errors.ts";
import { type Rng, randomInt } from "../base/rng.ts";
import type { CheckKind, Checks, CheckTarget } from "../model/service/options/checks.ts";
import {
  type CheckStatus,
  checkStatusOf,
  dueKinds,
  NO_ANSWERS,
  type Tallies,
  tally,
  WAS_GOOD,
} from "./core/check-tally.ts";

/** Maximum interval of the `ready` check until its first success, because an update may wait for it. */
const FIRST_INTERVAL_MS = 1_000;

/**
 * If a failed check took longer than this multiple of its time-out, this process was too busy to
 * judge the task.
 */
const LATE_FACTOR = 2;

export interface TaskChecksDeps {
  /** Makes one check. Rejects with the reason if the answer is not good. */
  readonly ask: (pid: number, target: CheckTarget, signal: AbortSignal) => Promise<void>;
  readonly onChange: () => void;
  readonly clock: Clock;
  readonly rng: Rng;
}

/**
 * Makes the checks of one task for as long as its process lives. `startup` runs first, until it has passed.
 * Then `ready` decides whether the task gets connections, and `live` whether it may keep running. A "tally"
 * counts the answers of one check, and has its current result.
 */
export class TaskChecks {
  readonly #checks: Checks;
  readonly #deps: TaskChecksDeps;
  readonly #timers = new Map<CheckKind, Timer>();
  #tallies: Tallies = { startup: NO_ANSWERS, ready: NO_ANSWERS, live: NO_ANSWERS };
  #pid = 0;
  #wasEverReady = false;
  #abortChecks = new AbortController();

  constructor(checks: Checks, deps: TaskChecksDeps) {
    this.#checks = checks;
    this.#deps = deps;
  }

  get status(): CheckStatus {
    return checkStatusOf(this.#checks, this.#tallies);
  }

  /**
   * Starts checking this process. With 0, checking stops and the last results stay.
   *
   * @param was - how far this process had come when checking last stopped, as at a restart of swarmd:
   * `started` has passed `startup`, and `ready` was also ready. That holds until a check fails.
   */
  follow(pid: number, was: "new" | "started" | "ready" = "new"): void {
    if (pid === this.#pid) return;
    this.#abortChecks.abort();
    for (const timer of this.#timers.values()) timer.cancel();
    this.#timers.clear();
    this.#pid = pid;
    if (pid === 0) return;
    this.#abortChecks = new AbortController();
    this.#wasEverReady = was !== "new";
    this.#tallies = {
      startup: was === "new" ? NO_ANSWERS : WAS_GOOD,
      ready: was === "ready" ? WAS_GOOD : NO_ANSWERS,
      live: NO_ANSWERS,
    };
    // After a restart of swarmd, all tasks resume at the same moment, so their first checks get jitter.
    for (const kind of dueKinds(this.#checks, this.#tallies)) {
      const { delayMs = 0, intervalMs = 0 } = this.#checks[kind] ?? {};
      this.#schedule(kind, was === "new" ? delayMs : randomInt(this.#deps.rng, intervalMs));
    }
  }

  #schedule(kind: CheckKind, delayMs: number): void {
    const { clock } = this.#deps;
    const { signal } = this.#abortChecks;
    const ask = (): void => void this.#ask(kind, signal);
    this.#timers.set(kind, clock.setTimer(`check ${kind}`, delayMs, ask));
  }

  async #ask(kind: CheckKind, signal: AbortSignal): Promise<void> {
    const check = this.#checks[kind];
    if (check === undefined) return;
    const { ask, clock, onChange } = this.#deps;
    const startedMs = clock.monoMs();
    // The reason of a failure; null for a good answer.
    const error = await ask(this.#pid, check, signal).then(() => null, errorMessage);
    if (signal.aborted) return;
    const tookMs = clock.monoMs() - startedMs;
    if (error !== null && tookMs > LATE_FACTOR * check.timeoutMs) {
      // swarmd was stalled, so the task may have answered in time. Repeat the check without counting it.
      this.#schedule(kind, Math.min(FIRST_INTERVAL_MS, check.intervalMs));
      return;
    }
    const before = this.status;
    const dueBefore = dueKinds(this.#checks, this.#tallies);
    this.#tallies = { ...this.#tallies, [kind]: tally(this.#tallies[kind], error, check) };
    const due = dueKinds(this.#checks, this.#tallies);
    this.#wasEverReady ||= this.#tallies.ready.isGood === true;
    const isAwaited = kind === "ready" && !this.#wasEverReady;
    const intervalMs = isAwaited ? Math.min(FIRST_INTERVAL_MS, check.intervalMs) : check.intervalMs;
    if (due.includes(kind)) this.#schedule(kind, Math.max(0, intervalMs - tookMs));
    // When `startup` has passed, `ready` and `live` begin.
    for (const next of due) {
      if (!dueBefore.includes(next)) this.#schedule(next, this.#checks[next]?.delayMs ?? 0);
    }
    const { isReady, isLive, why } = this.status;
    if (isReady !== before.isReady || isLive !== before.isLive || why !== before.why) onChange();
  }
}
