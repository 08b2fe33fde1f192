import { connect } from "node:net";
import { Writable } from "node:stream";
import { finished } from "node:stream/promises";
import { errorMessage, isSwarmError, SwarmError } from "../base/errors.ts";
import type { ContainerdContent } from "../engine/containerd.ts";
import type { DockerEngine, EngineBody } from "../engine/docker-engine.ts";
import { type LoadMessage, loadedImage, loadFailure } from "../model/answers/load-messages.ts";
import { type AnswerTo, IMAGES_PAGE, type Question } from "../model/node/questions.ts";
import {
  contentHexOf,
  givenName,
  isClusterImage,
  nameOnNode,
  shortDigestOf,
} from "../model/service/options/cluster-image.ts";
import { isFilesImage, isFilesName } from "../model/service/options/project-files.ts";
import { ArchiveFlow } from "./archive-flow.ts";
import { countShared, knownLayers } from "./archive-index.ts";
import { ArchiveWriter } from "./archive-writer.ts";
import { filesOfBlobs, layerBlobs } from "./blob-files.ts";
import type { KnownLayers } from "./checked-archive.ts";
import { contentDigest, type ImageAnswer, matchesDigest, volumesOf } from "./content.ts";
import { areLayers } from "./core/archive-filter.ts";
import { copyNameOf, mayHaveCopy, neededAs } from "./core/registry-copies.ts";
import { DamagedCopies, damagedImage, differentImage } from "./damaged-copies.ts";
import { EngineImages, type EngineImagesDeps, hasContainerdStore } from "./engine-images.ts";
import { type FileImages, filesOfFileImage, isFileImage } from "./file-images.ts";
import { ImageHolds } from "./holds.ts";
import type { LastImages } from "./last-images.ts";
import { filesOfImage } from "./layer-files.ts";
import type { PushedTags, Tag } from "./pushed-tags.ts";

/** An Engine with a slow disk may need this long before it sends the first byte of a large image. */
const ARCHIVE_TIMEOUT_MS = 10 * 60_000;

/** A local image that is offered to the whole cluster. */
export interface OfferedImage {
  /** `app:2@sha384:…` */
  readonly image: string;
  readonly digest: string;
  readonly sizeBytes: number;
  readonly architecture: string;
  readonly os: string;
  readonly volumes: readonly string[];
  readonly created?: string | undefined;
}

function offerOf(image: string, found: ImageAnswer): OfferedImage {
  const { Size: sizeBytes, Architecture: architecture, Os: os } = found;
  const digest = image.slice(image.indexOf("@") + 1);
  return {
    image,
    digest,
    sizeBytes,
    architecture,
    os,
    volumes: volumesOf(found),
    created: found.Created,
  };
}

function loadedNames(messages: readonly LoadMessage[]): readonly string[] {
  return messages.map(message => loadedImage(message)).filter(name => typeof name === "string");
}

/** An image of this node that has the first `count` layers of another one. */
export interface SharedBase {
  readonly image: string;
  readonly count: number;
}

/** An archive that was not sent yet. */
export interface ImageArchive extends EngineBody {
  destroy(): void;
}

/**
 * The images of the cluster (those without a registry, see core/rights.ts) on this node's Engine: it
 * finds, offers, exports, loads and removes them. A spec names such an image `app:2@sha384:…`, with a
 * digest of its content. The Engine does not know that digest, so the image has a tag of swarmd's own
 * there, `nameOnNode`. `givenName` is the user's name, `app:2`. A parameter `found` is the Engine's
 * description of the image.
 *
 * To *offer* an image is to give it that tag and describe it, so that services can use it and other nodes
 * can fetch it. Managers also hand out a registry's images in this way, as *copies* for nodes whose own
 * pull fails (core/registry-copies.ts).
 *
 * An Engine keeps its images in one of two stores, the *classic* one or containerd's. containerd's has each
 * layer as a compressed file, a *blob*, whose digest differs from that of the layer.
 *
 * The images of projects' paths arrive in `files` instead. The Engine has them only if swarmd cannot reach
 * its folder, for `docker save`, or after a restore. STORED(0.8): that release loaded them all into it.
 */
export class ImageStore {
  readonly #engine: DockerEngine;
  readonly #deps: EngineImagesDeps;
  readonly #images: EngineImages;
  readonly #pushed: PushedTags | null;
  readonly damaged: DamagedCopies;
  /** Remembers the image that each service last ran, even after the service's removal. */
  readonly last?: LastImages | undefined;
  readonly #files: FileImages | undefined;

  /** @param pushed - records the tags of pushes. Without it, they are never removed. */
  constructor(
    engine: DockerEngine,
    deps: EngineImagesDeps,
    pushed: PushedTags | null = null,
    last?: LastImages,
    files?: FileImages,
  ) {
    this.#files = files;
    this.last = last;
    this.#pushed = pushed;
    this.#engine = engine;
    this.#deps = deps;
    this.#images = new EngineImages(engine, deps);
    this.damaged = new DamagedCopies(engine, deps.logger);
  }

  /** Null if this node has no image of that name. */
  inspect(name: string, signal: AbortSignal): Promise<ImageAnswer | null> {
    return this.#images.inspect(name, signal);
  }

  /** The VOLUME paths of an image. `volumes` is null if this node lacks the image. */
  async volumesOf(
    { image }: Question<"image-volumes">,
    signal: AbortSignal,
  ): Promise<AnswerTo<"image-volumes">> {
    const found = await this.inspect(image, signal);
    return { volumes: found && volumesOf(found) };
  }

  /** Whether this node has an image of that name that may not be in any registry. */
  async mayOffer(name: string, signal: AbortSignal): Promise<boolean> {
    const found = await this.#images.inspect(name, signal);
    // In the classic store, a repo digest proves a registry. In containerd's, every named image has one.
    return found !== null && (hasContainerdStore(found) || !found.RepoDigests?.length);
  }

  /**
   * Makes this node's image available to the cluster, as it is now. Null if there is none, or if it is
   * in a registry: who may have it is then the registry's decision.
   *
   * @param name - with a tag.
   * @param digestOf - chooses the digest that services get.
   */
  async offer(
    name: string,
    digestOf: (found: ImageAnswer) => string,
    signal: AbortSignal,
  ): Promise<OfferedImage | null> {
    const found = await this.#images.inspect(name, signal);
    if (found === null) return null;
    const image = `${name}@${digestOf(found)}`;
    const isOffered = (await this.#images.inspect(nameOnNode(image), signal))?.Id === found.Id;
    if (!isOffered && (await this.#images.isInRegistry(found, name, signal))) return null;
    const damage = await this.damaged.damageOf(found);
    if (damage !== null) throw damagedImage(name, damage);
    // Sync to disk first: the image may have been built or loaded a moment ago, and may be the only copy.
    if (!isOffered) await this.#images.flush(signal);
    await this.#images.tag(found.Id, nameOnNode(image), signal);
    return offerOf(image, found);
  }

  /** Like `offerContent`, but null if the user's name, such as `app:2`, exists on this Engine. */
  async offerCopy(image: string, signal: AbortSignal): Promise<OfferedImage | null> {
    if ((await this.#images.inspect(givenName(image), signal)) !== null) return null;
    return this.offerContent(image, signal);
  }

  /** Offers an image of the cluster by its digest; null if this node does not have it. */
  async offerContent(image: string, signal: AbortSignal): Promise<OfferedImage | null> {
    const found = await this.find(image, signal);
    return found === null ? null : offerOf(image, found);
  }

  /**
   * Finds the images that a registry's name, such as `nginx:1`, last stood for, and that this node still
   * has. The keys are the names of the services that ran them, the newest first.
   */
  async offerLast(name: string, signal: AbortSignal): Promise<ReadonlyMap<string, OfferedImage>> {
    const offers = new Map<string, OfferedImage>();
    const all = (await this.last?.named(name)) ?? [];
    for (const [image, users] of Map.groupBy(all, other => other.image)) {
      const copy = await this.copyOf(image, signal);
      const found = await this.#images.inspect(nameOnNode(copy ?? image), signal);
      if (found !== null)
        for (const { service } of users) offers.set(service, offerOf(image, found));
    }
    return offers;
  }

  /** Whether this node has the whole image of a service, or a copy of it. */
  async has(image: string, signal: AbortSignal): Promise<boolean> {
    if (isClusterImage(image)) return (await this.find(image, signal)) !== null;
    const pulled = await this.#images.inspect(image, signal);
    if (pulled !== null && !pulled.isPartial) return true;
    return mayHaveCopy(image) && (await this.copyOf(image, signal)) !== null;
  }

  /** This node's copy of a registry's image, as an image of the cluster. Null if it has none. */
  async copyOf(image: string, signal: AbortSignal): Promise<string | null> {
    const names = (await this.#images.list(signal)).flatMap(({ RepoTags }) => RepoTags ?? []);
    const name = names.find(
      other => shortDigestOf(other) !== "" && neededAs(other) === copyNameOf(image),
    );
    const found =
      name === undefined ? null : await this.#images.withDigest(name, shortDigestOf(name), signal);
    return found && `${copyNameOf(image)}@${contentDigest(found)}`;
  }

  /** Tags a pulled image as a copy for nodes of that architecture. Returns the copy's name, or null. */
  async offerPulled(
    image: string,
    architecture: string,
    signal: AbortSignal,
  ): Promise<string | null> {
    const known = await this.copyOf(image, signal);
    const found = await this.#images.inspect(nameOnNode(known ?? image), signal);
    if (found?.Architecture !== architecture || found.isPartial) return null;
    const copy = `${copyNameOf(image)}@${contentDigest(found)}`;
    if (known === null) await this.#images.tag(found.Id, nameOnNode(copy), signal);
    return copy;
  }

  async architecture(signal: AbortSignal): Promise<string> {
    return (await this.#engine.architecture(signal)) ?? "";
  }

  /** Whether this node has an image of that name from its registry. */
  async isPulled(name: string, signal: AbortSignal): Promise<boolean> {
    const found = await this.#images.inspect(name, signal);
    return found !== null && this.#images.isInRegistry(found, name, signal);
  }

  /** This node's copy of an image of the cluster; null if there is none, or if it is damaged. */
  async find(image: string, signal: AbortSignal): Promise<ImageAnswer | null> {
    const found = await this.findAny(image, signal);
    return found !== null && (await this.damaged.damageOf(found)) === null ? found : null;
  }

  /**
   * Like `find`, but also returns a damaged image. An image with the same content is found and tagged
   * too, if it has the user's name or has lost its tag in a prune.
   */
  async findAny(image: string, signal: AbortSignal): Promise<ImageAnswer | null> {
    const asFile = await this.#findFile(image, signal);
    if (asFile !== null) return asFile;
    const own = nameOnNode(image);
    const hex = contentHexOf(image);
    const tagged = await this.#images.withDigest(own, hex, signal);
    if (tagged !== null) return tagged;
    const keptIds = await new ImageHolds(this.#engine).imageIdsFor(image, signal);
    for (const name of [...keptIds, givenName(image)]) {
      const found = await this.#images.withDigest(name, hex, signal);
      if (found === null) continue;
      // As in `offer`, the user's image may have been built or loaded a moment ago.
      if (!keptIds.has(name)) await this.#images.flush(signal);
      await this.#images.tag(found.Id, own, signal);
      return found;
    }
    return null;
  }

  async #findFile(image: string, signal: AbortSignal): Promise<ImageAnswer | null> {
    const found = isFilesImage(image) && (await this.#files?.find(nameOnNode(image), signal));
    return found && matchesDigest(found, contentHexOf(image)) ? found : null;
  }

  /** Whether this node has this content under this very name. `find` accepts the content under any name. */
  async hasNamed(image: string, signal: AbortSignal): Promise<boolean> {
    if ((await this.#findFile(image, signal)) !== null) return true;
    for (const name of [nameOnNode(image), givenName(image)]) {
      if ((await this.#images.withDigest(name, contentHexOf(image), signal)) !== null) return true;
    }
    return false;
  }

  /** The size for which other nodes need room. */
  sizeOf(found: ImageAnswer, signal: AbortSignal): Promise<number> {
    return this.#images.sizeOf(found, signal);
  }

  /**
   * How many of an image's first layers this node has, and need not load.
   *
   * @param blobs - the digests of the same layers in the manager's archive (`blobsOf`).
   */
  async countKnownLayers(
    layers: readonly string[],
    blobs: readonly string[],
    signal: AbortSignal,
  ): Promise<number> {
    let known = 0;
    for (const { Id } of await this.#images.list(signal)) {
      const found = await this.#images.inspect(Id, signal);
      if (found === null) continue;
      const content = await this.#images.contentOf(found, signal);
      // containerd's store is asked for the blobs directly. The classic one is searched image by image.
      if (content !== null) return this.#countHeld(content, blobs);
      known = Math.max(known, countShared(layers, found.RootFS.Layers ?? []));
    }
    return known;
  }

  /** How many of the first blobs containerd's store has. */
  async #countHeld(content: ContainerdContent, blobs: readonly string[]): Promise<number> {
    try {
      for (const [i, blob] of blobs.entries()) if ((await content.info(blob)) === null) return i;
      return blobs.length;
    } catch (error) {
      const fields = { error: errorMessage(error) };
      this.#deps.logger.info("cannot tell which layers are here: all are loaded", fields);
      return 0;
    }
  }

  /** The digests of an image's layers in its archive. In containerd's store, layers are compressed. */
  async blobsOf(found: ImageAnswer, signal: AbortSignal): Promise<readonly string[]> {
    const content = await this.#images.contentOf(found, signal);
    if (content === null) return found.RootFS.Layers ?? [];
    // Ignore errors here: `archive` logs them, and the Engine then exports the whole image.
    return (await layerBlobs(content, found).catch(() => [])).map(({ digest }) => digest);
  }

  /** The first layers of an image. Throws `not_found` unless this node has that many. */
  async firstLayers(image: string, count: number, signal: AbortSignal): Promise<KnownLayers> {
    const found = await this.#findBase(image, signal);
    const layers = found === null ? [] : await this.#heldLayers(found, signal);
    if (layers.length >= count) return layers.slice(0, count);
    throw new SwarmError("not_found", `this manager lacks layers of ${givenName(image)}`);
  }

  /**
   * The image that has the most first layers of another one; null if none has any.
   *
   * @param among - null: all images of the Engine.
   */
  async bestBase(
    layers: readonly string[],
    among: readonly string[] | null,
    signal: AbortSignal,
  ): Promise<SharedBase | null> {
    let best: SharedBase | null = null;
    for (const image of among ?? (await this.#images.list(signal)).map(({ Id }) => Id)) {
      const found = await this.#findBase(image, signal);
      const shared = countShared(layers, found?.RootFS.Layers ?? []);
      const bestCount: number = best?.count ?? 0;
      if (found === null || shared <= bestCount) continue;
      const count = Math.min(shared, (await this.#heldLayers(found, signal)).length);
      if (count > bestCount) best = { image, count };
    }
    return best;
  }

  #findBase(image: string, signal: AbortSignal): Promise<ImageAnswer | null> {
    return isClusterImage(image) ? this.find(image, signal) : this.inspect(image, signal);
  }

  /**
   * Those first layers of an image on which a pushed image can build, so that the push need not send them.
   * In the classic store these are all layers, each as null. containerd's store may have a pulled layer
   * only unpacked, without its blob. The list ends there, because an image with that layer could not be
   * given to other nodes.
   */
  async #heldLayers(found: ImageAnswer, signal: AbortSignal): Promise<KnownLayers> {
    const content = await this.#images.contentOf(found, signal);
    if (content === null) return (found.RootFS.Layers ?? []).map(() => null);
    const blobs = await layerBlobs(content, found);
    const digests = blobs.map(({ digest }) => digest);
    return blobs.slice(0, await this.#countHeld(content, digests));
  }

  /** The names of the cluster's images on this node, whether or not anything needs them. */
  async held(signal: AbortSignal): Promise<readonly string[]> {
    const names = (await this.#images.list(signal)).flatMap(({ RepoTags }) => RepoTags ?? []);
    const held = new Set(await this.#files?.names(signal));
    for (const name of names) {
      const hex = shortDigestOf(name);
      if (hex !== "" && (await this.#images.withDigest(name, hex, signal)) !== null) held.add(name);
    }
    return [...held];
  }

  /**
   * Answers a manager with a page of the names from `held`. If the manager sends `keep`, the images of the
   * page that are not in that list are removed, and the answer lists the removed ones.
   */
  async answer(
    { keep, after = "" }: Question<"images">,
    signal: AbortSignal,
  ): Promise<AnswerTo<"images">> {
    const rest = (await this.held(signal)).filter(name => name > after).sort();
    const held = rest.slice(0, IMAGES_PAGE);
    // If there is another page, `last` tells the manager where it begins.
    const more = rest.length > held.length ? { last: held.at(-1) ?? "" } : {};
    if (keep === undefined) return { images: held, ...more };
    const removed: string[] = [];
    for (const name of held) {
      if (!keep.includes(neededAs(name)) && (await this.release(name, signal))) removed.push(name);
    }
    return { images: removed, ...more };
  }

  /** The tags that were pushed with a name from `held`, and that still point to the same image. */
  async tagsGoingWith(name: string, signal: AbortSignal): Promise<readonly string[]> {
    const tags: string[] = [];
    for (const tag of (await this.#pushed?.goingWith(name)) ?? [])
      if ((await this.#images.inspect(tag.name, signal))?.Id === tag.id) tags.push(tag.name);
    return tags;
  }

  /**
   * Removes a name of `held` with the tag that its push has brought, and the image if it has no other
   * name. Returns false if it stays, because containers use it.
   */
  async release(name: string, signal: AbortSignal): Promise<boolean> {
    const wasFile = (await this.#files?.remove(name, signal)) === true;
    try {
      // Remove swarmd's own name last, so that the next sweep finds the image if the Engine refuses.
      for (const tag of await this.tagsGoingWith(name, signal))
        await this.#images.remove(tag, signal);
      await this.#pushed?.forgetGone(() => this.#images.list(signal));
      await this.#images.remove(name, signal);
      return true;
    } catch (error) {
      if (isSwarmError(error, "already_exists") || isSwarmError(error, "not_found")) return wasFile;
      throw error;
    }
  }

  /** An archive of the image for `docker load`, without its first `skip` layers if that is possible. */
  async archive(
    image: string,
    found: ImageAnswer,
    skip: number,
    signal: AbortSignal,
  ): Promise<ImageArchive> {
    const name = nameOnNode(image);
    if (isFileImage(found)) return new ArchiveWriter(filesOfFileImage(found, name, skip));
    try {
      const content = await this.#images.contentOf(found, signal);
      const files = await (content === null
        ? filesOfImage(found, name, skip)
        : filesOfBlobs(content, found, name, skip));
      // After a read error, check for damage, so that the next attempt reports it or replaces the copy.
      const examine = (): void => void this.damaged.damageOf(found, skip);
      if (files !== null) return new ArchiveWriter(files).on("error", examine);
    } catch (error) {
      const fields = { image, error: errorMessage(error) };
      this.#deps.logger.info("cannot read an image from the disk: the Engine exports it", fields);
    }
    const leftOut = knownLayers(found.RootFS.Layers ?? [], skip);
    return this.#archive(name, areLayers(leftOut), signal);
  }

  /** Writes the whole archive of a found image, and leaves `output` open. */
  async writeArchive(
    image: string,
    found: ImageAnswer,
    output: Writable,
    signal: AbortSignal,
  ): Promise<void> {
    const archive = await this.archive(image, found, 0, signal);
    // Wrap `output`: the archive ends its receiver, and reuses its buffer as soon as a write is done.
    const receiver = new Writable({ write: (chunk, _, done) => void output.write(chunk, done) });
    archive.on("error", error => receiver.destroy(error));
    archive.pipe(receiver);
    await finished(receiver, { signal }).finally(() => archive.destroy());
  }

  /** Rejects with `unavailable` if the Engine does not answer, or has lost the image. */
  async #archive(
    name: string,
    isLeftOut: (file: string) => boolean,
    signal: AbortSignal,
  ): Promise<ArchiveFlow> {
    const flow = new ArchiveFlow(isLeftOut);
    const status = await flow.ask(
      async onread => {
        signal.throwIfAborted();
        const socket = connect({ path: this.#engine.socketPath, onread, signal });
        return socket.setTimeout(ARCHIVE_TIMEOUT_MS, () => socket.destroy());
      },
      `/images/${encodeURI(name)}/get`,
    );
    if (status === 200) return flow;
    flow.destroy();
    throw new SwarmError("unavailable", `the Docker Engine answers ${status}`);
  }

  /**
   * Loads images with the names that the archive has, and returns the Engine's messages. If the Engine
   * has reused a damaged layer instead of the archive's, it removes the image for the next attempt and
   * throws.
   *
   * @param skip - the number of first layers that the archive lacks.
   */
  async loadAny(
    archive: EngineBody,
    signal: AbortSignal,
    skip = 0,
  ): Promise<readonly LoadMessage[]> {
    const [isNew, messages] = await Promise.all([
      this.damaged.layersFromNow(signal),
      this.#images.load(archive, signal),
    ]);
    for (const name of loadedNames(messages)) {
      const found = await this.#images.inspect(name, signal);
      if (found === null) continue;
      this.damaged.trust(found, isNew, skip);
      const damage = await this.damaged.damageOf(found);
      if (damage === null) continue;
      await this.damaged.remove(found, signal);
      throw damagedImage(name, damage);
    }
    return messages;
  }

  /**
   * Like `loadAny`, for images pushed for services. Their tags are removed once no service needs them.
   *
   * @param announced - the name that the client has given in advance, and may push.
   */
  async loadPushed(
    archive: EngineBody,
    signal: AbortSignal,
    skip = 0,
    announced = "",
  ): Promise<readonly LoadMessage[]> {
    const isFiles = skip === 0 && isFilesName(announced);
    if (isFiles && (await this.#files?.addPushed(announced, archive, signal)))
      return [{ stream: `Loaded image: ${announced}\n` }];
    await this.#pushed?.forgetGone(() => this.#images.list(signal));
    const before = await this.#images.list(signal);
    const messages = await this.loadAny(archive, signal, skip);
    const loaded: Tag[] = [];
    for (const name of loadedNames(messages)) {
      const found = await this.#images.inspect(name, signal);
      if (found?.RepoTags?.includes(name)) loaded.push({ name, id: found.Id });
    }
    const replaced = (await this.#pushed?.replacedBy(loaded)) ?? [];
    await this.#pushed?.record(loaded, before);
    // Remove images that were pushed but never deployed and have now lost their only name.
    for (const id of replaced) await this.#removeIfNameless(id, signal);
    return messages;
  }

  async #removeIfNameless(id: string, signal: AbortSignal): Promise<void> {
    try {
      const found = await this.#images.inspect(id, signal);
      if (found && !found.RepoTags?.length && !found.RepoDigests?.length)
        await this.#images.remove(id, signal);
    } catch (error) {
      this.#deps.logger.info("a replaced image stays", { image: id, error: errorMessage(error) });
    }
  }

  /** Has `docker save` find this `nameOnNode`, also if it is kept as a file. */
  async copyToEngine(name: string, signal: AbortSignal): Promise<void> {
    const found = await this.#files?.find(name, signal);
    if (!found || (await this.#images.inspect(name, signal)) !== null) return;
    const archive = new ArchiveWriter(filesOfFileImage(found, name, 0));
    const [failure] = (await this.#images.load(archive, signal)).flatMap(
      one => loadFailure(one) ?? [],
    );
    if (failure !== undefined) throw new SwarmError("failed_precondition", failure);
  }

  /** Records that a service needs this image of the cluster. `found` is this node's copy. */
  async markUsed(image: string, found: ImageAnswer): Promise<void> {
    this.#files?.markUsed(image);
    await this.#pushed?.markUsed(image, found.Id);
  }

  /** Loads an image of the cluster. Throws `data_loss` if the archive has another one. */
  async load(image: string, archive: EngineBody, signal: AbortSignal): Promise<void> {
    if (isFilesImage(image) && (await this.#files?.add(image, archive, signal))) return;
    const [isNew, messages] = await Promise.all([
      this.damaged.layersFromNow(signal),
      this.#images.load(archive, signal),
    ]);
    for (const message of messages) {
      const failure = loadFailure(message);
      if (failure === null) continue;
      // With `errorDetail`, the Engine has refused the archive.
      if (message.errorDetail !== undefined) throw new SwarmError("failed_precondition", failure);
      // The Engine has kept an image that lacks a layer, so remove it.
      await this.release(nameOnNode(image), signal);
      throw new SwarmError("unavailable", failure);
    }
    const found = await this.findAny(image, signal);
    if (found !== null) return this.damaged.trust(found, isNew);
    await this.release(nameOnNode(image), signal);
    throw differentImage(image);
  }
}
