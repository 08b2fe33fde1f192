import { readFile } from "node:fs/promises";
import type { Clock } from "../../base/clock.ts";
import { errnoOf, errorMessage, isSwarmError, orNull } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import { MS_PER_HOUR } from "../../base/units.ts";
import type { DockerEngine } from "../../engine/docker-engine.ts";
import { replaceFile } from "../../files/durable.ts";
import { boundedText, fieldsOf, itemsOf, timeOf } from "../../model/api/untrusted.ts";
import { type Answerers, IMAGES_PAGE } from "../../model/node/questions.ts";
import { type Disk, RELIEF_PERCENT, usedPercent } from "../../model/state/disk.ts";
import { parseImageReference } from "../../model/text/reference.ts";

/** The times of use only give an order, so they are saved rarely. */
const SAVE_USE_MS = MS_PER_HOUR;
/** The leader may not have known of a task that has just got its image. */
const FRESH_MS = 5_000;
const REMOVE_TIMEOUT_MS = 60_000;

interface Pulled {
  readonly id: string;
  /** As services have named it. Empty if its tag has moved to another image. */
  readonly names: readonly string[];
  readonly usedAtMs: number;
}

export interface PulledImagesDeps {
  readonly engine: DockerEngine;
  /** The disk with the Engine's images. */
  readonly disk: () => Promise<Disk | null>;
  /** Called after an image was added or removed. */
  readonly onChange: () => void;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Remembers the images that swarmd has brought from registries, because it removes no others. */
export class PulledImages {
  readonly #file: string;
  readonly #deps: PulledImagesDeps;
  /** The longest unused first. */
  #images: readonly Pulled[] = [];
  /** Reading and writing the file take turns. */
  #work: Promise<void>;
  #savedAtMs = Number.NEGATIVE_INFINITY;

  constructor(file: string, deps: PulledImagesDeps) {
    this.#file = file;
    this.#deps = deps;
    this.#work = this.#load();
  }

  readonly answers: Answerers<"pulled-images" | "remove-images"> = {
    "pulled-images": async () => {
      await this.#work;
      return { images: this.#images.flatMap(({ names }) => names).slice(0, IMAGES_PAGE) };
    },
    "remove-images": async ({ unneeded }, signal) => {
      await this.#makeRoom(new Set(unneeded), signal);
      return {};
    },
  };

  /** A task uses this image. `isNew`: its pull has brought it. */
  async record(name: string, id: string, isNew: boolean): Promise<void> {
    await this.#work;
    const usedAtMs = this.#deps.clock.nowMs();
    const known = this.#images.find(image => image.id === id);
    if (known === undefined && !isNew) return;
    const without = (names: readonly string[]): string[] => names.filter(one => one !== name);
    const others = this.#images
      .filter(image => image !== known)
      .map(image => ({ ...image, names: without(image.names) }));
    const used = { id, names: [...without(known?.names ?? []), name], usedAtMs };
    this.#images = [...others, used].slice(-IMAGES_PAGE);
    if (isNew) this.#deps.onChange();
    if (!known?.names.includes(name) || usedAtMs - this.#savedAtMs > SAVE_USE_MS) this.#save();
  }

  async #makeRoom(unneeded: ReadonlySet<string>, signal: AbortSignal): Promise<void> {
    const { engine, clock, disk, onChange } = this.#deps;
    await this.#work;
    const freshMs = clock.nowMs() - FRESH_MS;
    const containers = await engine.docker(signal).listContainers({ all: true });
    const inUse = new Set(containers.map(({ ImageID }) => ImageID));
    for (const { id } of this.#images) {
      const now = await disk();
      if (now === null || usedPercent(now) <= RELIEF_PERCENT) break;
      const image = this.#images.find(one => one.id === id);
      if (image === undefined || inUse.has(id) || image.usedAtMs > freshMs) continue;
      if (!image.names.every(name => unneeded.has(name))) continue;
      if (!(await this.#remove(image, signal))) continue;
      this.#images = this.#images.filter(one => one.id !== id);
      this.#save();
    }
    onChange();
  }

  /** Returns whether the image is gone. One that somebody has given a tag stays. */
  async #remove({ id, names }: Pulled, signal: AbortSignal): Promise<boolean> {
    const docker = this.#deps.engine.docker(signal, REMOVE_TIMEOUT_MS);
    const found = await orNull(docker.getImage(id).inspect());
    if (found === null) return true;
    const own = new Set(names.map(tagOf));
    const tags = (found.RepoTags ?? []).filter(tag => !tag.includes("@"));
    if (!tags.every(tag => own.has(tagOf(tag)))) return false;
    try {
      // Without force, the Engine refuses an id that has several names.
      for (const name of [...tags, ...(found.RepoDigests ?? []), id]) {
        await orNull(docker.getImage(encodeURI(name)).remove());
      }
    } catch (error) {
      // A container or another image needs it.
      if (isSwarmError(error, "already_exists")) return false;
      throw error;
    }
    this.#deps.logger.info("removed an image to free disk space", { image: names[0] ?? id });
    return true;
  }

  /** Without the file, fewer images are removed, and nothing else is lost. */
  async #load(): Promise<void> {
    try {
      this.#images = itemsOf(
        JSON.parse(await readFile(this.#file, "utf8")),
        IMAGES_PAGE,
        readPulled,
      );
    } catch (error) {
      if (errnoOf(error) !== "ENOENT") this.#warn(error);
    }
  }

  #save(): void {
    this.#savedAtMs = this.#deps.clock.nowMs();
    this.#work = this.#work
      .then(() => replaceFile(this.#file, JSON.stringify(this.#images)))
      .catch((error: unknown) => this.#warn(error));
  }

  #warn(error: unknown): void {
    this.#deps.logger.warn("cannot keep the list of pulled images", { error: errorMessage(error) });
  }
}

function readPulled(value: unknown): Pulled | null {
  const { id, names, usedAtMs } = fieldsOf(value);
  const texts = itemsOf(names, IMAGES_PAGE, name => boundedText(name) || null);
  return boundedText(id) === ""
    ? null
    : { id: boundedText(id), names: texts, usedAtMs: timeOf(usedAtMs) };
}

function tagOf(name: string): string {
  const { domain, path, tag } = parseImageReference(name);
  return `${domain}/${path}:${tag || "latest"}`;
}
