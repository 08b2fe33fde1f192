import type { ServiceSpec } from "../api/service-spec.ts";
import { readService } from "../service/read-service.ts";
import { isNamedIn } from "../state/rehearsal-name.ts";
import type { Service } from "../state/rows.ts";
import { stackOf } from "../state/stack-names.ts";
import type { StateView } from "../state/view.ts";

/**
 * Finds the project that a volume belongs to. With `name:` in their files, two projects can claim one
 * volume.
 */

/**
 * The volumes that the service's own file declares. External volumes are left out: they lack the stack's
 * label.
 */
export function claimedVolumes(spec: ServiceSpec): readonly string[] {
  return readService(spec)
    .mounts.filter(({ VolumeOptions }) => stackOf(VolumeOptions?.Labels) !== "")
    .map(({ Source = "" }) => Source);
}

/** A service of another stack that claims the volume. */
export function otherClaimant(view: StateView, stack: string, name: string): Service | undefined {
  return view
    .servicesMounting(name)
    .find(({ spec }) => stackOf(spec.Labels) !== stack && claimedVolumes(spec).includes(name));
}

/**
 * Whether `service`, the last user of the volume, belonged to another project than `stack`. It may be
 * gone, so only the prefixes of the names decide.
 */
export function wasOfOtherProject(stack: string, volume: string, service: string): boolean {
  return service.includes("_") && !isNamedIn(stack, service) && !isNamedIn(stack, volume);
}
