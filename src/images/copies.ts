import type { Clock } from "../base/clock.ts";
import { deepEqual } from "../base/deep-equal.ts";
import { errorMessage, isSwarmError } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import { readService } from "../model/service/read-service.ts";
import { type Duty, onChanges } from "../state/on-changes.ts";
import type { StateStore } from "../state/ports.ts";
import { neededImages } from "./core/rights.ts";
import { type ImageHolds, imageKey } from "./holds.ts";
import type { ImageStore } from "./store.ts";
import type { ImageTaker } from "./taker.ts";

/** An attempt may have failed, or somebody may have removed an image or the container that keeps it. */
export const RECHECK_MS = 30_000;

export interface ManagerCopiesDeps {
  readonly store: Pick<StateStore, "view" | "onCommit" | "onRestore">;
  readonly images: {
    readonly store: Pick<ImageStore, "find" | "markUsed" | "last">;
    readonly holds: Pick<ImageHolds, "keepOnly" | "hold">;
    readonly taker: Pick<ImageTaker, "take">;
  };
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Gives this manager a copy of each image that services need, and keeps it from being pruned. So the
 * host that has built an image may fail. Rejects when the signal aborts.
 */
export async function keepCopies(deps: ManagerCopiesDeps, signal: AbortSignal): Promise<void> {
  const { store, clock } = deps;
  const copies = new Copies(deps);
  let checked: readonly string[] | null = null;
  let dueMs = Number.POSITIVE_INFINITY;
  const step = async (): Promise<number | null> => {
    await deps.images.store.last?.record(
      store.view
        .table("services")
        .unordered()
        .flatMap(({ spec }) => {
          const { name: service, image, isCompose, oneOff } = readService(spec);
          return isCompose && oneOff === null ? { service, image } : [];
        }),
    );
    const needed = [...neededImages(store.view)].sort();
    if (!deepEqual(needed, checked) || copies.lacksAny || clock.monoMs() >= dueMs) {
      const isDone = await copies.complete(needed, signal);
      checked = needed;
      dueMs =
        isDone && needed.length === 0 ? Number.POSITIVE_INFINITY : clock.monoMs() + RECHECK_MS;
    }
    return Number.isFinite(dueMs) ? dueMs - clock.monoMs() : null;
  };
  const duty: Duty = {
    tables: ["services", "releases"],
    failure: "cannot keep copies of images",
    step,
  };
  await onChanges(duty, deps, signal);
  signal.throwIfAborted();
}

class Copies {
  readonly #deps: ManagerCopiesDeps;
  /** Why images are missing here, so that each reason is logged once. */
  #failures = new Map<string, unknown>();

  constructor(deps: ManagerCopiesDeps) {
    this.#deps = deps;
  }

  get lacksAny(): boolean {
    return this.#failures.size > 0;
  }

  /** Returns false if the Engine cannot be asked. */
  async complete(needed: readonly string[], signal: AbortSignal): Promise<boolean> {
    const { images, logger } = this.#deps;
    let heldIds: ReadonlyMap<string, string>;
    try {
      heldIds = await images.holds.keepOnly(needed, signal);
    } catch (error) {
      signal.throwIfAborted();
      logger.debug("cannot check the copies of images", { error: errorMessage(error) });
      return false;
    }
    const failures = new Map<string, unknown>();
    const held = new Set<string>();
    for (const image of needed) {
      const before = this.#failures.get(image);
      try {
        // The same archive would have the same wrong content.
        if (!isSwarmError(before, "data_loss")) await images.taker.take(image, signal);
        const found = await images.store.find(image, signal);
        if (found === null) throw before ?? new Error("it was removed at once");
        await images.store.markUsed(image, found);
        const isHeld = held.has(imageKey(image)) || heldIds.get(image) === found.Id;
        if (!isHeld) await images.holds.hold(image, found, signal);
        held.add(imageKey(image));
      } catch (error) {
        signal.throwIfAborted();
        failures.set(image, error);
        if (before !== undefined && errorMessage(before) === errorMessage(error)) continue;
        logger.warn("no copy of an image on this manager", { image, error: errorMessage(error) });
      }
    }
    this.#failures = failures;
    return true;
  }
}
