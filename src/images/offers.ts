import { type Clock, sleep } from "../base/clock.ts";
import type { EngineBody } from "../engine/docker-engine.ts";
import type { Person } from "../model/access/person.ts";
import type { LoadMessage } from "../model/answers/load-messages.ts";
import { givenName } from "../model/service/options/cluster-image.ts";
import { hostnameOf } from "../model/state/rows.ts";
import type { StateView } from "../model/state/view.ts";
import type { KnownLayers } from "./checked-archive.ts";
import { contentDigest, type ImageAnswer, literalDigest } from "./content.ts";
import { ownImages, pushRefusal } from "./core/push-rights.ts";
import { baseInUse, chooseDigest, imageInUse, neededImages } from "./core/rights.ts";
import type { ImagePuller } from "./puller.ts";
import type { ImageReservations } from "./reservations.ts";
import type { ImageRoom, Transfer } from "./room.ts";
import type { ImageStore, OfferedImage, SharedBase } from "./store.ts";
import type { ImageTaker } from "./taker.ts";

const POLL_MS = 200;
/** How long to wait for a second copy. Clients that change services wait about this long for a response. */
const COPY_WAIT_MS = 30_000;

/** Limit of `#fresh`. Only single-service changes call `noteCopies`, so other offers would accumulate. */
const FRESH_MAX = 100;

/**
 * Stands for an uploaded archive in the check for disk space. It has no image name, because the name and
 * the size are known only at its end.
 */
const SENT: Transfer = { image: "", purpose: "need" };

export const IN_REGISTRY = "a registry has an image with this name: choose another name";

export interface ImageOffersDeps {
  readonly nodeId: string;
  readonly view: StateView;
  readonly store: Pick<
    ImageStore,
    | "inspect"
    | "mayOffer"
    | "offer"
    | "offerCopy"
    | "offerContent"
    | "offerLast"
    | "find"
    | "hasNamed"
    | "firstLayers"
    | "bestBase"
    | "isPulled"
    | "loadAny"
    | "loadPushed"
    | "copyToEngine"
  >;
  readonly taker: Pick<ImageTaker, "holders">;
  readonly puller: Pick<ImagePuller, "volumesOf">;
  readonly room: Pick<ImageRoom, "transfer">;
  readonly reservations: Pick<ImageReservations, "reserve">;
  readonly clock: Clock;
}

export interface UsedImage {
  readonly image: string;
  /** The digests of its unpacked layers, the lowest first. */
  readonly layers: readonly string[];
}

/**
 * What the API of a manager does with its local images. To *offer* an image is to give it a name with a
 * digest of its content (`app:2@sha384:…`), by which services can use it and other nodes can download it
 * from managers, without a registry.
 */
export class ImageOffers {
  readonly #deps: ImageOffersDeps;
  /** Offered images for which `noteCopies` has not reported yet. */
  readonly #fresh = new Set<string>();

  constructor(deps: ImageOffersDeps) {
    this.#deps = deps;
  }

  /** Null if this manager has no image of that name. */
  inspect(name: string, signal: AbortSignal): Promise<ImageAnswer | null> {
    return this.#deps.store.inspect(name, signal);
  }

  /** A quick test whether `offer` could succeed. */
  async mayOffer(name: string, signal: AbortSignal): Promise<boolean> {
    const { store, view } = this.#deps;
    return imageInUse(view, name) !== null || store.mayOffer(name, signal);
  }

  /**
   * Offers a local image to the cluster. Null if this manager has no such image, or if it is in a
   * registry. Only the host that built an image has its tag. On a manager without the tag,
   * the name means the image that services already run under it.
   */
  async offer(name: string, signal: AbortSignal): Promise<OfferedImage | null> {
    const { store, view } = this.#deps;
    const digestOf = (found: ImageAnswer): string =>
      chooseDigest(view, name, contentDigest(found), literalDigest(found));
    const offered = await store.offer(name, digestOf, signal);
    if (offered !== null) {
      await this.#deps.reservations.reserve(offered.image);
      this.#noteFresh(offered.image);
    }
    const inUse = imageInUse(view, name);
    return offered ?? (inUse === null ? null : store.offerCopy(inUse, signal));
  }

  /** Null if this manager has no image with that name and digest. */
  async offerContent(image: string, signal: AbortSignal): Promise<OfferedImage | null> {
    const { store, view } = this.#deps;
    await this.#deps.reservations.reserve(image);
    const offered = await store.offerContent(image, signal);
    if (offered !== null && !neededImages(view).has(image)) this.#noteFresh(image);
    return offered;
  }

  /**
   * Offers the image that each service has last run under this registry name, if this manager has it. Only
   * for admins, because no registry has confirmed that the caller may have those images.
   */
  offerLast(name: string, signal: AbortSignal): Promise<ReadonlyMap<string, OfferedImage>> {
    return this.#deps.store.offerLast(name, signal);
  }

  #noteFresh(image: string): void {
    this.#fresh.add(image);
    const [oldest = ""] = this.#fresh;
    if (this.#fresh.size > FRESH_MAX) this.#fresh.delete(oldest);
  }

  /**
   * Whether the digest belongs to the name: services have the image, or it was sent here. Access is
   * granted by name but nodes find images by digest, so a foreign digest would expose another project's
   * image.
   */
  async isGenuine(image: string, signal: AbortSignal): Promise<boolean> {
    const { store, view } = this.#deps;
    return neededImages(view).has(image) || store.hasNamed(image, signal);
  }

  /** An image that services run by this name. Null unless this manager has it. */
  async inUse(name: string, signal: AbortSignal): Promise<UsedImage | null> {
    const { store, view } = this.#deps;
    const image = baseInUse(view, name);
    const found = image === null ? null : await store.find(image, signal);
    return image === null || found === null ? null : { image, layers: found.RootFS.Layers ?? [] };
  }

  /** Describes the first layers of an image, for loading an archive that omits them. */
  firstLayers(image: string, count: number, signal: AbortSignal): Promise<KnownLayers> {
    return this.#deps.store.firstLayers(image, count, signal);
  }

  /**
   * Finds a local image that shares the first of these layers, so that an upload can leave them out. A user
   * who is not an admin can build only on the images of their projects, and on those that a registry has
   * `confirmed` that they may pull.
   */
  bestBase(
    layers: readonly string[],
    person: Person | null,
    confirmed: readonly string[],
    signal: AbortSignal,
  ): Promise<SharedBase | null> {
    const { store, view } = this.#deps;
    if (person === null) return store.bestBase(layers, null, signal);
    return store.bestBase(layers, [...ownImages(view, person), ...confirmed], signal);
  }

  /** See `ImagePuller.volumesOf`. The registry must have confirmed that the caller may have the image. */
  volumesOf(...args: Parameters<ImagePuller["volumesOf"]>): Promise<readonly string[]> {
    return this.#deps.puller.volumesOf(...args);
  }

  /** Why a user who is not an admin may not load an image with this name; null if they may. */
  async pushRefusal(person: Person, name: string, signal: AbortSignal): Promise<string | null> {
    const { store, view } = this.#deps;
    return (
      pushRefusal(view, person, name) ?? ((await store.isPulled(name, signal)) ? IN_REGISTRY : null)
    );
  }

  /** Loads the images of an archive into this manager's Engine. */
  load(archive: EngineBody, signal: AbortSignal): Promise<readonly LoadMessage[]> {
    const { store, room } = this.#deps;
    return room.transfer(SENT, own => store.loadAny(archive, own), signal);
  }

  /** See `ImageStore.loadPushed`. */
  loadPushed(
    archive: EngineBody,
    signal: AbortSignal,
    skip = 0,
    announced = "",
  ): Promise<readonly LoadMessage[]> {
    const { store, room } = this.#deps;
    return room.transfer(SENT, own => store.loadPushed(archive, own, skip, announced), signal);
  }

  /** See `ImageStore.copyToEngine`. */
  copyToEngine(name: string, signal: AbortSignal): Promise<void> {
    const { store, room } = this.#deps;
    return room.transfer(
      { image: name, purpose: "need" },
      own => store.copyToEngine(name, own),
      signal,
    );
  }

  /**
   * Waits until another manager has a copy of a newly offered image, and returns a message for the
   * user. Null if the image is not new, or if there is no other manager.
   */
  async noteCopies(image: string, signal: AbortSignal): Promise<string | null> {
    const { nodeId, view, taker, clock } = this.#deps;
    const others = [...view.table("members").all()].filter(member => member.nodeId !== nodeId);
    const isFresh = this.#fresh.delete(image);
    if (!isFresh || others.length === 0) return null;
    const nameOf = (id: string): string => {
      const node = view.table("nodes").get(id);
      return (node && hostnameOf(node)) || id;
    };
    const name = givenName(image);
    const endMs = clock.monoMs() + COPY_WAIT_MS;
    while (clock.monoMs() < endMs) {
      const addrs = await taker.holders(image, signal);
      const holder = others.find(({ addr }) => addrs.includes(addr));
      if (holder !== undefined) {
        const survives = `it survives a failure of ${nameOf(nodeId)}`;
        return `manager ${nameOf(holder.nodeId)} has a copy of ${name}: ${survives}`;
      }
      await sleep(clock, POLL_MS, signal);
    }
    return `no other manager has a copy of ${name} yet: keep ${nameOf(nodeId)} running`;
  }
}
