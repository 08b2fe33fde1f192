import type { ContainerInfo } from "dockerode";
import type { Clock } from "../base/clock.ts";
import { errorMessage, orNull } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import type { DockerEngine } from "../engine/docker-engine.ts";
import type { Answerers, AnswerTo, Question } from "../model/node/questions.ts";
import { shortDigestOf } from "../model/service/options/cluster-image.ts";
import type { Disk } from "../model/state/disk.ts";
import type { ImageArchives } from "./archives.ts";
import type { ImageAnswer } from "./content.ts";
import type { Surplus } from "./core/ranks.ts";
import type { FileImages } from "./file-images.ts";
import { isHold } from "./holds.ts";
import { isBroughtBy, type PulledImages } from "./pulled-images.ts";
import { type ImageReservations, RESERVED_MS } from "./reservations.ts";
import type { ImageRoom } from "./room.ts";
import type { ImageStore } from "./store.ts";

/** Images below this share of the disk, such as configuration files, are removed only if unneeded. */
const NEGLIGIBLE_SHARE = 1 / 5_000;

export interface ImageRemoverDeps {
  readonly engine: DockerEngine;
  readonly store: Pick<ImageStore, "has" | "release" | "tagsGoingWith">;
  readonly files: Pick<FileImages, "find" | "remove">;
  readonly archives: Pick<ImageArchives, "has">;
  readonly pulled: PulledImages;
  readonly room: Pick<ImageRoom, "isShort" | "waiting">;
  readonly reservations: ImageReservations;
  readonly measure: () => Promise<Disk | null>;
  /** Returns a function that removes an ended task's container early, or null if the container must stay. */
  readonly removalOf: (container: ContainerInfo) => ((signal: AbortSignal) => Promise<void>) | null;
  readonly onRemoved: (name: string, signal: AbortSignal) => Promise<void>;
  readonly clock: Clock;
  readonly logger: Logger;
}

interface Candidate {
  /** The name of an image, or the id of a pulled one that has lost its name. */
  readonly name: string;
  readonly rank: keyof Surplus;
  /**
   * The names that may be removed: those of this rank and the earlier ones. Any other name keeps its image.
   */
  readonly allowed: ReadonlySet<string>;
}

/**
 * Removes images for as long as this node lacks disk space. The leader lists them in an *order*
 * (disk-relief.ts), in three *ranks* that are removed one after the other: unneeded images, those of old
 * releases, and *spares*, which are kept for a failover or rollback and which other nodes have too.
 *
 * It skips images that are in use, have a user's tag, or are *reserved* for a deployment or move that is
 * about to begin.
 */
export class ImageRemover {
  readonly #deps: ImageRemoverDeps;

  constructor(deps: ImageRemoverDeps) {
    this.#deps = deps;
  }

  readonly answers: Answerers<"pulled-images" | "find-images" | "remove-images"> = {
    "pulled-images": async () => ({ images: await this.#deps.pulled.names() }),
    "find-images": async ({ images, reserves }, signal) => {
      const found: string[] = [];
      for (const image of images) {
        // The manager may rely on this answer, so an order that arrived earlier must not remove the image.
        // A reservation of 0 ms is enough for that.
        await this.#deps.reservations.reserve(image, reserves ? RESERVED_MS : 0);
        const { store, archives } = this.#deps;
        if ((await store.has(image, signal)) || (await archives.has(image))) found.push(image);
      }
      return { images: found };
    },
    "remove-images": (order, signal) => this.#makeRoom(order, signal),
  };

  async #makeRoom(
    { unneeded, old, spare }: Question<"remove-images">,
    signal: AbortSignal,
  ): Promise<AnswerTo<"remove-images">> {
    const { room, pulled, reservations, measure, clock, logger } = this.#deps;
    const orderedAtMs = clock.monoMs();
    // The transfers that wait for disk space now are woken at the end. Later ones get an order of their
    // own.
    const wakeTransfers = room.waiting();
    const surplus = { unneeded: [...(await pulled.nameless()), ...unneeded], old, spare };
    const allowed = new Set<string>();
    for (const rank of ["unneeded", "old", "spare"] as const) {
      const names = surplus[rank] ?? [];
      for (const name of names) allowed.add(name);
      for (const name of names) {
        const disk = await measure();
        if (disk === null || !room.isShort(rank, disk)) break;
        const remove = (): Promise<void> => this.#remove({ name, rank, allowed }, disk, signal);
        await reservations.unlessReserved(name, orderedAtMs, remove).catch((error: unknown) => {
          signal.throwIfAborted();
          logger.info("cannot remove an image", { image: name, error: errorMessage(error) });
        });
      }
    }
    const disk = await measure();
    const needsMore = disk !== null && room.isShort("spare", disk);
    // The leader's first order lists no spares. If room is still short, it sends a second one that does,
    // and the transfers keep waiting for that.
    const isLastOrder = !needsMore || spare !== undefined;
    if (isLastOrder) wakeTransfers();
    return { needsMore };
  }

  async #remove(
    { name, rank, allowed }: Candidate,
    disk: Disk,
    signal: AbortSignal,
  ): Promise<void> {
    const { engine, store, files, pulled } = this.#deps;
    const isNegligible = ({ Size }: ImageAnswer): boolean =>
      rank !== "unneeded" && Size < disk.totalBytes * NEGLIGIBLE_SHARE;
    const asFile = await files.find(name, signal);
    if (asFile !== null && !isNegligible(asFile) && (await files.remove(name, signal)))
      await this.#report(name, rank, signal);
    const ref = (await pulled.find(name))?.id ?? name;
    const found: ImageAnswer | null = await orNull(
      engine.docker(signal).getImage(encodeURI(ref)).inspect(),
    );
    if (found === null) return pulled.forget(ref);
    if (isNegligible(found)) return;
    const record = await pulled.find(found.Id);
    // swarmd's own tags, which mark images that were received from or offered to the cluster.
    const received = (found.RepoTags ?? []).filter(tag => shortDigestOf(tag) !== "");
    const names = [...received, ...(record?.names ?? [])];
    // The image is still needed under another name.
    if (!names.every(other => allowed.has(other))) return;
    // swarmd has not brought the image.
    if (!record && received.length === 0) return;
    const pushed = await Promise.all(received.map(image => store.tagsGoingWith(image, signal)));
    // The image has a user's tag too.
    if (!isBroughtBy([...names, ...pushed.flat()], found)) return;
    if (!(await this.#freeOfContainers(found.Id, rank, signal))) return;
    for (const tag of received) {
      const isReleased = await store.release(tag, signal);
      if (!isReleased) return;
    }
    if (record !== undefined) await pulled.remove(found, signal);
    await this.#report(name, rank, signal);
  }

  #report(name: string, rank: keyof Surplus, signal: AbortSignal): Promise<void> {
    this.#deps.logger.info("removed an image to free disk space", { image: name, rank });
    return this.#deps.onRemoved(name, signal);
  }

  /**
   * Removes the holds and ended task containers that pin an image: the task history would otherwise keep
   * four more images of each service. A *hold* is a container that only protects its image from a prune.
   * Returns false if the image is in use.
   */
  async #freeOfContainers(id: string, rank: keyof Surplus, signal: AbortSignal): Promise<boolean> {
    const docker = this.#deps.engine.docker(signal);
    const users = (await docker.listContainers({ all: true })).filter(
      container => container.ImageID === id,
    );
    const removals = users.map(user => {
      if (isHold(user)) return () => orNull(docker.getContainer(user.Id).remove({ v: true }));
      return rank === "spare" ? null : this.#deps.removalOf(user);
    });
    if (removals.includes(null)) return false;
    for (const remove of removals) await remove?.(signal);
    return true;
  }
}
