import { NO_CLAIMS, OPTION_DEFAULTS, type ServiceOption } from "./option.ts";

/**
 * A cluster image is an image that no registry has, and that nodes get from managers. A service names
 * it by the digest of its content, as in `app:2@sha384:…`, because its id differs between the Engine's
 * two image stores. Registries use sha256 or sha512, so this form never clashes with their digests.
 */
export const CONTENT_ALGORITHM = "sha384";

const CLUSTER_IMAGE = /^(.+)@sha384:([0-9a-f]{96})$/;
const TAG = /:([^:/]+)$/;
/** Docker's limit. */
const TAG_LENGTH_MAX = 128;
const SHORT_DIGEST_LENGTH = 12;

export function isClusterImage(image: string): boolean {
  return CLUSTER_IMAGE.test(image);
}

/** The hexadecimal digits of a cluster image's digest. Empty for other images. */
export function contentHexOf(image: string): string {
  return CLUSTER_IMAGE.exec(image)?.[2] ?? "";
}

/**
 * Removes the digests of cluster images from a message for clients. They mean nothing outside the
 * cluster.
 */
export function withoutClusterDigests(text: string): string {
  return text.replace(/@sha384:[0-9a-f]{96}/g, "");
}

/** The name without the digest, which users gave the image. */
export function givenName(image: string): string {
  return image.split("@", 1)[0] ?? "";
}

/** The start of the suffix that swarmd adds to the tag of a cluster image. */
const TAG_SUFFIX = ".swarmd-";

/**
 * The name of the image on each node's Engine. An image of the cluster gets a tag of its own there,
 * such as `app:2.swarmd-3f9c21ab77de`. So it differs from a later `app:2`, and `docker image prune`
 * leaves it.
 */
export function nameOnNode(image: string): string {
  const [, name = "", hex = ""] = CLUSTER_IMAGE.exec(image) ?? [];
  if (name === "") return image;
  const tag = TAG.exec(name)?.[1] ?? "";
  const repository = tag === "" ? name : name.slice(0, -tag.length - 1);
  const digest = hex.slice(0, SHORT_DIGEST_LENGTH);
  const start = (tag || "latest").slice(0, TAG_LENGTH_MAX - TAG_SUFFIX.length - digest.length);
  return `${repository}:${start}${TAG_SUFFIX}${digest}`;
}

/** The short digest in a name from `nameOnNode`; empty if there is none. */
export function shortDigestOf(name: string): string {
  return /:.*\.swarmd-([0-9a-f]{12})$/.exec(name)?.[1] ?? "";
}

export const CLUSTER_IMAGE_OPTION: ServiceOption<boolean> = {
  ...OPTION_DEFAULTS,
  claims: NO_CLAIMS,
  conflicts: isUsed => (isUsed ? ["platforms"] : []),
  labels: [],
  read: (_labels, { image }) => isClusterImage(image),
};
