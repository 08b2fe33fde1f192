import type { Clock } from "../base/clock.ts";
import { Turns } from "../base/turns.ts";
import { MS_PER_MINUTE } from "../base/units.ts";
import { keyOf } from "./core/ranks.ts";

/** How long an image is protected, so that the deployment or move that needs it can begin. */
export const RESERVED_MS = 10 * MS_PER_MINUTE;
/** Longest time that an order to remove images may have been in flight. */
const ORDER_DELAY_MS = 5_000;

/**
 * Protects an image that is about to be used. The leader orders removals by its state, which does not yet
 * name the image of a deployment or move that is just starting.
 */
export class ImageReservations {
  readonly #clock: Clock;
  readonly #untilMs = new Map<string, number>();
  readonly #turns = new Turns();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Protects an image from removal for `forMs`. With 0, only from orders that have already arrived. */
  reserve(image: string, forMs = RESERVED_MS): Promise<void> {
    const key = keyOf(image);
    return this.#set(key, Math.max(this.#untilMs.get(key) ?? 0, this.#clock.monoMs() + forMs));
  }

  /**
   * Ends a reservation, because the state now names the image, so the leader's next orders will spare it.
   */
  settle(image: string): Promise<void> {
    return this.#set(keyOf(image), this.#clock.monoMs() + ORDER_DELAY_MS);
  }

  /** Calls `remove`, unless the image was reserved when the order came, or since. */
  unlessReserved(name: string, orderedAtMs: number, remove: () => Promise<void>): Promise<void> {
    const key = keyOf(name);
    return this.#turns.take(key, async () => {
      if ((this.#untilMs.get(key) ?? Number.NEGATIVE_INFINITY) < orderedAtMs) await remove();
    });
  }

  /** Sets the end of a reservation, and waits for a removal of the image that has already begun. */
  #set(key: string, untilMs: number): Promise<void> {
    const forgottenMs = this.#clock.monoMs() - RESERVED_MS;
    for (const [other, endMs] of this.#untilMs)
      if (endMs < forgottenMs) this.#untilMs.delete(other);
    this.#untilMs.set(key, untilMs);
    return this.#turns.take(key, async () => undefined);
  }
}
