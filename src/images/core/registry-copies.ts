import { isClusterImage } from "../../model/service/options/cluster-image.ts";
import { BUILD_TAG } from "../../model/service/options/project-files.ts";
import { parseImageReference } from "../../model/text/reference.ts";

/**
 * Managers keep the images of registries, and give a copy to a node that the registry refuses. An Engine
 * gives a registry's digest only to what it has pulled, so a copy is an image of the cluster with a name
 * of its own (docs/adr/0011-images-from-managers.md).
 */

const COPIES = "swarmd-copies/";

/** Only a digest says that a manager's image is the one that a service means. */
export function mayHaveCopy(image: string): boolean {
  return image.includes("@") && !isClusterImage(image);
}

/** The tag keeps keys of projects from naming a copy, and nodes from asking a registry for it. */
export function copyNameOf(image: string): string {
  const { domain, path, digest } = parseImageReference(image);
  const registry = domain.toLowerCase().replace(":", "__");
  return `${COPIES}${registry}/${path}/${digest.replace(":", "-")}:${BUILD_TAG}`;
}

export function isCopy(name: string): boolean {
  return name.startsWith(COPIES);
}

/** What `neededNames` calls a name on a node. The state does not know the content of a copy. */
export function neededAs(name: string): string {
  return isCopy(name) ? name.replace(/\.swarmd-\w+$/, "") : name;
}
