import { rawImage, withRawImage, withRawPlatforms } from "../../model/api/raw-spec.ts";
import { fieldsOf } from "../../model/api/untrusted.ts";
import { atLeast } from "../../model/api/version.ts";
import { givenName, isClusterImage } from "../../model/service/options/cluster-image.ts";
import { noDigestText } from "../../model/text/reference.ts";
import type { Exchange } from "../exchange.ts";
import { lookUpClusterImage, lookUpDigest, nameWithTag } from "./distribution.ts";

/** Since this version of the API, clients look up the digest themselves. */
const CLIENTS_ASK_SINCE = 30;

/** From this version on, `docker service update --image` looks up no digest (docker/cli#7302). */
const CLI_SKIPS_LOOK_UP_SINCE = 29;

/**
 * Whether the client is a docker CLI that does not look up digests for updates, so that the manager must.
 * Such a client is shown the digests of all images. So if it sends a name without a digest, the user has
 * typed that name.
 */
export function skipsDigestLookUp({ request }: Exchange): boolean {
  const [, major] = /^Docker-Client\/v?(\d+)\./.exec(request.headers["user-agent"] ?? "") ?? [];
  return Number(major) >= CLI_SKIPS_LOOK_UP_SINCE;
}

/** A spec for the cluster, and the warnings for its client. */
export interface PinnedSpec {
  readonly spec: object;
  readonly warnings: readonly string[];
}

/**
 * Replaces the image's tag with its present digest, so that all nodes run the same image (moby
 * daemon/cluster/services.go). Most clients do that themselves, so there are three cases:
 * - Any image is pinned for a client before API 1.30, and if the user gave a pinned service a new image
 *   with a CLI that skips the look-up. If the look-up fails, the tag stays, with a warning.
 * - Only an image that no registry has is pinned if that CLI updates a service without a digest, and with
 *   `ownImage=true`, which swarmd's own commands send.
 * - Otherwise the spec stays as it is.
 *
 * @param present - the image that the service has before an update; null for a new service.
 */
export async function pinImage(
  exchange: Exchange,
  spec: object,
  present: string | null,
): Promise<PinnedSpec> {
  const given = fieldsOf(spec);
  const image = rawImage(given);
  const isTypedByUser = present !== null && image !== present && skipsDigestLookUp(exchange);
  // A service without a digest may be meant to have none, as with --no-resolve-image.
  const replacesPinned = isTypedByUser && present.includes("@");
  const pinsAnyImage = !atLeast(exchange.version, CLIENTS_ASK_SINCE) || replacesPinned;
  const pinsClusterImage = isTypedByUser || exchange.query.get("ownImage") === "true";
  if (!pinsAnyImage && !pinsClusterImage) return { spec, warnings: [] };
  // The cluster refuses an invalid name a moment later, with Docker's text.
  if (nameWithTag(image) === null) return { spec, warnings: [] };
  const lookUp = pinsAnyImage ? lookUpDigest : lookUpClusterImage;
  const found = await lookUp(exchange, image);
  if (found === null) return { spec, warnings: pinsAnyImage ? [noDigestText(image)] : [] };
  const withDigest = withRawImage(given, found.image);
  // Old clients get only the digest of an image in a registry. The other cases also get its platforms.
  if (!isClusterImage(found.image) && !isTypedByUser) return { spec: withDigest, warnings: [] };
  // Send an unchanged image without its digest. It then keeps its stored platforms, so nothing restarts.
  if (found.image === present && isClusterImage(present))
    return { spec: withRawImage(given, givenName(present)), warnings: [] };
  return { spec: withRawPlatforms(withDigest, found.platforms), warnings: [] };
}
