import { isErrorStatus, LASTING_ERRORS_MS, mayBeStarting } from "../../model/state/site-check.ts";

/** Tells errors that last from those of a start. Times are monotonic. */
export class Patience {
  #sinceMs: number | null = null;

  /** Takes the next status of a site. `isDisturbed`: something else may explain an error now. */
  hasEnded(status: number, isDisturbed: boolean, nowMs: number): boolean {
    const counts = isErrorStatus(status) && !mayBeStarting(status) && !isDisturbed;
    this.#sinceMs = counts ? (this.#sinceMs ?? nowMs) : null;
    return this.#sinceMs !== null && nowMs - this.#sinceMs >= LASTING_ERRORS_MS;
  }
}
