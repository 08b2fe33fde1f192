import {
  addressesOf,
  backendsAmong,
  ENCRYPTED_PORT,
  MTU_MIN,
  type OverlayEndpoint,
  type OverlayNetwork,
  type OverlayService,
} from "../../model/state/overlay.ts";
import { familyOf, type IpFamily } from "../../model/text/ip.ts";
import { planWaits, type Waits } from "./client-waits.ts";
import { tunnelPort } from "./names.ts";
import type { HostRules } from "./nft.ts";
import { planAllowed, type ResolvedNames } from "./seal.ts";
import { type Detour, planDetours } from "./sides.ts";
import type { NetworkTable, OverlayTable } from "./table.ts";

/**
 * Computes what each network's namespace on this host must contain, from the tables that the leader has
 * sent (table.ts). program.ts turns a plan into commands. A *backend* is the address of a task that gets
 * the connections to a service's virtual address (`vip`) or published port.
 *
 * An *endpoint* is a container's connection to a network. A host's *index* is a small number from the leader.
 * The *mesh* consists of the WireGuard tunnels that carry encrypted networks.
 */

/** The VXLAN device of a network on this host. */
export interface TunnelConfig {
  readonly vni: number;
  /** This host's index, which determines the MAC address. */
  readonly index: number;
  /** Source address of the tunnel; null if the kernel chooses. */
  readonly localAddr: string | null;
  readonly port: number;
  readonly mtu: number;
}

/** The backends of a published port. */
export interface PublishedPort {
  readonly target: number;
  readonly backends: readonly string[];
  /** Addresses or networks of hosts where it answers; empty for all. */
  readonly at: readonly string[];
}

/**
 * The wanted content of a network's namespace on this host. It consists of sets and maps, so two
 * plans from the same tables are equal, whatever happened before. Addresses of both families share
 * the same sets.
 */
export interface NetworkPlan {
  readonly networkId: string;
  readonly tunnel: TunnelConfig;
  readonly gateways: readonly string[];
  /** IPv4, and IPv6 if both the network and the host have it. */
  readonly families: readonly IpFamily[];
  readonly ingress: boolean;
  readonly subnets: readonly string[];
  /** Tunnel addresses of the other hosts, by index. */
  readonly peers: ReadonlyMap<number, string>;
  /** Address of each endpoint on another host, with the index of that host. */
  readonly routes: ReadonlyMap<string, number>;
  /** Connected endpoints on this host. */
  readonly locals: ReadonlySet<string>;
  /** The connections that internal tasks on this host may open; on the ingress network only. */
  readonly allowed: ReadonlySet<string>;
  /** Backends of each virtual address, sorted. They have the same family. */
  readonly vips: ReadonlyMap<string, readonly string[]>;
  /** Backends of published ports such as "tcp . 8080"; on the ingress network only. */
  readonly ports: ReadonlyMap<string, PublishedPort>;
  readonly waits: Waits;
  readonly detours: readonly Detour[];
}

export interface PlanFacts {
  readonly nodeId: string;
  /** Addresses of connected endpoints on this host, by network. */
  readonly joined: ReadonlyMap<string, ReadonlySet<string>>;
  /** Networks that containers on this host use or will use soon. */
  readonly used: ReadonlySet<string>;
  readonly resolved: ResolvedNames;
  /** The host's kernel has IPv6. */
  readonly ipv6: boolean;
  /** This host can publish ports, so it can have the ingress network. */
  readonly publishes: boolean;
  /**
   * The host's network device that carries the tunnels. `hasAddr` is false if the advertised address is not
   * on that device, because a NAT translates it on the way.
   */
  readonly underlay: { readonly mtu: number; readonly hasAddr: boolean };
  /** Address of each host in the encrypted mesh, by index. Null if this host has no mesh. */
  readonly mesh: MeshFacts | null;
}

export interface MeshFacts {
  readonly mtu: number;
  addrOf(index: number): string;
}

/** An endpoint's address of one family. */
type EndpointAddress = Pick<
  OverlayEndpoint,
  "nodeId" | "serviceId" | "serving" | "lastResort" | "side" | "addr"
>;

const FAMILIES: readonly IpFamily[] = ["ipv4", "ipv6"];
const NONE: ReadonlySet<string> = new Set();
/** Outer IPv4, UDP, VXLAN and inner Ethernet headers (RFC 7348). */
export const VXLAN_OVERHEAD_V4 = 50;
export const VXLAN_OVERHEAD_V6 = 70;

/**
 * The plan of a network. Null if this host should not have it, or does not have its own index yet.
 */
export function planNetwork(
  table: OverlayTable,
  networkId: string,
  facts: PlanFacts,
): NetworkPlan | null {
  const rows = table.network(networkId);
  const self = table.hosts.get(facts.nodeId);
  if (rows === undefined || self === undefined) return null;
  const locals = facts.joined.get(networkId) ?? NONE;
  const isUsed = facts.used.has(networkId) || hasPublishedPorts(rows);
  // A host has the ingress network only while it is in use, and only if the host can publish ports.
  if (rows.network.ingress && !(isUsed && facts.publishes)) return null;
  const tunnel = tunnelConfig(rows.network, self, facts);
  if (tunnel === null) return null;
  const others = [...table.hosts.values()].filter(host => host.id !== facts.nodeId);
  // An encrypted network reaches only the hosts that have a key for the mesh.
  const usable = others.filter(host => !rows.network.encrypted || host.publicKey !== "");
  const indexes = new Map(usable.map(host => [host.id, host.index]));
  const has6 = ipv6Problem(rows.network, facts) === null;
  const gateways = rows.network.subnets
    .map(({ gateway }) => gateway)
    .filter(gateway => has6 || familyOf(gateway) === "ipv4");
  const usedFamilies = new Set(gateways.map(familyOf));
  const families = FAMILIES.filter(family => usedFamilies.has(family));
  const ipv4Only = new Set(others.filter(host => host.ipv6 !== true).map(host => host.id));
  const endpoints = endpointAddresses(rows.endpoints.values(), usedFamilies, ipv4Only);
  const sick = [...table.hosts.values()].filter(host => host.isSick);
  const preferred = withoutSickHosts(endpoints, new Set(sick.map(host => host.id)));
  return {
    networkId,
    tunnel,
    gateways,
    families,
    ingress: rows.network.ingress,
    subnets: rows.network.subnets.map(({ subnet }) => subnet),
    peers: new Map(usable.map(host => [host.index, tunnelAddrOf(rows.network, host, facts)])),
    routes: routesOf(endpoints, indexes, locals),
    locals,
    allowed: planAllowed(rows, facts.nodeId, facts.resolved),
    vips: vipsOf(rows, preferred, usedFamilies),
    ports: portsOf(rows, preferred),
    waits: planWaits(rows, facts.nodeId),
    detours: planDetours(rows, endpoints, facts.nodeId),
  };
}

/** One entry for each address in `families`, except IPv6 addresses on the nodes in `ipv4Only`. */
function endpointAddresses(
  endpoints: Iterable<OverlayEndpoint>,
  families: ReadonlySet<IpFamily>,
  ipv4Only: ReadonlySet<string>,
): readonly EndpointAddress[] {
  const places: EndpointAddress[] = [];
  for (const endpoint of endpoints) {
    const { nodeId, serviceId, serving, lastResort, side } = endpoint;
    const flags = { ...(lastResort && { lastResort }), ...(side && { side }) };
    for (const addr of addressesOf(endpoint)) {
      const family = familyOf(addr);
      if (!families.has(family) || (family === "ipv6" && ipv4Only.has(nodeId))) continue;
      places.push({ nodeId, serviceId, serving, addr, ...flags });
    }
  }
  return places;
}

/**
 * Leaves out the tasks on hosts that the leader has marked as sick (`OverlayHost.isSick`), unless their
 * service has no serving task elsewhere.
 */
function withoutSickHosts(
  endpoints: readonly EndpointAddress[],
  sick: ReadonlySet<string>,
): readonly EndpointAddress[] {
  if (sick.size === 0) return endpoints;
  const healthy = endpoints.filter(({ nodeId, serving }) => serving && !sick.has(nodeId));
  const served = new Set(healthy.map(({ serviceId }) => serviceId));
  return endpoints.filter(({ nodeId, serviceId }) => !(sick.has(nodeId) && served.has(serviceId)));
}

function hasPublishedPorts({ services }: NetworkTable): boolean {
  return [...services.values()].some(({ ports }) => ports.length > 0);
}

/** Null for an encrypted network while this host has no mesh. */
function tunnelConfig(
  network: OverlayNetwork,
  self: { readonly index: number; readonly addr: string },
  { underlay, mesh }: PlanFacts,
): TunnelConfig | null {
  const { vni } = network;
  const common = { vni, index: self.index, port: tunnelPort(network) };
  // Cap the MTU, even if the user asked for more, because larger packets would be lost.
  const atMost = (fits: number): number => Math.min(network.mtu ?? fits, fits);
  if (network.encrypted) {
    if (mesh === null) return null;
    const mtu = atMost(mesh.mtu - VXLAN_OVERHEAD_V4);
    return { ...common, localAddr: mesh.addrOf(self.index), mtu };
  }
  const overhead = self.addr.includes(":") ? VXLAN_OVERHEAD_V6 : VXLAN_OVERHEAD_V4;
  const localAddr = underlay.hasAddr ? self.addr : null;
  return { ...common, localAddr, mtu: atMost(underlay.mtu - overhead) };
}

/**
 * Why containers on this host have no IPv6 on the network; null if they can have it. The kernel
 * turns IPv6 off on devices whose MTU is too small for it.
 */
export function ipv6Problem(
  { encrypted }: Pick<OverlayNetwork, "encrypted">,
  { ipv6, underlay, mesh }: Pick<PlanFacts, "ipv6" | "underlay" | "mesh">,
): string | null {
  if (!ipv6) return "its kernel or nftables lacks IPv6";
  const outer = encrypted && mesh !== null ? mesh.mtu : underlay.mtu;
  const shortfall = MTU_MIN.ipv6 + VXLAN_OVERHEAD_V4 - outer;
  if (shortfall <= 0) return null;
  const { mtu } = underlay;
  return `IPv6 needs an MTU of ${mtu + shortfall} between the hosts, and this host's is ${mtu}`;
}

function tunnelAddrOf(
  network: OverlayNetwork,
  host: { readonly index: number; readonly addr: string },
  { mesh }: PlanFacts,
): string {
  return network.encrypted && mesh !== null ? mesh.addrOf(host.index) : host.addr;
}

/** The host of each remote address. `indexes` has the other hosts that can be reached, by node id. */
function routesOf(
  endpoints: readonly EndpointAddress[],
  indexes: ReadonlyMap<string, number>,
  locals: ReadonlySet<string>,
): ReadonlyMap<string, number> {
  const routes = new Map<string, number>();
  for (const { addr, nodeId } of endpoints) {
    const index = indexes.get(nodeId);
    if (index !== undefined && !locals.has(addr)) routes.set(addr, index);
  }
  return routes;
}

/**
 * The addresses of each service's backends, sorted and without duplicates. An address can be in two endpoints
 * for a moment, while it passes from one container to the next.
 */
function backendsByService(endpoints: readonly EndpointAddress[]): ReadonlyMap<string, string[]> {
  const servers = new Map<string, string[]>();
  for (const [serviceId, own] of Map.groupBy(endpoints, place => place.serviceId)) {
    const addrs = new Set(backendsAmong(own).map(({ addr }) => addr));
    if (serviceId !== "" && addrs.size > 0) servers.set(serviceId, [...addrs].sort());
  }
  return servers;
}

function vipsOf(
  rows: NetworkTable,
  endpoints: readonly EndpointAddress[],
  families: ReadonlySet<IpFamily>,
): ReadonlyMap<string, readonly string[]> {
  const servers = backendsByService(endpoints);
  const vips = new Map<string, readonly string[]>();
  if (rows.network.ingress) return vips;
  for (const { vip, vip6 = "", serviceId } of rows.services.values()) {
    for (const addr of addressesOf({ addr: vip, addr6: vip6 })) {
      const family = familyOf(addr);
      if (!families.has(family)) continue;
      vips.set(
        addr,
        (servers.get(serviceId) ?? []).filter(server => familyOf(server) === family),
      );
    }
  }
  return vips;
}

function portsOf(
  rows: NetworkTable,
  endpoints: readonly EndpointAddress[],
): ReadonlyMap<string, PublishedPort> {
  const ports = new Map<string, PublishedPort>();
  if (!rows.network.ingress) return ports;
  const servers = backendsByService(endpoints);
  for (const service of sortedById(rows.services.values())) {
    for (const { protocol, published, target, at = [] } of service.ports) {
      const backends = servers.get(service.serviceId) ?? [];
      ports.set(`${protocol} . ${published}`, { target, backends, at });
    }
  }
  return ports;
}

/** Sorts by id, so that all hosts agree even if two services claim the same port. */
function sortedById(services: Iterable<OverlayService>): OverlayService[] {
  return [...services].sort((a, b) => (a.id < b.id ? -1 : 1));
}

/** The rules of the host itself. `addr` is its address for overlay networks. */
export function planHostRules(plans: readonly NetworkPlan[], addr: string): HostRules {
  const ingress = plans.find(plan => plan.ingress);
  const ports = [...(ingress?.ports ?? [])]
    .map(([key, { at }]) => ({ key, at }))
    .sort((a, b) => (a.key < b.key ? -1 : 1));
  return {
    addr: ingress === undefined ? null : addr,
    subnets: (ingress?.subnets ?? []).filter(subnet => familyOf(subnet) === "ipv4"),
    ipv6: ingress?.families.includes("ipv6") ?? false,
    ports,
    guardedPort: ENCRYPTED_PORT,
  };
}
