import type { DeployOutcome } from "../../../src/model/answers/stack-views.ts";
import type { ServiceSpec } from "../../../src/model/api/service-spec.ts";
import { isAnonymousVolume } from "../../../src/model/service/anonymous-volumes.ts";
import { readService } from "../../../src/model/service/read-service.ts";

/** Anonymous volumes outlive their containers here, so they can hide the files of a newer image. */

/** The paths at which the replicas of a service mount this volume. */
export function anonymousTargets(spec: ServiceSpec, volume: string): readonly string[] {
  if (!isAnonymousVolume(volume)) return [];
  const withoutSlot = (name = ""): string => name.replace(/-[^-]*$/, "");
  return readService(spec)
    .mounts.filter(({ Source }) => withoutSlot(Source) === withoutSlot(volume))
    .map(({ Target = "" }) => Target);
}

/** One line if the service has anonymous volumes that exist already. */
export function reusedVolumeLines(
  service: string,
  spec: ServiceSpec,
  { volumes }: Pick<DeployOutcome, "volumes">,
): readonly string[] {
  const targets = Object.entries(volumes).flatMap(([name, host]) =>
    host === "" ? [] : anonymousTargets(spec, name),
  );
  if (targets.length === 0) return [];
  const paths = [...new Set(targets)].join(", ");
  return [
    `${service} has the files of its anonymous volume at ${paths}, not those of a newer image`,
  ];
}
