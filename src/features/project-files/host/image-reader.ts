import { createHash } from "node:crypto";
import type { IncomingMessage } from "node:http";
import { posix } from "node:path";
import { text } from "node:stream/consumers";
import { allOf } from "../../../base/async.ts";
import { errorMessage, isSwarmError, orNull, SwarmError } from "../../../base/errors.ts";
import { Turns } from "../../../base/turns.ts";
import { MIB } from "../../../base/units.ts";
import { createContainer } from "../../../engine/create-container.ts";
import type { DockerEngine } from "../../../engine/docker-engine.ts";
import { configOf, type ImageAnswer } from "../../../images/content.ts";
import { EngineImages, type EngineImagesDeps } from "../../../images/engine-images.ts";
import { idleContainer } from "../../../images/holds.ts";
import { type TarEntry, tarEntries } from "../../../images/tar-entries.ts";
import type { Mount } from "../../../model/api/service-spec.ts";
import type { VolumeSource } from "../../../model/state/rows.ts";
import { type FileOwner, ownerOf } from "../../../worker/core/file-owner.ts";

/** Marks the containers of this file. Its value is a hash of the image's name, which their names have too. */
const LABEL = "swarmd.reads-image";
const NAME_DIGITS = 24;
const ARCHIVE_TIMEOUT_MS = 60_000;
const TEXT_MAX_BYTES = 4 * MIB;
/** The most symbolic links that are followed to a file. */
const LINKS_MAX = 8;
const OWNERS_MAX = 1_000;

/** Returns the entries at and below a path of an image. None if it lacks the path. */
export type ReadPath = (path: string) => AsyncGenerator<TarEntry, void>;
/** Returns the absolute path to which a symbolic link leads in the end. Empty for any other path. */
export type ReadLink = (path: string) => Promise<string>;

export interface OpenImage {
  readonly read: ReadPath;
  readonly readLink: ReadLink;
}

/** Reads files of this node's images, through containers that never start. */
export class ImageReader {
  readonly #engine: DockerEngine;
  readonly #images: EngineImages;
  readonly #turns = new Turns();
  /** A cache of resolved owners, keyed by image id and user. */
  readonly #owners = new Map<string, FileOwner>();

  constructor(engine: DockerEngine, deps: EngineImagesDeps) {
    this.#engine = engine;
    this.#images = new EngineImages(engine, deps);
  }

  async has(image: string, signal: AbortSignal): Promise<boolean> {
    return (await this.#images.inspect(image, signal)) !== null;
  }

  async #inspect(image: string, signal: AbortSignal): Promise<ImageAnswer> {
    const found = await this.#images.inspect(image, signal);
    if (found !== null) return found;
    throw new SwarmError("not_found", `No such image: ${image}`, { missing: "image" });
  }

  /** The uid and gid of a container's process. An empty `user` means the image's default user. */
  async ownerOf(image: string, user: string, signal: AbortSignal): Promise<FileOwner> {
    const found = await this.#inspect(image, signal);
    const spec = user || String(configOf(found)["User"] ?? "");
    const key = `${found.Id} ${spec}`;
    const readText = (path: string): Promise<string> =>
      this.open(image, signal, read => textAt(read, path));
    const owner = this.#owners.get(key) ?? (await ownerOf(spec, readText));
    if (this.#owners.size >= OWNERS_MAX) this.#owners.clear();
    this.#owners.set(key, owner);
    return owner;
  }

  /** Calls `use` with a function that reads the image. */
  open<T>(image: string, signal: AbortSignal, use: (read: ReadPath) => Promise<T>): Promise<T> {
    return this.openAll([image], signal, opened => use(opened(image).read));
  }

  /** Like `open`, for several images, whose containers are created and removed concurrently. */
  openAll<T>(
    images: readonly string[],
    signal: AbortSignal,
    use: (opened: (image: string) => OpenImage) => Promise<T>,
  ): Promise<T> {
    const opened = (image: string): OpenImage => {
      const name = containerName(keyOf(image));
      const ask = (call: "getArchive" | "infoArchive", path: string) =>
        this.#engine
          .stream(docker => docker.getContainer(name)[call]({ path }), signal, ARCHIVE_TIMEOUT_MS)
          .catch(noSuchPath);
      return {
        async *read(path) {
          const archive = await ask("getArchive", path);
          if (archive !== null) yield* tarEntries(archive);
        },
        async readLink(path) {
          const answer = await ask("infoArchive", path);
          return answer === null ? "" : linkTargetIn(answer.resume() as IncomingMessage);
        },
      };
    };
    return this.#withContainers(images, [], signal, () => use(opened));
  }

  /** Copies a path of the image into an empty volume. The Engine does so when it creates a container. */
  copyToVolume({ image, volume, path }: VolumeSource, signal: AbortSignal): Promise<void> {
    const mount: Mount = { Type: "volume", Source: volume, Target: path };
    return this.#withContainers([image], [mount], signal, () => Promise.resolve());
  }

  /**
   * Creates a container of each image for the duration of `use`. Each image has one container name, so its
   * calls take turns, and each first removes what a crash may have left.
   */
  #withContainers<T>(
    images: readonly string[],
    mounts: readonly Mount[],
    signal: AbortSignal,
    use: () => Promise<T>,
  ): Promise<T> {
    // All calls take their turns in the same order, so that no two wait for each other.
    const sorted = [...new Set(images)].sort();
    const created: string[] = [];
    const create = async (image: string): Promise<void> => {
      const key = keyOf(image);
      const body = idleContainer(
        image,
        await this.#inspect(image, signal),
        { [LABEL]: key },
        mounts,
      );
      await this.#remove(key, signal);
      await createContainer(
        this.#engine.docker(signal, ARCHIVE_TIMEOUT_MS),
        containerName(key),
        body,
      );
      created.push(key);
    };
    const inTurns = ([image, ...rest]: readonly string[]): Promise<T> =>
      image === undefined
        ? allOf(sorted.map(create))
            .then(use)
            .finally(() => allOf(created.map(key => this.#remove(key, signal))))
        : this.#turns.take(keyOf(image), () => inTurns(rest));
    return inTurns(sorted);
  }

  /** Removes reader containers left by a crash. They would prevent the removal of their images. */
  async removeLeftovers(signal: AbortSignal): Promise<void> {
    const filters = { label: [LABEL] };
    for (const { Labels } of await this.#engine
      .docker(signal)
      .listContainers({ all: true, filters })) {
      const key = Labels[LABEL] ?? "";
      await this.#turns.take(key, () => this.#remove(key, signal));
    }
  }

  async #remove(key: string, signal: AbortSignal): Promise<void> {
    const name = encodeURIComponent(containerName(key));
    await orNull(this.#engine.docker(signal).getContainer(name).remove({ v: true }));
  }
}

function keyOf(image: string): string {
  return createHash("sha256").update(image).digest("hex").slice(0, NAME_DIGITS);
}

function containerName(key: string): string {
  return `swarmd-reads-image-${key}`;
}

/** Returns null if the container lacks the path. Rethrows other errors, such as a pruned container. */
function noSuchPath(error: unknown): null {
  if (isSwarmError(error, "not_found") && error.details["missing"] !== "container") return null;
  // A part of the path is a file.
  if (errorMessage(error).includes("not a directory")) return null;
  throw error;
}

function linkTargetIn({ headers }: IncomingMessage): string {
  const stat = Buffer.from(String(headers["x-docker-container-path-stat"]), "base64").toString();
  return (JSON.parse(stat) as { readonly linkTarget: string }).linkTarget;
}

/** The text of the file at the path. Empty unless the path leads to a small file. */
async function textAt(read: ReadPath, path: string, links = 0): Promise<string> {
  let target: string | null = null;
  for await (const { header, content } of read(path)) {
    if (header.type === "file" && (header.size ?? 0) <= TEXT_MAX_BYTES) return await text(content);
    if (header.type === "symlink")
      target = posix.resolve(posix.dirname(path), header.linkname ?? "");
    break;
  }
  return target === null || links === LINKS_MAX ? "" : textAt(read, target, links + 1);
}
