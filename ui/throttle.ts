/** Runs work as soon as it is asked for, but with a least time between two runs. */
export class Throttle {
  readonly #everyMs: number;
  readonly #work: () => void;
  #timer = 0;
  #ranAtMs = Number.NEGATIVE_INFINITY;

  constructor(everyMs: number, work: () => void) {
    this.#everyMs = everyMs;
    this.#work = work;
  }

  ask(): void {
    if (this.#timer !== 0) return;
    const waitMs = Math.max(0, this.#ranAtMs + this.#everyMs - performance.now());
    this.#timer = window.setTimeout(() => {
      this.#timer = 0;
      this.#ranAtMs = performance.now();
      this.#work();
    }, waitMs);
  }

  cancel(): void {
    clearTimeout(this.#timer);
    this.#timer = 0;
  }
}
