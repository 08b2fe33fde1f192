import { MS_PER_MINUTE } from "../../../base/units.ts";

export const LAPSE_WINDOW_MS = 15 * MS_PER_MINUTE;
/** A lapse ends once the standby has been armed for this long, so that users see their fix work. */
const ARMED_AGAIN_MS = MS_PER_MINUTE;

/**
 * Detects a *lapse*: a standby that should be armed was unarmed for most of the last 15 minutes. It
 * counts samples instead of reading times, so a clock that jumps changes nothing.
 */
export class Lapses {
  readonly #everyMs: number;
  /** Whether the standby was unarmed at each sample, the oldest first. */
  readonly #samples: boolean[];

  /** @param hasLapsed - what the previous leader has recorded. It fills the window at the start. */
  constructor(everyMs: number, hasLapsed: boolean) {
    this.#everyMs = everyMs;
    this.#samples = Array.from({ length: LAPSE_WINDOW_MS / everyMs }, () => hasLapsed);
  }

  add(isUnarmed: boolean): void {
    this.#samples.shift();
    this.#samples.push(isUnarmed);
  }

  get hasLapsed(): boolean {
    const wasUnarmedRecently = this.#samples.slice(-ARMED_AGAIN_MS / this.#everyMs).includes(true);
    return wasUnarmedRecently && 2 * this.#samples.filter(Boolean).length > this.#samples.length;
  }
}
