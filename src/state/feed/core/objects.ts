import { lastChangeLine } from "../../../model/service/change-words.ts";
import { withoutClusterDigests } from "../../../model/service/options/cluster-image.ts";
import { routeKey } from "../../../model/service/options/host-names.ts";
import { readService } from "../../../model/service/read-service.ts";
import { completePort } from "../../../model/service/service-port.ts";
import { completionsOf, isStopped } from "../../../model/service/stopping.ts";
import { fixedReplicas } from "../../../model/service/task-counts.ts";
import type { Disk } from "../../../model/state/disk.ts";
import type {
  Network,
  Node,
  Service,
  Task,
  TaskStatus,
  UpdateStatus,
} from "../../../model/state/rows.ts";
import {
  authorOf,
  firstVersionOfUpdate,
  hostnameOf,
  isEncrypted,
  taskError,
} from "../../../model/state/rows.ts";
import { stackOf } from "../../../model/state/stack-names.ts";
import { isWanted } from "../../../model/state/task-state.ts";

/**
 * The fields of each object in the feed, the stream of changes that the command line and the web UI read.
 * Every field is named here, so a new field of a row does not appear by accident. Data of secrets,
 * variables, commands, labels, certificates and credentials must never appear.
 */

export interface FeedNode {
  readonly id: string;
  readonly name: string;
  readonly role: string;
  readonly availability: string;
  readonly state: string;
  readonly message: string;
  readonly addr: string;
  readonly engine: string;
  readonly cpus: number;
  readonly memoryBytes: number;
  /** Absent: not known. */
  readonly disk?: Disk;
}

export interface FeedService {
  /** What the last update changed, worded like a deployment's plan: `web: image, variable PORT`. */
  readonly lastChange?: string;
  readonly id: string;
  readonly name: string;
  readonly stack: string;
  /** Present if `swarmd compose` has deployed it. */
  readonly isCompose?: true;
  /** Present if a user has stopped it. */
  readonly isStopped?: true;
  /** For a companion (a sidecar): the name of the main service beside which it runs. */
  readonly main?: string;
  readonly mode: string;
  /**
   * The number of replicas, or a job's number of completions. Null for global services, and for
   * services that run on a schedule without being a job.
   */
  readonly replicas: number | null;
  readonly image: string;
  readonly ports: readonly FeedPort[];
  /** The sites at which the edge serves the service, such as `shop.example.com/api`. Absent if none. */
  readonly sites?: readonly string[];
  /** The reservations of one task. */
  readonly reservedCpus: number;
  readonly reservedMemoryBytes: number;
  readonly specVersion: number;
  /** Who set the current spec, and when (`authorOf`). Absent if unknown. */
  readonly changed?: { readonly by: string; readonly atMs: number };
  readonly updatedAtMs: number;
  readonly update: FeedUpdate | null;
  /** The reason why new tasks wait before they start. Empty if they do not. */
  readonly waits: string;
}

export interface FeedPort {
  readonly published: number;
  readonly target: number;
  readonly protocol: string;
  readonly mode: string;
}

export interface FeedUpdate {
  readonly state: string;
  readonly message: string;
  readonly startedAtMs: number;
  readonly completedAtMs: number;
  /** The update creates tasks of this spec version and later ones. */
  readonly firstVersion: number;
}

export interface FeedTask {
  readonly id: string;
  readonly serviceId: string;
  readonly specVersion: number;
  readonly slot: number;
  readonly nodeId: string;
  readonly desired: string;
  readonly state: string;
  readonly message: string;
  readonly err: string;
  readonly createdAtMs: number;
  /** The time of the last change of the state. */
  readonly sinceMs: number;
  readonly containerId: string;
  readonly exitCode: number;
  /** `notReady` or `unhealthy` while a check of the running task fails; else absent. */
  readonly health?: TaskStatus["health"];
  /** Set if `docker stop` has stopped its container. The task then still has the state `running`. */
  readonly isStoppedByHand?: true;
  /** Set if `err` warns that the task may lack the data of its volumes. */
  readonly mayLackData?: true;
}

export interface FeedNetwork {
  readonly id: string;
  readonly name: string;
  readonly driver: string;
  readonly encrypted: boolean;
  readonly attachable: boolean;
  readonly subnets: readonly string[];
}

/** A secret or a config. */
export interface FeedNamed {
  readonly id: string;
  readonly name: string;
}

export interface FeedObjects {
  readonly node: FeedNode;
  readonly service: FeedService;
  readonly task: FeedTask;
  readonly network: FeedNetwork;
  readonly secret: FeedNamed;
  readonly config: FeedNamed;
}

export type FeedType = keyof FeedObjects;

const NANO = 1e9;

export function feedNode(node: Node): FeedNode {
  const { description, spec, status } = node;
  return {
    id: node.id,
    name: spec.Name || hostnameOf(node) || node.id,
    role: spec.Role,
    availability: spec.Availability,
    state: status.state,
    message: status.message,
    addr: status.addr,
    engine: description?.engineVersion ?? "",
    cpus: (description?.resources.nanoCpus ?? 0) / NANO,
    memoryBytes: description?.resources.memoryBytes ?? 0,
    ...(description?.disk && { disk: description.disk }),
  };
}

/** Converts a service. Null if it is being removed, because users no longer see it. */
export function feedService(service: Service): FeedService | null {
  const { spec, updateStatus } = service;
  if (service.pendingDelete) return null;
  const settings = readService(spec);
  const { name, mode, main, image, reservations, labels } = settings;
  const sites = servedAt(service);
  const author = authorOf(service);
  const lastChange = lastChangeLine(service);
  return {
    id: service.id,
    name,
    stack: stackOf(labels),
    ...(main === null ? {} : { main }),
    mode,
    replicas: mode === "replicated-job" ? completionsOf(service) : fixedReplicas(service),
    image: withoutClusterDigests(image),
    ports: service.endpoint.ports.map(completePort).map(port => ({
      published: port.PublishedPort,
      target: port.TargetPort,
      protocol: port.Protocol,
      mode: port.PublishMode,
    })),
    ...(settings.isCompose && { isCompose: true }),
    ...(isStopped(service) && { isStopped: true }),
    ...(sites.length > 0 && { sites }),
    reservedCpus: reservations.nanoCpus / NANO,
    reservedMemoryBytes: reservations.memoryBytes,
    specVersion: service.specVersion,
    ...(author === null ? {} : { changed: { by: author.by, atMs: author.atMs } }),
    ...(lastChange !== null && { lastChange }),
    updatedAtMs: service.updatedAtMs,
    update: updateStatus === null ? null : feedUpdate(service, updateStatus),
    waits: service.startWait?.reason ?? "",
  };
}

/**
 * The host names and paths that the edge, swarmd's reverse proxy, routes to the service. Its Traefik labels
 * count only if it has no routes of swarmd's own, and has ports for the edge.
 */
function servedAt({ spec, endpoint }: Service): readonly string[] {
  const { hostRoutes, traefikRoutes } = readService(spec);
  const usesTraefikLabels = hostRoutes.length === 0 && endpoint.edge !== undefined;
  const routes = usesTraefikLabels ? traefikRoutes : hostRoutes;
  return routes.map(routeKey);
}

function feedUpdate(
  service: Service,
  { state, message, startedAtMs, completedAtMs }: UpdateStatus,
): FeedUpdate {
  // If a newer spec still waits for the services that it depends on, the status describes the previous
  // update. `startWait.runs` is then the version that is running, or 0 if none is.
  const runningVersion = service.startWait?.runs || Infinity;
  const firstVersion = Math.min(firstVersionOfUpdate(service), runningVersion);
  return { state, message, startedAtMs, completedAtMs, firstVersion };
}

export function feedTask(task: Task): FeedTask {
  const { status } = task;
  return {
    id: task.id,
    serviceId: task.serviceId,
    specVersion: task.specVersion,
    slot: task.slot,
    nodeId: task.nodeId,
    desired: task.desiredState,
    state: status.state,
    message: status.message,
    // Problems with volumes are shown only for tasks that are still meant to run.
    err: isWanted(task.desiredState) ? taskError(task) : status.err,
    createdAtMs: task.createdAtMs,
    sinceMs: status.timestampMs,
    containerId: status.containerId,
    exitCode: status.exitCode,
    ...(status.health === undefined ? {} : { health: status.health }),
    ...(status.isStoppedByHand && { isStoppedByHand: true }),
    ...(isWanted(task.desiredState) && task.volumeNote ? { mayLackData: true } : {}),
  };
}

export function feedNetwork(network: Network): FeedNetwork {
  const { spec, subnets } = network;
  return {
    id: network.id,
    name: spec.Name,
    driver: String(spec.Driver ?? "overlay"),
    encrypted: isEncrypted(network),
    attachable: spec.Attachable === true,
    subnets: subnets.map(({ subnet }) => subnet),
  };
}

export function feedNamed(row: {
  readonly id: string;
  readonly spec: { readonly Name: string };
}): FeedNamed {
  return { id: row.id, name: row.spec.Name };
}
