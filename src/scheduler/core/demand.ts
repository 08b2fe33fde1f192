import type {
  GenericResourceSpec,
  PlatformSpec,
  ServiceSpec,
} from "../../model/api/service-spec.ts";
import { type Constraint, labelReader, type NodeTest } from "../../model/service/constraint.ts";
import { type EngineFeature, engineFeatures } from "../../model/service/engine-features.ts";
import { noveltiesOf } from "../../model/service/options/all-options.ts";
import { hostRequirements } from "../../model/service/options/container-options.ts";
import type { Strategy } from "../../model/service/options/strategy.ts";
import { readService, type ServiceSettings } from "../../model/service/read-service.ts";
import { isHostPort, publishedKey } from "../../model/service/service-port.ts";
import { PREFERENCES_MAX } from "../../model/service/spec-limits.ts";
import type { Node } from "../../model/state/rows.ts";
import type { MinorVersion } from "../../model/state/versions.ts";
import { type GenericDemand, genericPool } from "./generic.ts";

export interface PluginDemand {
  readonly type: "Volume" | "Log";
  readonly name: string;
}

/** What a spec requires of a node. */
export interface Demand {
  readonly nanoCpus: number;
  readonly memoryBytes: number;
  /** Docker's generic resources, such as GPUs. */
  readonly generic: GenericDemand;
  /** "8080/tcp": ports published in host mode. */
  readonly hostPorts: readonly string[];
  readonly plugins: readonly PluginDemand[];
  /** The placement constraints. Null if their stored text cannot be parsed: then no node matches. */
  readonly constraints: readonly Constraint[] | null;
  /** Tests the constraints. */
  readonly meets: NodeTest;
  readonly platforms: readonly PlatformSpec[];
  /** "linux/amd64": the platforms as keys. An empty part stands for any value. */
  readonly platformKeys: ReadonlySet<string>;
  /** 0 means no limit. */
  readonly maxReplicas: number;
  /**
   * One function per spread preference, outermost first, which reads a node's value. Unknown preferences
   * are left out.
   */
  readonly preferences: readonly ((node: Node) => string)[];
  /** Whether the spec mounts a cluster (CSI) volume. No node can run such a task. */
  readonly clusterVolumes: boolean;
  /** Features that the node's Docker Engine must have. */
  readonly engineFeatures: readonly EngineFeature[];
  /** The releases that brought the service's newest options. The node must run these or later ones. */
  readonly versions: readonly MinorVersion[];
  /** Devices and other things that the host must have. */
  readonly requirements: readonly string[];
  /**
   * For a task with companions, the sidecars that must fit on the same node: the task's own demand, then
   * that of each companion. Otherwise absent.
   */
  readonly parts?: readonly Demand[];
  readonly strategy: Strategy;
}

function newDemand(spec: ServiceSpec | undefined): Demand {
  const service = readService(spec);
  const { placement, reservations, mounts, strategy } = service;
  const { constraints, meets, platforms, maxReplicas } = placement;
  return {
    constraints,
    meets,
    platforms,
    maxReplicas,
    strategy,
    nanoCpus: reservations.nanoCpus,
    memoryBytes: reservations.memoryBytes,
    generic: genericDemand(reservations.generic),
    hostPorts: service.ports.filter(isHostPort).flatMap(port => publishedKey(port) ?? []),
    plugins: pluginDemand(service),
    platformKeys: new Set(platforms.map(platformKey)),
    preferences: preferencesOf(placement.spread),
    clusterVolumes: mounts.some(mount => mount.Type === "cluster"),
    engineFeatures: engineFeatures(service),
    versions: noveltiesOf(service).map(({ version }) => version),
    requirements: hostRequirements(service.hostOptions),
  };
}

/** Specs never change, so each demand is computed once. */
const known = new WeakMap<ServiceSpec, Demand>();

/** For a task whose spec is no longer stored. */
export const NO_DEMAND: Demand = newDemand(undefined);

/** What a service's tasks require of their nodes. Reservations count, limits do not. */
export function demandOf(spec: ServiceSpec): Demand {
  return known.getOrInsertComputed(spec, () => newDemand(spec));
}

const ARCHITECTURE_ALIASES: ReadonlyMap<string, string> = new Map([
  ["x86_64", "amd64"],
  ["aarch64", "arm64"],
]);

export function platformKey({ OS: os = "", Architecture: name = "" }: PlatformSpec): string {
  return `${os}/${ARCHITECTURE_ALIASES.get(name) ?? name}`;
}

function genericDemand(resources: readonly GenericResourceSpec[]): GenericDemand {
  return new Map(
    [...genericPool(resources)].map(([kind, { named, discrete }]) => [
      kind,
      { count: discrete, named },
    ]),
  );
}

function pluginDemand({ mounts, logDriver }: ServiceSettings): readonly PluginDemand[] {
  const drivers = mounts
    .filter(mount => mount.Type === "volume")
    .map(mount => mount.VolumeOptions?.DriverConfig?.Name ?? "");
  const volumes = [...new Set(drivers)]
    .filter(name => name !== "" && name !== "local")
    .map(name => ({ type: "Volume", name }) as const);
  const log = logDriver.Name ?? "";
  return log === "" || log === "none" ? volumes : [...volumes, { type: "Log", name: log }];
}

function preferencesOf(spread: readonly string[]): Demand["preferences"] {
  // Stored specs may have more preferences, because older releases had no such limit.
  return spread.slice(0, PREFERENCES_MAX).flatMap(key => labelReader(key) ?? []);
}
