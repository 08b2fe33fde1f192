import { withSignal } from "../base/async.ts";
import type { Clock } from "../base/clock.ts";
import { withDeadline } from "../base/deadline.ts";
import { errorMessage } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import type { NodeDescription } from "../model/state/rows.ts";
import type { Executor } from "./executor.ts";
import type { LocalStore } from "./local-store.ts";

/** Maximum age of the node's description. Sessions ask every 20 s. */
const DESCRIPTION_MAX_AGE_MS = 15_000;
/**
 * How long to wait for the Engine before the cached description is used. A session cannot open without
 * a description, and a node without a session soon counts as down.
 */
const ENGINE_WAIT_MS = 1_000;

export interface DescriptionCacheDeps {
  readonly executor: Executor;
  readonly store: LocalStore;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Caches the description of the node. While the Engine is unreachable, the last description is used. */
export class DescriptionCache {
  readonly #deps: DescriptionCacheDeps;
  #latest: NodeDescription | null = null;
  #takenAtMs = Number.NEGATIVE_INFINITY;
  #fetching: Promise<NodeDescription> | null = null;

  constructor(deps: DescriptionCacheDeps) {
    this.#deps = deps;
  }

  /** The last description, whatever its age. */
  get latest(): NodeDescription | null {
    return this.#latest;
  }

  async load(): Promise<void> {
    this.#latest = await this.#deps.store.loadDescription();
  }

  /** Forces a new description, because the Engine may have been replaced. */
  expire(): void {
    this.#takenAtMs = Number.NEGATIVE_INFINITY;
  }

  /** Throws `unavailable` if the Engine has never answered. */
  async get(signal: AbortSignal): Promise<NodeDescription> {
    const ageMs = this.#deps.clock.monoMs() - this.#takenAtMs;
    if (this.#latest !== null && ageMs < DESCRIPTION_MAX_AGE_MS) return this.#latest;
    this.#fetching ??= this.#fetch(signal).finally(() => {
      this.#fetching = null;
    });
    const fetching = this.#fetching;
    if (this.#latest === null) return fetching;
    try {
      const what = "describing the Docker Engine";
      return await withDeadline(this.#deps.clock, what, ENGINE_WAIT_MS, signal, inner =>
        withSignal(fetching, inner),
      );
    } catch {
      return this.#latest;
    }
  }

  async #fetch(signal: AbortSignal): Promise<NodeDescription> {
    const description = await this.#deps.executor.describe(signal);
    const isNew = JSON.stringify(description) !== JSON.stringify(this.#latest);
    this.#latest = description;
    this.#takenAtMs = this.#deps.clock.monoMs();
    // Save in the background, so that the managers need not wait for the disk.
    if (isNew) void this.#save(description);
    return description;
  }

  async #save(description: NodeDescription): Promise<void> {
    try {
      await this.#deps.store.saveDescription(description);
    } catch (error) {
      this.#deps.logger.error("cannot save the node's description", {
        error: errorMessage(error),
      });
    }
  }
}
