import type { Labels, ServiceSpec } from "../api/service-spec.ts";
import { IMAGE_NOTE, withLabel, withMounts } from "./edit-spec.ts";
import { IMAGE_VOLUMES_LABEL } from "./options/compose.ts";
import { DATA_LABEL } from "./options/data.ts";
import { readService } from "./read-service.ts";

/** What a service of a compose project records about the VOLUME instructions of its image. */

export interface ImageVolumes {
  readonly volumes: readonly string[];
  /** The image has inherited the volumes of a database's image, but its command is not the server. */
  readonly isTool?: boolean;
}

/**
 * The suffix that marks the paths of a tool. With it, a path is
 * still the same directory, but no longer looks like a database.
 */
const TOOL_SUFFIX = "/.";

export function imageVolumesText({ volumes, isTool }: ImageVolumes): string {
  return volumes.map(path => (isTool ? path + TOOL_SUFFIX : path)).join("\n");
}

export function imageVolumesOf(labels: Labels): ImageVolumes {
  const paths = (labels[IMAGE_VOLUMES_LABEL] ?? "").split("\n").filter(path => path !== "");
  const isTool = paths.length > 0 && paths.every(path => path.endsWith(TOOL_SUFFIX));
  return {
    volumes: isTool ? paths.map(path => path.slice(0, -TOOL_SUFFIX.length)) : paths,
    isTool,
  };
}

/**
 * Whether the service may have data in anonymous volumes, which its next container does not get.
 * STORED(0.6): with `pull_policy: never`, that release did not read the image's VOLUME instructions.
 */
export function mayHaveUnkeptVolumes(spec: ServiceSpec | undefined): boolean {
  const { isCompose, mode, data, image, labels } = readService(spec);
  // A digest that the compose file (`IMAGE_NOTE`) does not have shows that the image was looked up.
  const hasAddedDigest = image.includes("@") && image !== labels[IMAGE_NOTE];
  const wasImageRead = IMAGE_VOLUMES_LABEL in labels || hasAddedDigest;
  return isCompose && mode === "replicated" && data !== "disposable" && !wasImageRead;
}

/**
 * Whether the service's containers must be searched for such volumes before they end. Many files name a
 * digest without that policy, and their commands must not depend on an answer of each host.
 */
export function needsVolumeCheck(spec: ServiceSpec): boolean {
  return mayHaveUnkeptVolumes(spec) && !readService(spec).image.includes("@");
}

/** `service` is the name in the compose file. */
export function unkeptVolumeText({
  service,
  target,
  volume,
  host,
}: Readonly<Record<"service" | "target" | "volume" | "host", string>>): string {
  return (
    `${service} has ${target} in the anonymous volume ${volume} on ${host}, ` +
    "which a new container would not get.\n" +
    "To keep the data, run swarmd compose up as an admin, with the same image and mounts.\n" +
    `To continue without it: swarmd compose down ${service}`
  );
}

/**
 * STORED(0.6): in a rollback to a spec with `mayHaveUnkeptVolumes`, keeps the volumes that hold its
 * data now. Also keeps the update order, so that two containers do not open that data.
 */
export function withKeptImageVolumes<S extends ServiceSpec>(earlier: S, present: ServiceSpec): S {
  if (!mayHaveUnkeptVolumes(earlier)) return earlier;
  const { mounts, labels } = readService(present);
  const own = readService(earlier).mounts;
  const kept = mounts.filter(
    ({ Target = "" }) =>
      imageVolumesOf(labels).volumes.includes(Target) &&
      own.every(other => other.Target !== Target),
  );
  if (kept.length === 0) return earlier;
  const { UpdateConfig = {}, RollbackConfig = {} } = present;
  const mounted = { ...withMounts(earlier, [...own, ...kept]), UpdateConfig, RollbackConfig };
  const labelled = withLabel(mounted, IMAGE_VOLUMES_LABEL, labels[IMAGE_VOLUMES_LABEL]);
  return withLabel(labelled, DATA_LABEL, labels[DATA_LABEL]);
}

/** Whether this is the random name that the Engine gives an anonymous volume. */
export function isEngineVolumeName(name: string): boolean {
  return /^[0-9a-f]{64}$/.test(name);
}
