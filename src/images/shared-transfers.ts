import { withSignal } from "../base/async.ts";
import { isDiskFull } from "../base/errors.ts";
import type { Purpose } from "./core/limits.ts";

/** Shares one transfer among all callers that want an image. It continues if the first caller aborts. */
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
    const running = this.#running.getOrInsertComputed(key, () => ({
      purpose,
      done: start(new AbortController().signal).finally(() => this.#running.delete(key)),
    }));
    try {
      await withSignal(running.done, signal);
    } catch (error) {
      // Retry with this caller's purpose: a task must not fail because a spare has hit its lower limit.
      if (running.purpose === purpose || !isDiskFull(error)) throw error;
      await this.join(key, purpose, start, signal);
    }
  }
}
