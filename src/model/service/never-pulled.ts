import type { ServiceSpec } from "../api/service-spec.ts";
import { IMAGE_NOTE } from "./edit-spec.ts";
import { readService } from "./read-service.ts";

/** `compose up` deploys an image without a digest only for `pull_policy: never`, if no manager has it. */
export function isNeverPulled(spec: ServiceSpec, image: string): boolean {
  const { isCompose, labels } = readService(spec);
  return isCompose && !image.includes("@") && image === labels[IMAGE_NOTE];
}
