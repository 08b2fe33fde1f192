/** Tracks which differences have persisted for a minimum time. Newer ones may be work in progress. */
export class PersistenceTracker {
  readonly #leastMs: number;
  readonly #sinceMs = new Map<string, number>();

  constructor({ leastMs }: { readonly leastMs: number }) {
    this.#leastMs = leastMs;
  }

  /** Takes all present differences, and returns those that have lasted long enough. */
  of(present: ReadonlySet<string>, nowMs: number): ReadonlySet<string> {
    for (const id of this.#sinceMs.keys()) if (!present.has(id)) this.#sinceMs.delete(id);
    for (const id of present) this.#sinceMs.getOrInsert(id, nowMs);
    const isOld = ([, sinceMs]: readonly [string, number]): boolean =>
      nowMs - sinceMs >= this.#leastMs;
    return new Set([...this.#sinceMs].filter(isOld).map(([id]) => id));
  }

  /** Restarts the timer of a difference, after an attempt to repair it. */
  restart(id: string): void {
    this.#sinceMs.delete(id);
  }
}
