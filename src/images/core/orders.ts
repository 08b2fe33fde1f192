import type { ServiceSpec } from "../../model/api/service-spec.ts";
import type { Question } from "../../model/node/questions.ts";
import { imagesOf } from "../../model/service/images.ts";
import { isNeverPulled } from "../../model/service/never-pulled.ts";
import { readService } from "../../model/service/read-service.ts";
import { lacksRoom } from "../../model/state/disk.ts";
import type { StateView } from "../../model/state/view.ts";
import { platformKey } from "../../scheduler/core/demand.ts";
import { fitsAny } from "../../scheduler/core/filters.ts";

/** A request to a manager to pull a spare copy of an image (see spread.ts). */
export interface ImageOrder {
  readonly nodeId: string;
  readonly image: string;
  readonly registryAuth: string;
}

/** One order for each of the spec's images with a digest, and each ready manager that fits and has room. */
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
    .filter(({ nodeId }) => {
      const { status, description = null } = view.table("nodes").get(nodeId) ?? {};
      const isFull = lacksRoom(description?.disk);
      return status?.state === "ready" && !isFull && fitsAny(description, platforms);
    })
    .flatMap(({ nodeId }) => images.map(image => ({ nodeId, image, registryAuth })));
}

/** Builds the request that makes a node pull an image for a future task. */
export function imageQuestion(
  view: StateView,
  image: string,
  registryAuth: string,
): Question<"get-image"> {
  const services = view.table("services").unordered();
  const users = services.filter(({ spec }) => readService(spec).image === image);
  const skipsRegistry = users.length > 0 && users.every(({ spec }) => isNeverPulled(spec, image));
  return { kind: "get-image", image, registryAuth, ...(skipsRegistry && { skipsRegistry }) };
}
