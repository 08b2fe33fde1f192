import { createHash } from "node:crypto";
import { createReadStream, createWriteStream } from "node:fs";
import { mkdir, readdir, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { finished } from "node:stream/promises";
import { errorMessage, isSwarmError, orMissing, SwarmError } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import { Turns } from "../base/turns.ts";
import { isFilesImage } from "../model/service/options/project-files.ts";
import type { Disk } from "../model/state/disk.ts";
import { syncDir } from "../system/files/durable.ts";
import type { ImageAnswer } from "./content.ts";
import { type Purpose, roomFor } from "./core/limits.ts";
import type { ImageRoom } from "./room.ts";
import type { ImageStore } from "./store.ts";

const PRIVATE_DIRECTORY = 0o700;

export interface ImageArchivesDeps {
  readonly store: Pick<ImageStore, "findAny" | "load" | "sizeOf" | "writeArchive">;
  readonly room: Pick<ImageRoom, "transfer">;
  readonly readDisk: (path: string) => Promise<Disk | null>;
  readonly logger: Logger;
}

/**
 * Keeps tar files, on a manager, of the images that services need but no container runs, such as those of
 * schedules. Only a running container protects an image from `docker system prune -a`. After such a
 * prune, `reload` brings the image back.
 */
export class ImageArchives {
  readonly #dir: string;
  readonly #deps: ImageArchivesDeps;
  readonly #turns = new Turns();

  constructor(dir: string, deps: ImageArchivesDeps) {
    this.#dir = dir;
    this.#deps = deps;
  }

  async has(image: string): Promise<boolean> {
    return (await this.#files()).includes(fileOf(image));
  }

  /** Saves `found`, this node's copy of the image, unless that was done before. */
  save(image: string, found: ImageAnswer, signal: AbortSignal): Promise<void> {
    return this.#turns.take(image, async () => {
      if (await this.has(image)) return;
      await mkdir(this.#dir, { recursive: true, mode: PRIVATE_DIRECTORY });
      await this.#checkRoom(image, found, signal);
      const path = join(this.#dir, fileOf(image));
      const partial = `${path}.partial`;
      const file = createWriteStream(partial, { flush: true });
      try {
        const written = this.#deps.store.writeArchive(image, found, file, signal);
        await Promise.all([written.then(() => file.end()), finished(file)]);
        await rename(partial, path);
        await syncDir(this.#dir);
      } finally {
        file.destroy();
        await rm(partial, { force: true });
      }
    });
  }

  /**
   * Throws if the archive would crowd the disk, which Raft needs too. The purpose only selects a limit of
   * core/limits.ts. Images of project files get the looser one, that of `inspection`: they are small, and a
   * service cannot restart without them.
   */
  async #checkRoom(image: string, found: ImageAnswer, signal: AbortSignal): Promise<void> {
    const disk = await this.#deps.readDisk(this.#dir);
    const bytes = await this.#deps.store.sizeOf(found, signal);
    const purpose = isFilesImage(image) ? "inspection" : "spare";
    if (disk === null || roomFor(purpose, disk) > bytes) return;
    const text = `${this.#dir} has no room for the copy that protects it from a prune`;
    throw new SwarmError("resource_exhausted", text);
  }

  /** Loads the image from its archive into the Engine. Returns false if there is no intact archive. */
  reload(image: string, purpose: Purpose, signal: AbortSignal): Promise<boolean> {
    const { store, room, logger } = this.#deps;
    const path = join(this.#dir, fileOf(image));
    const load = async (own: AbortSignal): Promise<void> => {
      const archive = createReadStream(path);
      await store.load(image, archive, own).finally(() => archive.destroy());
    };
    return this.#turns.take(image, async () => {
      if (!(await this.has(image))) return false;
      try {
        if ((await store.findAny(image, signal)) === null)
          await room.transfer({ image, purpose }, load, signal);
        return true;
      } catch (error) {
        if (!isSwarmError(error, "data_loss") && !isSwarmError(error, "failed_precondition"))
          throw error;
        logger.warn("cannot load an image from its archive", { image, error: errorMessage(error) });
        // Delete only a damaged archive. The Engine may also refuse an intact one, which may be the
        // only copy.
        if (isSwarmError(error, "data_loss")) await rm(path, { force: true });
        return false;
      }
    });
  }

  /** Removes the archives of all other images. */
  async keepOnly(images: readonly string[]): Promise<void> {
    const wanted = new Set(images.map(fileOf));
    for (const name of await this.#files())
      if (!wanted.has(name)) await rm(join(this.#dir, name), { force: true });
  }

  async #files(): Promise<readonly string[]> {
    return (await orMissing(readdir(this.#dir))) ?? [];
  }
}

function fileOf(image: string): string {
  return `${createHash("sha256").update(image).digest("hex")}.tar`;
}
