import type { Mount } from "../api/service-spec.ts";
import type { DockerSettings } from "./docker-settings.ts";
import { REMOTE_FILE_SYSTEMS } from "./local-volumes.ts";

/**
 * Finds the settings that give a service power over its hosts, which only admins may deploy. The list is
 * what Kubernetes' "baseline" level forbids (kubernetes.io/docs/concepts/security/pod-security-standards),
 * in Docker's fields. swarmd's labels declare their own powers (`claims` in options/option.ts).
 */

/** The capabilities that containers have by default (moby daemon/pkg/oci/caps/defaults.go). */
const USUAL_CAPABILITIES: ReadonlySet<string> = new Set([
  "AUDIT_WRITE",
  "CHOWN",
  "DAC_OVERRIDE",
  "FOWNER",
  "FSETID",
  "KILL",
  "MKNOD",
  "NET_BIND_SERVICE",
  "NET_RAW",
  "SETFCAP",
  "SETGID",
  "SETPCAP",
  "SETUID",
  "SYS_CHROOT",
]);

/** The sysctls that affect only the container. */
const SAFE_SYSCTLS: ReadonlySet<string> = new Set([
  "kernel.shm_rmid_forced",
  "net.ipv4.ip_local_port_range",
  "net.ipv4.ip_local_reserved_ports",
  "net.ipv4.ip_unprivileged_port_start",
  "net.ipv4.ping_group_range",
  "net.ipv4.tcp_fin_timeout",
  "net.ipv4.tcp_keepalive_intvl",
  "net.ipv4.tcp_keepalive_probes",
  "net.ipv4.tcp_keepalive_time",
  "net.ipv4.tcp_rmem",
  "net.ipv4.tcp_syncookies",
  "net.ipv4.tcp_wmem",
]);

/** The SELinux types that confine a container. */
const CONFINED_TYPES: ReadonlySet<string> = new Set([
  "container_t",
  "container_init_t",
  "container_kvm_t",
  "container_engine_t",
]);

const WEB_PORTS: readonly number[] = [80, 443];
/** Lower ports, except 80 and 443, are reserved for programs of the host itself, such as its ssh server. */
const FIRST_FREE_PORT = 1_024;

/** The Engine's networks that reach beyond the service. `bridge` has the host's other containers. */
const HOST_NETWORKS: readonly string[] = ["host", "bridge"];

/**
 * Mount options that expose a host directory. mount(2) ignores the type with these, so even a volume with
 * `type=nfs` would be a bind mount.
 */
const MOUNTS_A_FOLDER = /(?:^|,)\s*(?:r?bind|move|remount)\s*(?:,|$)/i;

/** Options of log drivers that can name a socket or a file of the host. */
const PATH_OPTION = /address|cert|key|file|path|url/i;
const HOST_PATH = /^(?:\/|file:|unix)/i;

type Settings = Pick<DockerSettings, "mounts" | "networks" | "container" | "ports" | "logDriver">;

/** Each function checks a part of the settings, and returns the powers it finds, as users write them. */
const CHECKS: readonly ((service: Settings) => readonly string[])[] = [
  ({ mounts }) => mounts.flatMap(powerOfMount),
  ({ networks }) =>
    networks
      .filter(network => HOST_NETWORKS.includes(network.Target))
      .map(network => `network ${network.Target}`),
  ({ container: { CapabilityAdd = [] } }) =>
    CapabilityAdd.map(name => name.toUpperCase().replace(/^CAP_/, ""))
      .filter(name => !USUAL_CAPABILITIES.has(name))
      .map(name => `capability ${name}`),
  ({ container: { Sysctls = {} } }) =>
    Object.keys(Sysctls)
      .filter(name => !SAFE_SYSCTLS.has(name))
      .map(name => `sysctl ${name}`),
  ({ container: { Privileges: { Seccomp, AppArmor } = {} } }) => [
    ...((Seccomp?.Mode || "default") === "default" ? [] : [`seccomp ${Seccomp?.Mode}`]),
    ...((AppArmor?.Mode || "default") === "default" ? [] : [`apparmor ${AppArmor?.Mode}`]),
  ],
  ({ container: { Privileges: { SELinuxContext: context = {} } = {} } }) => [
    ...(context.Disable ? ["label=disable"] : []),
    ...(context.User ? [`label=user:${context.User}`] : []),
    ...(context.Role ? [`label=role:${context.Role}`] : []),
    ...(CONFINED_TYPES.has(context.Type || "container_t") ? [] : [`label=type:${context.Type}`]),
  ],
  ({ container: { OomScoreAdj = 0 } }) => (OomScoreAdj < 0 ? [`oom-score-adj=${OomScoreAdj}`] : []),
  ({ ports }) =>
    ports
      .map(port => port.PublishedPort)
      .filter(port => port > 0 && port < FIRST_FREE_PORT && !WEB_PORTS.includes(port))
      .map(port => `port ${port}`),
  ({ logDriver: { Options = {} } }) =>
    Object.entries(Options)
      .filter(([name, value]) => PATH_OPTION.test(name) && HOST_PATH.test(value))
      .map(([name, value]) => `log option ${name}=${value}`),
];

export function powerOfMount({
  Type = "volume",
  Source = "",
  VolumeOptions,
}: Mount): readonly string[] {
  if (Type === "tmpfs" || Type === "image") return [];
  if (Type !== "volume") return [`mount of ${Source}`];
  const { Name: driver = "", Options: options = {} } = VolumeOptions?.DriverConfig ?? {};
  if (Object.keys(options).length === 0) return [];
  return isRemoteOrTmpfs(driver, options) ? [] : [`volume ${Source} with driver options`];
}

/**
 * Whether a volume with these options is known to be remote or in memory. False for other drivers,
 * which may do anything, and for templates, which can expand to anything.
 */
function isRemoteOrTmpfs(driver: string, options: Readonly<Record<string, string>>): boolean {
  const { type = "", o = "" } = options;
  const isKnown = driver === "" || driver === "local";
  const isSafe = type === "tmpfs" || REMOTE_FILE_SYSTEMS.test(type);
  const isTemplate = Object.values(options).some(value => value.includes("{{"));
  return isKnown && isSafe && !isTemplate && !MOUNTS_A_FOLDER.test(o);
}

/** The powers over its hosts that Docker's fields give a service. */
export function hostPowers(service: Settings): readonly string[] {
  return CHECKS.flatMap(check => check(service));
}

/** Whether a container that mounts this path of its host reaches the Engine. */
export function isEngineSocket(path: string): boolean {
  return /\/(?:docker|podman)\.sock$|^(?:\/var)?\/run$/.test(path);
}
