import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { errorMessage, orMissing } from "../../../base/errors.ts";
import type { Logger } from "../../../base/logger.ts";
import { Semaphore } from "../../../base/semaphore.ts";
import type { EngineVolume } from "../../../engine/volumes.ts";
import type { AnswerTo, Question } from "../../../model/node/questions.ts";
import { replaceFile } from "../../../system/files/durable.ts";
import type { Engine } from "./folders.ts";

/** Stored next to the volumes, which may be on a separate disk. No volume can have this name. */
const STAMP_FILE = ".swarmd-stamp";

interface DiskStampDeps {
  readonly engine: Engine;
  readonly logger: Logger;
}

/**
 * Reads and renews the *stamp*, a time that is stored on the node's disk. It only grows, so an earlier
 * stamp than the leader expects proves that the disk was rolled back (docs/design/volumes.md).
 */
export class DiskStamp {
  readonly #deps: DiskStampDeps;
  readonly #alone = new Semaphore({ slots: 1 });

  constructor(deps: DiskStampDeps) {
    this.#deps = deps;
  }

  /** Renews the stamp to `nextMs` if possible. Returns the stamp that is then on the disk, or 0 for none. */
  async answer(
    { expectedMs, nextMs }: Question<"stamp-disk">,
    signal: AbortSignal,
  ): Promise<AnswerTo<"stamp-disk">> {
    const { Volumes }: { readonly Volumes: readonly EngineVolume[] | null } =
      await this.#deps.engine.docker(signal).listVolumes();
    const local = Volumes?.find(({ Driver }) => Driver === "local");
    if (local === undefined) return { stampMs: 0 };
    const path = join(local.Mountpoint, "../..", STAMP_FILE);
    return this.#alone.use(signal, async () => {
      const stampMs = Number(await orMissing(readFile(path, "utf8"), ["ENOENT", "EACCES"])) || 0;
      if (stampMs >= nextMs) return { stampMs };
      // Keep a stamp that is older than expected: it is evidence until the leader has recorded it.
      if (stampMs > 0 && stampMs < expectedMs) return { stampMs };
      try {
        await replaceFile(path, `${nextMs}\n`);
        return { stampMs: nextMs };
      } catch (error) {
        // Do not fail, which would stop the backup that a full or read-only disk needs all the more.
        this.#deps.logger.debug("cannot renew the stamp of the disk", {
          error: errorMessage(error),
        });
        return { stampMs };
      }
    });
  }
}
