import type { ServiceSpec } from "../api/service-spec.ts";
import { readService } from "../service/read-service.ts";
import type { Service } from "../state/rows.ts";
import { scoped, stackOf } from "../state/stack-names.ts";
import type { StateView } from "../state/view.ts";

/** Which project a volume belongs to. With `name:` in their files, two projects can claim the same. */

/** The volumes that the service's file declares. The mount of an external one lacks the stack's label. */
export function claimedVolumes(spec: ServiceSpec): readonly string[] {
  return readService(spec).mounts.flatMap(({ Source = "", VolumeOptions }) =>
    stackOf(VolumeOptions?.Labels) === "" ? [] : Source,
  );
}

/** A service of another stack that claims the volume. */
export function otherClaimant(view: StateView, stack: string, name: string): Service | undefined {
  return view
    .servicesMounting(name)
    .find(({ spec }) => stackOf(spec.Labels) !== stack && claimedVolumes(spec).includes(name));
}

/** Whether the service that has used a volume last, and that may be gone, was of another project. */
export function wasOfOtherProject(stack: string, volume: string, service: string): boolean {
  const isOwn = (name: string): boolean => name.startsWith(scoped(stack, ""));
  return service.includes("_") && !isOwn(service) && !isOwn(volume);
}
