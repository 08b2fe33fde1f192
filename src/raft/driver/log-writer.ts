import type { HardState, Ready } from "../core/types.ts";
import type { RaftStorage } from "../storage/raft-storage.ts";

/**
 * Writes the parts of a Ready that must be durable before the driver continues. If only the commit index
 * has changed, it is saved with the next write, because a member learns it again after a crash. The
 * exception is the commit of a membership change, which is written at once: if the stored index were two
 * changes behind, two memberships without a common quorum could act at the same time.
 */
export class LogWriter {
  readonly #storage: RaftStorage;
  #durable: HardState;
  #latest: HardState;

  constructor(deps: { readonly storage: RaftStorage }, durable: HardState) {
    this.#storage = deps.storage;
    this.#durable = durable;
    this.#latest = durable;
  }

  async write(ready: Ready): Promise<void> {
    this.#latest = ready.hardState ?? this.#latest;
    if (!this.#isDue(ready)) return;
    const { snapshot, entries } = ready;
    await this.#append({ snapshot, entries });
  }

  /** Writes a commit index that was not written yet. */
  async flush(): Promise<void> {
    if (this.#latest === this.#durable) return;
    await this.#append({ snapshot: null, entries: [] });
  }

  async #append(batch: Pick<Ready, "snapshot" | "entries">): Promise<void> {
    const hardState = this.#latest;
    await this.#storage.append({ ...batch, hardState });
    this.#durable = hardState;
  }

  #isDue({ snapshot, entries, committed }: Ready): boolean {
    return (
      snapshot !== null ||
      entries.length > 0 ||
      this.#latest.term !== this.#durable.term ||
      this.#latest.vote !== this.#durable.vote ||
      committed.some(entry => entry.kind === "conf-change")
    );
  }
}
