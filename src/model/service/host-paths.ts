import type { Mount, ServiceSpec } from "../api/service-spec.ts";
import { cleanPath, isInside } from "../text/clean-path.ts";
import { readService } from "./read-service.ts";

/** The paths of its host that a service mounts, and which of them hold users' data. */

/** Paths that are equivalent on every host: the time zone, certificates and kernel modules. */
const ON_ALL_HOSTS = [
  "/etc/localtime",
  "/etc/timezone",
  "/usr/share/zoneinfo",
  "/etc/ssl/certs",
  "/etc/ca-certificates",
  "/etc/pki/ca-trust",
  "/usr/share/ca-certificates",
  "/lib/modules",
  "/usr/lib/modules",
];

/** Parts of the system without users' data. */
const OF_THE_SYSTEM = [
  /^\/(?:proc|sys|dev|run|boot|bin|sbin|lib|lib64|var\/run|var\/lib\/(?:docker|containerd|dbus))(?:\/|$)/,
  /^\/(?:etc|tmp|usr|var|var\/lib|var\/log|var\/log\/journal|var\/tmp)?$/,
  /^\/usr\/(?:bin|sbin|lib|libexec|src|local\/bin)(?:\/|$)/,
  /^\/etc\/(?:passwd|group|shadow|hosts|hostname|machine-id|os-release|resolv\.conf|ssl)$/,
  /\.sock(?:et)?$|^\/tmp\/\.X11-unix$/,
];

/** The system's directories for the data of all users and programs. */
const SHARED_ROOTS = /^\/(?:home|media|mnt|opt|root|srv)$/;

/** Places within the system where users do put data: Docker's volumes, removable disks and sources. */
const DATA_IN_THE_SYSTEM =
  /^\/(?:var\/lib\/docker\/volumes|run\/media|usr\/src)\/(?!linux|kernels|.*\.sock(?:et)?$)/;

/** The mode with which Docker Engine creates the missing source of a bind mount. */
export const BIND_SOURCE_MODE = 0o755;

/** Whether a write below one of the paths can change the other. */
export function overlap(a: string, b: string): boolean {
  return isInside(a, b) || isInside(b, a);
}

export function isOnAllHosts(path: string): boolean {
  return ON_ALL_HOSTS.some(shared => isInside(shared, path));
}

/** Whether the path belongs to the system, and not to a project. */
export function isOfTheSystem(path: string): boolean {
  return !mayHaveData(path) || SHARED_ROOTS.test(path) || DATA_IN_THE_SYSTEM.test(path);
}

/** Whether the host that has files in the path is the one with a project's data. */
export function locatesData(path: string): boolean {
  return mayHaveData(path) && !SHARED_ROOTS.test(path);
}

/** Whether users would miss what a service writes to the path. */
export function mayHaveData(path: string): boolean {
  if (DATA_IN_THE_SYSTEM.test(path)) return true;
  return !isOnAllHosts(path) && !OF_THE_SYSTEM.some(pattern => pattern.test(path));
}

/** The path of the host that a volume with these options of its driver mounts, or null. */
export function boundDevice(options: Readonly<Record<string, string>> = {}): string | null {
  const { o = "", device = "" } = options;
  return /\br?bind\b/.test(o) ? device : null;
}

/** The path of the host behind a bind mount, or behind a volume with the option `bind`. Else null. */
export function hostPathOf({ Type, Source = "", VolumeOptions }: Mount): string | null {
  return Type === "bind" ? Source : boundDevice(VolumeOptions?.DriverConfig?.Options);
}

export interface WrittenPath {
  readonly path: string;
  /** Where the container has it. */
  readonly target: string;
}

const WRITTEN = new WeakMap<ServiceSpec, readonly WrittenPath[]>();

/** The paths of its host to which a service can write data. */
export function writtenPaths(spec: ServiceSpec): readonly WrittenPath[] {
  return WRITTEN.getOrInsertComputed(spec, () =>
    readService(spec).mounts.flatMap(mount => {
      const source = mount.ReadOnly ? null : hostPathOf(mount);
      if (source === null) return [];
      const path = cleanPath(source);
      return mayHaveData(path) ? { path, target: mount.Target ?? "" } : [];
    }),
  );
}
