/**
 * A controller that also aborts with each of its parents. Its owner must call `abort` or `unlink` when
 * the work has ended, and then nothing of it stays in the parents.
 *
 * `AbortSignal.any` has no such end. Node.js keeps its result for as long as it has a listener, and
 * Node.js 20 keeps a reference for as long as a parent lives.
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

  /** The parents cannot abort the signal any more. Cheaper than `abort`, which creates an error. */
  unlink(): void {
    for (const parent of this.#parents) parent.removeEventListener("abort", this.#follow);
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
