/**
 * An abort controller that also aborts when any of its parents does. Its owner must call `abort` or
 * `unlink` when the work has ended, which removes its listeners from the parents. `using` aborts it.
 *
 * `AbortSignal.any` cannot be released like that. Node.js keeps its result for as long as it has a
 * listener.
 */
export class LinkedController {
  readonly #own = new AbortController();
  readonly #parents: readonly AbortSignal[];

  constructor(...parents: readonly AbortSignal[]) {
    this.#parents = parents;
    for (const parent of parents) parent.addEventListener("abort", this.#follow);
    this.#follow();
  }

  get signal(): AbortSignal {
    return this.#own.signal;
  }

  abort(reason?: unknown): void {
    this.unlink();
    this.#own.abort(reason);
  }

  /** Detaches from the parents without aborting. Cheaper than `abort`, which creates an error. */
  unlink(): void {
    for (const parent of this.#parents) parent.removeEventListener("abort", this.#follow);
  }

  [Symbol.dispose](): void {
    this.abort();
  }

  readonly #follow = (): void => {
    const first = this.#parents.find(parent => parent.aborted);
    if (first !== undefined) this.abort(first.reason);
  };
}

/** Runs `work` with a signal that aborts with each of the parents, until `work` has ended. */
export async function withLinked<T>(
  parents: readonly AbortSignal[],
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const linked = new LinkedController(...parents);
  try {
    return await work(linked.signal);
  } finally {
    linked.unlink();
  }
}
