import type { Clock, Timer } from "../base/clock.ts";
import { errorMessage } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";

/** A call takes less than a millisecond on most nodes. */
export const TRIM_EVERY_MS = 30_000;
/** mallopt(3): the free memory at the end of a heap above which glibc shortens the heap. */
const M_TRIM_THRESHOLD = -1;
/**
 * Without this setting, glibc raises the threshold to twice the size of the largest freed block. With
 * it, large blocks also keep getting mappings of their own, which end when the block is freed.
 */
const TRIM_THRESHOLD_BYTES = 128 * 1024;

export interface MemoryTrimmerDeps {
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Returns freed memory to the kernel. glibc keeps it for later use, but V8 needs most of it only once:
 * 9 MB to parse the daemon's code, and 6 MB to optimise it.
 */
export class MemoryTrimmer {
  readonly #deps: MemoryTrimmerDeps;
  #timer: Timer | null = null;

  constructor(deps: MemoryTrimmerDeps) {
    this.#deps = deps;
  }

  async start(): Promise<void> {
    try {
      this.#repeat(await loadTrim());
    } catch (error) {
      // musl has no such functions, and returns freed memory by itself.
      this.#deps.logger.debug("freed memory is not trimmed", { reason: errorMessage(error) });
    }
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #repeat(trim: () => void): void {
    trim();
    this.#timer = this.#deps.clock.setTimer("trim memory", TRIM_EVERY_MS, () => this.#repeat(trim));
  }
}

async function loadTrim(): Promise<() => void> {
  const { default: koffi } = await import("koffi");
  const library = koffi.load(null);
  const trim = library.func("int malloc_trim(size_t)");
  // `malloc_trim` does not shorten the heaps of other threads.
  library.func("int mallopt(int, int)")(M_TRIM_THRESHOLD, TRIM_THRESHOLD_BYTES);
  return () => trim(0);
}
