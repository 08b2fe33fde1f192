import { type Clock, sleep } from "../base/clock.ts";
import { errorMessage } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import type { ImageArchives } from "./archives.ts";
import { neededAs } from "./core/registry-copies.ts";
import type { ImageHolds } from "./holds.ts";
import type { ImageStore } from "./store.ts";

const SWEEP_MS = 10 * 60_000;

export interface ImageSweepDeps {
  readonly store: Pick<ImageStore, "held" | "release">;
  readonly holds: Pick<ImageHolds, "keepOnly">;
  readonly archives: Pick<ImageArchives, "keepOnly">;
  readonly isManager: () => boolean;
  /** Which of these images of this node the cluster's services need. */
  readonly needed: (names: readonly string[], signal: AbortSignal) => Promise<readonly string[]>;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Removes images of the cluster that no service has needed for a whole interval. A stack that is removed
 * and deployed again keeps its images.
 */
export async function sweepImages(deps: ImageSweepDeps, signal: AbortSignal): Promise<void> {
  const { store, clock, logger } = deps;
  /** The images that were unneeded at the last sweep. */
  let idle: ReadonlySet<string> = new Set();
  for (;;) {
    await sleep(clock, SWEEP_MS, signal);
    try {
      // Drop the holds and archives of a node that used to be a manager.
      if (!deps.isManager())
        await Promise.all([deps.holds.keepOnly([], signal), deps.archives.keepOnly([])]);
      const held = await store.held(signal);
      const needed = held.length === 0 ? [] : await deps.needed(held.map(neededAs), signal);
      const unneeded = held.filter(name => !needed.includes(neededAs(name)));
      for (const name of unneeded) if (idle.has(name)) await store.release(name, signal);
      idle = new Set(unneeded);
    } catch (error) {
      signal.throwIfAborted();
      logger.info("cannot look for unneeded images", { error: errorMessage(error) });
    }
  }
}
