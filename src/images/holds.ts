import { posix } from "node:path";
import type { ContainerInfo } from "dockerode";
import { isSwarmError } from "../base/errors.ts";
import { createContainer } from "../engine/create-container.ts";
import type { DockerEngine } from "../engine/docker-engine.ts";
import type { Labels, Mount } from "../model/api/service-spec.ts";
import { contentHexOf, nameOnNode } from "../model/service/options/cluster-image.ts";
import type { ImageAnswer } from "./content.ts";

const LABEL = "swarmd.keeps-image";
const NAME_DIGITS = 24;

/**
 * Manages *holds*: containers that never start, and exist only to keep their image. `docker image prune
 * -a` removes every image without a container, such as that of a schedule or a rollback.
 */
export class ImageHolds {
  readonly #engine: Pick<DockerEngine, "docker">;

  constructor(engine: Pick<DockerEngine, "docker">) {
    this.#engine = engine;
  }

  /**
   * The ids of local images that may be this image, after it has lost its tag. A prune leaves an image that
   * a container uses only one of its tags. If it removes the tag by which the container was created, the
   * Engine lists the container with the image's id in place of a name.
   */
  async imageIdsFor(image: string, signal: AbortSignal): Promise<ReadonlySet<string>> {
    const all = await this.#engine.docker(signal).listContainers({ all: true });
    const holds = all.filter(({ Labels }) => Labels[LABEL] === imageKey(image));
    const untagged = all.filter(({ Image, ImageID }) => Image === ImageID);
    return new Set([...holds, ...untagged].map(({ ImageID }) => ImageID));
  }

  /** Removes the holds of all other images. Returns the held image's id for each of `images`, or null. */
  async keepOnly(
    images: readonly string[],
    signal: AbortSignal,
  ): Promise<ReadonlyMap<string, string | null>> {
    const holds = new Map(
      (await this.#list(LABEL, signal)).map(container => [container.Labels[LABEL], container]),
    );
    const wanted = new Set(images.map(imageKey));
    for (const [key = "", { Id }] of holds) if (!wanted.has(key)) await this.#remove(Id, signal);
    return new Map(images.map(image => [image, holds.get(imageKey(image))?.ImageID ?? null]));
  }

  /** Creates the hold for `found`, this node's copy of the image, and replaces an earlier hold. */
  async hold(image: string, found: ImageAnswer, signal: AbortSignal): Promise<void> {
    const name = `swarmd-keeps-image-${imageKey(image)}`;
    const body = idleContainer(nameOnNode(image), found, { [LABEL]: imageKey(image) });
    await this.#remove(name, signal);
    await createContainer(this.#engine.docker(signal), name, body);
  }

  #list(label: string, signal: AbortSignal): Promise<readonly ContainerInfo[]> {
    return this.#engine.docker(signal).listContainers({ all: true, filters: { label: [label] } });
  }

  async #remove(ref: string, signal: AbortSignal): Promise<void> {
    try {
      await this.#engine.docker(signal).getContainer(ref).remove({ v: true });
    } catch (error) {
      if (!isSwarmError(error, "not_found")) throw error;
    }
  }
}

export function isHold({ Labels, State }: ContainerInfo): boolean {
  return Boolean(Labels[LABEL]) && State === "created";
}

/** The body for `POST /containers/create` of a container that never starts. */
export function idleContainer(
  name: string,
  { Config }: ImageAnswer,
  labels: Labels,
  Mounts: readonly Mount[] = [],
): object {
  /** The keys of a map in the image's configuration, each with an empty value. */
  const emptied = (field: string): Record<string, string> =>
    Object.fromEntries(Object.keys(Config?.[field] ?? {}).map(key => [key, ""]));
  const unmounted = Object.entries(emptied("Volumes")).filter(([path]) =>
    Mounts.every(({ Target = "" }) => posix.resolve("/", Target) !== posix.resolve("/", path)),
  );
  return {
    Image: name,
    Entrypoint: ["/never-started"],
    // Blank the image's labels, or other tools would take the container for their own.
    Labels: { ...emptied("Labels"), ...labels },
    // Cover each VOLUME with a tmpfs, or the Engine would create and fill a volume for it.
    HostConfig: { NetworkMode: "none", Tmpfs: Object.fromEntries(unmounted), Mounts },
  };
}

/** The key of an image's hold. Images with the same content share it. */
export function imageKey(image: string): string {
  return contentHexOf(image).slice(0, NAME_DIGITS);
}
