import type { ServiceSpec } from "../../../src/model/api/service-spec.ts";
import { forkedName } from "../../../src/model/forks/fork.ts";
import { imageVolumesOf } from "../../../src/model/service/image-volumes.ts";
import { isClusterImage } from "../../../src/model/service/options/cluster-image.ts";
import { PULLED_LABEL } from "../../../src/model/service/options/compose.ts";
import { isBuiltImage } from "../../../src/model/service/options/project-files.ts";
import { readService } from "../../../src/model/service/read-service.ts";
import { stackOf } from "../../../src/model/state/stack-names.ts";
import { IMAGE_LABEL, taggedImage } from "../../compose-file/core/names.ts";
import type { ReadyImage } from "./sources.ts";

/** The image that a service runs now. */
export interface HeldImage {
  /** The name of the source from which it was deployed. */
  readonly name: string;
  readonly ready: ReadyImage;
  /** What `swarmd compose pull` has found since, with its digest. */
  readonly pulled?: string | undefined;
}

/** The service's name with its image. None if another client has given the service another image. */
export function heldImage(spec: ServiceSpec): readonly (readonly [string, HeldImage])[] {
  const { name: service, labels, image, placement, isCompose, forkOf } = readService(spec);
  const { [IMAGE_LABEL]: given = "" } = labels;
  // A fork starts with production's builds, and must not push its own under their names.
  const name =
    forkOf !== null && isBuiltImage(given)
      ? forkedName({ id: stackOf(labels), of: forkOf }, given)
      : given;
  const withoutDigest = (text: string): string => taggedImage(text.split("@", 1)[0] ?? "");
  const isSame = isClusterImage(image) || withoutDigest(image) === withoutDigest(name);
  const ready = { image, platforms: placement.platforms, ...imageVolumesOf(labels) };
  return isCompose && isSame ? [[service, { name, ready, pulled: labels[PULLED_LABEL] }]] : [];
}
