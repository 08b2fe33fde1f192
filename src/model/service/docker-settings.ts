import { NS_PER_MS } from "../../base/units.ts";
import type {
  ConfigReference,
  ContainerSpec,
  Driver,
  GenericResourceSpec,
  Labels,
  Mount,
  NetworkAttachmentConfig,
  Placement,
  PlatformSpec,
  RestartPolicy,
  SecretReference,
  ServiceSpec,
  TaskSpec,
  UpdateConfig,
} from "../api/service-spec.ts";
import { type Constraint, type NodeTest, readConstraints, testOf } from "./constraint.ts";
import { SERVICE_DEFAULTS } from "./defaults.ts";
import { completePort, isHostPort, type ServicePort } from "./service-port.ts";

/**
 * Reads the fields of Docker's ServiceSpec, and fills in their defaults. `readService` adds swarmd's
 * options.
 */

export type ModeKind = "replicated" | "global" | "replicated-job" | "global-job";

/** A network of a service. `Target` is its id, or the name of one of the Engine's own, such as `host`. */
type ServiceNetwork = Required<NetworkAttachmentConfig>;

interface PlacementSettings {
  readonly constraintTexts: readonly string[];
  /** Null if the stored text cannot be parsed: then no node matches. */
  readonly constraints: readonly Constraint[] | null;
  /** Whether a node satisfies the constraints. */
  readonly meets: NodeTest;
  /** The node labels to spread over, outermost first, such as `node.labels.rack`. */
  readonly spread: readonly string[];
  readonly platforms: readonly PlatformSpec[];
  /** Tasks on one node. 0 means no limit. */
  readonly maxReplicas: number;
}

export interface DockerRestart {
  readonly condition: "none" | "on-failure" | "any";
  readonly delayMs: number;
  /** 0 means no limit. */
  readonly maxAttempts: number;
  /** Attempts older than this do not count; 0 means that all count. */
  readonly windowMs: number;
}

/** How an update or a rollback proceeds. */
export interface DockerUpdate {
  /** Slots that are updated at the same time; Infinity for Docker's 0. */
  readonly parallelism: number;
  readonly delayMs: number;
  readonly monitorMs: number;
  readonly failureAction: "pause" | "continue" | "rollback";
  readonly maxFailureRatio: number;
  readonly order: "stop-first" | "start-first";
}

/** The part of a service's settings that Docker's API has fields for. */
export interface DockerSettings {
  readonly name: string;
  readonly labels: Labels;
  readonly mode: ModeKind;
  readonly isJob: boolean;
  /** Whether there is one task on each suitable node. */
  readonly isGlobal: boolean;
  /** The wanted tasks in mode `replicated`; else 1. */
  readonly replicas: number;
  /** In mode `replicated-job`: how many tasks run at once, and how many must complete. Otherwise 1. */
  readonly concurrent: number;
  readonly completions: number;
  readonly networks: readonly ServiceNetwork[];
  readonly ports: readonly ServicePort[];
  /** Whether connections reach the service through every node. */
  readonly usesIngress: boolean;
  /** Whether the service has virtual addresses. Otherwise its name resolves to its tasks. */
  readonly usesVips: boolean;
  readonly placement: PlacementSettings;
  readonly reservations: {
    readonly nanoCpus: number;
    readonly memoryBytes: number;
    readonly generic: readonly GenericResourceSpec[];
  };
  /** 0: no limit. */
  readonly limits: { readonly nanoCpus: number; readonly memoryBytes: number };
  readonly restart: DockerRestart;
  readonly update: DockerUpdate;
  readonly rollback: DockerUpdate;
  /**
   * Whether the order of updates or of rollbacks is start-first, so that a slot has two tasks for a
   * while.
   */
  readonly startsFirst: boolean;
  readonly image: string;
  readonly env: readonly string[];
  readonly mounts: readonly Mount[];
  readonly secrets: readonly SecretReference[];
  readonly configs: readonly ConfigReference[];
  /** The log driver and its options. If empty, the Engine's defaults apply. */
  readonly logDriver: Driver;
  /** Settings that only the Engine reads, as the client sent them. */
  readonly container: ContainerSpec;
  readonly resources: NonNullable<TaskSpec["Resources"]>;
}

function modeOf({ Mode: mode }: ServiceSpec): ModeKind {
  if (mode?.Global) return "global";
  if (mode?.ReplicatedJob) return "replicated-job";
  if (mode?.GlobalJob) return "global-job";
  return "replicated";
}

/** The networks from the task template, or from the older field outside it. */
function networksOf({ TaskTemplate: task, Networks }: ServiceSpec): readonly ServiceNetwork[] {
  const own = task?.Networks ?? [];
  return (own.length > 0 ? own : (Networks ?? [])).map(({ Target, Aliases, DriverOpts }) => ({
    Target: Target ?? "",
    Aliases: Aliases ?? [],
    DriverOpts: DriverOpts ?? {},
  }));
}

function placementOf(placement: Placement): PlacementSettings {
  const constraintTexts = placement.Constraints ?? [];
  const constraints = readConstraints(constraintTexts);
  return {
    constraintTexts,
    constraints,
    meets: testOf(constraints),
    spread: (placement.Preferences ?? []).map(({ Spread }) => Spread?.SpreadDescriptor ?? ""),
    platforms: placement.Platforms ?? [],
    maxReplicas: placement.MaxReplicas ?? 0,
  };
}

function restartOf(policy: RestartPolicy): DockerRestart {
  const defaults = SERVICE_DEFAULTS.restart;
  return {
    condition: policy.Condition || defaults.condition,
    delayMs: (policy.Delay ?? defaults.delayNs) / NS_PER_MS,
    maxAttempts: policy.MaxAttempts ?? defaults.maxAttempts,
    windowMs: (policy.Window ?? defaults.windowNs) / NS_PER_MS,
  };
}

/**
 * If an update's monitor period is not longer than its delay, it becomes the delay plus this time, as in
 * swarm mode (SwarmKit updater.go).
 */
const MONITOR_AFTER_DELAY_MS = 1000;

function updateOf(config: UpdateConfig): DockerUpdate {
  const defaults = SERVICE_DEFAULTS.update;
  const parallelism = config.Parallelism ?? defaults.parallelism;
  const delayMs = (config.Delay ?? defaults.delayNs) / NS_PER_MS;
  // Clients send 0 or an empty string for "not set", because Docker's API has no null here.
  const monitorMs = (config.Monitor || defaults.monitorNs) / NS_PER_MS;
  return {
    parallelism: parallelism === 0 ? Number.POSITIVE_INFINITY : parallelism,
    delayMs,
    monitorMs: delayMs >= monitorMs ? delayMs + MONITOR_AFTER_DELAY_MS : monitorMs,
    failureAction: config.FailureAction || defaults.failureAction,
    maxFailureRatio: config.MaxFailureRatio ?? defaults.maxFailureRatio,
    order: config.Order || defaults.order,
  };
}

/** Shared objects for the default settings, which most services have. */
const DEFAULT_PLACEMENT = placementOf({});
const DEFAULT_RESTART = restartOf({});
const DEFAULT_UPDATE = updateOf({});

export function readDockerSettings(spec: ServiceSpec): DockerSettings {
  const task = spec.TaskTemplate ?? {};
  const container = task.ContainerSpec ?? {};
  const reserved = task.Resources?.Reservations ?? {};
  const mode = modeOf(spec);
  const concurrent = spec.Mode?.ReplicatedJob?.MaxConcurrent ?? 1;
  const update = spec.UpdateConfig ? updateOf(spec.UpdateConfig) : DEFAULT_UPDATE;
  const rollback = spec.RollbackConfig ? updateOf(spec.RollbackConfig) : DEFAULT_UPDATE;
  const ports = (spec.EndpointSpec?.Ports ?? []).map(completePort);
  return {
    name: spec.Name ?? "",
    labels: spec.Labels ?? {},
    mode,
    isJob: mode.endsWith("-job"),
    isGlobal: mode.startsWith("global"),
    replicas: spec.Mode?.Replicated?.Replicas ?? SERVICE_DEFAULTS.replicas,
    concurrent,
    completions: spec.Mode?.ReplicatedJob?.TotalCompletions ?? concurrent,
    networks: networksOf(spec),
    ports,
    usesIngress: !ports.every(isHostPort),
    usesVips: spec.EndpointSpec?.Mode !== "dnsrr",
    placement: task.Placement ? placementOf(task.Placement) : DEFAULT_PLACEMENT,
    reservations: {
      nanoCpus: reserved.NanoCPUs ?? 0,
      memoryBytes: reserved.MemoryBytes ?? 0,
      generic: reserved.GenericResources ?? [],
    },
    limits: {
      nanoCpus: task.Resources?.Limits?.NanoCPUs ?? 0,
      memoryBytes: task.Resources?.Limits?.MemoryBytes ?? 0,
    },
    restart: task.RestartPolicy ? restartOf(task.RestartPolicy) : DEFAULT_RESTART,
    update,
    rollback,
    startsFirst: update.order === "start-first" || rollback.order === "start-first",
    image: container.Image ?? "",
    env: container.Env ?? [],
    mounts: container.Mounts ?? [],
    secrets: container.Secrets ?? [],
    configs: container.Configs ?? [],
    logDriver: task.LogDriver ?? {},
    container,
    resources: task.Resources ?? {},
  };
}
