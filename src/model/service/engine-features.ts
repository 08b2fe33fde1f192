import type { Mount } from "../api/service-spec.ts";
import { filesOf } from "./options/project-files.ts";
import type { ServiceSettings } from "./read-service.ts";

/**
 * Features of containers that older Docker Engines ignore without an error, so that the task would
 * see other files. Other missing features do no harm: without `StartInterval` a task's health is
 * checked later, and the node itself does the work of `CreateMountpoint`.
 */
export interface EngineFeature {
  /** The name in the command line. */
  readonly name: string;
  /** The Engine's first major version with it. */
  readonly since: number;
}

interface MountFeature extends EngineFeature {
  readonly isAsked: (mount: Mount) => boolean;
}

export const VOLUME_SUBPATH: EngineFeature = { name: "a volume's subpath", since: 26 };

export const CREATE_MOUNTPOINT: EngineFeature = { name: "create_host_path", since: 23 };

const MOUNT_FEATURES: readonly MountFeature[] = [
  {
    name: "a bind mount's bind-recursive=readonly",
    since: 25,
    isAsked: mount => mount.BindOptions?.ReadOnlyForceRecursive === true,
  },
  {
    ...VOLUME_SUBPATH,
    isAsked: mount => (mount.VolumeOptions?.Subpath ?? "") !== "",
  },
  {
    name: "a tmpfs mount's options",
    since: 27,
    isAsked: mount => (mount.TmpfsOptions?.Options?.length ?? 0) > 0,
  },
  {
    name: "an image mount",
    since: 28,
    // A project's files need no image mounts, because the node unpacks them itself.
    isAsked: mount => mount.Type === "image" && filesOf(mount) === null,
  },
];

const NAMED_DEVICE: EngineFeature = { name: "a device by its CDI name", since: 25 };

/** Returns the features that a service's tasks need, the newest first. */
export function engineFeatures({
  mounts,
  hostOptions: { DeviceRequests = [] },
}: ServiceSettings): readonly EngineFeature[] {
  const named = DeviceRequests.some(({ Driver }) => Driver === "cdi") ? [NAMED_DEVICE] : [];
  const features = MOUNT_FEATURES.filter(feature => mounts.some(feature.isAsked));
  return [...features, ...named].sort((a, b) => b.since - a.since);
}

/** An Engine whose version has no number, such as one built from source, counts as new enough. */
export function hasFeature(engineVersion: string, { since }: EngineFeature): boolean {
  const major = Number.parseInt(engineVersion, 10);
  return Number.isNaN(major) || major >= since;
}

/** "a volume's subpath needs Docker Engine 26, w1 has 20.10.24" */
export function missingFeatureText(
  { name, since }: EngineFeature,
  node: string,
  has: string,
): string {
  return `${name} needs Docker Engine ${since}, ${node} has ${has}`;
}
