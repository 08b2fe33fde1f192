import type { Mount, ServiceSpec } from "../api/service-spec.ts";
import { powersOf } from "../service/claims.ts";
import { withContainer } from "../service/edit-spec.ts";
import {
  hostPathOf,
  isInside,
  isOfTheSystem,
  isOnAllHosts,
  mayHaveData,
} from "../service/host-paths.ts";
import { readService } from "../service/read-service.ts";
import { cleanPath } from "../text/clean-path.ts";

/**
 * Decides which services could leave the seal of a fork. It starts from all powers over a host, and excuses
 * only those that are known to be harmless, or that sealing removes. So a new kind of power counts as a way
 * out until it is listed here.
 */

/** Capabilities that databases ask for, and that reach neither the network nor the files of the host. */
const HARMLESS_CAPABILITY = /^(?:CAP_)?(?:IPC_LOCK|SYS_NICE|SYS_PTRACE|SYS_RESOURCE)$/i;

/** Files of the system that only describe the host. */
const HOST_FACTS = /^\/etc\/(?:passwd|group|hostname|machine-id|os-release|ssl)$/;

/** The places of swarmd's own keys and state. */
const OF_SWARMD = ["/var/lib/swarmd", "/etc/swarmd"];

/** Whether a fork gets this path of its host as it is, but read-only, even if its mount is writable. */
export function isHostFact(path: string): boolean {
  return isOnAllHosts(path) || HOST_FACTS.test(path);
}

function whyMountEscapes(mount: Mount): string | null {
  const { Type = "volume", Source = "", ReadOnly, VolumeOptions } = mount;
  if (Type === "tmpfs" || Type === "image") return null;
  const driver = VolumeOptions?.DriverConfig?.Name || "local";
  if (driver !== "local") return `has a volume of the driver ${driver}`;
  const source = hostPathOf(mount);
  if (source === null) return Type === "volume" ? null : `mounts ${Source}`;
  const path = cleanPath(source);
  if (!path.startsWith("/") || source.includes("{{")) return `mounts ${source} of its host`;
  if (isHostFact(path)) return null;
  // A writable directory is replaced by a volume. A read-only one stays, and a socket in it would still work.
  const isSafe = ReadOnly ? !isOfTheSystem(path) : mayHaveData(path);
  return isSafe && !OF_SWARMD.some(own => isInside(own, path))
    ? null
    : `mounts ${path} of its host`;
}

/** Why a fork cannot have the service, as words that follow its name. Null if it can. */
export function whyEscapes(spec: ServiceSpec): string | null {
  const { mounts, container } = readService(spec);
  const ofMount = mounts.map(whyMountEscapes).find(why => why !== null);
  if (ofMount !== undefined) return ofMount;
  // The Engine accepts only sysctls of the container's own namespaces.
  const {
    EndpointSpec: _ports,
    TaskTemplate,
    ...rest
  } = withContainer(spec, {
    Mounts: [],
    Sysctls: {},
    OomScoreAdj: 0,
    CapabilityAdd: (container.CapabilityAdd ?? []).filter(name => !HARMLESS_CAPABILITY.test(name)),
  });
  const powers = powersOf({ ...rest, TaskTemplate: { ...TaskTemplate, LogDriver: {} } });
  return powers.length === 0 ? null : `has ${powers.join(", ")}`;
}
