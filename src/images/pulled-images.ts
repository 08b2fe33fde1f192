import type { Clock } from "../base/clock.ts";
import { errorMessage, orNull } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import { MS_PER_HOUR } from "../base/units.ts";
import type { DockerEngine } from "../engine/docker-engine.ts";
import * as json from "../model/api/decoders.ts";
import { IMAGES_PAGE } from "../model/node/questions.ts";
import { repositoryOf, taggedNameOf } from "../model/text/reference.ts";
import { ListFile } from "../system/files/list-file.ts";
import type { ImageAnswer } from "./content.ts";
import { isPinned } from "./core/pull-query.ts";

/** The times of use only decide the order of removal, so they are saved rarely. */
const SAVE_USE_MS = MS_PER_HOUR;
const REMOVE_TIMEOUT_MS = 60_000;

interface Pulled extends json.Decoded<typeof decodePulled> {}
const decodePulled = json.object({
  id: json.required(json.nonEmpty(json.text())),
  /** The names by which services have used it. Empty if its tag has moved to another image. */
  names: json.names(IMAGES_PAGE),
  usedAtMs: json.time,
});

export interface PulledImagesDeps {
  readonly engine: DockerEngine;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Remembers the images that swarmd has brought from registries, because it removes no others. */
export class PulledImages {
  /** Least recently used first. If the file is lost, fewer images are removed. */
  readonly #file: ListFile<Pulled>;
  readonly #deps: PulledImagesDeps;
  #savedAtMs = Number.NEGATIVE_INFINITY;

  constructor(file: string, deps: PulledImagesDeps) {
    this.#file = new ListFile(file, decodePulled, error => this.#warn(error));
    this.#deps = deps;
  }

  /** The names of the pulled images, least recently used first. */
  async names(): Promise<readonly string[]> {
    return (await this.#file.read()).flatMap(({ names }) => names).slice(0, IMAGES_PAGE);
  }

  /**
   * The ids of the images that have lost all their names, because a later pull gave the tag to another
   * image.
   */
  async nameless(): Promise<readonly string[]> {
    return (await this.#file.read()).filter(({ names }) => names.length === 0).map(({ id }) => id);
  }

  async find(nameOrId: string): Promise<Pulled | undefined> {
    return (await this.#file.read()).find(
      pulled => pulled.id === nameOrId || pulled.names.includes(nameOrId),
    );
  }

  /** Records that a task uses this image. `isNew`: the pull has just downloaded it. */
  async record(name: string, id: string, isNew: boolean): Promise<void> {
    const usedAtMs = this.#deps.clock.nowMs();
    const before = await this.#file.read();
    const known = before.find(image => image.id === id);
    // swarmd has not brought this image.
    if (known === undefined && !isNew) return;
    const without = (names: readonly string[]): string[] => names.filter(other => other !== name);
    const isNewName = !known?.names.includes(name);
    const mustSave = isNewName || usedAtMs - this.#savedAtMs > SAVE_USE_MS;
    if (mustSave) this.#savedAtMs = usedAtMs;
    // The name leaves all other images, and this image moves to the end of the list.
    void this.#file.change(images => {
      const others = images
        .filter(image => image.id !== id)
        .map(image => ({ ...image, names: without(image.names) }));
      const names = images.find(image => image.id === id)?.names ?? [];
      return [...others, { id, names: [...without(names), name], usedAtMs }];
    }, mustSave);
    // The list has outgrown what one answer to the leader can hold, so drop the images that no longer
    // exist.
    if (isNew && before.length >= IMAGES_PAGE)
      await this.#forgetGone(usedAtMs).catch(error => this.#warn(error));
  }

  /** Forgets images that somebody else has removed, for example with `docker image prune -a`. */
  async #forgetGone(nowMs: number): Promise<void> {
    const listed = await this.#deps.engine
      .docker(new AbortController().signal)
      .listImages({ all: true });
    const ids = new Set(listed.map(({ Id }) => Id));
    await this.#file.change(images =>
      images.filter(({ id, usedAtMs }) => ids.has(id) || usedAtMs >= nowMs),
    );
  }

  /** Removes an image with all its names. The Engine refuses if a container or another image needs it. */
  async remove({ Id, RepoTags, RepoDigests }: ImageAnswer, signal: AbortSignal): Promise<void> {
    const docker = this.#deps.engine.docker(signal, REMOVE_TIMEOUT_MS);
    const tags = (RepoTags ?? []).filter(tag => !isPinned(tag));
    // Without force, the Engine refuses an id that has several names.
    for (const name of [...tags, ...(RepoDigests ?? []), Id])
      await orNull(docker.getImage(encodeURI(name)).remove());
    await this.forget(Id);
  }

  async forget(id: string): Promise<void> {
    if (await this.find(id))
      await this.#file.change(images => images.filter(image => image.id !== id));
  }

  #warn(error: unknown): void {
    this.#deps.logger.warn("cannot keep the list of pulled images", { error: errorMessage(error) });
  }
}

/**
 * Whether all of the image's tags and repositories are among `names`, those that swarmd has brought. Any
 * other belongs to a user, so the image must stay. A pull by digest brings no tag, and an image whose tag
 * has moved on keeps its digest.
 */
export function isBroughtBy(
  names: readonly string[],
  { RepoTags, RepoDigests }: ImageAnswer,
): boolean {
  const tagsIn = (all: readonly string[]): string[] =>
    all.filter(reference => !isPinned(reference)).map(taggedNameOf);
  const tags = tagsIn(names);
  const repositories = names.map(repositoryOf);
  if (!tagsIn(RepoTags ?? []).every(tag => tags.includes(tag))) return false;
  return (
    names.length === 0 ||
    (RepoDigests ?? []).every(digest => repositories.includes(repositoryOf(digest)))
  );
}
