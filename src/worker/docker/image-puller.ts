import { withSignal } from "../../base/async.ts";
import type { Clock } from "../../base/clock.ts";
import { withDeadline } from "../../base/deadline.ts";
import { errorMessage, isSwarmError, orNull, SwarmError } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import { remembered } from "../../base/lookups.ts";
import type { DockerEngine } from "../../engine/docker-engine.ts";
import { pullImage } from "../../engine/pull-image.ts";
import { mayHaveCopy } from "../../images/core/registry-copies.ts";
import type { ImageTaker } from "../../images/taker.ts";
import { type ImageLack, STILL_PULLING } from "../../model/node/image-lack.ts";
import { isClusterImage } from "../../model/service/options/cluster-image.ts";
import { readService } from "../../model/service/read-service.ts";
import { registryOf } from "../../model/text/reference.ts";
import type { TaskWork } from "../core/task-work.ts";
import { isPinned, pullQuery } from "./image-ref.ts";
import type { PulledImages } from "./pulled-images.ts";

/** If the image is on this node, wait this long for the registry. */
export const REGISTRY_PATIENCE_MS = 10_000;
/** After a time-out, use local images for this long without asking the registry. */
export const REGISTRY_REST_MS = 60_000;
/** Each task pulls. The failures for one image are logged once in this time. */
export const WARNING_REST_MS = 60_000;

export interface ImagePullerDeps {
  readonly engine: DockerEngine;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Gets an image that no registry has. */
  readonly takeImage: (image: string, signal: AbortSignal) => Promise<void>;
  /** Absent: the images of registries come only from there. */
  readonly copies?: Pick<ImageTaker, "copyOf" | "takeCopy"> | undefined;
  /** Absent: nobody remembers what was pulled. */
  readonly pulled?: Pick<PulledImages, "record"> | undefined;
}

/** The fields of `GET /images/NAME/json` that are read. */
interface ImageAnswer {
  readonly Id: string;
  readonly Architecture?: string;
}

/**
 * Updates this node's image to the registry's, as swarm mode does before each task, because a tag
 * may have moved. An image with a digest cannot change, so the registry is asked only if the image
 * for this node's processor is missing. containerd's store can have an image for other processors
 * only.
 *
 * A pull has no time-out. The Engine loads few layers at a time, and says nothing while an image
 * waits for its turn. It reports registries that do not answer itself.
 */
export class ImagePuller {
  readonly #deps: ImagePullerDeps;
  /** Running pulls by image and credentials. */
  readonly #running = new Map<string, Promise<void>>();
  /** Registries that did not answer, and the time until which they are not asked. */
  readonly #silent = new Map<string, number>();

  /** Images whose failed pull was logged, and the time until which no other one is. */
  readonly #warned = new Map<string, number>();

  constructor(deps: ImagePullerDeps) {
    this.#deps = deps;
  }

  /**
   * Throws if the registry's image cannot be fetched, even if an older one is on this node. Throws
   * `unavailable` if the Engine does not answer.
   */
  async pull(image: string, registryAuth: string, signal: AbortSignal): Promise<void> {
    const key = `${image} ${registryAuth}`;
    const running = remembered(this.#running, key, () => {
      // The pull continues even if its first task is gone, because other tasks may wait for it.
      return this.#get(image, registryAuth).finally(() => this.#running.delete(key));
    });
    await withSignal(running, signal);
  }

  /** Pulls an image that is missing. Returns why it still is, or nothing. A slow pull continues. */
  async lackOf(image: string, registryAuth: string, signal: AbortSignal): Promise<ImageLack> {
    // The Engine does not know the names of the cluster's images.
    if (!isClusterImage(image) && (await this.#find(image, signal)) !== null) return { lack: "" };
    return withDeadline(this.#deps.clock, "the pull", REGISTRY_PATIENCE_MS, signal, inner =>
      this.pull(image, registryAuth, inner),
    ).then(
      () => ({ lack: "" }),
      (error: unknown) =>
        isSwarmError(error, "deadline_exceeded") ? STILL_PULLING : { lack: errorMessage(error) },
    );
  }

  async #get(image: string, registryAuth: string): Promise<void> {
    const own = new AbortController().signal;
    if (isClusterImage(image)) return this.#take(image, own);
    try {
      const known = await this.#find(image, own);
      await this.#refresh(image, known, registryAuth, own);
      const now = this.#deps.pulled && (await this.#find(image, own));
      if (now) await this.#deps.pulled?.record(image, now.Id, now.Id !== known?.Id);
    } catch (error) {
      // An Engine that is down is reported elsewhere.
      if (!isSwarmError(error, "unavailable")) this.#warn(image, errorMessage(error));
      throw error;
    }
  }

  #warn(image: string, error: string): void {
    const { clock, logger } = this.#deps;
    const nowMs = clock.monoMs();
    for (const [known, untilMs] of this.#warned) if (untilMs <= nowMs) this.#warned.delete(known);
    if (this.#warned.has(image)) return;
    this.#warned.set(image, nowMs + WARNING_REST_MS);
    logger.warn("no image from the registry", { image, error });
  }

  async #refresh(
    image: string,
    known: ImageAnswer | null,
    registryAuth: string,
    own: AbortSignal,
  ): Promise<void> {
    const { clock, engine } = this.#deps;
    if (known === null) return this.#fetch(image, registryAuth, own);
    if (isPinned(image) && known.Architecture === (await engine.architecture(own))) return;
    const registry = registryOf(image);
    if (clock.monoMs() < (this.#silent.get(registry) ?? 0)) throw silence(registry);
    this.#silent.delete(registry);
    try {
      await pullImage(engine, pullQuery(image), registryAuth, own, REGISTRY_PATIENCE_MS);
    } catch (error) {
      if (!isSwarmError(error, "deadline_exceeded")) throw error;
      this.#silent.set(registry, clock.monoMs() + REGISTRY_REST_MS);
      throw silence(registry, error);
    }
  }

  /** A missing image comes from its registry, or else from a manager. */
  async #fetch(image: string, registryAuth: string, signal: AbortSignal): Promise<void> {
    const { engine, logger } = this.#deps;
    const copies = mayHaveCopy(image) ? this.#deps.copies : undefined;
    const copy = await copies?.copyOf(image, signal);
    if (copy) return this.#take(copy, signal);
    try {
      await pullImage(engine, pullQuery(image), registryAuth, signal);
    } catch (error) {
      if (!(await copies?.takeCopy(image, signal))) throw error;
      logger.warn("an image has come from a manager instead of its registry", {
        image,
        error: errorMessage(error),
      });
    }
  }

  /** The task with a manager's copy in place of its image, if this node has only that. */
  async withCopy(work: TaskWork, signal: AbortSignal): Promise<TaskWork> {
    const { copies } = this.#deps;
    const { image } = readService(work.assigned.spec);
    if (copies === undefined || !mayHaveCopy(image) || (await this.#find(image, signal)) !== null)
      return work;
    const imageCopy = await copies.copyOf(image, signal);
    return imageCopy === null ? work : { ...work, imageCopy };
  }

  async #take(image: string, signal: AbortSignal): Promise<void> {
    try {
      await this.#deps.takeImage(image, signal);
    } catch (error) {
      if (!isSwarmError(error)) throw error;
      throw new SwarmError(error.code, error.message, { isRequired: true }, error);
    }
  }

  /** Null if this node does not have the image. */
  async #find(image: string, signal: AbortSignal): Promise<ImageAnswer | null> {
    return orNull(this.#deps.engine.docker(signal).getImage(encodeURI(image)).inspect());
  }
}

function silence(registry: string, cause?: unknown): SwarmError {
  const text = `the registry ${registry} does not answer`;
  return new SwarmError("failed_precondition", text, {}, cause);
}
