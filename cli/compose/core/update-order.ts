import type { StackRequest } from "../../../src/model/answers/stack-request.ts";
import { isDatabaseDirectory } from "../../../src/model/service/database-servers.ts";
import { known } from "../../../src/model/service/known-programs.ts";
import { isStateful } from "../../../src/model/service/options/stateful.ts";
import { mainServiceOf } from "../../compose-file/core/companions.ts";
import type { ComposeFile, ComposeService, ServiceVolume } from "../../compose-file/core/model.ts";
import { hostPathsOf } from "./host-ties.ts";
import type { StopNote } from "./notes.ts";
import type { Seen } from "./project.ts";
import {
  declaresRequests,
  dependantsOf,
  hasHealthCheck,
  isCalled,
  mayHoldState,
} from "./requests.ts";
import { hasReplicas, isLongRunning, servicesOf, withServices } from "./services.ts";
import { isSharingWebServer } from "./web-servers.ts";

/**
 * A service that takes requests starts its new task before the old one stops, if the file shows that two
 * of them can run at once. A second database on the same files would destroy them.
 *
 * The order is stored in the spec, but also follows from what the cluster has seen. So that an unchanged file
 * changes nothing, a deployed service keeps its order until a release replaces its tasks (`Reorder`).
 */

const SERVED_FOLDERS = known("servedFolders").flat();

export interface OrderDeps {
  /** The image of a service, if the project builds it. */
  builtImage(service: string): string | null;
  /** Undefined for a new service. */
  seen(service: string): Seen | undefined;
}

type Order = "start-first" | "stop-first";

/** The order that a service gets with its next new tasks. */
export interface Reorder {
  readonly order: Order;
  /** False if the file has its own order for rollbacks. */
  readonly isOfRollbacks: boolean;
}

/** Whether the volume has files for visitors, which the service hands to a server in front of it. */
function isServed(
  { source, target = "" }: ServiceVolume,
  name: string,
  file: ComposeFile,
): boolean {
  const readsIt = ({ volumes = [] }: ComposeService): boolean =>
    volumes.some(mount => mount.source === source && mount.read_only);
  return (
    SERVED_FOLDERS.includes(target.split("/").findLast(Boolean) ?? "") &&
    dependantsOf(file, name).some(front => declaresRequests(front) && readsIt(front))
  );
}

/** Whether several processes of the same program write to the volume anyway. */
function isShared(
  mount: ServiceVolume,
  name: string,
  service: ComposeService,
  file: ComposeFile,
  deps: OrderDeps,
): boolean {
  if (hasReplicas(service)) return !mount.source?.includes("{{");
  const image = deps.builtImage(name);
  const mountsIt = ({ volumes = [] }: ComposeService): boolean =>
    volumes.some(({ source, read_only }) => source === mount.source && !read_only);
  return (
    image !== null &&
    servicesOf(file).some(
      ([other, otherService]) =>
        other !== name &&
        isLongRunning(otherService) &&
        deps.builtImage(other) === image &&
        mountsIt(otherService),
    )
  );
}

/** Why only one task can run at a time. Null if two can. */
function whyOnlyOneTask(
  name: string,
  service: ComposeService,
  file: ComposeFile,
  deps: OrderDeps,
): string | null {
  const { ports = [], devices = [], gpus = [], networks = {}, volumes = [], deploy = {} } = service;
  if (service.network_mode === "host") return "uses the host's network";
  if (mainServiceOf(service) !== null) return "shares the network of another service";
  if (ports.some(({ mode }) => mode === "host")) return "publishes a port on its host";
  if (
    Object.values(networks).some(
      attachment => attachment?.ipv4_address || attachment?.ipv6_address || attachment?.mac_address,
    )
  ) {
    return "has a fixed address";
  }
  const reserved = deploy.resources?.reservations?.devices ?? [];
  if (devices.length + gpus.length + reserved.length > 0) return "uses a device";
  if (isStateful(deploy.labels ?? {})) return "is stateful";
  if (deploy.placement?.max_replicas_per_node) return "limits its tasks on each host";
  const [path] = hostPathsOf(file, service);
  if (path !== undefined) return `mounts ${path}`;
  if (isSharingWebServer(service)) return null;
  const own = volumes.find(
    mount =>
      mount.type === "volume" &&
      !mount.read_only &&
      !isShared(mount, name, service, file, deps) &&
      !isServed(mount, name, file),
  );
  return own === undefined ? null : `writes to a volume at ${own.target}`;
}

/** Whether the project's own program stops first only for volumes, which may well hold just uploads. */
function stopsForVolumes(
  name: string,
  service: ComposeService,
  file: ComposeFile,
  deps: OrderDeps,
): boolean {
  const volumes = (service.volumes ?? []).filter(
    ({ type, target = "" }) => type !== "volume" || isDatabaseDirectory(target),
  );
  return (
    deps.builtImage(name) !== null &&
    whyOnlyOneTask(name, { ...service, volumes }, file, deps) === null
  );
}

/** What in the file rules out start-first. Null if nothing does. */
function conflictOf(
  name: string,
  service: ComposeService,
  file: ComposeFile,
  deps: OrderDeps,
): StopNote | null {
  // A new task brings new tasks of its companions.
  const [writer] =
    servicesOf(file).find(
      ([, other]) =>
        mainServiceOf(other) === name && other.volumes?.some(({ read_only }) => !read_only),
    ) ?? [];
  const why =
    whyOnlyOneTask(name, service, file, deps) ??
    (writer === undefined ? null : `runs with ${writer}, which has data`);
  if (why === null) return null;
  const isLikely = writer === undefined && stopsForVolumes(name, service, file, deps);
  return { service: name, why, ...(isLikely && { mayStartFirst: true }) };
}

interface Choice {
  /** Whether the service starts first while it keeps its tasks. */
  readonly now: boolean;
  /** Whether it does once it gets new ones. */
  readonly next: boolean;
  /** Set if it stops first although it has callers. */
  readonly note?: StopNote;
}

function choose(name: string, service: ComposeService, file: ComposeFile, deps: OrderDeps): Choice {
  const seen = deps.seen(name);
  const { startsFirst: now = false, listening } = seen ?? {};
  const [isDeclared, hasCallers] = [declaresRequests(service), isCalled(name, service, file)];
  const isSilent = listening?.length === 0;
  const conflict = conflictOf(name, service, file, deps);
  if (conflict !== null) {
    const isAwaited = isDeclared || (hasCallers && !isSilent);
    return { now: false, next: false, ...(isAwaited && { note: conflict }) };
  }
  if (isDeclared) return { now: seen === undefined || now, next: true };
  // A scheduler must not run twice, even if it has a port for its metrics.
  if (!hasCallers && !hasHealthCheck(service)) return { now: false, next: false };
  // Tasks that are down or crash show nothing, so the order stays.
  // STORED(0.8): a health check alone gave start-first. Such a service keeps it for its undeclared callers.
  if (now || listening === undefined || isSilent) return { now, next: now && !isSilent };
  const isBuilt = deps.builtImage(name) !== null;
  if (hasCallers && !mayHoldState(service, listening, isBuilt)) return { now, next: true };
  const why = hasCallers
    ? "may keep data in its memory"
    : "listens on a port, but no service names it in depends_on";
  return { now, next: false, note: { service: name, why } };
}

function orderOf(startsFirst: boolean): Order {
  return startsFirst ? "start-first" : "stop-first";
}

export function withUpdateOrders(
  file: ComposeFile,
  deps: OrderDeps,
): {
  readonly file: ComposeFile;
  readonly stopping: readonly StopNote[];
  readonly reorders: ReadonlyMap<string, Reorder>;
} {
  const stopping: StopNote[] = [];
  const reorders = new Map<string, Reorder>();
  const changed = withServices(file, (service, name) => {
    if (!isLongRunning(service)) return service;
    const { update_config: update, rollback_config: rollback } = service.deploy ?? {};
    let { order } = update ?? {};
    if (order === undefined) {
      const { now, next, note } = choose(name, service, file, deps);
      if (note !== undefined) stopping.push(note);
      if (next !== now)
        reorders.set(name, { order: orderOf(next), isOfRollbacks: rollback?.order === undefined });
      order = orderOf(now);
    }
    const configs = {
      update_config: { ...update, order },
      rollback_config: { order, ...rollback },
    };
    return { ...service, deploy: { ...service.deploy, ...configs } };
  });
  return { file: changed, stopping, reorders };
}

/** `reorders` has the full names of services. */
export function withReorders(
  request: StackRequest,
  reorders: ReadonlyMap<string, Reorder>,
): StackRequest {
  if (reorders.size === 0) return request;
  const Services = (request.Services ?? []).map(spec => {
    const reorder = reorders.get(spec.Name ?? "");
    if (reorder === undefined) return spec;
    const { order: Order, isOfRollbacks } = reorder;
    return {
      ...spec,
      UpdateConfig: { ...spec.UpdateConfig, Order },
      ...(isOfRollbacks && { RollbackConfig: { ...spec.RollbackConfig, Order } }),
    };
  });
  return { ...request, Services };
}
