import type { Clock } from "../../base/clock.ts";
import type { Logger } from "../../base/logger.ts";
import { MS_PER_S } from "../../base/units.ts";

/** Warn above this difference. Certificates tolerate an hour. */
const MAX_DIFFERENCE_MS = 60_000;

/** Logs when this host's clock starts or stops differing from the leader's. */
export class ClockCheck {
  readonly #manager: string;
  readonly #deps: { readonly clock: Clock; readonly logger: Logger };
  #differs = false;

  constructor(
    options: { readonly manager: string },
    deps: { readonly clock: Clock; readonly logger: Logger },
  ) {
    this.#manager = options.manager;
    this.#deps = deps;
  }

  compare(managerMs: number): void {
    const { clock, logger } = this.#deps;
    const aheadMs = clock.nowMs() - managerMs;
    const differs = Math.abs(aheadMs) > MAX_DIFFERENCE_MS;
    if (differs === this.#differs) return;
    this.#differs = differs;
    const fields = { manager: this.#manager, aheadSeconds: Math.round(aheadMs / MS_PER_S) };
    if (differs)
      logger.warn("this host's clock differs from the leader's: synchronize them", fields);
    else logger.info("this host's clock agrees with the leader's again", fields);
  }
}
