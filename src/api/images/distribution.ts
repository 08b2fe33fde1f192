import { errorMessage, isSwarmError } from "../../base/errors.ts";
import type { EngineAnswer } from "../../engine/engine-client.ts";
import { platformsFor } from "../../images/content.ts";
import type { OfferedImage } from "../../images/store.ts";
import { mayUseImage } from "../../model/access/projects.ts";
import { platformsOf } from "../../model/api/raw-spec.ts";
import type { PlatformSpec } from "../../model/api/service-spec.ts";
import { fieldsOf } from "../../model/api/untrusted.ts";
import { isClusterImage } from "../../model/service/options/cluster-image.ts";
import { isProjectImage } from "../../model/service/options/project-files.ts";
import { parseImageReference } from "../../model/text/reference.ts";
import type { Exchange } from "../exchange.ts";
import { parseJson } from "../http/json-body.ts";

/**
 * Looks up the digest of an image. If no registry has the image, this manager can "offer" the copy in its
 * own Engine, which the other nodes then fetch from the managers. Such an image is called a cluster
 * image. To "pin" an image is to add its digest to its name.
 */

/**
 * The time-out for a registry that accepts connections but never answers. In other cases the Engine gives
 * up sooner.
 */
const REGISTRY_TIMEOUT_MS = 30_000;

/**
 * Asks the registry for an image, as the Engine's `GET /distribution/NAME/json` does. If the registry
 * lacks the image or does not answer, this manager's own image is offered instead.
 */
export async function askRegistry(
  exchange: Exchange,
  image: string,
  auth = registryAuth(exchange),
): Promise<EngineAnswer> {
  const answer = await askOnlyRegistry(exchange, image, auth);
  const offered = answer.status === 200 ? null : await offerByTag(exchange, image);
  if (offered === null) return answer;
  const { digest, sizeBytes: size } = offered;
  const mediaType = "application/vnd.oci.image.manifest.v1+json";
  const found = { Descriptor: { mediaType, digest, size }, Platforms: platformsFor(offered) };
  const headers = { "content-type": "application/json" };
  return { status: 200, headers, body: Buffer.from(`${JSON.stringify(found)}\n`) };
}

/** This manager's image with that tag; null if there is none for the caller. */
export async function offerByTag(exchange: Exchange, image: string): Promise<OfferedImage | null> {
  const name = nameWithTag(image);
  if (name === null || !mayOffer(exchange, name)) return null;
  return (await exchange.deps.manager()?.images.offer(name, exchange.signal)) ?? null;
}

/** Docker's X-Registry-Auth: credentials for the image in base64. They are stored unchanged. */
export function registryAuth(exchange: Exchange): string {
  const header = exchange.request.headers["x-registry-auth"];
  return typeof header === "string" ? header : "";
}

/** The Engine's own answer to `GET /distribution/NAME/json`. */
export async function askOnlyRegistry(
  exchange: Exchange,
  image: string,
  auth = registryAuth(exchange),
): Promise<EngineAnswer> {
  // Never ask a registry for a name that swarmd has made up, because anybody could register it.
  if (isProjectImage(image)) return failure(404, `No such image: ${image}`);
  const { engine } = exchange.deps;
  const path = await engine.versioned(`/distribution/${encodeURI(image)}/json`);
  const options = {
    signal: exchange.signal,
    timeoutMs: REGISTRY_TIMEOUT_MS,
    ...(auth !== "" && { headers: { "X-Registry-Auth": auth } }),
  };
  return engine.request("GET", path, options).catch((error: unknown) => {
    // `unavailable` includes the time-out: the Engine waits forever for a registry that never answers.
    if (!isSwarmError(error, "unavailable")) throw error;
    return failure(503, errorMessage(error));
  });
}

/** Whether the caller may use this manager's image, which may belong to another project. */
export function mayOffer({ limited }: Exchange, name: string): boolean {
  return limited === null || mayUseImage(limited, name);
}

function failure(status: number, message: string): EngineAnswer {
  const body = Buffer.from(`${JSON.stringify({ message })}\n`);
  return { status, headers: { "content-type": "application/json" }, body };
}

/** An image with the digest and the platforms that the registry, or this manager, has for it. */
export interface PinnedImage {
  readonly image: string;
  readonly platforms: readonly PlatformSpec[];
}

/**
 * Pins an image. Returns null if its name has a digest or is invalid, or if neither its registry nor this
 * manager has it.
 */
export async function lookUpDigest(exchange: Exchange, image: string): Promise<PinnedImage | null> {
  const name = nameWithTag(image);
  if (name === null) return null;
  const { status, body } = await askRegistry(exchange, image);
  if (status !== 200) return null;
  const { Descriptor, Platforms } = fieldsOf(parseJson(body.toString("utf8")));
  const { digest } = fieldsOf(Descriptor);
  if (typeof digest !== "string") return null;
  return { image: `${name}@${digest}`, platforms: platformsOf(Platforms) };
}

/**
 * Pins a cluster image, and returns null for any other image. It first checks whether this manager could
 * offer the image, which spares most images a request to their registry.
 */
export async function lookUpClusterImage(
  exchange: Exchange,
  image: string,
): Promise<PinnedImage | null> {
  const name = nameWithTag(image);
  const offers = exchange.deps.manager()?.images;
  if (name === null || !mayOffer(exchange, name)) return null;
  if (!(await offers?.mayOffer(name, exchange.signal))) return null;
  const found = await lookUpDigest(exchange, image);
  return found !== null && isClusterImage(found.image) ? found : null;
}

/** The image name with its tag, by default `latest`. Null if the name has a digest or is invalid. */
export function nameWithTag(image: string): string | null {
  try {
    const { tag, digest } = parseImageReference(image);
    if (digest !== "") return null;
    return tag === "" ? `${image}:latest` : image;
  } catch (error) {
    if (isSwarmError(error, "invalid_argument")) return null;
    throw error;
  }
}
