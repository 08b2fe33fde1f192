import { type Clock, sleep } from "../../../base/clock.ts";
import { firstOf } from "../../../base/first-of.ts";
import { MS_PER_S } from "../../../base/units.ts";
import type { PoolFile } from "./pool-file.ts";

/** The pool counts as idle after this long without a write. `PoolSizer` needs less to judge a burst. */
const REST_AFTER_MS = 3 * MS_PER_S;

export interface PoolRestDeps {
  readonly file: Pick<PoolFile, "counters">;
  readonly clock: Clock;
}

/**
 * Saves CPU time by delaying the checks of an idle (*resting*) pool. Meanwhile it only polls the cheap
 * counters of btrfs for a write.
 */
export class PoolRest {
  readonly #deps: PoolRestDeps;
  #counters: string | null = null;
  #activeAtMs: number;
  #ended = Promise.withResolvers<void>();

  constructor(deps: PoolRestDeps) {
    this.#deps = deps;
    this.#activeAtMs = deps.clock.monoMs();
  }

  /** Ends the rest, because something is about to be written. */
  end(): void {
    this.#activeAtMs = this.#deps.clock.monoMs();
    this.#ended.resolve();
    this.#ended = Promise.withResolvers();
  }

  /** Waits while the pool is idle, for at most about `limitMs`. Polls every `everyMs`. */
  async wait(everyMs: number, limitMs: number, signal: AbortSignal): Promise<void> {
    const { clock } = this.#deps;
    const endMs = clock.monoMs() + limitMs;
    while (this.#isResting() && clock.monoMs() < endMs)
      await firstOf([sleep(clock, everyMs, signal, "routine"), this.#ended.promise]);
  }

  #isResting(): boolean {
    const counters = this.#deps.file.counters();
    if (counters !== this.#counters) this.end();
    this.#counters = counters;
    return this.#deps.clock.monoMs() - this.#activeAtMs >= REST_AFTER_MS;
  }
}
