import type { Clock } from "../../../base/clock.ts";
import { NS_PER_MS } from "../../../base/units.ts";
import { FILES_MAX } from "../../../model/service/options/project-files.ts";
import type { FileState } from "./file-states.ts";

/** Files changed more recently are not cached: timestamps are coarse, so a second change may not show. */
const SETTLED_MS = 2_000;

type Version = Pick<FileState, "dev" | "ino" | "ctimeNs" | "size">;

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

  /** The hashes of the files, in their order. `read` gets those that are not known. */
  async of<F extends { readonly found: Version }>(
    files: readonly F[],
    read: (unknown: readonly F[]) => Promise<readonly (string | null)[]>,
  ): Promise<readonly (string | null)[]> {
    const settledMs = this.#clock.nowMs() - SETTLED_MS;
    const hashes = new Map(files.map(file => [file, this.#hashes.get(keyOf(file.found)) ?? null]));
    const unknown = files.filter(file => hashes.get(file) === null);
    const fresh = await read(unknown);
    if (this.#hashes.size + unknown.length > FILES_MAX) this.#hashes.clear();
    for (const [i, file] of unknown.entries()) hashes.set(file, fresh[i] ?? null);
    for (const [{ found }, hash] of hashes)
      if (hash !== null && Number(found.ctimeNs) / NS_PER_MS < settledMs)
        this.#hashes.set(keyOf(found), hash);
    return [...hashes.values()];
  }
}

function keyOf({ dev, ino, ctimeNs, size }: Version): string {
  return [dev, ino, ctimeNs, size].join();
}
