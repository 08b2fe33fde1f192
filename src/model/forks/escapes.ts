import type { Mount, ServiceSpec } from "../api/service-spec.ts";
import { powersOf } from "../service/claims.ts";
import { withContainer, withLogDriver } from "../service/edit-spec.ts";
import { hostPathOf, isOfTheSystem, isOnAllHosts, mayHaveData } from "../service/host-paths.ts";
import { readService } from "../service/read-service.ts";
import { predefinedName } from "../state/predefined-networks.ts";
import { cleanPath, isInside } from "../text/clean-path.ts";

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

/** A spec does not say whether a path is a file, so its name must. No volume can stand in for a file. */
const SETTINGS_FILE = /\.(?:cfg|cnf|conf|crt|env|ini|json|key|pem|php|sh|toml|xml|ya?ml)$/;
/** Even a reader of such a file can lock out its writer. */
const DATA_FILE = /\.(?:db|log|sqlite3?)$/;

/** Whether a fork may read this path of its host in place of writing to it. */
export function staysReadOnly(path: string): boolean {
  return isHostFact(path) || SETTINGS_FILE.test(path);
}

function isHostFact(path: string): boolean {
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
  if (!source.startsWith("/") || source.includes("{{")) return `mounts ${source} of its host`;
  if (isHostFact(path)) return null;
  // A writable directory is replaced by a volume. A read-only one stays, and a socket in it would still work.
  const isSafe = ReadOnly || staysReadOnly(path) ? !isOfTheSystem(path) : mayHaveData(path);
  const isPrivate = DATA_FILE.test(path) || OF_SWARMD.some(own => isInside(own, path));
  return isSafe && !isPrivate ? null : `mounts ${path} of its host`;
}

/** Why a fork cannot have the service, as words that follow its name. Null if it can. */
export function whyEscapes(spec: ServiceSpec): string | null {
  const { mounts, container, networks } = readService(spec);
  const ofMount = mounts.map(whyMountEscapes).find(why => why !== null);
  if (ofMount !== undefined) return ofMount;
  if (networks.some(({ Target }) => predefinedName(Target) === "host"))
    return "uses the host's network";
  // The Engine accepts only sysctls of the container's own namespaces.
  const { EndpointSpec: _ports, ...rest } = withContainer(spec, {
    Mounts: [],
    Sysctls: {},
    OomScoreAdj: 0,
    CapabilityAdd: (container.CapabilityAdd ?? []).filter(name => !HARMLESS_CAPABILITY.test(name)),
  });
  const powers = powersOf(withLogDriver(rest, {}));
  return powers.length === 0 ? null : `has ${powers.join(", ")}`;
}
