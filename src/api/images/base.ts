import { SwarmError } from "../../base/errors.ts";
import { isPinned } from "../../images/core/pull-query.ts";
import { givenName, isClusterImage } from "../../model/service/options/cluster-image.ts";
import { isImageReference } from "../../model/text/reference.ts";
import type { Exchange } from "../exchange.ts";
import { managerOf } from "../node-state.ts";
import { askOnlyRegistry } from "./distribution.ts";
import { resolveImage } from "./resolve.ts";
import { checkDigest, checkPush } from "./rights.ts";

/**
 * `swarmd image push` need not send layers that the manager has already. It first asks for a "base": an
 * image of the manager that begins with the same layers. Then it sends only the remaining layers.
 */

const IMAGE_ID = /^sha256:[0-9a-f]{64}$/;

export interface BaseAnswer {
  /** The image of this manager that has the first `Count` layers. Null if none has any. */
  readonly Base: { readonly Image: string; readonly Count: number } | null;
}

/**
 * Finds the image that saves the caller from sending the most layers.
 *
 * @param pull - an image with its digest, which the manager pulls first if it can. Null for none.
 */
export async function findBase(
  exchange: Exchange,
  layers: readonly string[],
  pull: string | null,
): Promise<BaseAnswer> {
  if (pull !== null && !isReferenceWithDigest(pull))
    throw new SwarmError("invalid_argument", "Pull must be an image with its digest");
  // Resolving an image of a registry also pulls it to this manager.
  const isPulled = pull !== null && (await resolveImage(exchange, pull)).Found !== null;
  const { deps, limited, signal } = exchange;
  const best = await managerOf(deps).images.bestBase(
    layers,
    limited,
    isPulled ? [pull] : [],
    signal,
  );
  return { Base: best && { Image: best.image, Count: best.count } };
}

/** Throws unless the caller may use the layers of this image, which may belong to another project. */
export async function checkBase(exchange: Exchange, base: string): Promise<void> {
  if (!isReferenceWithDigest(base) && !IMAGE_ID.test(base))
    throw new SwarmError("invalid_argument", "base must be an image with its digest, or an id");
  const { limited } = exchange;
  // Admins and users of the socket may use every image.
  if (limited === null) return;
  // An image that only the managers store: the caller must be allowed to push it under that name.
  if (isClusterImage(base)) {
    await checkPush(exchange, limited, givenName(base));
    return checkDigest(exchange, base);
  }
  // Any other image: its registry must show it to the caller. `isPinned` excludes a bare id.
  if (isPinned(base) && (await askOnlyRegistry(exchange, base)).status === 200) return;
  const text = `no registry confirms that ${limited.name} may use image ${base}`;
  throw new SwarmError("permission_denied", text);
}

function isReferenceWithDigest(image: string): boolean {
  return isPinned(image) && isImageReference(image);
}
