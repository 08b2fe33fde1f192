import { keyValue } from "../../base/text.ts";
import { BIG_NS_PER_MS, NANO_CPUS_PER_CPU } from "../../base/units.ts";
import type { GenericResourceSpec, PortConfig } from "../../model/api/service-spec.ts";
import { isNftables } from "../../model/state/engine-firewall.ts";
import type { NodeDescription } from "../../model/state/rows.ts";
import type { FixedSettings } from "../core/adoption-check.ts";
import {
  CLUSTER_LABEL,
  SERVICE_NAME_LABEL,
  TASK_LABEL,
  TASK_NAME_LABEL,
} from "../core/container-config.ts";
import {
  ABSENT_CONTAINER,
  type ContainerHealth,
  type ContainerPhase,
  type ContainerView,
  type FoundContainer,
} from "../core/container-view.ts";
import { parseTimestampNs } from "../core/log-frames.ts";
import type { EndedTask } from "../logs/kept-logs.ts";

/** The fields of the Engine's responses that swarmd reads, and their conversion to the worker's types. */
export interface InspectAnswer {
  readonly Id: string;
  readonly State: {
    readonly Status: string;
    readonly Pid: number;
    readonly ExitCode: number;
    readonly OOMKilled: boolean;
    readonly Error: string;
    readonly FinishedAt: string;
    readonly Health?: { readonly Status: string; readonly FailingStreak?: number } | undefined;
  };
  readonly Config: {
    readonly Labels: Readonly<Record<string, string>> | null;
    readonly Tty: boolean;
    readonly Healthcheck?:
      | {
          readonly Retries?: number | undefined;
          readonly Timeout?: number | undefined;
          readonly Test?: readonly string[] | undefined;
        }
      | null
      | undefined;
    readonly Shell?: readonly string[] | null;
    readonly ExposedPorts?: object | null;
  };
  readonly Mounts?: readonly {
    readonly Type: string;
    readonly RW: boolean;
    readonly Source?: string;
    readonly Destination?: string;
  }[];
  readonly HostConfig?: FixedSettings;
  readonly NetworkSettings: {
    readonly Ports?: Readonly<Record<string, readonly PortBinding[] | null>>;
    readonly Networks?: Readonly<Record<string, EndpointAnswer>> | null;
  };
}

interface EndpointAnswer {
  /** Empty until the container has started once. */
  readonly NetworkID?: string;
  /** Empty while the container stops or starts. */
  readonly IPAddress?: string;
  readonly IPAMConfig?: { readonly IPv4Address?: string } | null;
}

export interface VolumeAnswer {
  readonly Driver: string;
  readonly Options: Readonly<Record<string, string>> | null;
}

export interface NetworkAnswer {
  readonly Created?: string;
}

interface PortBinding {
  readonly HostIp?: string;
  readonly HostPort?: string;
}

const PHASES: ReadonlyMap<string, ContainerPhase> = new Map([
  ["created", "created"],
  ["running", "running"],
  ["paused", "running"],
  ["restarting", "running"],
  ["removing", "removing"],
  ["exited", "exited"],
  ["dead", "exited"],
]);

const HEALTH: ReadonlyMap<string, ContainerHealth> = new Map([
  ["starting", "starting"],
  ["healthy", "healthy"],
  ["unhealthy", "unhealthy"],
]);

/** The Engine's default. */
const HEALTH_RETRIES = 3;

/**
 * The Engine also calls a container "unhealthy" during a pause, and until its first good check afterwards.
 * So that status becomes "unsure" unless the container is not paused and has failed enough checks in a row.
 */
function healthOf({ State, Config }: InspectAnswer): ContainerHealth {
  const { Status = "", FailingStreak = Number.POSITIVE_INFINITY } = State.Health ?? {};
  const health = HEALTH.get(Status) ?? "none";
  const hasFailed = FailingStreak >= (Config.Healthcheck?.Retries || HEALTH_RETRIES);
  return health === "unhealthy" && (State.Status === "paused" || !hasFailed) ? "unsure" : health;
}

/** Exit codes that a requested stop usually causes: a clean exit, SIGTERM (143) and SIGKILL (137). */
const STOPPED = [0, 143, 137];

/** Describes an ended task from its container alone, because the task's record may be long gone. */
export function endedTask({ Config, State }: InspectAnswer, taskId: string): EndedTask {
  const service = Config.Labels?.[SERVICE_NAME_LABEL] ?? "";
  // The name of a replica is SERVICE.SLOT.ID.
  const [, slot = 0] = /\.(\d+)\.\w+$/.exec(Config.Labels?.[TASK_NAME_LABEL] ?? "") ?? [];
  const hasFailed =
    !STOPPED.includes(State.ExitCode) || State.OOMKilled || State.Health?.Status === "unhealthy";
  return { taskId, service, slot: Number(slot), hasFailed };
}

export function containerView(answer: InspectAnswer): ContainerView {
  const { State: state } = answer;
  return {
    ...ABSENT_CONTAINER,
    // Later Engines may have more states.
    phase: PHASES.get(state.Status) ?? (state.Pid > 0 ? "running" : "exited"),
    id: answer.Id,
    health: healthOf(answer),
    ...(state.Status === "paused" && { isPaused: true }),
    pid: state.Pid,
    exitCode: state.ExitCode,
    oomKilled: state.OOMKilled,
    error: state.Error,
    finishedAtMs: epochMs(state.FinishedAt),
    ports: boundPorts(answer.NetworkSettings.Ports ?? {}),
    addresses: Object.values(answer.NetworkSettings.Networks ?? {})
      .map(({ IPAddress, IPAMConfig }) => IPAddress || IPAMConfig?.IPv4Address || "")
      .filter(address => address !== ""),
  };
}

/** Converts an Engine timestamp to epoch ms. 0 for "never" (the year 1) and for invalid input. */
export function epochMs(text: string): number {
  return Math.max(0, Number((parseTimestampNs(text) ?? 0n) / BIG_NS_PER_MS));
}

/** One entry for each port. The Engine lists IPv4 and IPv6 separately. */
function boundPorts(ports: NonNullable<InspectAnswer["NetworkSettings"]["Ports"]>): PortConfig[] {
  const bound = new Map<string, PortConfig>();
  for (const [key, bindings] of Object.entries(ports)) {
    const [target, protocol] = key.split("/");
    if (protocol !== "tcp" && protocol !== "udp" && protocol !== "sctp") continue;
    for (const { HostPort } of bindings ?? []) {
      bound.set(`${key}:${HostPort}`, {
        Protocol: protocol,
        TargetPort: Number(target),
        PublishedPort: Number(HostPort),
        PublishMode: "host",
      });
    }
  }
  return [...bound.values()];
}

/** Whether the container was made for this task by this cluster. */
export function belongsTo(
  labels: Readonly<Record<string, string>> | null | undefined,
  owner: { readonly clusterId: string; readonly taskId: string },
): boolean {
  return labels?.[CLUSTER_LABEL] === owner.clusterId && labels[TASK_LABEL] === owner.taskId;
}

/** One item of `GET /containers/json`. */
interface ListItem {
  readonly Id: string;
  readonly Names: readonly string[] | null;
  readonly State: string;
  readonly Labels: Readonly<Record<string, string>> | null;
}

/** Null for a container without the labels of a task. */
export function foundContainer({ Id: id, Names, Labels, State }: ListItem): FoundContainer | null {
  const { [TASK_LABEL]: taskId, [TASK_NAME_LABEL]: firstName } = Labels ?? {};
  // Other entries are links, such as /web/db.
  const name = Names?.find(path => path.lastIndexOf("/") === 0)?.slice(1);
  if (!taskId || !firstName || !name) return null;
  // `firstName` is the name at the container's creation. A later task of the same replica may take over the
  // container and rename it, but the new name differs only in the task id.
  const withoutId = (text: string): string => text.replace(/\.[0-9a-z]{25}$/, ".");
  const isOfTask = withoutId(name) === withoutId(firstName);
  const phase = PHASES.get(State) ?? "exited";
  return { id, name, taskId, phase, ...(!isOfTask && { hasOtherName: true }) };
}

/** `GET /info`. */
export interface InfoAnswer {
  readonly Name: string;
  readonly Architecture: string;
  readonly OSType: string;
  readonly NCPU: number;
  readonly MemTotal: number;
  readonly ServerVersion: string;
  readonly Labels: readonly string[] | null;
  readonly Plugins: Readonly<Record<string, readonly string[] | null>>;
  readonly Runtimes?: Readonly<Record<string, unknown>> | null;
  readonly GenericResources?: readonly GenericResourceSpec[] | null;
  readonly ContainerdCommit?: { readonly ID?: string };
  readonly LiveRestoreEnabled?: boolean;
  readonly LoggingDriver?: string;
  readonly DockerRootDir?: string;
  readonly DriverStatus?: readonly (readonly string[])[] | null;
  /** Such as "name=seccomp,profile=default". */
  readonly SecurityOptions?: readonly string[] | null;
  readonly FirewallBackend?: { readonly Driver?: string } | null;
  /** Absent on Engines with default settings. */
  readonly DefaultAddressPools?: readonly { readonly Base: string }[] | null;
}

/** The Engine does not say where containerd keeps its images, so this is containerd's default. */
const CONTAINERD_ROOT = "/var/lib/containerd";

/** Where the Engine keeps images, containers and volumes. */
export function engineDataDirs({ DockerRootDir, DriverStatus }: InfoAnswer): readonly string[] {
  const usesContainerd = DriverStatus?.some(([, value]) => value?.startsWith("io.containerd."));
  return [...(DockerRootDir ? [DockerRootDir] : []), ...(usesContainerd ? [CONTAINERD_ROOT] : [])];
}

/** Security options of the Engine that can keep containers from using files that the host's root wrote. */
const SEPARATING = ["name=selinux", "name=userns", "name=rootless"];

/** Whether containers may be unable to use files that swarmd writes on the host. */
export function separatesFiles({ SecurityOptions: options }: InfoAnswer): boolean {
  return (options ?? []).some(option => SEPARATING.some(name => option.startsWith(name)));
}

export function nodeDescription(info: InfoAnswer): NodeDescription {
  return {
    hostname: info.Name,
    architecture: info.Architecture,
    os: info.OSType,
    resources: {
      nanoCpus: info.NCPU * NANO_CPUS_PER_CPU,
      memoryBytes: info.MemTotal,
      generic: info.GenericResources ?? [],
    },
    engineVersion: info.ServerVersion,
    engineLabels: Object.fromEntries((info.Labels ?? []).map(keyValue)),
    plugins: pluginList(info.Plugins),
    ...(isNftables(info.FirewallBackend?.Driver) && { usesNftables: true }),
  };
}

/** Sorted by type and name, as `docker node inspect` shows them. */
function pluginList(plugins: InfoAnswer["Plugins"]): NodeDescription["plugins"] {
  const list = Object.entries(plugins).flatMap(([type, names]) =>
    (names ?? []).map(name => ({ type, name })),
  );
  return list.sort((a, b) => (`${a.type}/${a.name}` < `${b.type}/${b.name}` ? -1 : 1));
}

/** One message of `GET /events`. */
export interface EventAnswer {
  readonly Action?: string;
  readonly Actor?: {
    readonly ID?: string;
    readonly Attributes?: Readonly<Record<string, string>>;
  };
}
