import { addTo } from "../../base/lookups.ts";
import type { PortConfig } from "../../model/api/service-spec.ts";
import { allowedOn, forkOfNetwork } from "../../model/forks/allowed.ts";
import { summarize, type TableSummary } from "../../model/node/data-path.ts";
import { knownHostname } from "../../model/service/container-hostname.ts";
import { addressesAt, type PublishAddresses } from "../../model/service/options/publish-address.ts";
import { readService } from "../../model/service/read-service.ts";
import { completePort, isHostPort } from "../../model/service/service-port.ts";
import { slotMates } from "../../model/service/stateful.ts";
import { taskName } from "../../model/service/task-context.ts";
import type { Commit, RowEvent } from "../../model/state/change.ts";
import { mayChangeEffects, nodesUnder } from "../../model/state/conditions.ts";
import { edgeAddress, SHARED_EDGE_ADDRESS } from "../../model/state/edge.ts";
import { meshOf } from "../../model/state/mesh.ts";
import {
  addressesOf,
  byFamily,
  MESH_ID,
  MTU_OPTION,
  type OverlayChange,
  type OverlayEndpoint,
  type OverlayHost,
  type OverlayMesh,
  type OverlayNetwork,
  type OverlayPort,
  type OverlayService,
  overlayItemId,
  parseMtu,
} from "../../model/state/overlay.ts";
import type { Release } from "../../model/state/release-rows.ts";
import {
  isEncrypted,
  type Network,
  type Node,
  type Service,
  type Task,
} from "../../model/state/rows.ts";
import {
  carriesTraffic,
  isFit,
  isGivenUp,
  isServing,
  isShuttingDown,
} from "../../model/state/serving.ts";
import { stackOf } from "../../model/state/stack-names.ts";
import { compareTaskStates, isTerminal, isWanted } from "../../model/state/task-state.ts";
import { type StateView, specOfTask } from "../../model/state/view.ts";
import { changesWait, waitOfEndpoint, waitOfService } from "./client-waits.ts";
import { changesSides, sideOf } from "./sides.ts";

/** Services and endpoints of one network, by item id. */
type Items = Map<string, OverlayService | OverlayEndpoint>;

/** Changes of the overlay tables by one commit. */
export interface NetworkUpdate {
  /** Changes for all nodes. */
  readonly hosts: readonly OverlayChange[];
  /** Changes by network, for the nodes that use it. */
  readonly changes: ReadonlyMap<string, readonly OverlayChange[]>;
  /** The keys of the encrypted mesh have changed. */
  readonly mesh: boolean;
}

/**
 * What nodes must know about overlay networks: the hosts, the networks, and each network's services and
 * endpoints (the addresses of tasks). The leader derives these tables from the state, and each node gets the
 * networks that it needs. Each commit updates what it touches, so its cost does not grow with the cluster.
 */
export class NetworkTables {
  readonly #hosts = new Map<string, OverlayHost>();
  readonly #networks = new Map<string, OverlayNetwork>();
  readonly #items = new Map<string, Items>();
  /** Removed networks whose last tasks are still ending. Their names and routes stay until those are gone. */
  readonly #removed = new Set<string>();
  #ingressId: string | null = null;
  /** The ids of the sick hosts from which traffic is diverted. */
  #diverted: ReadonlySet<string> = new Set();

  /** Rebuilds all tables from the state. */
  reset(view: StateView): void {
    this.#hosts.clear();
    this.#networks.clear();
    this.#items.clear();
    this.#removed.clear();
    this.#ingressId = null;
    this.#diverted = nodesUnder(view, "divert");
    for (const network of view.table("networks").all()) this.#putNetwork(view, network);
    for (const node of view.table("nodes").all()) {
      const host = hostOf(node, this.#diverted);
      if (host !== null) this.#hosts.set(host.id, host);
    }
    for (const service of view.table("services").all()) {
      for (const item of this.#serviceItems(service, view)) this.#itemsOf(item).set(item.id, item);
    }
    for (const task of view.table("tasks").all()) {
      for (const item of endpointsOf(task, view)) this.#itemsOf(item).set(item.id, item);
    }
  }

  /** Null if the cluster has no ingress network. */
  get ingressId(): string | null {
    return this.#ingressId;
  }

  has(networkId: string): boolean {
    return this.#networks.has(networkId);
  }

  /** The keys of the mesh for a node with these networks; null if none is encrypted. */
  meshFor(view: StateView, networkIds: Iterable<string>): OverlayMesh | null {
    const needsMesh = [...networkIds].some(id => this.#networks.get(id)?.encrypted === true);
    const [cluster] = view.table("cluster").all();
    if (!needsMesh || cluster === undefined) return null;
    const { generation, psk, previousPsk, settled } = meshOf(cluster);
    return { id: MESH_ID, generation, psk, previousPsk, settled };
  }

  hosts(): OverlayChange[] {
    return [...this.#hosts.values()].map(item => ({ action: "update", kind: "host", item }));
  }

  /** All items of a network; none if it does not exist. */
  everythingOf(networkId: string): OverlayChange[] {
    const item = this.#networks.get(networkId);
    if (item === undefined) return [];
    const items = [...(this.#items.get(networkId)?.values() ?? [])];
    return [{ action: "update", kind: "network", item }, ...items.map(update)];
  }

  /** A summary of `everythingOf`; null if the network does not exist. */
  summaryOf(networkId: string): TableSummary | null {
    if (!this.#networks.has(networkId)) return null;
    const services: OverlayService[] = [];
    const endpoints: OverlayEndpoint[] = [];
    for (const item of this.#items.get(networkId)?.values() ?? []) {
      if (isEndpoint(item)) endpoints.push(item);
      else services.push(item);
    }
    return summarize(services, endpoints);
  }

  /** Applies a commit. `view` is the state after it. */
  observe(commit: Commit, view: StateView): NetworkUpdate {
    const hosts: OverlayChange[] = [];
    const changes = new Map<string, OverlayChange[]>();
    let mesh = false;
    for (const event of commit.events) {
      if (event.table === "cluster") mesh ||= event.before?.mesh !== event.after?.mesh;
      if (event.table === "nodes") hosts.push(...this.#observeNode(event.id, event.after));
      else if (event.table === "networks" && event.after === null) this.#removed.add(event.id);
      for (const [id, change] of this.#observe(event, view)) addTo(changes, id, change);
    }
    for (const [id, change] of this.#observeWaits(commit, view)) addTo(changes, id, change);
    if (commit.events.some(mayChangeEffects)) hosts.push(...this.#updateDiverted(view));
    for (const id of this.#removed) {
      if (this.#hasEndpoints(id)) continue;
      this.#forget(id);
      // A removed network must be reported even if none of its items has changed.
      changes.set(id, []);
    }
    return { hosts, changes, mesh };
  }

  *#observe(event: RowEvent, view: StateView): Generator<readonly [string, OverlayChange]> {
    if (event.table === "networks") yield* this.#observeNetwork(event.id, event.after, view);
    else if (event.table === "tasks") {
      const before = event.before === null ? [] : possibleEndpointsOf(event.before, view);
      yield* this.#replace(before, event.after === null ? [] : endpointsOf(event.after, view));
      const task = event.after ?? event.before;
      if (task?.stateful !== true) return;
      // The tasks of one slot of a stateful service have the same addresses, so a new task is hidden while
      // the old one holds them (`isWaitingSuccessor`). This change may have ended that wait.
      const successors = slotMates(task, view.tasksOfService(task.serviceId));
      yield* this.#replace(
        [],
        successors.flatMap(successor => endpointsOf(successor, view)),
      );
    } else if (event.table === "nodes") {
      const { before, after } = event;
      if (isDown(before) === isDown(after) && carriesTraffic(before) === carriesTraffic(after))
        return;
      for (const task of view.tasksOfNode(event.id)) {
        yield* this.#replace(possibleEndpointsOf(task, view), endpointsOf(task, view));
      }
    } else if (event.table === "services") {
      const before = event.before === null ? [] : this.#serviceItems(event.before, view);
      yield* this.#replace(
        before,
        event.after === null ? [] : this.#serviceItems(event.after, view),
      );
    } else if (event.table === "forks") {
      // The row has the allowed destinations of the fork's tasks.
      const tasks = view.tasksOfNode((event.after ?? event.before)?.nodeId ?? "");
      for (const task of tasks) yield* this.#replace([], endpointsOf(task, view));
    } else if (event.table === "releases" && changesSides(event.before, event.after)) {
      const release = event.after ?? event.before;
      const tasks = release === null ? [] : this.#tasksOfStack(release, view);
      for (const task of tasks) yield* this.#replace([], endpointsOf(task, view));
    }
  }

  /** Searches the release's networks, because the jobs of `compose run` are not among its services. */
  #tasksOfStack({ stack, services }: Release, view: StateView): readonly Task[] {
    const networks = services.flatMap(spec => readService(spec).networks);
    const serviceIds = [...new Set(networks.map(({ Target }) => Target))]
      .flatMap(id => [...(this.#items.get(id)?.values() ?? [])])
      .flatMap(item => (!isEndpoint(item) && item.stack === stack ? item.serviceId : []));
    return [...new Set(serviceIds)].flatMap(id => view.tasksOfService(id));
  }

  /**
   * While a task is being replaced, new connections to its service may be made to wait instead of being
   * refused. This updates the services for which such a wait begins or ends.
   */
  *#observeWaits({ events }: Commit, view: StateView): Generator<readonly [string, OverlayChange]> {
    const serviceIds = events.flatMap(({ table, before, after }) =>
      table === "tasks" && changesWait(before, after) ? ((after ?? before)?.serviceId ?? []) : [],
    );
    for (const id of new Set(serviceIds)) {
      const service = view.table("services").get(id);
      if (service !== undefined) yield* this.#replace([], this.#serviceItems(service, view));
    }
  }

  #updateDiverted(view: StateView): OverlayChange[] {
    const before = this.#diverted;
    this.#diverted = nodesUnder(view, "divert");
    const nodes = view.table("nodes");
    return [...before, ...this.#diverted].flatMap(id =>
      this.#observeNode(id, nodes.get(id) ?? null),
    );
  }

  #observeNode(id: string, after: Node | null): OverlayChange[] {
    const host = after === null ? null : hostOf(after, this.#diverted);
    const known = this.#hosts.get(id);
    if (host === null) {
      return this.#hosts.delete(id) ? [{ action: "remove", kind: "host", id }] : [];
    }
    if (known !== undefined && same(known, host)) return [];
    this.#hosts.set(id, host);
    return [{ action: "update", kind: "host", item: host }];
  }

  *#observeNetwork(
    id: string,
    after: Network | null,
    view: StateView,
  ): Generator<readonly [string, OverlayChange]> {
    if (after === null) return;
    const item = this.#putNetwork(view, after);
    yield [id, { action: "update", kind: "network", item }];
  }

  #hasEndpoints(id: string): boolean {
    return [...(this.#items.get(id)?.values() ?? [])].some(isEndpoint);
  }

  #forget(id: string): void {
    this.#removed.delete(id);
    this.#networks.delete(id);
    this.#items.delete(id);
    if (this.#ingressId === id) this.#ingressId = null;
  }

  #putNetwork(view: StateView, network: Network): OverlayNetwork {
    const item = networkOf(view, network);
    this.#networks.set(item.id, item);
    this.#removed.delete(item.id);
    if (item.ingress) this.#ingressId = item.id;
    return item;
  }

  /** Replaces the items `before` with `after`. Yields each actual change with the id of its network. */
  *#replace(
    before: readonly (OverlayService | OverlayEndpoint)[],
    after: readonly (OverlayService | OverlayEndpoint)[],
  ): Generator<readonly [string, OverlayChange]> {
    const kept = new Set(after.map(item => item.id));
    for (const item of before) {
      if (kept.has(item.id)) continue;
      this.#items.get(item.networkId)?.delete(item.id);
      yield [item.networkId, { action: "remove", kind: kindOf(item), id: item.id }];
    }
    for (const item of after) {
      const known = this.#itemsOf(item).get(item.id);
      if (known !== undefined && same(known, item)) continue;
      this.#itemsOf(item).set(item.id, item);
      yield [item.networkId, update(item)];
    }
  }

  #itemsOf({ networkId }: { readonly networkId: string }): Items {
    return this.#items.getOrInsertComputed(networkId, () => new Map());
  }

  /**
   * One item for each network of the service. While the allocator works on a newer spec, the old
   * addresses stay.
   */
  #serviceItems(service: Service, view: StateView): OverlayService[] {
    // A removed service loses its addresses, unless tasks that depend on it are still ending (`isNeeded`).
    if (service.pendingDelete && service.isNeeded !== true) return removedItems(service);
    const { endpoint } = service;
    const { name, networks, publishAddresses, usesVips } = readService(service.spec);
    // A service that is being removed publishes nothing, because another one may have taken its ports.
    const published = service.pendingDelete ? [] : endpoint.ports;
    const ports = [
      ...published.flatMap(port => publishedPort(port, publishAddresses)),
      ...(service.pendingDelete ? [] : edgePorts(service)),
    ];
    const targets = networks.map(({ Target, Aliases }) => ({
      networkId: Target,
      aliases: Aliases,
    }));
    const ingress = this.#ingressId;
    if (ports.length > 0 && ingress !== null) targets.push({ networkId: ingress, aliases: [] });
    const vips = Map.groupBy(endpoint.virtualIps, vip => vip.networkId);
    const wait = waitOfService(view.tasksOfService(service.id));
    return targets.flatMap(({ networkId, aliases }) => {
      const own = vips.get(networkId) ?? [];
      const { addr: vip, addr6: vip6 } = byFamily(own.map(({ addr }) => addr));
      // The allocator has not given the service its virtual address on this network yet.
      if (vip === "" && usesVips && networkId !== ingress) return [];
      return {
        id: overlayItemId(networkId, service.id),
        networkId,
        serviceId: service.id,
        name,
        aliases,
        ...stackField(service),
        vip,
        ...(vip6 !== undefined && { vip6 }),
        ports: networkId === ingress ? ports : [],
        ...(wait !== null && { wait }),
      };
    });
  }
}

/** A service that is being removed keeps its names until its last task has ended. */
function removedItems({ id, spec }: Service): OverlayService[] {
  const { name, networks } = readService(spec);
  return networks.map(({ Target: networkId, Aliases }) => ({
    id: overlayItemId(networkId, id),
    networkId,
    serviceId: id,
    name: "",
    aliases: [],
    formerNames: [name, ...Aliases],
    vip: "",
    ports: [],
    ...stackField({ spec }),
  }));
}

function stackField({ spec }: Pick<Service, "spec">): Pick<OverlayService, "stack"> {
  const stack = stackOf(spec.Labels);
  return stack === "" ? {} : { stack };
}

function isEndpoint(item: OverlayService | OverlayEndpoint): item is OverlayEndpoint {
  return "taskId" in item;
}

function kindOf(item: OverlayService | OverlayEndpoint): "service" | "endpoint" {
  return isEndpoint(item) ? "endpoint" : "service";
}

function update(item: OverlayService | OverlayEndpoint): OverlayChange {
  return isEndpoint(item)
    ? { action: "update", kind: "endpoint", item }
    : { action: "update", kind: "service", item };
}

/** Compares by JSON. That is enough, because both objects are built with the same order of fields. */
function same(a: object, b: object): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}

function hostOf(node: Node, diverted: ReadonlySet<string>): OverlayHost | null {
  const overlay = node.description?.overlay;
  if (node.overlayIndex === undefined || overlay === undefined || overlay.addr === "") return null;
  const { addr, publicKey, ipv6, meshKeys, translated } = overlay;
  // Behind NAT (`translated`), the host's packets may come from other addresses than `addr`.
  const own = translated === true ? overlay.ownAddrs : [];
  return {
    id: node.id,
    index: node.overlayIndex,
    addr,
    publicKey,
    ...(own !== undefined && { sources: [...own, ...(node.seenFrom ?? [])] }),
    ...(ipv6 === true && { ipv6 }),
    ...(meshKeys !== undefined && { meshKeys }),
    ...(diverted.has(node.id) && { isSick: true }),
  };
}

function networkOf(view: StateView, network: Network): OverlayNetwork {
  const { spec } = network;
  const [cluster] = view.table("cluster").all();
  const { [MTU_OPTION]: asked } = spec.Options ?? {};
  const mtu = asked === undefined ? null : parseMtu(asked);
  const fork = forkOfNetwork(network);
  return {
    id: network.id,
    name: spec.Name,
    vni: network.vni,
    subnets: network.subnets,
    internal: spec.Internal === true || fork !== undefined,
    ...(fork !== undefined && { fork }),
    attachable: spec.Attachable === true,
    ingress: spec.Ingress === true,
    encrypted: isEncrypted(network),
    dataPathPort: cluster?.dataPathPort ?? 0,
    ...(mtu !== null && { mtu }),
  };
}

function publishedPort(port: PortConfig, addresses: PublishAddresses): OverlayPort[] {
  const { Protocol: protocol, PublishedPort: published, TargetPort: target } = completePort(port);
  if (isHostPort(port) || published === 0) return [];
  const at = addressesAt(addresses, port);
  const found = { protocol, published, target };
  return [at.length === 0 ? found : { ...found, at }];
}

/**
 * The ports through which the reverse proxy reaches the service. They are published only at loopback
 * addresses, so that even a node of an older release does not expose them.
 */
function edgePorts({ id, endpoint }: Service): OverlayPort[] {
  return (endpoint.edge ?? []).map(port => {
    return { protocol: "tcp", ...port, at: [SHARED_EDGE_ADDRESS, edgeAddress(id, port.target)] };
  });
}

/** Networks that the node needs for this task; none before it has a node or after it has ended. */
export function liveNetworksOf(task: Task): readonly string[] {
  if (task.nodeId === "" || isTerminal(task.status.state)) return [];
  if (compareTaskStates(task.status.state, "assigned") < 0) return [];
  return task.networks.map(({ networkId }) => networkId);
}

function isDown(node: Node | null): boolean {
  return node?.status.state === "down";
}

/**
 * Whether the task is a prepared successor whose predecessor still holds the slot's addresses. Other
 * nodes must not learn of the successor until the predecessor has ended.
 */
function isWaitingSuccessor(task: Task, view: StateView): boolean {
  if (task.stateful !== true || task.desiredState !== "ready") return false;
  const mates = slotMates(task, view.tasksOfService(task.serviceId));
  return mates.some(mate => mate.desiredState !== "ready" && liveNetworksOf(mate).length > 0);
}

/** A task's endpoints. None if it was given up with its node, so that other hosts reset connections to it. */
function endpointsOf(task: Task, view: StateView): OverlayEndpoint[] {
  return isGivenUp(view, task) ? [] : possibleEndpointsOf(task, view);
}

/** A task's endpoints, one per network, whatever the state of its node. */
function possibleEndpointsOf(task: Task, view: StateView): OverlayEndpoint[] {
  if (liveNetworksOf(task).length === 0 || isWaitingSuccessor(task, view)) return [];
  const name = task.serviceId === "" ? task.serviceName : taskName(task);
  const spec = specOfTask(view, task)?.spec;
  const node = view.table("nodes").get(task.nodeId);
  const hostname = spec === undefined ? "" : knownHostname(task, spec, node);
  const wait = waitOfEndpoint(task);
  const side = sideOf(view, task);
  const isAlive = task.status.hasExited !== true;
  const allowed = allowedOn(view, task.networks);
  const service = readService(spec);
  const isInternal = service.isInternal || service.forkOf !== null || allowed !== null;
  return task.networks.flatMap(({ networkId, addresses, mac, aliases }) => {
    const own = byFamily(addresses);
    if (addressesOf(own).length === 0) return [];
    // An *ejected* task gets no visitors of its sites for now. They arrive on the ingress network, so it
    // stops serving only there: it may still serve other services well.
    const isEjected =
      Boolean(task.ejection) &&
      isServing(view, task) &&
      view.table("networks").get(networkId)?.spec.Ingress;
    const standsBack = isEjected || (task.isSpare === true && isServing(view, task));
    return {
      id: overlayItemId(networkId, task.id),
      networkId,
      taskId: task.id,
      serviceId: task.serviceId,
      name,
      ...(task.serviceId === "" && aliases.length > 0 && { aliases }),
      ...(hostname !== "" && { hostname }),
      nodeId: task.nodeId,
      ...own,
      ...(mac !== undefined && { mac }),
      ...(isInternal && { isInternal }),
      ...(allowed !== null && allowed.length > 0 && { allowed }),
      serving: isAlive && isServing(view, task) && !standsBack,
      ...(isShuttingDown(view, task) && { ending: true }),
      ...(isAlive && (standsBack || isLastResort(view, task)) && { lastResort: true }),
      ...(wait !== null && { wait }),
      ...(side !== null && { side }),
    };
  });
}

/**
 * Whether a task that is not healthy may get connections if its service has no healthy task. docker
 * compose connects containers from their start, and the members of a clustered program become healthy
 * only after they have reached each other.
 */
function isLastResort(view: StateView, task: Task): boolean {
  const { nodeId, status, desiredState } = task;
  const hasStarted = status.pid > 0 && isWanted(desiredState) && !isServing(view, task);
  if (!hasStarted) return false;
  const node = view.table("nodes").get(nodeId) ?? null;
  // If just the node's daemon is down and its host is on, the task stays a last resort: a database keeps
  // answering without the daemon, and no other host can replace it.
  if (isDown(node)) return carriesTraffic(node) && status.state === "running" && isFit(status);
  // The task has started, and waits only for a check of its sites or for one of its ports to open. It needs
  // connections meanwhile: it may call its own service to answer the check, or already serve on another
  // port.
  const isHeldBack =
    status.isAwaitingSites === true ||
    (task.awaitedPorts !== undefined && status.state === "starting");
  return isHeldBack || readService(specOfTask(view, task)?.spec).servesUnhealthy;
}
