import type { ServiceSpec } from "../../model/api/service-spec.ts";
import { imagesOf } from "../../model/service/images.ts";
import { isClusterImage } from "../../model/service/options/cluster-image.ts";
import { BUILD_TAG } from "../../model/service/options/project-files.ts";
import { readService } from "../../model/service/read-service.ts";
import { RELIEF_PERCENT, usedPercent } from "../../model/state/disk.ts";
import type { StateView } from "../../model/state/view.ts";
import { parseImageReference } from "../../model/text/reference.ts";
import { platformKey } from "../../scheduler/core/demand.ts";
import { fitsAny } from "../../scheduler/core/filters.ts";

/**
 * Managers keep the images of registries, and give a copy to a node that the registry refuses. An Engine
 * gives a registry's digest only to what it has pulled, so a copy is an image of the cluster with a name
 * of its own (docs/adr/0011-images-from-managers.md).
 */

const COPIES = "swarmd-copies/";

/** A node's answer to `get-image` while the image is on its way. */
export const STILL_PULLING = "it is still being pulled";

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

export interface ImageOrder {
  readonly nodeId: string;
  readonly image: string;
  readonly registryAuth: string;
}

/** For each image of the spec with a digest: the managers that can run it, and have room. */
export function ordersFor(
  view: StateView,
  spec: ServiceSpec,
  registryAuth: string,
): readonly ImageOrder[] {
  const service = readService(spec);
  const images = imagesOf(service).filter(image => image.includes("@"));
  if (images.length === 0) return [];
  const platforms = new Set(service.placement.platforms.map(platformKey));
  return view
    .table("members")
    .unordered()
    .flatMap(({ nodeId }) => {
      const { status, description = null } = view.table("nodes").get(nodeId) ?? {};
      const isFull =
        description?.disk !== undefined && usedPercent(description.disk) > RELIEF_PERCENT;
      if (status?.state !== "ready" || isFull || !fitsAny(description, platforms)) return [];
      return images.map(image => ({ nodeId, image, registryAuth }));
    });
}
