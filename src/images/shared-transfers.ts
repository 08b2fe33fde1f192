import { withSignal } from "../base/async.ts";
import { isDiskFull } from "../base/errors.ts";
import { remembered } from "../base/lookups.ts";
import type { Purpose } from "./core/limits.ts";

/** Lets all who want an image share its transfer, which goes on even if the first of them is gone. */
export class SharedTransfers {
  readonly #running = new Map<
    string,
    { readonly purpose: Purpose; readonly done: Promise<void> }
  >();

  async join(
    key: string,
    purpose: Purpose,
    start: (signal: AbortSignal) => Promise<void>,
    signal: AbortSignal,
  ): Promise<void> {
    const running = remembered(this.#running, key, () => ({
      purpose,
      done: start(new AbortController().signal).finally(() => this.#running.delete(key)),
    }));
    try {
      await withSignal(running.done, signal);
    } catch (error) {
      // A task must not fail at the limit of a spare.
      if (running.purpose === purpose || !isDiskFull(error)) throw error;
      await this.join(key, purpose, start, signal);
    }
  }
}
