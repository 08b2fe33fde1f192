import type { BigIntStats } from "node:fs";
import type { Clock } from "../../../base/clock.ts";
import { FILES_MAX } from "../../../model/service/options/project-files.ts";

/** Files changed more recently are not cached: timestamps are coarse, so a second change may not show. */
const SETTLED_MS = 2_000;

/**
 * Caches file hashes by inode, ctime and size, as git does. Only reports use the cache. A deployment reads
 * each file again before it replaces or removes it.
 */
export class KnownHashes {
  readonly #clock: Pick<Clock, "nowMs">;
  readonly #hashes = new Map<string, string>();

  constructor(clock: Pick<Clock, "nowMs">) {
    this.#clock = clock;
  }

  async of(file: BigIntStats, read: () => Promise<string | null>): Promise<string | null> {
    const key = [file.dev, file.ino, file.ctimeNs, file.size].join();
    const known = this.#hashes.get(key);
    if (known !== undefined) return known;
    const isSettled = Number(file.ctimeMs) < this.#clock.nowMs() - SETTLED_MS;
    const hash = await read();
    if (this.#hashes.size >= FILES_MAX) this.#hashes.clear();
    if (hash !== null && isSettled) this.#hashes.set(key, hash);
    return hash;
  }
}
