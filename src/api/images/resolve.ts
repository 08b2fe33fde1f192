import { isSwarmError } from "../../base/errors.ts";
import {
  contentDigest,
  type ImageAnswer,
  type ImagePlatform,
  platformsFor,
} from "../../images/content.ts";
import type { OfferedImage } from "../../images/store.ts";
import { platformsOf } from "../../model/api/raw-spec.ts";
import type { PlatformSpec } from "../../model/api/service-spec.ts";
import { fieldsOf } from "../../model/api/untrusted.ts";
import { isDatabaseDirectory, isToolImage } from "../../model/service/database-servers.ts";
import {
  givenName,
  isClusterImage,
  nameOnNode,
} from "../../model/service/options/cluster-image.ts";
import { parseImageReference } from "../../model/text/reference.ts";
import type { Exchange } from "../exchange.ts";
import { parseJson } from "../http/json-body.ts";
import { managerOf } from "../node-state.ts";
import {
  askOnlyRegistry,
  mayOffer,
  nameWithTag,
  offerByTag,
  registryAuth,
} from "./distribution.ts";

/**
 * Answers `POST /swarmd/v1/images/resolve`, with which swarmd's commands learn the digest, platforms and
 * volumes of an image before they deploy it. A "cluster image" is in no registry: the managers store it,
 * and the other nodes fetch it from them.
 */

export interface ImageResolution {
  /** Null if the hosts cannot get the image. */
  readonly Found: {
    /** The image name with its digest. An image that only other hosts have gets no digest. */
    readonly Image: string;
    readonly Platforms: readonly PlatformSpec[];
    /** The paths of its VOLUME instructions. */
    readonly Volumes: readonly string[];
    /** Whether the image is a tool based on a database's image (`isToolImage`). */
    readonly IsTool?: boolean;
    /** When an image of this manager was built. */
    readonly Created?: string | undefined;
  } | null;
  /** Why no registry has the image. Empty if one has it, or if it is a cluster image. */
  readonly Reason: string;
  /**
   * The images that services last ran under this name and that the manager still has, newest first. Only set
   * if the caller is an admin and no registry provides the image.
   */
  readonly Last?: readonly { readonly Service: string; readonly Found: ImageResolution["Found"] }[];
  /** For a cluster image: the image that services currently run under the same name, if any. */
  readonly InUse?: { readonly Image: string; readonly Layers: readonly string[] };
}

/** The answer to `GET /distribution/NAME/json`. */
interface Distribution {
  readonly Descriptor: { readonly digest: string };
  readonly Platforms?: readonly ImagePlatform[] | null;
}

/**
 * Finds an image in its registry, with the caller's credentials, or else on this manager. `skipsRegistry`
 * looks only at the images of the hosts, for the pull policy `never`.
 */
export async function resolveImage(
  exchange: Exchange,
  image: string,
  skipsRegistry = false,
): Promise<ImageResolution> {
  // Validate the name, because it becomes part of a path for the Engine.
  parseImageReference(image);
  // A user who is not an admin cannot skip the registry for an image outside their projects, because only the
  // registry can confirm that they may have it.
  const isLocal = skipsRegistry && !isClusterImage(image) && mayOffer(exchange, image);
  const resolution = isLocal ? await findOnHosts(exchange, image) : await find(exchange, image);
  const { Found } = resolution;
  // An image with a database's volume may be the server, or a tool that is based on its image.
  if (!Found?.Volumes.some(isDatabaseDirectory)) return resolution;
  const IsTool = isToolImage((await inspect(exchange, nameOnNode(Found.Image)))?.Config ?? null);
  return { ...resolution, Found: { ...Found, IsTool } };
}

function inspect({ deps, signal }: Exchange, image: string): Promise<ImageAnswer | null> {
  return managerOf(deps).images.inspect(image, signal);
}

/**
 * Finds an image without asking a registry, in this order:
 * - an image that was built or loaded on this manager, which becomes a cluster image;
 * - an image that this manager has pulled, which becomes one too, so that no other host pulls it;
 * - an image that only other hosts have, which keeps its name.
 */
async function findOnHosts(exchange: Exchange, image: string): Promise<ImageResolution> {
  const Reason = "the pull policy is never";
  const onManager = await findOnManager(exchange, image, Reason);
  // Only admins (`limited` is null) may go on to images that were pulled, here or on other hosts.
  if (onManager.Found !== null || exchange.limited !== null) return onManager;
  const name = nameWithTag(image);
  const pulled = name === null ? null : await inspect(exchange, name);
  if (pulled !== null) {
    const { images } = managerOf(exchange.deps);
    return resolutionOf(
      await images.offerContent(`${name}@${contentDigest(pulled)}`, exchange.signal),
      Reason,
    );
  }
  const { volumes: Volumes } = await exchange.run("image.volumes", { image });
  return Volumes === null ? onManager : { Found: { Image: image, Platforms: [], Volumes }, Reason };
}

/** Offers this manager's image of that name as a cluster image. `reason` says why no registry provides it. */
async function findOnManager(
  exchange: Exchange,
  image: string,
  reason: string,
): Promise<ImageResolution> {
  const { images } = managerOf(exchange.deps);
  const last = exchange.limited === null ? await images.offerLast(image, exchange.signal) : [];
  const Last = [...last].map(([Service, other]) => ({
    Service,
    Found: resolutionOf(other, "").Found,
  }));
  const onManager = resolutionOf(await offerByTag(exchange, image), reason);
  return Last.length === 0 ? onManager : { ...onManager, Last };
}

/** Resolves a name that already has the digest of a cluster image. */
async function findClusterImage(exchange: Exchange, image: string): Promise<ImageResolution> {
  const { images } = managerOf(exchange.deps);
  const { signal } = exchange;
  if (!mayOffer(exchange, givenName(image))) return resolutionOf(null, "");
  // Unless the caller is an admin, the digest must belong to the name, and not to another project's image.
  const mayUse = exchange.limited === null || (await images.isGenuine(image, signal));
  const [offered, used] = await Promise.all([
    mayUse ? images.offerContent(image, signal) : null,
    images.inUse(givenName(image), signal),
  ]);
  return {
    ...resolutionOf(offered, ""),
    ...(used && { InUse: { Image: used.image, Layers: used.layers } }),
  };
}

async function find(exchange: Exchange, image: string): Promise<ImageResolution> {
  if (isClusterImage(image)) return findClusterImage(exchange, image);
  const { images } = managerOf(exchange.deps);
  const { signal } = exchange;
  const { status, body } = await askOnlyRegistry(exchange, image);
  const answer = parseJson(body.toString("utf8"));
  if (status !== 200) {
    const { message = `status ${status}` } = fieldsOf(answer);
    return findOnManager(exchange, image, String(message));
  }
  const { Descriptor, Platforms } = answer as Distribution;
  const name = nameWithTag(image);
  const Image = name === null ? image : `${name}@${Descriptor.digest}`;
  try {
    const Volumes = await images.volumesOf(Image, Platforms ?? [], registryAuth(exchange), signal);
    return { Found: { Image, Platforms: platformsOf(Platforms), Volumes }, Reason: "" };
  } catch (error) {
    if (!isSwarmError(error) || signal.aborted) throw error;
    return resolutionOf(null, `the manager cannot pull it: ${error.message}`);
  }
}

function resolutionOf(offered: OfferedImage | null, Reason: string): ImageResolution {
  if (offered === null) return { Found: null, Reason };
  const Platforms = platformsOf(platformsFor(offered));
  const { image: Image, volumes: Volumes, created: Created } = offered;
  return { Found: { Image, Platforms, Volumes, Created }, Reason };
}
