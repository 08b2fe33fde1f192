import { existsSync } from "node:fs";
import { dirname } from "node:path";
import type { Image, ImageInspectOptions } from "dockerode";
import type { Clock } from "../base/clock.ts";
import { errorMessage, isSwarmError, orNull } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import { ContainerdContent } from "../engine/containerd.ts";
import type { Ask, DockerEngine, EngineBody } from "../engine/docker-engine.ts";
import type { LoadMessage } from "../model/answers/load-messages.ts";
import { parseImageReference } from "../model/text/reference.ts";
import { flush } from "../system/files/durable.ts";
import { repositoriesOf, storedContent } from "./blob-files.ts";
import { type ImageAnswer, lacksConfig, matchesDigest } from "./content.ts";

/** The `driver-type` of an Engine with containerd's store. */
const SNAPSHOTTER = "io.containerd.snapshotter.v1";
const CONTAINERD_SOCKET = "/run/containerd/containerd.sock";

/** The fields of `GET /info` that are read. */
interface EngineInfo {
  readonly DockerRootDir: string;
  readonly DriverStatus?: readonly (readonly string[])[] | null;
  readonly Containerd?: {
    readonly Address?: string;
    readonly Namespaces?: { readonly Containers?: string };
  };
}

export interface EngineImagesDeps {
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The images of this node's Engine, in either of its two stores: the classic one, or that of containerd. */
export class EngineImages {
  readonly #engine: DockerEngine;
  readonly #deps: EngineImagesDeps;
  #content: ContainerdContent | null = null;

  constructor(engine: DockerEngine, deps: EngineImagesDeps) {
    this.#engine = engine;
    this.#deps = deps;
  }

  /**
   * Inspects an image, and returns it only if its digest begins with `hex`. For a multi-platform image,
   * all platforms are tried, because the Engine shows only this host's by default.
   */
  async withDigest(name: string, hex: string, signal: AbortSignal): Promise<ImageAnswer | null> {
    const found = await this.inspect(name, signal);
    if (found === null || matchesDigest(found, hex)) return found;
    if (!hasContainerdStore(found)) return null;
    const { Manifests = [] } = (await this.inspect(name, signal, { manifests: true })) ?? {};
    for (const { Available, ImageData } of Manifests) {
      if (!Available || ImageData === undefined) continue;
      const other = await this.inspect(name, signal, {
        platform: JSON.stringify(ImageData.Platform),
      });
      if (other !== null && matchesDigest(other, hex)) return { ...other, Id: found.Id };
    }
    return null;
  }

  /** The size of an image with its layers unpacked. containerd's store may report the packed size. */
  async sizeOf(found: ImageAnswer, signal: AbortSignal): Promise<number> {
    if (!hasContainerdStore(found)) return found.Size;
    try {
      const image = this.#image(found.Id, signal);
      const steps: readonly { readonly Size: number }[] = await image.history();
      const unpacked = steps.reduce((sum, { Size }) => sum + Size, 0);
      return Math.max(found.Size, unpacked);
    } catch (error) {
      // The Engine refuses the history of an image for another platform, because it has not unpacked it. An
      // error without an HTTP status has another cause.
      if (!isSwarmError(error) || error.details["status"] === undefined) throw error;
      return found.Size;
    }
  }

  async remove(name: string, signal: AbortSignal): Promise<void> {
    await this.#image(name, signal).remove();
  }

  /**
   * Removes the layers of canceled pulls. containerd keeps them until the next prune, so this runs a
   * prune that matches no image.
   */
  async discardPartial(signal: AbortSignal): Promise<void> {
    if (!usesContainerd(await this.#info(signal))) return;
    await this.#engine
      .docker(signal)
      .pruneImages({ filters: { label: ["swarmd.no-image-has-this"] } });
  }

  /** Where images are stored. containerd has a folder of its own, which may be on another disk. */
  async folder(signal: AbortSignal): Promise<string> {
    return this.#folderOf(await this.#info(signal));
  }

  /** Syncs the image store. The Engine does not, and after a power cut it would keep empty layer files. */
  async flush(signal: AbortSignal): Promise<void> {
    const info = await this.#info(signal);
    for (const folder of new Set([await this.#folderOf(info), info.DockerRootDir])) {
      // The Engine may report paths that this process cannot see.
      if (existsSync(folder)) await flush(folder, signal);
    }
  }

  async #folderOf(info: EngineInfo): Promise<string> {
    if (!usesContainerd(info)) return info.DockerRootDir;
    try {
      // The folder of blobs does not exist before the first image. With containerd 2, nor does its parent.
      const content = dirname(await this.#containerd(info).folder());
      return existsSync(content) ? content : dirname(content);
    } catch (error) {
      this.#deps.logger.info("cannot tell where containerd keeps images", {
        error: errorMessage(error),
      });
      return info.DockerRootDir;
    }
  }

  /** Loads the images of an archive durably, with the names that it has, and returns what the Engine says. */
  async load(archive: EngineBody, signal: AbortSignal): Promise<readonly LoadMessage[]> {
    // docker-modem uses only the two methods of a stream that the archive has.
    const load: Ask = docker => docker.loadImage(archive as NodeJS.ReadableStream, { quiet: true });
    const messages: LoadMessage[] = [];
    for await (const message of await this.#engine.messages(load, signal)) {
      messages.push(message as LoadMessage);
    }
    await this.flush(signal);
    return messages;
  }

  /** Whether the image was pulled from the registry of its name, or pushed there. */
  async isInRegistry(found: ImageAnswer, name: string, signal: AbortSignal): Promise<boolean> {
    const { domain, path } = parseImageReference(name);
    // In the classic store, only a pull or a push gives an image a repo digest. In containerd's store every
    // named image has one, so containerd's own record of the sources decides.
    const digests = (found.RepoDigests ?? []).filter(known => {
      const other = parseImageReference(known);
      return other.domain === domain && other.path === path;
    });
    const content = await this.contentOf(found, signal);
    if (content === null) return digests.length > 0;
    const host = domain.replace(/:\d+$/, "");
    return (await repositoriesOf(content, found)).includes(`${host}/${path}`);
  }

  /** containerd's store, if the Engine has this image there. */
  async contentOf(found: ImageAnswer, signal: AbortSignal): Promise<ContainerdContent | null> {
    if (!hasContainerdStore(found)) return null;
    return this.#content ?? this.#containerd(await this.#info(signal));
  }

  #containerd({ Containerd }: EngineInfo): ContainerdContent {
    // Engines before 27 do not report containerd's address.
    const { Address: address = CONTAINERD_SOCKET, Namespaces } = Containerd ?? {};
    const namespace = Namespaces?.Containers ?? "moby";
    this.#content ??= new ContainerdContent({ address, namespace }, this.#deps);
    return this.#content;
  }

  #info(signal: AbortSignal): Promise<EngineInfo> {
    return this.#engine.docker(signal).info();
  }

  list(signal: AbortSignal): Promise<readonly Pick<ImageAnswer, "Id" | "RepoTags">[]> {
    return this.#engine.docker(signal).listImages();
  }

  #image(name: string, signal: AbortSignal): Image {
    return this.#engine.docker(signal).getImage(encodeURI(name));
  }

  /** Null if there is no such image. A configuration that the Engine leaves out comes from containerd. */
  async inspect(
    name: string,
    signal: AbortSignal,
    options: ImageInspectOptions & { readonly platform?: string } = {},
  ): Promise<ImageAnswer | null> {
    const found: ImageAnswer | null = await orNull(this.#image(name, signal).inspect(options));
    if (found === null || !lacksConfig(found)) return found;
    const architecture = await this.#engine.architecture(signal);
    const content = this.#containerd(await this.#info(signal));
    try {
      const stored = await storedContent(content, found.Id, architecture);
      return { ...found, ...stored, isPartial: true };
    } catch (error) {
      const fields = { image: name, error: errorMessage(error) };
      this.#deps.logger.warn("cannot read the configuration of an image", fields);
      return { ...found, isPartial: true };
    }
  }

  async tag(id: string, name: string, signal: AbortSignal): Promise<void> {
    const colon = name.lastIndexOf(":");
    await this.#image(id, signal).tag({ repo: name.slice(0, colon), tag: name.slice(colon + 1) });
  }
}

/** Whether the image is in containerd's store, where a named image has its own id as a repo digest. */
export function hasContainerdStore({ Id, RepoDigests }: ImageAnswer): boolean {
  return (RepoDigests ?? []).some(digest => digest.endsWith(`@${Id}`));
}

function usesContainerd({ DriverStatus }: EngineInfo): boolean {
  return (DriverStatus ?? []).some(([, value]) => value === SNAPSHOTTER);
}
