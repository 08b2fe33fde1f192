import { type Clock, sleep } from "../../../base/clock.ts";
import { errorMessage, SwarmError } from "../../../base/errors.ts";
import type { Logger } from "../../../base/logger.ts";
import { Semaphore } from "../../../base/semaphore.ts";
import { MS_PER_MINUTE, MS_PER_S } from "../../../base/units.ts";
import { formatBytes } from "../../../model/service/resources.ts";
import {
  cutOf,
  exitRoomOf,
  FULL_BYTES,
  freeOf,
  growthOf,
  mayGoOnShrinking,
  type PoolDemand,
  type PoolSpace,
  roomOf,
  SPARE_BYTES,
  safeForMs,
  sparseChunks,
} from "../core/pool-size.ts";
import { noRoom, type PoolFile } from "./pool-file.ts";

/**
 * A *burst* is what programs are expected to write next: twice as much as in the last period of this
 * length.
 */
const BURST_MS = 2 * MS_PER_S;
/** The pool keeps a surplus this long, because snapshots and logs come and go. */
const SURPLUS_KEPT_MS = MS_PER_MINUTE;
/** How long the pool keeps a surplus if the rest of the disk has much less free space. */
const SURPLUS_KEPT_BRIEFLY_MS = 5 * MS_PER_S;
/** The backoff after an attempt to shrink has failed or was interrupted. */
const RETRY_MS = MS_PER_MINUTE;
/** The backoff after a compaction that has left gaps. Another would be costly, and would leave them again. */
const COMPACT_AGAIN_MS = 5 * MS_PER_MINUTE;
/** The attempts to free the disk span 35 s, because btrfs frees deleted files and snapshots within 30 s. */
const EXIT_ATTEMPTS = 8;
const EXIT_RETRY_MS = 5 * MS_PER_S;
/** Each compaction moves the chunks that are used up to this percentage. The emptiest come first. */
const COMPACTED_PERCENTS = [0, 25, 50, 75];
/** Chunks this full are compacted only while data leaves the pool: that moves nine bytes to free one. */
const THOROUGH_PERCENT = 90;

export interface PoolSizerDeps {
  readonly file: Pick<
    PoolFile,
    "measure" | "repair" | "commit" | "growTo" | "shrinkTo" | "compact"
  >;
  readonly clock: Clock;
  readonly logger: Logger;
  /** The kernel's release, as `uname -r` prints it. */
  readonly kernel: string;
}

interface Shrinking {
  readonly stop: AbortController;
  readonly ended: Promise<void>;
}

/**
 * Keeps the size of a mounted pool near that of its data. It grows the pool at once when free space gets
 * short, and shrinks it in the background after a surplus has lasted for a while. `Pool` calls `check`
 * periodically, and core/pool-size.ts has the rules and the terms.
 */
export class PoolSizer {
  /** Whether the pool has volumes, and not only copies. */
  isLive = false;
  /** When the pool was last seen full, on the monotonic clock. */
  fullAtMs = Number.NEGATIVE_INFINITY;
  readonly #deps: PoolSizerDeps;
  readonly #lock = new Semaphore({ slots: 1 });
  /**
   * Caps on the *reserve*, the free space that the pool keeps. There is one for each operation that needs
   * that space on the disk instead.
   */
  readonly #reserveLimits = new Set<{ readonly bytes: number }>();
  /** The pool's use at the last checks, from which a burst is estimated. */
  #recent: readonly { readonly atMs: number; readonly used: number }[] = [];
  /**
   * All bytes that were ever passed to `reserve`. They are subtracted from the pool's use, so that they do
   * not look like a burst: their writer has already waited for the pool to grow.
   */
  #reserved = 0;
  #shrinking: Shrinking | null = null;
  /** The size to which btrfs is shrinking. It allocates nothing past that, but still reports the old size. */
  #nextSize = Number.POSITIVE_INFINITY;
  #surplusSinceMs: number | null = null;
  #retryAtMs = 0;
  #compactAtMs = 0;
  /** The pool's free bytes at the last check. */
  #free = 0;
  /** The running `btrfs send` commands that forbid shrinking. */
  #sends = 0;
  #isClosed = false;

  constructor(deps: PoolSizerDeps) {
    this.#deps = deps;
  }

  /**
   * How long the next `check` of an idle pool may wait. During a shrink `#free` is outdated, so the pool is
   * treated as having no free space.
   */
  get safeForMs(): number {
    return safeForMs(this.#shrinking === null ? this.#free : 0, this.isLive);
  }

  /** The pool's space as it will be after a running shrink. */
  async measure(): Promise<PoolSpace> {
    const space = await this.#deps.file.measure();
    const cut = Math.max(0, space.size - this.#nextSize);
    const { size, unallocated, diskFree } = space;
    return { ...space, size: size - cut, unallocated: unallocated - cut, diskFree: diskFree + cut };
  }

  /** Grows the pool, or begins to shrink it. While something is written, call it several times a second. */
  check(signal: AbortSignal): Promise<void> {
    return this.#lock.use(signal, async () => {
      if (this.#isClosed) return;
      const space = await this.#grow(0, signal);
      this.#free = freeOf(space);
      if (this.#shrinking === null && this.#isShrinkingDue(space)) this.#startShrinking();
    });
  }

  repair(signal: AbortSignal): Promise<void> {
    const { file } = this.#deps;
    return this.#lock.use(signal, async () => {
      if (this.#shrinking === null) await file.repair(await file.measure(), signal);
    });
  }

  /** Makes room for `bytes` of new data. Throws if the disk lacks the space. */
  reserve(bytes: number, signal: AbortSignal): Promise<void> {
    return this.#lock.use(signal, async () => {
      const room = roomOf(await this.measure());
      if (bytes > room) throw noRoom(bytes, room);
      await this.#grow(bytes, signal);
      this.#reserved += bytes;
    });
  }

  /**
   * Shrinks the pool until the disk has `bytes` free, and then runs `work`, which copies data out of the
   * pool. Throws if the disk cannot get that space.
   */
  async leaving<T>(bytes: number, work: () => Promise<T>, signal: AbortSignal): Promise<T> {
    const { file, clock } = this.#deps;
    const limit = { bytes: Number.POSITIVE_INFINITY };
    const diskRoom = async (): Promise<number> =>
      Math.max(0, (await file.measure()).diskFree - SPARE_BYTES / 2);
    this.#reserveLimits.add(limit);
    try {
      for (let attempt = 1; attempt <= EXIT_ATTEMPTS; attempt += 1) {
        if (attempt > 1) await sleep(clock, EXIT_RETRY_MS, signal);
        const space = await this.measure();
        // Cap the reserve, so that the pool leaves the copy its space, but keep some for running services.
        if (exitRoomOf(space) >= bytes)
          limit.bytes = Math.max(SPARE_BYTES / 4, (roomOf(space) - bytes) / 2);
        if ((await diskRoom()) < bytes) await this.#shrinkNow(signal);
        if ((await diskRoom()) >= bytes) return await work();
      }
      const text =
        `the disk has no room for the data of the pool: ` +
        `${formatBytes(bytes)} needed, ${formatBytes(await diskRoom())} free`;
      throw new SwarmError("resource_exhausted", text);
    } finally {
      this.#reserveLimits.delete(limit);
    }
  }

  /** Shrinks the pool as far as possible, because nothing will write into it. */
  giveBack(signal: AbortSignal): Promise<void> {
    this.#reserveLimits.add({ bytes: 0 });
    return this.#shrinkNow(signal);
  }

  /** Runs `work`, a `btrfs send`. Before Linux 5.17 that fails during a shrink, so any shrink is stopped. */
  async sending<T>(work: () => Promise<T>): Promise<T> {
    const [major = 0, minor = 0] = this.#deps.kernel.split(/\D/).map(Number);
    if (major > 5 || (major === 5 && minor >= 17)) return work();
    this.#sends += 1;
    try {
      await this.#stopShrinking();
      return await work();
    } finally {
      this.#sends -= 1;
    }
  }

  /** Resolves when nothing works on the pool any more. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#lock.use(new AbortController().signal, () => this.#stopShrinking());
  }

  #demand(incoming = 0): PoolDemand {
    const used = this.#recent.map(sample => sample.used);
    const burst = 2 * Math.max(0, (used.at(-1) ?? 0) - Math.min(...used));
    const reserveMax = Math.min(...[...this.#reserveLimits].map(({ bytes }) => bytes));
    return { isLive: this.isLive, incoming, burst, reserveMax };
  }

  /** Grows the pool if necessary, and stops a shrink that is in the way. Returns the space before that. */
  async #grow(incoming: number, signal: AbortSignal): Promise<PoolSpace> {
    const { file, clock } = this.#deps;
    if (this.#shrinking !== null) {
      const space = await this.measure();
      if (mayGoOnShrinking(space, this.#demand(), incoming)) return space;
      await this.#stopShrinking();
      this.#retryAtMs = clock.monoMs() + RETRY_MS;
    }
    const space = await file.measure();
    const atMs = clock.monoMs();
    // Always keep the latest sample, because a slow growth may have delayed this check.
    const earlier = this.#recent.filter(
      (sample, i, all) => atMs - sample.atMs < BURST_MS || i === all.length - 1,
    );
    this.#recent = [...earlier, { atMs, used: space.size - freeOf(space) - this.#reserved }];
    if (roomOf(space) < FULL_BYTES) this.fullAtMs = atMs;
    const growth = growthOf(space, this.#demand(incoming));
    if (growth > 0) await file.growTo(space.size + growth, signal);
    return space;
  }

  #isShrinkingDue(space: PoolSpace): boolean {
    const nowMs = this.#deps.clock.monoMs();
    if (!this.#hasSurplus(space)) this.#surplusSinceMs = null;
    else this.#surplusSinceMs ??= nowMs;
    if (this.#surplusSinceMs === null || this.#sends > 0 || nowMs < this.#retryAtMs) return false;
    // After a compaction that has left gaps, wait before the next one. But shrink if there is something to
    // cut off without compacting, as when btrfs has only now freed deleted blocks.
    if (nowMs < this.#compactAtMs && cutOf(space, this.#demand()) === 0) return false;
    const isDiskShort = space.diskFree - SPARE_BYTES < freeOf(space) / 2;
    const keptMs = isDiskShort ? SURPLUS_KEPT_BRIEFLY_MS : SURPLUS_KEPT_MS;
    return nowMs - this.#surplusSinceMs >= keptMs;
  }

  #hasSurplus(space: PoolSpace): boolean {
    const { data, metadata } = sparseChunks(space, this.#demand());
    return data || metadata || cutOf(space, this.#demand()) > 0;
  }

  async #shrinkNow(signal: AbortSignal): Promise<void> {
    const { stop, ended } = await this.#lock.use(signal, async () => {
      await this.#stopShrinking();
      return this.#startShrinking();
    });
    const abort = (): void => stop.abort(signal.reason);
    signal.addEventListener("abort", abort);
    await ended;
    signal.removeEventListener("abort", abort);
    signal.throwIfAborted();
  }

  #startShrinking(): Shrinking {
    const { clock, logger } = this.#deps;
    const stop = new AbortController();
    this.#recent = [];
    const ended = this.#shrink(stop.signal)
      .catch((error: unknown) => {
        if (stop.signal.aborted) return;
        logger.warn("cannot shrink the pool", { error: errorMessage(error) });
        this.#retryAtMs = clock.monoMs() + RETRY_MS;
      })
      .finally(() => {
        this.#shrinking = null;
      });
    this.#shrinking = { stop, ended };
    return this.#shrinking;
  }

  async #stopShrinking(): Promise<void> {
    this.#shrinking?.stop.abort(new SwarmError("canceled", "the pool is needed"));
    await this.#shrinking?.ended;
  }

  /** Cuts off the surplus, and compacts ever fuller chunks while gaps remain or btrfs refuses the cut. */
  async #shrink(signal: AbortSignal): Promise<void> {
    const { file, clock } = this.#deps;
    await file.commit(signal);
    let failure = await this.#cut(signal);
    const thorough = this.#reserveLimits.size > 0 ? [THOROUGH_PERCENT] : [];
    for (const percent of [...COMPACTED_PERCENTS, ...thorough]) {
      const { data, metadata } = sparseChunks(await file.measure(), this.#demand());
      if (!data && !metadata && failure === null) return;
      if (data || failure !== null) await file.compact("data", percent, signal);
      if (metadata) await file.compact("metadata", percent, signal);
      failure = await this.#cut(signal);
    }
    if (failure !== null) throw failure.error;
    if (this.#hasSurplus(await file.measure()))
      this.#compactAtMs = clock.monoMs() + COMPACT_AGAIN_MS;
  }

  /** Cuts off the surplus. If btrfs refuses, its error is returned, because a compaction may help. */
  async #cut(signal: AbortSignal): Promise<{ readonly error: unknown } | null> {
    const { file } = this.#deps;
    for (;;) {
      const space = await file.measure();
      const cut = cutOf(space, this.#demand());
      if (cut === 0) return null;
      this.#nextSize = space.size - cut;
      try {
        await file.shrinkTo(this.#nextSize, signal);
      } catch (error) {
        signal.throwIfAborted();
        return { error };
      } finally {
        this.#nextSize = Number.POSITIVE_INFINITY;
      }
    }
  }
}
