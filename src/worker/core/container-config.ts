import { SwarmError } from "../../base/errors.ts";
import { NS_PER_S } from "../../base/units.ts";
import type {
  ContainerSpec,
  Driver,
  GenericResourceSpec,
  HealthConfig,
  Labels,
  Mount,
  Privileges,
} from "../../model/api/service-spec.ts";
import { containerHostname } from "../../model/service/container-hostname.ts";
import { nameOnNode } from "../../model/service/options/cluster-image.ts";
import { FORK_LABEL } from "../../model/service/options/fork.ts";
import {
  addressesAt,
  hostIpOf,
  type PublishAddresses,
} from "../../model/service/options/publish-address.ts";
import { readService, type ServiceSettings } from "../../model/service/read-service.ts";
import { isHostPort, type ServicePort, targetKey } from "../../model/service/service-port.ts";
import { taskName, templateContext } from "../../model/service/task-context.ts";
import type { GoStruct } from "../../model/text/go-template/values.ts";
import { expandTemplate } from "../../model/text/template.ts";
import { assignedGpus, gpuEnv, withGpus } from "./assigned-gpus.ts";
import { extraHosts, type HostEntry, ownNames } from "./hosts-file.ts";
import { checkMounts } from "./mount-check.ts";
import type { ResolverSettings } from "./resolver-file.ts";
import type { TaskWork } from "./task-work.ts";

/** The id of the cluster whose swarmd created the container. */
export const CLUSTER_LABEL = "swarmd.cluster.id";
/** The label that names the task. */
export const TASK_LABEL = "com.docker.swarm.task.id";
export const SERVICE_NAME_LABEL = "com.docker.swarm.service.name";
/** The label with the container's own name. */
export const TASK_NAME_LABEL = "com.docker.swarm.task.name";

/** The path of a file on the host. The container sees it at `target`. */
export interface FileMount {
  readonly hostPath: string;
  readonly target: string;
  /** Absent: the container can only read it. */
  readonly isWritable?: boolean;
}

/** Docker API `POST /containers/create`. Absent fields keep the Engine's default. */
export interface ContainerCreateBody {
  readonly Image: string;
  readonly Labels: Labels;
  readonly Entrypoint?: readonly string[];
  readonly Cmd?: readonly string[];
  readonly Env?: readonly string[];
  readonly Hostname?: string;
  readonly WorkingDir?: string;
  readonly User?: string;
  readonly Tty?: boolean;
  readonly OpenStdin?: boolean;
  readonly StdinOnce?: boolean;
  readonly StopSignal?: string;
  readonly StopTimeout?: number;
  readonly Healthcheck?: HealthConfig;
  readonly ExposedPorts?: Readonly<Record<string, Readonly<Record<string, never>>>>;
  readonly HostConfig: Readonly<Record<string, unknown>> & {
    readonly Mounts?: readonly Mount[];
    readonly ExtraHosts?: readonly string[];
    readonly NetworkMode?: string;
  };
  readonly NetworkingConfig?: {
    readonly EndpointsConfig: Readonly<Record<string, Readonly<Record<string, unknown>>>>;
  };
}

/** A network to attach to, by the Engine's id, and its Docker API `EndpointSettings`. */
export interface NetworkEndpoint {
  readonly networkId: string;
  readonly endpoint: Readonly<Record<string, unknown>> & {
    readonly IPAMConfig?: { readonly IPv4Address: string };
  };
}

/** The overlay networks of a container, prepared on this node. */
export interface ContainerNetworks {
  readonly endpoints: readonly NetworkEndpoint[];
  /** Name servers of the container; empty for the Engine's choice. */
  readonly nameservers: readonly string[];
  /** Replace the service's own resolver options; absent: keep them. */
  readonly resolverOptions?: readonly string[];
  /**
   * The settings for a resolv.conf of swarmd's own. Absent if none of the container's networks has a DNS
   * server, as the ingress network has none.
   */
  readonly resolver?: ResolverSettings;
  /** None of the networks leads outside. */
  readonly isInternal?: boolean;
  readonly hostHasIpv6?: boolean;
}

/** The kernel kills the tasks of forks first, and gives them an eighth of the usual share of a busy CPU. */
const FORK_PRIORITY = { OomScoreAdj: 1_000, CpuShares: 128 };

/** The networks that are built into every Engine. */
const PREDEFINED_NETWORKS: ReadonlySet<string> = new Set(["bridge", "host", "none"]);

/**
 * The container of a task, as moby's swarm executor makes it (daemon/cluster/executor/container).
 * Throws invalid_argument for a template that cannot be evaluated.
 */
export function containerConfig(
  work: TaskWork,
  fileMounts: readonly FileMount[],
  networks: ContainerNetworks = { endpoints: [], nameservers: [] },
): ContainerCreateBody {
  const { container, image, oneOff } = readService(work.assigned.spec);
  const context = templateContext(work);
  const env = environment(work, container, context);
  const { assigned, node } = work;
  const hostname = containerHostname(assigned.task, assigned.spec, node);
  return {
    Image: nameOnNode(work.imageCopy ?? image),
    Labels: labels(work, container),
    ...processConfig(container),
    // For a one-off job, close the program's stdin when the attached client closes its input.
    ...(oneOff !== null && container.OpenStdin && { StdinOnce: true }),
    ...(env.length > 0 && { Env: env }),
    ...(hostname !== "" && { Hostname: hostname }),
    ...exposedPorts(hostPorts(work)),
    HostConfig: {
      ...hostConfig(work, context, fileMounts),
      ...networkMode(work, networks),
      ...(networks.nameservers.length > 0 && { Dns: networks.nameservers }),
      ...((networks.resolverOptions?.length ?? 0) > 0 && { DnsOptions: networks.resolverOptions }),
    },
    ...networkingConfig(networks),
  };
}

/** The process, and how it is stopped. */
function processConfig(container: ContainerSpec): Partial<ContainerCreateBody> {
  const hasCommand = (container.Command?.length ?? 0) > 0;
  const graceS = stopGraceS(container);
  return {
    ...(hasCommand && { Entrypoint: container.Command ?? [] }),
    ...((container.Args?.length ?? 0) > 0 && { Cmd: container.Args ?? [] }),
    ...(container.Dir && { WorkingDir: container.Dir }),
    ...(container.User && { User: container.User }),
    ...(container.TTY && { Tty: true }),
    ...(container.OpenStdin && { OpenStdin: true }),
    ...(container.StopSignal && { StopSignal: container.StopSignal }),
    ...(graceS !== null && { StopTimeout: graceS }),
    ...(container.Healthcheck !== undefined && { Healthcheck: container.Healthcheck }),
  };
}

/** Seconds between the stop signal and SIGKILL, rounded up; null for the Engine's default. */
function stopGraceS(container: ContainerSpec): number | null {
  return container.StopGracePeriod === undefined
    ? null
    : Math.ceil(Math.max(0, container.StopGracePeriod) / NS_PER_S);
}

function labels({ assigned, node }: TaskWork, container: ContainerSpec): Labels {
  const { task } = assigned;
  return {
    ...container.Labels,
    "com.docker.swarm.task": "",
    [TASK_LABEL]: task.id,
    [TASK_NAME_LABEL]: taskName(assigned.task),
    "com.docker.swarm.node.id": node.nodeId,
    "com.docker.swarm.service.id": task.serviceId,
    [SERVICE_NAME_LABEL]: task.serviceName,
    [CLUSTER_LABEL]: node.clusterId,
  };
}

function environment(
  work: TaskWork,
  container: ContainerSpec,
  context: GoStruct,
): readonly string[] {
  const { expandsTemplates } = readService(work.assigned.spec);
  const own = (container.Env ?? []).map(entry =>
    expandsTemplates ? expandTemplate(entry, context) : entry,
  );
  const { assignedGeneric } = work.assigned.task;
  return [
    ...own,
    ...genericResourceEnv(assignedGeneric),
    ...gpuEnv(assignedGpus(assignedGeneric), own),
  ];
}

/** `DOCKER_RESOURCE_<KIND>=value[,value…]`, in order of kind. */
function genericResourceEnv(resources: readonly GenericResourceSpec[]): readonly string[] {
  const values = new Map<string, string[]>();
  for (const { NamedResourceSpec: named, DiscreteResourceSpec: discrete } of resources) {
    const kind = (named?.Kind ?? discrete?.Kind ?? "").toUpperCase();
    const value = named === undefined ? String(discrete?.Value ?? 0) : (named.Value ?? "");
    values.getOrInsert(kind, []).push(value);
  }
  return [...values]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([kind, list]) => `DOCKER_RESOURCE_${kind}=${list.join(",")}`);
}

/** The ports that the node itself publishes for the task. */
export function hostPorts(work: Pick<TaskWork, "assigned">): readonly ServicePort[] {
  return readService(work.assigned.spec).ports.filter(isHostPort);
}

function exposedPorts(ports: readonly ServicePort[]): Partial<ContainerCreateBody> {
  if (ports.length === 0) return {};
  return { ExposedPorts: Object.fromEntries(ports.map(port => [targetKey(port), {}])) };
}

function portBindings(
  ports: readonly ServicePort[],
  addresses: PublishAddresses,
): Readonly<Record<string, unknown>> {
  if (ports.length === 0) return {};
  const bindings: Record<string, { HostPort: string; HostIp?: string }[]> = {};
  for (const port of ports) {
    const { PublishedPort: published } = port;
    const binding = { HostPort: published === 0 ? "" : String(published) };
    const hostIps = addressesAt(addresses, port).map(place => hostIpOf(place));
    const all = hostIps.length === 0 ? [binding] : hostIps.map(HostIp => ({ ...binding, HostIp }));
    bindings[targetKey(port)] = [...(bindings[targetKey(port)] ?? []), ...all];
  }
  return { PortBindings: bindings };
}

function hostConfig(
  work: TaskWork,
  context: GoStruct,
  fileMounts: readonly FileMount[],
): Readonly<Record<string, unknown>> {
  const { spec, task } = work.assigned;
  const service = readService(spec);
  const { container, hostOptions: options, forkOf } = service;
  const security = [...securityOptions(container.Privileges ?? {}), ...(options.SecurityOpt ?? [])];
  const asked = service.mounts.map(mount => withForkLabel(mountConfig(mount, context), forkOf));
  checkMounts(asked);
  const mounts = [
    ...asked,
    ...fileMounts.map(file => ({
      Type: "bind",
      Source: file.hostPath,
      Target: file.target,
      ReadOnly: file.isWritable !== true,
    })),
  ];
  return {
    RestartPolicy: { Name: "no" },
    ...portBindings(hostPorts(work), service.publishAddresses),
    ...(mounts.length > 0 && { Mounts: mounts }),
    ...resources(service),
    ...isolation(container),
    ...nameResolution(container, [...extraHosts(work), ...ownNames(work)]),
    ...logConfig(service.logDriver),
    ...withGpus(options, assignedGpus(task.assignedGeneric)),
    ...(security.length > 0 && { SecurityOpt: security }),
    ...(forkOf !== null && FORK_PRIORITY),
  };
}

/** The Engine gives these labels to a volume if it creates it. */
function withForkLabel(mount: Mount, forkOf: string | null): Mount {
  if (forkOf === null || mount.Type !== "volume") return mount;
  const Labels = { ...mount.VolumeOptions?.Labels, [FORK_LABEL]: forkOf };
  return { ...mount, VolumeOptions: { ...mount.VolumeOptions, Labels } };
}

/** Options without a driver apply to the Engine's default driver, as with `docker run`. */
function logConfig({ Name = "", Options = {} }: Driver): Readonly<Record<string, unknown>> {
  const isAsked = Name !== "" || Object.keys(Options).length > 0;
  return isAsked ? { LogConfig: { Type: Name, Config: Options } } : {};
}

function resources({ resources, container }: ServiceSettings): Readonly<Record<string, unknown>> {
  const { Limits: limits = {}, SwapBytes: swap, MemorySwappiness: swappiness } = resources;
  return {
    ...(limits.NanoCPUs && { NanoCpus: limits.NanoCPUs }),
    ...(limits.MemoryBytes && { Memory: limits.MemoryBytes }),
    ...(limits.Pids && { PidsLimit: limits.Pids }),
    ...(swap !== undefined && swap !== null && { MemorySwap: memorySwap(limits, swap) }),
    ...(typeof swappiness === "number" && swappiness >= 0 && { MemorySwappiness: swappiness }),
    ...((container.Ulimits?.length ?? 0) > 0 && { Ulimits: container.Ulimits?.map(engineUlimit) }),
    ...(container.OomScoreAdj && { OomScoreAdj: container.OomScoreAdj }),
  };
}

/**
 * Replaces the largest int64 in a ulimit with -1, which also means unlimited. JavaScript has rounded that
 * value up to 2^63, which the Engine refuses.
 */
function engineUlimit<T extends object>(ulimit: T): T {
  const largest = Object.entries(ulimit).filter(([, value]) => value === 2 ** 63);
  return { ...ulimit, ...Object.fromEntries(largest.map(([name]) => [name, -1])) };
}

/** The Engine's `MemorySwap`: the sum of memory and swap, or -1 for no limit. */
function memorySwap(limits: { readonly MemoryBytes?: number }, swapBytes: number): number {
  return swapBytes < 0 ? -1 : (limits.MemoryBytes ?? 0) + swapBytes;
}

/** Privileges and namespaces of the process. */
function isolation(container: ContainerSpec): Readonly<Record<string, unknown>> {
  return {
    ...((container.Groups?.length ?? 0) > 0 && { GroupAdd: container.Groups }),
    ...(container.ReadOnly && { ReadonlyRootfs: true }),
    ...(typeof container.Init === "boolean" && { Init: container.Init }),
    ...(container.Isolation && { Isolation: container.Isolation }),
    ...(Object.keys(container.Sysctls ?? {}).length > 0 && { Sysctls: container.Sysctls }),
    ...((container.CapabilityAdd?.length ?? 0) > 0 && { CapAdd: container.CapabilityAdd }),
    ...((container.CapabilityDrop?.length ?? 0) > 0 && { CapDrop: container.CapabilityDrop }),
  };
}

function securityOptions(privileges: Privileges): readonly string[] {
  const options: string[] = [];
  const selinux = privileges.SELinuxContext;
  if (selinux?.Disable) options.push("label=disable");
  if (selinux?.User) options.push(`label=user:${selinux.User}`);
  if (selinux?.Role) options.push(`label=role:${selinux.Role}`);
  if (selinux?.Type) options.push(`label=type:${selinux.Type}`);
  if (selinux?.Level) options.push(`label=level:${selinux.Level}`);
  const seccomp = privileges.Seccomp;
  if (seccomp?.Mode === "unconfined") options.push("seccomp=unconfined");
  if (seccomp?.Mode === "custom" && seccomp.Profile) {
    // The API expects the JSON itself; only the docker command accepts a path.
    options.push(`seccomp=${new TextDecoder().decode(Uint8Array.fromBase64(seccomp.Profile))}`);
  }
  if (privileges.AppArmor?.Mode === "disabled") options.push("apparmor=unconfined");
  if (privileges.NoNewPrivileges) options.push("no-new-privileges=true");
  const credential = privileges.CredentialSpec;
  if (credential?.Config) options.push(`credentialspec=config://${credential.Config}`);
  if (credential?.File) options.push(`credentialspec=file://${credential.File}`);
  if (credential?.Registry) options.push(`credentialspec=registry://${credential.Registry}`);
  return options;
}

function nameResolution(
  container: ContainerSpec,
  entries: readonly HostEntry[],
): Readonly<Record<string, unknown>> {
  const dns = container.DNSConfig ?? {};
  const hosts = entries.map(({ name, address }) => `${name}:${address}`);
  return {
    ...(hosts.length > 0 && { ExtraHosts: hosts }),
    ...((dns.Nameservers?.length ?? 0) > 0 && { Dns: dns.Nameservers }),
    ...((dns.Search?.length ?? 0) > 0 && { DnsSearch: dns.Search }),
    ...((dns.Options?.length ?? 0) > 0 && { DnsOptions: dns.Options }),
  };
}

function mountConfig(mount: Mount, context: GoStruct): Mount {
  const expand = (text: string): string => expandTemplate(text, context);
  const volume = mount.VolumeOptions;
  const driver = volume?.DriverConfig;
  return {
    ...mount,
    Type: mount.Type ?? "volume",
    ...(mount.Source !== undefined && { Source: expand(mount.Source) }),
    ...(mount.Target !== undefined && { Target: expand(mount.Target) }),
    ...(volume !== undefined && {
      VolumeOptions: {
        ...volume,
        ...(volume.Labels !== undefined && { Labels: mapValues(volume.Labels, expand) }),
        ...(driver !== undefined && {
          DriverConfig: {
            ...driver,
            ...(driver.Options !== undefined && { Options: mapValues(driver.Options, expand) }),
          },
        }),
      },
    }),
  };
}

function mapValues(map: Labels, change: (value: string) => string): Labels {
  return Object.fromEntries(Object.entries(map).map(([key, value]) => [key, change(value)]));
}

function mainContainerOf({ mainContainerId }: TaskWork): string {
  if (mainContainerId !== undefined) return mainContainerId;
  throw new SwarmError("unavailable", "the task whose network it shares does not run");
}

/**
 * The container's `NetworkMode`. A sidecar (`mainTaskId`), or a one-off job that joins a task, uses the
 * network namespace of that task's container. Any other task uses its first overlay network, or else a
 * predefined network that its spec names. The Engine's own networks lead outside, so a fork gets none.
 */
function networkMode(
  work: TaskWork,
  { endpoints }: ContainerNetworks,
): Readonly<Record<string, unknown>> {
  const { mainTaskId, joinedTaskId } = work.assigned.task;
  if ((mainTaskId ?? joinedTaskId) !== undefined)
    return { NetworkMode: `container:${mainContainerOf(work)}` };
  const first = endpoints[0];
  if (first !== undefined) return { NetworkMode: first.networkId };
  const { networks, forkOf } = readService(work.assigned.spec);
  if (forkOf !== null) return { NetworkMode: "none" };
  const own = networks.find(({ Target }) => PREDEFINED_NETWORKS.has(Target));
  return own === undefined ? {} : { NetworkMode: own.Target };
}

/** The first network. The others are connected after the container was created. */
function networkingConfig({ endpoints }: ContainerNetworks): Partial<ContainerCreateBody> {
  const first = endpoints[0];
  if (first === undefined) return {};
  return { NetworkingConfig: { EndpointsConfig: { [first.networkId]: first.endpoint } } };
}
