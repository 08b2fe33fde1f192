import type { Mount, ServiceSpec } from "../api/service-spec.ts";
import { expandName, type PlaceholderFacts, placeholderContext } from "../text/template.ts";
import type { DockerSettings } from "./docker-settings.ts";

/**
 * Finds a service's local volumes, whose data exists on one host only, and computes their names. A name
 * can be a template, such as `data-{{.Task.Slot}}`, so it may depend on the task and its node.
 */

type MountSettings = Pick<DockerSettings, "name" | "labels" | "mounts">;

/** File systems that the driver `local` mounts from another host. */
export const REMOTE_FILE_SYSTEMS = /^(?:nfs4?|cifs|smb3|ceph|glusterfs|lustre)$/;

/** Whether a volume of the driver `local` with this option `type` keeps data on its own host. */
export function isLocalFileSystem(type: string): boolean {
  return !REMOTE_FILE_SYSTEMS.test(type.toLowerCase()) && type !== "tmpfs";
}

/**
 * Whether the data of the mount exists on one host only. `globalDrivers` lists the drivers whose volumes
 * are available on every node. Null: unknown, and then only volumes of the driver `local` count.
 */
function isLocal(mount: Mount, globalDrivers: readonly string[] | null): boolean {
  const { Type = "volume", Source = "", VolumeOptions } = mount;
  if (Type !== "volume" || Source === "") return false;
  const { Name: driver = "", Options: { type = "" } = {} } = VolumeOptions?.DriverConfig ?? {};
  if (driver === "" || driver === "local") return isLocalFileSystem(type);
  return (
    globalDrivers !== null &&
    !globalDrivers.some(name => name === driver || name === `${driver}:latest`)
  );
}

/** The local mounts of a service, and the names that have been computed from them. */
interface LocalVolumes {
  readonly mounts: readonly Mount[];
  readonly hasTemplates: boolean;
  readonly readsNode: boolean;
  /** Cached volume names, keyed by everything that the templates may read. */
  readonly names: Map<string, readonly string[]>;
}

/**
 * Caches `localVolumes`: planners call it for each task and volume, and a service may have thousands of
 * both.
 */
const LOCAL_VOLUMES = new WeakMap<MountSettings, Map<string, LocalVolumes>>();
/** Limits the cached names of one service whose templates read the node, and so differ for each node. */
const KNOWN_NAMES_MAX = 100_000;

function localVolumes(
  service: MountSettings,
  globalDrivers: readonly string[] | null,
): LocalVolumes {
  const byDrivers = LOCAL_VOLUMES.get(service) ?? new Map<string, LocalVolumes>();
  const key = globalDrivers === null ? "unknown" : `[${globalDrivers.join()}]`;
  let volumes = byDrivers.get(key);
  if (volumes === undefined) {
    const mounts = service.mounts.filter(mount => isLocal(mount, globalDrivers));
    const readsNode = mounts.some(({ Source = "" }) => Source.includes(".Node"));
    volumes = { mounts, hasTemplates: mounts.some(isTemplate), readsNode, names: new Map() };
    LOCAL_VOLUMES.set(service, byDrivers.set(key, volumes));
  }
  return volumes;
}

/** The mounts whose data exists on one host only. `globalDrivers` is as in `isLocal`. */
export function localMounts(
  service: MountSettings,
  globalDrivers: readonly string[] | null,
): readonly Mount[] {
  return service.mounts.length === 0 ? [] : localVolumes(service, globalDrivers).mounts;
}

/** Cheaper than `readService`, which reads all settings. */
export function hasMounts(spec: ServiceSpec): boolean {
  return (spec.TaskTemplate?.ContainerSpec?.Mounts?.length ?? 0) > 0;
}

function isTemplate({ Source = "" }: Mount): boolean {
  return Source.includes("{{");
}

/** Whether slots may differ in the names of their volumes. */
export function hasSlotVolumes({ mounts }: MountSettings): boolean {
  return mounts.some(isTemplate);
}

/** The task for which the names of volumes are computed. A missing node gets placeholder values. */
export interface VolumePlace {
  readonly slot: string;
  readonly taskId?: string;
  readonly node?: PlaceholderFacts["node"];
  readonly globalDrivers?: readonly string[];
}

const ANY_NODE = { id: "node", hostname: "node", os: "linux", architecture: "x86_64" };

/**
 * The names of the local volumes that a task at this place would mount. Without a task id, names that
 * depend on it are left out. Equal arguments return the very same array, because callers build lookup sets
 * (`isIn`) that are cached for each array.
 */
export function volumeNames(
  service: MountSettings,
  serviceId: string,
  place: VolumePlace,
): readonly string[] {
  if (service.mounts.length === 0) return [];
  const { slot, taskId = "", node, globalDrivers = null } = place;
  const { mounts, hasTemplates, readsNode, names } = localVolumes(service, globalDrivers);
  const key = hasTemplates
    ? `${serviceId}/${slot}/${taskId}/${readsNode ? JSON.stringify(node) : ""}`
    : "";
  return names.getOrInsertComputed(key, () => {
    if (names.size * mounts.length > KNOWN_NAMES_MAX && readsNode) names.clear();
    return expandedNames(service, serviceId, place, mounts);
  });
}

function expandedNames(
  service: MountSettings,
  serviceId: string,
  place: VolumePlace,
  mounts: readonly Mount[],
): readonly string[] {
  const { name, labels } = service;
  const { slot, taskId = "task", node = ANY_NODE } = place;
  const context = placeholderContext({
    service: { id: serviceId, name, labels },
    node,
    task: { id: taskId, name: `${name}.${slot}.${taskId}`, slot },
  });
  return mounts.flatMap(({ Source = "" }) => {
    if (place.taskId === undefined && /\.Task\.(?:ID|Name)/.test(Source)) return [];
    try {
      return [expandName(Source, context)];
    } catch {
      // The node rejects such a task and reports the reason.
      return [];
    }
  });
}

/** A local volume whose name changes with each task, or null. */
export function perTaskVolume(service: MountSettings): string | null {
  return firstVolumeWhere(
    service,
    { slot: "1", taskId: "a" },
    { slot: "1", taskId: "b" },
    "differ",
  );
}

/** A local volume that has the same name in all slots, or null. */
export function sharedVolume(service: MountSettings): string | null {
  return firstVolumeWhere(service, { slot: "1" }, { slot: "2" }, "match");
}

/**
 * Expands the volumes' names for two sample tasks, `a` and `b`, and returns the template of the first
 * volume whose two names match, or differ. The service id is a dummy, because it is the same for both.
 */
function firstVolumeWhere(
  service: MountSettings,
  a: VolumePlace,
  b: VolumePlace,
  names: "match" | "differ",
): string | null {
  const others = volumeNames(service, "service", b);
  const at = volumeNames(service, "service", a).findIndex((name, i) =>
    names === "match" ? name === others[i] : name !== others[i],
  );
  return localMounts(service, null)[at]?.Source ?? null;
}
