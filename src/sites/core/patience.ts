import { isErrorStatus, mayBeStarting } from "../../model/state/site-check.ts";

/** A cache that is being filled, or a database that has just restarted, causes errors for less long. */
const ERRORS_MS = 55_000;

/** Tells errors that last from those of a start. Times are monotonic. */
export class Patience {
  #sinceMs: number | null = null;

  /** Takes the next status of a site. `isDisturbed`: something else may explain an error now. */
  hasEnded(status: number, isDisturbed: boolean, nowMs: number): boolean {
    const counts = isErrorStatus(status) && !mayBeStarting(status) && !isDisturbed;
    this.#sinceMs = counts ? (this.#sinceMs ?? nowMs) : null;
    return this.#sinceMs !== null && nowMs - this.#sinceMs >= ERRORS_MS;
  }
}
