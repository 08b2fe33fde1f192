import { isClusterImage } from "../../model/service/options/cluster-image.ts";
import { BUILD_TAG } from "../../model/service/options/project-files.ts";
import { parseImageReference } from "../../model/text/reference.ts";

/**
 * The names of *copies*. Managers keep the images that come from registries, and give a copy to a node
 * whose own pull fails. An Engine gives a registry's digest only to what it has pulled itself, so a copy
 * is treated like an image without a registry, under the name `swarmd-copies/REGISTRY/PATH/DIGEST`
 * (docs/adr/0011-images-from-managers.md).
 */

const COPIES = "swarmd-copies/";

/** Whether managers may copy a registry's image. It needs a digest, or a copy could be another version. */
export function mayHaveCopy(image: string): boolean {
  return image.includes("@") && !isClusterImage(image);
}

/** The name of a copy. Its tag keeps project keys from using it, and nodes from asking a registry for it. */
export function copyNameOf(image: string): string {
  const { domain, path, digest } = parseImageReference(image);
  const registry = domain.toLowerCase().replace(":", "__");
  return `${COPIES}${registry}/${path}/${digest.replace(":", "-")}:${BUILD_TAG}`;
}

export function isCopy(name: string): boolean {
  return name.startsWith(COPIES);
}

/** The form in which `neededNames` lists a name on a node: a copy loses the suffix with its digest. */
export function neededAs(name: string): string {
  return isCopy(name) ? name.replace(/\.swarmd-\w+$/, "") : name;
}
