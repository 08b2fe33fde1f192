import { mkdir, readdir, rm, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { withSignal } from "../../../base/async.ts";
import type { Clock } from "../../../base/clock.ts";
import { withDeadline } from "../../../base/deadline.ts";
import { orMissing, SwarmError } from "../../../base/errors.ts";
import { MS_PER_MINUTE } from "../../../base/units.ts";
import { syncDir } from "../../../system/files/durable.ts";
import { type BucketFiles, CONTENT } from "./files.ts";

/** The time limit of one access, because a mount whose server is down never answers. */
const LIMIT_MS = 2 * MS_PER_MINUTE;

/** A bucket that is mounted on every host. */
export class DirectoryFiles implements BucketFiles {
  readonly #root: string;
  readonly #clock: Clock;
  readonly #signal: AbortSignal;

  constructor(root: string, clock: Clock, signal: AbortSignal) {
    this.#root = root;
    this.#clock = clock;
    this.#signal = signal;
  }

  list(dir: string): Promise<readonly string[]> {
    return this.#inTime(async () => {
      const names = await orMissing(readdir(join(this.#root, dir)));
      if (names !== null) return names;
      // A missing directory counts as empty, but only if the bucket itself is there.
      const hasRoot = (await orMissing(readdir(this.#root))) !== null;
      if (hasRoot) return [];
      const text = `directory ${this.#root} does not exist: mount it on every host`;
      throw new SwarmError("failed_precondition", text);
    });
  }

  async put(paths: readonly string[]): Promise<void> {
    for (const path of paths.map(relative => join(this.#root, relative))) {
      await this.#inTime(async () => {
        const dir = dirname(path);
        if ((await orMissing(readdir(dir))) === null) {
          // Not recursive, so that it fails if the bucket has been unmounted.
          await mkdir(dir, { mode: 0o700 }).catch((error: NodeJS.ErrnoException) => {
            if (error.code !== "EEXIST") throw error;
          });
          await syncDir(dirname(dir));
        }
        await writeFile(path, CONTENT, { flush: true });
        await syncDir(dir);
      });
    }
  }

  async remove(paths: readonly string[]): Promise<void> {
    for (const path of paths) await this.#inTime(() => rm(join(this.#root, path), { force: true }));
  }

  #inTime<T>(work: () => Promise<T>): Promise<T> {
    return withDeadline(this.#clock, `access to ${this.#root}`, LIMIT_MS, this.#signal, signal =>
      withSignal(work(), signal),
    );
  }
}
