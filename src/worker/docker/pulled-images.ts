import type { Clock } from "../../base/clock.ts";
import { errorMessage, isSwarmError, orNull } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import { MS_PER_HOUR } from "../../base/units.ts";
import type { DockerEngine } from "../../engine/docker-engine.ts";
import { ListFile } from "../../files/list-file.ts";
import { boundedText, fieldsOf, itemsOf, timeOf } from "../../model/api/untrusted.ts";
import { type Answerers, IMAGES_PAGE } from "../../model/node/questions.ts";
import { type Disk, RELIEF_PERCENT, usedPercent } from "../../model/state/disk.ts";
import { taggedNameOf } from "../../model/text/reference.ts";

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
  /** The longest unused first. Without the file, fewer images are removed. */
  readonly #file: ListFile<Pulled>;
  readonly #deps: PulledImagesDeps;
  #savedAtMs = Number.NEGATIVE_INFINITY;

  constructor(file: string, deps: PulledImagesDeps) {
    this.#file = new ListFile(file, readPulled, error => this.#warn(error));
    this.#deps = deps;
  }

  readonly answers: Answerers<"pulled-images" | "remove-images"> = {
    "pulled-images": async () => {
      const images = await this.#file.read();
      return { images: images.flatMap(({ names }) => names).slice(0, IMAGES_PAGE) };
    },
    "remove-images": async ({ unneeded }, signal) => {
      await this.#makeRoom(new Set(unneeded), signal);
      return {};
    },
  };

  /** A task uses this image. `isNew`: its pull has brought it. */
  async record(name: string, id: string, isNew: boolean): Promise<void> {
    const usedAtMs = this.#deps.clock.nowMs();
    const before = await this.#file.read();
    const known = before.find(image => image.id === id);
    if (known === undefined && !isNew) return;
    const without = (names: readonly string[]): string[] => names.filter(one => one !== name);
    const isSaved = !known?.names.includes(name) || usedAtMs - this.#savedAtMs > SAVE_USE_MS;
    if (isSaved) this.#savedAtMs = usedAtMs;
    void this.#file.change(images => {
      const others = images
        .filter(image => image.id !== id)
        .map(image => ({ ...image, names: without(image.names) }));
      const names = images.find(image => image.id === id)?.names ?? [];
      return [...others, { id, names: [...without(names), name], usedAtMs }];
    }, isSaved);
    if (!isNew) return;
    this.#deps.onChange();
    if (before.length >= IMAGES_PAGE)
      await this.#forgetGone(usedAtMs).catch(error => this.#warn(error));
  }

  /** Somebody else may remove the images, for example with `docker image prune -a`. */
  async #forgetGone(nowMs: number): Promise<void> {
    const listed = await this.#deps.engine
      .docker(new AbortController().signal)
      .listImages({ all: true });
    const ids = new Set(listed.map(({ Id }) => Id));
    await this.#file.change(images =>
      images.filter(({ id, usedAtMs }) => ids.has(id) || usedAtMs >= nowMs),
    );
  }

  async #makeRoom(unneeded: ReadonlySet<string>, signal: AbortSignal): Promise<void> {
    const { engine, clock, disk, onChange } = this.#deps;
    const freshMs = clock.nowMs() - FRESH_MS;
    const containers = await engine.docker(signal).listContainers({ all: true });
    const inUse = new Set(containers.map(({ ImageID }) => ImageID));
    for (const { id } of await this.#file.read()) {
      const now = await disk();
      if (now === null || usedPercent(now) <= RELIEF_PERCENT) break;
      const image = (await this.#file.read()).find(one => one.id === id);
      if (image === undefined || inUse.has(id) || image.usedAtMs > freshMs) continue;
      if (!image.names.every(name => unneeded.has(name))) continue;
      if (!(await this.#remove(image, signal))) continue;
      await this.#file.change(images => images.filter(one => one.id !== id));
    }
    onChange();
  }

  /** Returns whether the image is gone. One that somebody has given a tag stays. */
  async #remove({ id, names }: Pulled, signal: AbortSignal): Promise<boolean> {
    const docker = this.#deps.engine.docker(signal, REMOVE_TIMEOUT_MS);
    const found = await orNull(docker.getImage(id).inspect());
    if (found === null) return true;
    const own = new Set(names.map(taggedNameOf));
    const tags = (found.RepoTags ?? []).filter(tag => !tag.includes("@"));
    if (!tags.every(tag => own.has(taggedNameOf(tag)))) return false;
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
