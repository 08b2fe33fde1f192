import type { Clock } from "../base/clock.ts";
import { withDeadline } from "../base/deadline.ts";
import { errorMessage, isDiskFull, isSwarmError, SwarmError } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import type { DockerEngine } from "../engine/docker-engine.ts";
import { pullImage } from "../engine/pull-image.ts";
import { type ImageStatus, STILL_PULLING } from "../model/node/image-status.ts";
import type { QuestionFields } from "../model/node/questions.ts";
import { isClusterImage, nameOnNode } from "../model/service/options/cluster-image.ts";
import { registryOf } from "../model/text/reference.ts";
import { type ImageAnswer, type ImagePlatform, volumesOf } from "./content.ts";
import type { Purpose } from "./core/limits.ts";
import { isPinned, pullQuery } from "./core/pull-query.ts";
import { mayHaveCopy } from "./core/registry-copies.ts";
import { EngineImages } from "./engine-images.ts";
import type { PulledImages } from "./pulled-images.ts";
import type { ImageReservations } from "./reservations.ts";
import type { ImageRoom } from "./room.ts";
import { SharedTransfers } from "./shared-transfers.ts";
import type { ImageTaker } from "./taker.ts";

/** If the image is on this node, wait this long for the registry. */
export const REGISTRY_PATIENCE_MS = 10_000;
/** After a time-out, use local images for this long without asking the registry. */
export const REGISTRY_REST_MS = 60_000;
/** Failed pulls of an image are logged once in this time, because every task pulls. */
export const WARNING_REST_MS = 60_000;

export interface ImagePullerDeps {
  readonly engine: DockerEngine;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly taker: Pick<ImageTaker, "take" | "copyOf" | "takeCopy">;
  readonly pulled: Pick<PulledImages, "record">;
  readonly room: Pick<ImageRoom, "transfer">;
  readonly reservations: Pick<ImageReservations, "reserve" | "settle">;
}

interface Wanted {
  readonly image: string;
  readonly registryAuth: string;
  /** Why the image is fetched. This decides how much of the disk it may take (core/limits.ts). */
  readonly purpose: Purpose;
  /** Absent: this node's platform. */
  readonly platform?: string;
}

/**
 * All pulls of swarmd go through this class, so that each stays within its disk limit and is recorded
 * for later removal.
 *
 * It updates this node's image to the registry's, as swarm mode does before each task, because a tag
 * may have moved. An image with a digest cannot change, so the registry is asked only if the image for
 * this node's processor is missing. containerd's store can have an image for other processors only.
 *
 * A pull has no time-out: the Engine loads few layers at a time, and sends nothing while an image waits
 * for its turn. The Engine itself reports registries that do not answer.
 *
 * An image *of the cluster* is one that no registry has, so managers hand it out (taker.ts). A *copy* is a
 * registry's image that a manager hands out in the same way, to a node whose own pull fails.
 */
export class ImagePuller {
  readonly #deps: ImagePullerDeps;
  readonly #images: EngineImages;
  readonly #transfers = new SharedTransfers();
  /** Registries that did not answer, and the time until which they are not asked. */
  readonly #silent = new Map<string, number>();

  /** For each image whose failed pull was logged, the time until which further failures are not. */
  readonly #warned = new Map<string, number>();

  constructor(deps: ImagePullerDeps) {
    this.#deps = deps;
    this.#images = new EngineImages(deps.engine, deps);
  }

  /**
   * Throws if the registry's image cannot be fetched, even if an older one is on this node. Throws
   * `unavailable` if the Engine does not answer.
   */
  async pull(image: string, registryAuth: string, signal: AbortSignal): Promise<void> {
    // The state names the image by now, so its reservation can end. This also waits for a removal in
    // progress.
    await this.#deps.reservations.settle(image);
    await this.#join({ image, registryAuth, purpose: "need" }, signal);
  }

  /** Gets an image that a task can do without, unless this node has it or lacks room. */
  async fetchSpare(image: string, registryAuth: string, signal: AbortSignal): Promise<void> {
    if ((await this.#images.inspect(nameOnNode(image), signal)) !== null) return;
    await this.#join({ image, registryAuth, purpose: "spare" }, signal);
  }

  /** The VOLUME paths of a registry's image with a digest. It is pulled if this node lacks it. */
  async volumesOf(
    image: string,
    platforms: readonly ImagePlatform[],
    registryAuth: string,
    signal: AbortSignal,
  ): Promise<readonly string[]> {
    await this.#deps.reservations.reserve(image);
    const known = await this.#images.inspect(image, signal);
    if (known !== null) return volumesOf(known);
    const own = await this.#deps.engine.architecture(signal);
    const linux = platforms
      .filter(({ os }) => os === "linux")
      .map(({ architecture }) => architecture);
    // If the image has no variant for this node's processor, pull one for another processor.
    const other = linux.some(architecture => architecture === own) ? undefined : linux[0];
    const platform = other && { platform: `linux/${other}` };
    await this.#join({ image, registryAuth, purpose: "inspection", ...platform }, signal);
    const pulled = await this.#images.inspect(
      nameOnNode((await this.onlyCopyOf(image, signal)) ?? image),
      signal,
    );
    if (pulled === null) throw new SwarmError("unavailable", `${image} was removed after its pull`);
    return volumesOf(pulled);
  }

  /**
   * Answers a manager's request to get an image, and pulls it if it is missing. `lack` says why it is still
   * missing, and is empty on success. A slow pull continues after the answer. The image is reserved, which
   * protects it from removal for a while, unless it is only a spare for a failover.
   */
  async statusOf(
    { image, registryAuth, isSpare, skipsRegistry }: QuestionFields<"get-image">,
    signal: AbortSignal,
  ): Promise<ImageStatus> {
    if (!isSpare) await this.#deps.reservations.reserve(image);
    // The Engine does not know the names of the cluster's images.
    if (!isClusterImage(image) && (await this.#images.inspect(image, signal)) !== null)
      return { lack: "" };
    if (skipsRegistry) return { lack: "its pull policy is never, so load it on that node" };
    return withDeadline(this.#deps.clock, "the pull", REGISTRY_PATIENCE_MS, signal, inner =>
      this.#join({ image, registryAuth, purpose: isSpare ? "spare" : "need" }, inner),
    ).then(
      () => ({ lack: "" }),
      (error: unknown) =>
        isSwarmError(error, "deadline_exceeded") ? STILL_PULLING : { lack: errorMessage(error) },
    );
  }

  /**
   * Starts the transfer, or joins a running one of the same image. Several callers may share a transfer, so
   * it gets a signal of its own, `own`.
   */
  #join(wanted: Wanted, signal: AbortSignal): Promise<void> {
    const key = [wanted.image, wanted.registryAuth, wanted.platform].join(" ");
    return this.#transfers.join(key, wanted.purpose, own => this.#get(wanted, own), signal);
  }

  /** Gets an image of the cluster (one that no registry has) from managers, and pulls any other. */
  async #get(wanted: Wanted, own: AbortSignal): Promise<void> {
    const { image, purpose } = wanted;
    if (isClusterImage(image)) return this.#take(image, purpose, own);
    try {
      const known = await this.#images.inspect(image, own);
      const record = async (): Promise<void> => {
        const now = await this.#images.inspect(image, own);
        if (now) await this.#deps.pulled.record(image, now.Id, now.Id !== known?.Id);
      };
      const pull = known === null ? this.#fetch(wanted, own) : this.#refresh(wanted, known, own);
      await pull.then(record, async (error: unknown) => {
        // A pull that was canceled for lack of space may have stored the image just before, so record it.
        if (isDiskFull(error)) await record();
        throw error;
      });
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

  /** Updates an image that this node has. A registry that is slow to answer is then avoided for a while. */
  async #refresh(wanted: Wanted, known: ImageAnswer, own: AbortSignal): Promise<void> {
    const { clock, engine } = this.#deps;
    const { image } = wanted;
    // containerd's store may have only a part of an image (`isPartial`), which must then be pulled again.
    const cannotChange = isPinned(image) && !known.isPartial;
    if (cannotChange && known.Architecture === (await engine.architecture(own))) return;
    const registry = registryOf(image);
    if (clock.monoMs() < (this.#silent.get(registry) ?? 0)) throw noAnswerFrom(registry);
    this.#silent.delete(registry);
    try {
      await this.#fromRegistry(wanted, own, REGISTRY_PATIENCE_MS);
    } catch (error) {
      if (!isSwarmError(error, "deadline_exceeded")) throw error;
      this.#silent.set(registry, clock.monoMs() + REGISTRY_REST_MS);
      throw noAnswerFrom(registry, error);
    }
  }

  /** Fetches a missing image from its registry, or from a manager if the registry fails. */
  async #fetch(wanted: Wanted, signal: AbortSignal): Promise<void> {
    const { taker, logger } = this.#deps;
    const { image, purpose } = wanted;
    // Managers keep copies only of images with a digest. This node may have got one earlier.
    const canUseCopy = mayHaveCopy(image);
    const copy = canUseCopy ? await taker.copyOf(image, signal) : null;
    if (copy) return this.#take(copy, purpose, signal);
    try {
      await this.#fromRegistry(wanted, signal);
    } catch (error) {
      if (isDiskFull(error) || !canUseCopy) throw error;
      const hasCopy = await taker.takeCopy(image, signal, purpose);
      if (!hasCopy) throw error;
      logger.warn("an image has come from a manager instead of its registry", {
        image,
        error: errorMessage(error),
      });
    }
  }

  #fromRegistry(wanted: Wanted, signal: AbortSignal, patienceMs?: number): Promise<void> {
    const { engine, room } = this.#deps;
    const { image, registryAuth, platform } = wanted;
    const query = { ...pullQuery(image), ...(platform && { platform }) };
    return room.transfer(
      wanted,
      own => pullImage(engine, query, registryAuth, own, patienceMs),
      signal,
    );
  }

  /** A manager's copy of a registry's image, if this node has only that. */
  async onlyCopyOf(image: string, signal: AbortSignal): Promise<string | null> {
    if (!mayHaveCopy(image) || (await this.#images.inspect(image, signal)) !== null) return null;
    return this.#deps.taker.copyOf(image, signal);
  }

  /**
   * Gets an image from the managers. After a failed pull, a task normally tries the image that its node
   * already has. `isRequired` in the error makes the task fail instead.
   */
  async #take(image: string, purpose: Purpose, signal: AbortSignal): Promise<void> {
    try {
      await this.#deps.taker.take(image, signal, purpose);
    } catch (error) {
      if (!isSwarmError(error)) throw error;
      throw new SwarmError(error.code, error.message, { isRequired: true }, error);
    }
  }
}

function noAnswerFrom(registry: string, cause?: unknown): SwarmError {
  const text = `the registry ${registry} does not answer`;
  return new SwarmError("failed_precondition", text, {}, cause);
}
