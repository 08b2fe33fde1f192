import { withSignal } from "../base/async.ts";
import { type Clock, sleep, type Timer } from "../base/clock.ts";
import { errorMessage, SwarmError } from "../base/errors.ts";
import { LinkedController } from "../base/linked-controller.ts";
import type { Logger } from "../base/logger.ts";
import type { ServiceSpec } from "../model/api/service-spec.ts";
import type { AssignedTask } from "../model/node/assignment.ts";
import {
  type AttachedNetwork,
  resolverSettings,
  withoutNdots,
} from "../model/node/name-resolution.ts";
import { firstAddress } from "../model/service/first-address.ts";
import { readService } from "../model/service/read-service.ts";
import { isHostPort, type ServicePort } from "../model/service/service-port.ts";
import {
  addressesOf,
  byFamily,
  type OverlayEndpoint,
  type OverlayNetwork,
  type OverlaySubnet,
  withoutPrefix,
} from "../model/state/overlay.ts";
import type { AskedAddress, NetworkAttachment, Task } from "../model/state/rows.ts";
import { familyOf } from "../model/text/ip.ts";
import type { PreparedNetworks } from "../worker/networks.ts";
import { strandedBefore } from "./core/flows.ts";
import { gatewayOf } from "./core/names.ts";
import { ipv6Problem } from "./core/plan.ts";
import { whyBreaksSeal } from "./core/seal.ts";
import type { OverlayTable } from "./core/table.ts";
import { ingressReplyRouteOf } from "./ingress-reply-route.ts";
import type { Flows } from "./kernel/flows.ts";
import type { LocalHost } from "./kernel/host-facts.ts";
import type { NetworkPrograms } from "./kernel/network-programs.ts";
import type { Sandboxes } from "./kernel/sandboxes.ts";
import type { LocalLeases } from "./leases.ts";
import type { LocalEndpoint, LocalState } from "./local-state.ts";
import type { Mesh } from "./mesh/mesh.ts";
import type { MeshKeeper } from "./mesh/mesh-keeper.ts";
import { engineSearchSettings, hostResolverOptions } from "./names/host-resolver.ts";
import { addressKey } from "./names/naming.ts";
import type { EngineSide } from "./plugin/engine-side.ts";

/** How long to wait for managers to send a network that a standalone container needs. */
const ATTACH_TIMEOUT_MS = 5_000;
const ATTACH_POLL_MS = 20;
/** If a network cannot be created for this long, its task fails. */
const READY_TIMEOUT_MS = 10_000;
/** How long a task that must stop may wait for its clients to close their connections. */
const QUIESCE_TIMEOUT_MS = 3_000;
const QUIESCE_POLL_MS = 100;
/** Matches errors in which nft has refused a rule. Other failures, such as a time-out, are retried. */
const NFT_REFUSAL = /\bError: /;

export interface TaskNetworkAttachmentsDeps {
  readonly table: OverlayTable;
  readonly state: LocalState;
  readonly flows: Flows;
  readonly sandboxes: Sandboxes;
  readonly programs: NetworkPrograms;
  readonly mesh: Mesh;
  readonly meshKeeper: MeshKeeper;
  readonly leases: LocalLeases;
  readonly engine: EngineSide;
  readonly local: Readonly<LocalHost>;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Connects this node's containers to overlay networks. */
export class TaskNetworkAttachments {
  readonly #nodeId: string;
  readonly #deps: TaskNetworkAttachmentsDeps;

  constructor(options: { readonly nodeId: string }, deps: TaskNetworkAttachmentsDeps) {
    this.#nodeId = options.nodeId;
    this.#deps = deps;
  }

  /**
   * Creates an attachable network on this node's Engine, for a standalone container. If this node does not
   * know the network as attachable, it leases an address there. The leader then sends the network, or refuses
   * because it is not attachable.
   */
  async attach(ref: string, signal: AbortSignal): Promise<AttachedNetwork> {
    this.#requireOverlay();
    const here = this.#deps.table.find(ref);
    const networkId = here?.attachable === true ? here.id : await this.#deps.leases.reserve(ref);
    await this.#awaitNetwork(networkId, signal);
    const network = await this.#ready(networkId, signal);
    await this.#ensureOnEngine(network, signal);
    const hostOptions = await hostResolverOptions();
    return { id: networkId, gateway: gatewayOf(network, "ipv4"), hostOptions };
  }

  /**
   * Leases an address (CIDR) for a container that will join, and waits for the network. When the Engine
   * restarts a container by itself, the network may have left this node, and the lease brings it back.
   */
  async lease(networkId: string, asked: AskedAddress, signal: AbortSignal): Promise<string> {
    const address = await this.#deps.leases.take(networkId, asked);
    await this.#awaitNetwork(networkId, signal);
    return address;
  }

  /** Waits a while for managers to send the network. */
  async #awaitNetwork(networkId: string, signal: AbortSignal): Promise<void> {
    const { table, clock } = this.#deps;
    const untilMs = clock.monoMs() + ATTACH_TIMEOUT_MS;
    while (table.network(networkId) === undefined && clock.monoMs() < untilMs) {
      await sleep(clock, ATTACH_POLL_MS, signal);
    }
  }

  /** Whether managers gave the address to a service's task on this node. */
  belongsToTask(networkId: string, addr: string): boolean {
    const serviceId = this.#endpointAt(networkId, addr)?.serviceId ?? "";
    return serviceId !== "";
  }

  /** The MAC address for the task with this address; null if managers have given it none. */
  macOf(networkId: string, addr: string): string | null {
    return this.#endpointAt(networkId, addr)?.mac || null;
  }

  /** Whether the task with this address must have no way out. */
  isInternalAt(networkId: string, addr: string): boolean {
    return this.#endpointAt(networkId, addr)?.isInternal === true;
  }

  #endpointAt(networkId: string, addr: string): OverlayEndpoint | undefined {
    const endpoints = this.#deps.table.network(networkId)?.endpoints.values() ?? [];
    return [...endpoints].find(
      endpoint => endpoint.nodeId === this.#nodeId && addressesOf(endpoint).includes(addr),
    );
  }

  /** Makes a task's networks ready on this node. Returns its container's network and DNS settings. */
  async prepare({ task, spec }: AssignedTask, signal: AbortSignal): Promise<PreparedNetworks> {
    this.#requireOverlay();
    this.#refuseSctp(readService(spec).ports);
    // The ingress network comes last, so that the others get the first devices and names.
    const ordered = [...task.networks].sort(
      (a, b) => Number(this.#isIngress(a.networkId)) - Number(this.#isIngress(b.networkId)),
    );
    const dns = readService(spec).container.DNSConfig;
    const own = dns?.Nameservers ?? [];
    const endpoints: PreparedNetworks["endpoints"][number][] = [];
    const networks: OverlayNetwork[] = [];
    let nameserver = "";
    for (const attachment of ordered) {
      const network = await this.#ready(attachment.networkId, signal);
      networks.push(network);
      const networkId = await this.#ensureOnEngine(network, signal);
      const { addr, addr6 } = byFamily(attachment.addresses);
      // The endpoint gets no aliases: swarmd's DNS server answers them, for all tasks of the service.
      const own6 = this.#deps.local.facts.ipv6 && addr6 !== undefined ? { IPv6Address: addr6 } : {};
      const options = driverOptions(spec, attachment.networkId);
      const endpoint = { IPAMConfig: { IPv4Address: addr, ...own6 }, ...options };
      endpoints.push({ networkId, endpoint });
      if (!network.ingress) nameserver ||= gatewayOf(network, "ipv4");
    }
    requireSeal(spec, networks);
    await this.#saveNameservers(ordered, own);
    await this.#saveBridged(ordered, readService(spec).ports);
    // A task that is only on the ingress network has no DNS server of swarmd.
    if (nameserver === "") return { endpoints, nameservers: own };
    return {
      endpoints,
      nameservers: [nameserver],
      resolverOptions: withoutNdots(dns?.Options ?? [], await hostResolverOptions()),
      resolver: { nameserver, ...resolverSettings(dns ?? {}, await engineSearchSettings()) },
      isInternal: networks.every(({ internal }) => internal),
      hostHasIpv6: this.#deps.local.facts.ipv6,
    };
  }

  /** Adds the routes and rules that need the running container. */
  async started(assigned: AssignedTask): Promise<void> {
    this.#releaseHostPorts(readService(assigned.spec).ports);
    const endpoints = this.#endpointsOf(assigned.task);
    for (const endpoint of endpoints) {
      const way = ingressReplyRouteOf(endpoint, this.#deps);
      if (way !== null) await this.#deps.sandboxes.routeIngressReplies(endpoint.sandbox, way);
    }
    await this.#redirect(assigned, endpoints);
  }

  /** The endpoints of a task whose container runs. */
  #endpointsOf({ networks }: Task): readonly LocalEndpoint[] {
    const places = new Set(
      networks.flatMap(({ networkId, addresses }) =>
        addresses.map(address => addressKey(networkId, withoutPrefix(address))),
      ),
    );
    return [...this.#deps.state.endpoints.values()].filter(
      ({ sandbox, networkId, addr }) => sandbox !== "" && places.has(addressKey(networkId, addr)),
    );
  }

  /**
   * Some programs listen only on the address of their host name, which for a compose task is that of its
   * first network. Published ports arrive at other addresses, so this adds rules that redirect them.
   */
  async #redirect(assigned: AssignedTask, endpoints: readonly LocalEndpoint[]): Promise<void> {
    const { sandboxes, logger } = this.#deps;
    const first = firstAddress(assigned);
    const sandbox = endpoints[0]?.sandbox;
    if (first === null || sandbox === undefined) return;
    const ingress = endpoints.find(({ networkId }) => this.#isIngress(networkId))?.addr ?? null;
    const onOverlays = endpoints.map(({ addr }) => addr);
    const hasHostPorts = readService(assigned.spec).ports.some(isHostPort);
    const bridge = hasHostPorts ? await sandboxes.bridgeAddress(sandbox, onOverlays) : null;
    if (ingress === null && bridge === null) return;
    try {
      await sandboxes.redirect(sandbox, { first, ingress, bridge });
    } catch (error) {
      // Most programs need no rules, so a kernel that lacks a module must not keep the task from running.
      if (!NFT_REFUSAL.test(errorMessage(error))) throw error;
      const text = "sites and published ports reach this task only if it listens on 0.0.0.0";
      logger.warn(text, { task: assigned.task.id, error: errorMessage(error) });
    }
  }

  /** Deletes UDP flows that began before the Engine opened the task's host ports. */
  #releaseHostPorts(ports: readonly ServicePort[]): void {
    const udp = ports.filter(port => isHostPort(port) && port.Protocol === "udp");
    const numbers = new Set(udp.map(({ PublishedPort }) => PublishedPort));
    if (numbers.size === 0) return;
    this.#deps.flows.release({
      name: `host ports ${[...numbers].join(", ")}`,
      networkId: null,
      families: this.#deps.local.facts.ipv6 ? ["ipv4", "ipv6"] : ["ipv4"],
      judge: async () => strandedBefore(numbers, await this.#deps.flows.localAddresses()),
    });
  }

  /**
   * Records whether a task on the ingress network also has host ports. It then gets its default route on the
   * Engine's bridge, and needs extra routes for its answers to ingress requests, among them one rule for each
   * UDP port (`targets`).
   */
  async #saveBridged(
    attachments: readonly NetworkAttachment[],
    ports: readonly ServicePort[],
  ): Promise<void> {
    const hasHostPorts = ports.some(isHostPort);
    const udp = ports.filter(port => !isHostPort(port) && port.Protocol === "udp");
    const targets = udp.map(port => port.TargetPort);
    let changed = false;
    for (const { networkId, addresses } of attachments) {
      if (!this.#isIngress(networkId)) continue;
      const key = addressKey(networkId, withoutPrefix(addresses[0] ?? ""));
      if (hasHostPorts) {
        this.#deps.state.bridged.set(key, targets);
        changed = true;
      } else if (this.#deps.state.bridged.delete(key)) changed = true;
    }
    if (changed) await this.#deps.state.save();
  }

  /** Waits a while for clients to close their connections to a service's task that must stop. */
  async quiesce({ task }: AssignedTask, signal: AbortSignal): Promise<void> {
    if (task.serviceId === "" || this.#deps.local.facts.problem !== null) return;
    const { clock, logger } = this.#deps;
    const sandboxes = [...new Set(this.#endpointsOf(task).map(({ sandbox }) => sandbox))];
    const untilMs = clock.monoMs() + QUIESCE_TIMEOUT_MS;
    try {
      while (sandboxes.length > 0 && clock.monoMs() < untilMs) {
        const open = await Promise.all(
          sandboxes.map(sandbox => this.#deps.flows.connections(sandbox)),
        );
        if (open.every(count => count === 0)) return;
        await sleep(clock, QUIESCE_POLL_MS, signal);
      }
    } catch (error) {
      signal.throwIfAborted();
      logger.debug("cannot count the connections of a task", { error: errorMessage(error) });
    }
  }

  /** Creates the network on this node's Engine if it is missing. Returns the Engine's id of it. */
  async #ensureOnEngine(network: OverlayNetwork, signal: AbortSignal): Promise<string> {
    const { engine, state } = this.#deps;
    const id = await withSignal(engine.ensure(network, signal), signal);
    // The Engine describes a network only when it creates it. This node may have lost its data since.
    if (!state.networks.has(id)) {
      const { internal, ingress } = network;
      await state.keepNetwork({ id, networkId: network.id, internal, ingress });
    }
    return id;
  }

  #isIngress(networkId: string): boolean {
    return this.#deps.table.network(networkId)?.network.ingress ?? false;
  }

  /**
   * Sets the network up on this node and returns it, without its IPv6 subnets if the host has no IPv6. Throws
   * `unavailable` until managers have sent it, and `failed_precondition` if this host cannot have it.
   */
  async #ready(networkId: string, signal: AbortSignal): Promise<OverlayNetwork> {
    const network = this.#deps.table.network(networkId)?.network;
    if (network === undefined) {
      throw new SwarmError("unavailable", `this node does not know the network ${networkId} yet`);
    }
    if (network.encrypted && this.#deps.mesh.problem !== null) {
      const text = `network ${network.name} is encrypted, and this node cannot encrypt`;
      throw new SwarmError("failed_precondition", `${text}: ${this.#deps.mesh.problem}`);
    }
    if (this.#deps.table.hosts.get(this.#nodeId) === undefined) {
      throw new SwarmError("unavailable", "this node has no index in the data path yet");
    }
    const { publishingProblem } = this.#deps.local.facts;
    if (network.ingress && publishingProblem !== null) {
      const text = `ports cannot be published on this node: ${publishingProblem}`;
      throw new SwarmError("failed_precondition", text);
    }
    const isV4 = ({ subnet }: OverlaySubnet): boolean => familyOf(subnet) === "ipv4";
    const { facts, underlay } = this.#deps.local;
    const { ipv6 } = facts;
    const noIpv6Reason = ipv6Problem(network, { ipv6, underlay, mesh: this.#deps.mesh.facts });
    if (noIpv6Reason !== null && !network.ingress && !network.subnets.every(isV4)) {
      const text = `network ${network.name} has IPv6, and this node does not: ${noIpv6Reason}`;
      throw new SwarmError("failed_precondition", text);
    }
    const { programs, meshKeeper } = this.#deps;
    await this.#unlessFailing(network, signal, async inner => {
      if (network.encrypted) await withSignal(meshKeeper.request(), inner);
      await withSignal(programs.sync(network.id), inner);
    });
    return ipv6 ? network : { ...network, subnets: network.subnets.filter(isV4) };
  }

  /** Resolves when the network works on this node. Throws the reason if it does not for too long. */
  async programmed(networkId: string, signal: AbortSignal): Promise<void> {
    const { table, programs } = this.#deps;
    const network = table.network(networkId)?.network;
    if (network === undefined) return;
    await this.#unlessFailing(network, signal, inner =>
      withSignal(programs.sync(networkId), inner),
    );
  }

  /**
   * Runs `work`, and checks every `READY_TIMEOUT_MS` whether the network keeps failing. If so, it aborts the
   * work and the container fails, so that another node can be tried and the user sees the reason. A network
   * that is only slow is waited for.
   */
  async #unlessFailing(
    { id, name, encrypted }: OverlayNetwork,
    signal: AbortSignal,
    work: (signal: AbortSignal) => Promise<void>,
  ): Promise<void> {
    const { clock, programs, meshKeeper } = this.#deps;
    const over = new LinkedController(signal);
    const check = (): Timer =>
      clock.setTimer("network", READY_TIMEOUT_MS, () => {
        const meshProblem = encrypted ? meshKeeper.problem : null;
        const problem = meshProblem ?? programs.problems().get(id) ?? null;
        timer = check();
        if (problem === null) return;
        const text = `network ${name} cannot be created on this node: ${problem}`;
        over.abort(new SwarmError("failed_precondition", text));
      });
    let timer = check();
    try {
      await work(over.signal);
    } finally {
      over.unlink();
      timer.cancel();
    }
  }

  /**
   * Saves the service's own DNS servers (`--dns`) under the task's addresses. swarmd's name server forwards
   * the task's queries for names outside the cluster to them.
   */
  async #saveNameservers(
    attachments: readonly NetworkAttachment[],
    own: readonly string[],
  ): Promise<void> {
    const keys = attachments.map(({ networkId, addresses }) =>
      addressKey(networkId, withoutPrefix(addresses[0] ?? "")),
    );
    let changed = false;
    for (const key of keys) {
      if (own.length > 0) {
        this.#deps.state.nameservers.set(key, own);
        changed = true;
      } else if (this.#deps.state.nameservers.delete(key)) changed = true;
    }
    if (changed) await this.#deps.state.save();
  }

  #refuseSctp(ports: readonly ServicePort[]): void {
    const reason = this.#deps.local.facts.sctpProblem;
    const port = ports.find(({ Protocol }) => Protocol === "sctp");
    if (reason === null || port === undefined) return;
    const text = `SCTP port ${port.TargetPort} cannot be published on this node: ${reason}`;
    throw new SwarmError("failed_precondition", text);
  }

  #requireOverlay(): void {
    const { problem } = this.#deps.local.facts;
    if (problem === null) return;
    const text = `overlay networks are not available on this node: ${problem}`;
    throw new SwarmError("failed_precondition", text);
  }
}

function requireSeal(spec: ServiceSpec, networks: readonly OverlayNetwork[]): void {
  const { forkOf, ports } = readService(spec);
  const task = { isOfFork: forkOf !== null, hasHostPorts: ports.some(isHostPort) };
  const why = whyBreaksSeal(task, networks);
  if (why === null) return;
  throw new SwarmError("failed_precondition", `the task would break the seal of a fork: ${why}`);
}

/** Driver options of the attachment, for the Engine. */
function driverOptions(spec: ServiceSpec, networkId: string): object {
  const { networks } = readService(spec);
  const options = networks.find(({ Target }) => Target === networkId)?.DriverOpts ?? {};
  return Object.keys(options).length > 0 ? { DriverOpts: options } : {};
}
