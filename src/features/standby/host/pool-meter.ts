import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { sleep } from "../../../base/clock.ts";
import { errorMessage } from "../../../base/errors.ts";
import { MS_PER_MINUTE, MS_PER_S } from "../../../base/units.ts";
import { dataPathOf } from "../../../engine/pool-links.ts";
import {
  POOL_ITEMS_MAX,
  POOL_NAMES_MAX,
  type PoolItem,
  type PoolUse,
  type Shortage,
} from "../../../model/state/pool-use.ts";
import { bytesOf } from "../../volumes/host/measure.ts";
import { FULL_BYTES, floorOf, type PoolSpace, roomOf } from "../core/pool-size.ts";
import { sizeOfCopy } from "./arrivals.ts";
import { type MountedPool, type Pool, type PoolDeps, pooledVolumes } from "./pool.ts";

const LIST_MS = 10 * MS_PER_S;
/**
 * How long "was full" is reported. A node is described only every 20 s, and a program may remove its
 * file as soon as a write has failed.
 */
const FULL_SHOWN_MS = MS_PER_MINUTE;
/** Changes below this share of the disk are not reported, because each report writes the cluster's state. */
const STEP_OF_DISK = 0.01;
/** Measuring reads all directories, so it is followed by a pause of this many times its own duration. */
const PAUSE_FACTOR = 10;
const ROUNDS_PREFIX = "rounds-";

/**
 * Tells the leader how large the pool of this node is, and what fills it. The *pool* is the btrfs file
 * system for standbys, and its *room* is its free space plus what it could gain by growing.
 */
export class PoolMeter {
  readonly #deps: PoolDeps & { readonly pool: Pool };
  #volumes: readonly string[] = [];
  #largest: readonly PoolItem[] = [];
  #reported: PoolUse | undefined;

  constructor(deps: PoolDeps & { readonly pool: Pool }) {
    this.#deps = deps;
  }

  /**
   * The pool's part of the node's description. Never fails, because a node needs a description for a
   * session.
   */
  async describe(): Promise<{ readonly pool?: PoolUse }> {
    const { pool, logger } = this.#deps;
    try {
      this.#reported = pool.mounted === null ? undefined : await this.#read(pool.mounted);
    } catch (error) {
      logger.warn("cannot measure the pool", { error: errorMessage(error) });
    }
    return this.#reported === undefined ? {} : { pool: this.#reported };
  }

  /** Measures in the background, so that a description need not wait for that. */
  async run(signal: AbortSignal): Promise<void> {
    const { pool, clock, logger } = this.#deps;
    for (;;) {
      const startMs = clock.monoMs();
      try {
        if (pool.mounted !== null) await this.#list(pool.mounted, signal);
      } catch (error) {
        signal.throwIfAborted();
        logger.info("cannot list the content of the pool", { error: errorMessage(error) });
      }
      const pauseMs = Math.min(PAUSE_FACTOR * (clock.monoMs() - startMs), 5 * MS_PER_MINUTE);
      await sleep(clock, Math.max(LIST_MS, pauseMs), signal);
    }
  }

  async #read(pool: MountedPool): Promise<PoolUse> {
    const space = await pool.sizer.measure();
    const shortage = this.#shortageOf(pool, space);
    const last = this.#reported?.shortage === shortage ? this.#reported : undefined;
    // Keeps the value that was last reported, unless it has changed by a noticeable amount.
    const steadied = (now: number, before = Number.NEGATIVE_INFINITY): number =>
      Math.abs(now - before) < STEP_OF_DISK * space.diskTotal ? before : now;
    return {
      file: pool.file,
      sizeBytes: steadied(space.size, last?.sizeBytes),
      roomBytes: steadied(roomOf(space), last?.roomBytes),
      ...(shortage && { shortage }),
      volumes: this.#volumes,
      stopped: pool.arrivals.stopped().slice(0, POOL_NAMES_MAX),
      largest: this.#largest.map(item => {
        const before = last?.largest.find(({ name }) => name === item.name);
        return { ...item, bytes: steadied(item.bytes, before?.bytes) };
      }),
    };
  }

  #shortageOf({ sizer }: MountedPool, space: PoolSpace): Shortage | undefined {
    if (roomOf(space) < FULL_BYTES) return "full";
    if (this.#deps.clock.monoMs() - sizer.fullAtMs < FULL_SHOWN_MS) return "was-full";
    return roomOf(space) < floorOf(space.diskTotal) ? "low" : undefined;
  }

  async #list(pool: MountedPool, signal: AbortSignal): Promise<void> {
    const volumes = await pooledVolumes(this.#deps.engine, signal);
    this.#volumes = volumes.slice(0, POOL_NAMES_MAX).map(({ name }) => name);
    const isShort =
      this.#shortageOf(pool, await pool.sizer.measure()) !== undefined ||
      pool.arrivals.stopped().length > 0;
    // Measuring is costly, and the sizes are shown only while room is short.
    if (!isShort) {
      this.#largest = [];
      return;
    }
    const items: PoolItem[] = [];
    for (const { name, place } of volumes)
      items.push({ name, isCopy: false, bytes: await bytesOf(dataPathOf(place), signal) });
    for (const dir of await readdir(pool.mount)) {
      if (!dir.startsWith(ROUNDS_PREFIX)) continue;
      const bytes = await sizeOfCopy(join(pool.mount, dir), signal);
      items.push({ name: dir.slice(ROUNDS_PREFIX.length), isCopy: true, bytes });
    }
    this.#largest = items.sort((a, b) => b.bytes - a.bytes).slice(0, POOL_ITEMS_MAX);
  }
}
