import type { ServiceSpec } from "../api/service-spec.ts";
import { IMAGE_NOTE } from "./edit-spec.ts";
import { readService } from "./read-service.ts";

/**
 * Whether the image must already be on the nodes: it has `pull_policy: never`, and no manager has it. This
 * is the only case in which `compose up` deploys an image without a digest, so the missing digest shows
 * it.
 */
export function isNeverPulled(spec: ServiceSpec, image: string): boolean {
  const { isCompose, labels } = readService(spec);
  return isCompose && !image.includes("@") && image === labels[IMAGE_NOTE];
}
