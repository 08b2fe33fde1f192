import { readdir } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { errorMessage, isSwarmError, orMissing, orNull, SwarmError } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import type { DockerEngine } from "../engine/docker-engine.ts";
import { givenName } from "../model/service/options/cluster-image.ts";
import type { ImageAnswer } from "./content.ts";
import { isHold } from "./holds.ts";
import { DRIVER, layersOf, truncatedFile } from "./layer-files.ts";

/** Tells by a layer's folder whether the Engine has created it after some moment. */
type IsNew = (dir: string) => boolean;

/**
 * Finds and removes images whose files a power cut has truncated. The Engine does not notice that, and
 * keeps such a layer when the image is loaded again. Only overlay2 is examined.
 */
export class DamagedCopies {
  readonly #engine: DockerEngine;
  readonly #logger: Logger;
  /** Layer folders that were found intact. The cache cannot go stale: a power cut ends this process too. */
  readonly #examined = new Set<string>();

  constructor(engine: DockerEngine, logger: Logger) {
    this.#engine = engine;
    this.#logger = logger;
  }

  /** Call this as a load begins, and pass the result to `trust`. If it is late, fewer layers are new. */
  async layersFromNow(signal: AbortSignal): Promise<IsNew> {
    const { Driver, DockerRootDir } = await this.#engine.docker(signal).info();
    if (Driver !== DRIVER) return () => false;
    const folder = join(DockerRootDir, DRIVER);
    const names = await orMissing(readdir(folder), ["ENOENT", "EACCES"]);
    if (names === null) return () => false;
    const old = new Set(names);
    return dir => dirname(dirname(dir)) === folder && !old.has(basename(dirname(dir)));
  }

  /**
   * Spares a loaded image's new layers the examination, because they have seen no power cut. The layers
   * from `againFrom` on that the Engine has reused are examined anew.
   */
  trust(found: ImageAnswer, isNew: IsNew, againFrom = Number.POSITIVE_INFINITY): void {
    for (const [i, { dir }] of (layersOf(found)?.layers ?? []).entries()) {
      if (isNew(dir)) this.#examined.add(dir);
      else if (i >= againFrom) this.#examined.delete(dir);
    }
  }

  /** Describes the image's damage, or returns null. Layers from `againFrom` on are examined anew. */
  async damageOf(found: ImageAnswer, againFrom = Number.POSITIVE_INFINITY): Promise<string | null> {
    for (const [i, layer] of (layersOf(found)?.layers ?? []).entries()) {
      if (i >= againFrom) this.#examined.delete(layer.dir);
      if (this.#examined.has(layer.dir)) continue;
      try {
        const file = await truncatedFile(layer);
        if (file !== null) return `${file} is too short`;
      } catch (error) {
        this.#logger.info("cannot examine a layer", { dir: layer.dir, error: errorMessage(error) });
      }
      this.#examined.add(layer.dir);
    }
    return null;
  }

  /** Removes a damaged image with all its names. Returns false if it stays, because something uses it. */
  async remove({ Id, RepoTags }: ImageAnswer, signal: AbortSignal): Promise<boolean> {
    const docker = this.#engine.docker(signal);
    const users = await docker.listContainers({ all: true, filters: { ancestor: [Id] } });
    // A hold is a container that never starts, and only protects its image from a prune.
    if (!users.every(isHold)) return false;
    try {
      for (const hold of users) await orNull(docker.getContainer(hold.Id).remove({ v: true }));
      await orNull(docker.getImage(Id).remove({ force: true }));
    } catch (error) {
      // The Engine reports a conflict: something uses the image.
      if (isSwarmError(error, "already_exists")) return false;
      throw error;
    }
    this.#logger.warn("removed a damaged image", { image: RepoTags?.[0] ?? Id });
    return true;
  }
}

export function differentImage(image: string): SwarmError {
  return new SwarmError("data_loss", `a manager sent a different image than ${givenName(image)}`);
}

export function damagedImage(name: string, damage: string): SwarmError {
  return new SwarmError(
    "failed_precondition",
    `this node's copy of the image ${name} is damaged (${damage}). Push or deploy the image again. ` +
      "If this error returns, first remove the containers and images with that layer from the node " +
      "(`docker rm`, `docker image rm`)",
  );
}
