import { type Clock, sleep } from "../base/clock.ts";
import { deepEqual } from "../base/deep-equal.ts";
import { errorMessage, isDiskFull, isSwarmError, SwarmError } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import { MS_PER_HOUR } from "../base/units.ts";
import { readService } from "../model/service/read-service.ts";
import type { RaftNode } from "../raft/ports.ts";
import { type Duty, onChanges } from "../state/on-changes.ts";
import type { StateStore } from "../state/ports.ts";
import type { ImageArchives } from "./archives.ts";
import { essentialImages, imagesToArchive, keyOf, MANAGER_COPIES_MIN } from "./core/ranks.ts";
import { neededImages } from "./core/rights.ts";
import { isFileImage } from "./file-images.ts";
import { type ImageHolds, imageKey } from "./holds.ts";
import type { ImageReservations } from "./reservations.ts";
import type { ImageStore } from "./store.ts";
import type { ImageTaker } from "./taker.ts";

/** The interval of the full check, which repeats failed attempts and replaces what users have removed. */
export const RECHECK_MS = 30_000;
const CATCH_UP_MS = 1_000;

export interface ManagerCopiesDeps {
  readonly store: Pick<StateStore, "view" | "onCommit" | "onRestore">;
  readonly raft: Pick<RaftNode, "readBarrier">;
  readonly images: {
    readonly store: Pick<ImageStore, "find" | "markUsed" | "last">;
    readonly holds: Pick<ImageHolds, "keepOnly" | "hold">;
    readonly archives: Pick<ImageArchives, "keepOnly" | "save">;
    readonly taker: Pick<ImageTaker, "take" | "holders">;
    readonly reservations: Pick<ImageReservations, "settle">;
  };
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Runs on each manager. It fetches a copy of each image that services need, if there is room, and protects
 * it from a prune with a *hold*, a container that never starts (holds.ts). So the cluster survives the loss
 * of the host that built an image. *Essential* images, those of current services and of their rollbacks,
 * come before those of older releases. Rejects when the signal aborts.
 */
export async function keepCopies(deps: ManagerCopiesDeps, signal: AbortSignal): Promise<void> {
  const { store, clock } = deps;
  await catchUp(deps, signal);
  const copies = new Copies(deps);
  let checked: Wanted | null = null;
  let dueMs = Number.POSITIVE_INFINITY;
  const step = async (): Promise<number | null> => {
    // Remember which image each compose service runs, for the time after its removal.
    await deps.images.store.last?.record(
      store.view
        .table("services")
        .unordered()
        .map(({ spec }) => readService(spec))
        .filter(({ remembersImage }) => remembersImage)
        .map(({ name, image }) => ({ service: name, image })),
    );
    const essential = essentialImages(store.view);
    await copies.follow(essential);
    const isOld = (image: string): number => Number(!essential.has(keyOf(image)));
    const needed = [...neededImages(store.view)].sort().sort((a, b) => isOld(a) - isOld(b));
    const wanted = { needed, archived: imagesToArchive(store.view) };
    if (!deepEqual(wanted, checked) || copies.lacksAny || clock.monoMs() >= dueMs) {
      const isDone = await copies.complete(wanted, signal);
      checked = wanted;
      const hasNothingToCheck = isDone && needed.length === 0;
      dueMs = hasNothingToCheck ? Number.POSITIVE_INFINITY : clock.monoMs() + RECHECK_MS;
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

/** Waits until this manager's state is current. With an outdated state, it would remove needed copies. */
async function catchUp(
  { raft, clock, logger }: ManagerCopiesDeps,
  signal: AbortSignal,
): Promise<void> {
  for (;;) {
    try {
      await raft.readBarrier(signal);
      return;
    } catch (error) {
      logger.debug("the copies of images wait for a leader", { error: errorMessage(error) });
      await sleep(clock, CATCH_UP_MS, signal);
    }
  }
}

interface Wanted {
  readonly needed: readonly string[];
  /** The images that also get an archive outside the Engine. */
  readonly archived: readonly string[];
}

class Copies {
  readonly #deps: ManagerCopiesDeps;
  /** Why images are missing here, so that each reason is logged once. */
  #failures = new Map<string, unknown>();
  #essential: ReadonlyMap<string, string> = new Map();
  /** Images of older releases that this manager could not get, and when it asks again. */
  readonly #restingUntilMs = new Map<string, number>();

  constructor(deps: ManagerCopiesDeps) {
    this.#deps = deps;
  }

  get lacksAny(): boolean {
    return this.#failures.size > 0;
  }

  /**
   * A *reservation* protects an image from removal until the state names it. This ends the reservations of
   * the images that have become essential since the last call, or are no longer essential.
   */
  async follow(essential: ReadonlyMap<string, string>): Promise<void> {
    const before = this.#essential;
    this.#essential = essential;
    for (const [key, image] of [...before, ...essential])
      if (before.has(key) !== essential.has(key))
        await this.#deps.images.reservations.settle(image);
  }

  /**
   * Fetches an image with the purpose `spare`, which must leave much of the disk free. If it does not fit
   * and too few managers have it, it is fetched as a `need`, which may take nearly all free space.
   */
  async #takeEssential(image: string, signal: AbortSignal): Promise<void> {
    const { taker } = this.#deps.images;
    try {
      await taker.take(image, signal, "spare");
    } catch (error) {
      if (!isDiskFull(error)) throw error;
      const holders = (await taker.holders(image, signal)).length;
      // Give up if no other manager can send the image, or if enough of them have it.
      if (holders === 0 || holders >= MANAGER_COPIES_MIN) throw error;
      await taker.take(image, signal, "need");
    }
  }

  /** Fetches, holds and archives the wanted images. Returns false if the Engine cannot be asked. */
  async complete({ needed, archived }: Wanted, signal: AbortSignal): Promise<boolean> {
    const { images, logger } = this.#deps;
    await images.archives.keepOnly(archived);
    let heldIds: ReadonlyMap<string, string | null>;
    try {
      heldIds = await images.holds.keepOnly(needed, signal);
    } catch (error) {
      signal.throwIfAborted();
      logger.debug("cannot check the copies of images", { error: errorMessage(error) });
      return false;
    }
    const failures = new Map<string, unknown>();
    const [present, held] = [new Set<string>(), new Set<string>()];
    for (const image of needed) {
      const lastFailure = this.#failures.get(image);
      const isEssential = this.#essential.has(keyOf(image));
      try {
        // Do not retry after `data_loss`: the same archive would have the same wrong content.
        if (isEssential && !isSwarmError(lastFailure, "data_loss"))
          await this.#takeEssential(image, signal);
        const found = await images.store.find(image, signal);
        if (found === null && isEssential) throw lastFailure ?? new Error("it was removed at once");
        // `#takeOld` fetches the missing images of older releases afterwards.
        if (found === null) continue;
        await images.store.markUsed(image, found);
        present.add(image);
        if (!isFileImage(found)) {
          const isHeld = held.has(imageKey(image)) || heldIds.get(image) === found.Id;
          if (!isHeld) await images.holds.hold(image, found, signal);
          held.add(imageKey(image));
        }
        if (archived.includes(image)) await images.archives.save(image, found, signal);
      } catch (error) {
        signal.throwIfAborted();
        failures.set(image, error);
        if (lastFailure !== undefined && errorMessage(lastFailure) === errorMessage(error))
          continue;
        logger.warn("no copy of an image on this manager", { image, error: errorMessage(error) });
      }
    }
    this.#failures = failures;
    await this.#takeOld(
      needed.filter(image => !present.has(image) && !failures.has(image)),
      signal,
    );
    return true;
  }

  /** Fetches images of older releases. Stops at the first failure, so as not to delay a new release. */
  async #takeOld(missing: readonly string[], signal: AbortSignal): Promise<void> {
    const { images, clock, logger } = this.#deps;
    for (const [image, untilMs] of this.#restingUntilMs)
      if (untilMs <= clock.monoMs()) this.#restingUntilMs.delete(image);
    for (const image of missing.filter(name => !this.#restingUntilMs.has(name))) {
      try {
        if ((await images.taker.holders(image, signal)).length === 0)
          throw new SwarmError("not_found", "no other manager has it");
        await images.taker.take(image, signal, "history");
      } catch (error) {
        signal.throwIfAborted();
        this.#restingUntilMs.set(image, clock.monoMs() + MS_PER_HOUR);
        return logger.debug("no copy of an older image", { image, error: errorMessage(error) });
      }
    }
  }
}
