import { familyOf, type IpFamily } from "../text/ip.ts";
import type { ClientWait } from "./client-wait.ts";
import type { MeshKey } from "./rows.ts";

/**
 * What the leader sends to a node about overlay networks, so that it can set up tunnels, routes and names.
 * A node gets only the networks of its own tasks, and the ingress network, because every node answers at
 * published ports. The *mesh* is the set of WireGuard tunnels that carry encrypted networks. Its keys are
 * rotated, and each set of keys is a *generation*.
 */

/** Driver of the cluster's networks on the Engine, and its option with the network's id. */
export const NETWORK_DRIVER = "swarmd";
export const NETWORK_OPTION = "swarmd.network";

/**
 * Labels of the Engine's network: the cluster's id of the network, and whether it is attachable.
 */
export const NETWORK_ID_LABEL = "swarmd.network.id";
export const NETWORK_ATTACHABLE_LABEL = "swarmd.network.attachable";

/** The option of a network with its VXLAN id (VNI). */
export const VNI_OPTION = "com.docker.network.driver.overlay.vxlanid_list";

const QUALIFIER_CHARS = 12;

/** The name of a network on an Engine where its own name is not free. */
export function qualifiedName(name: string, id: string): string {
  return `${name}-${id.slice(0, QUALIFIER_CHARS)}`;
}

/** Encrypted networks use their own UDP port, so that no unencrypted packet can reach them. */
export const ENCRYPTED_PORT = 4790;
/** The UDP port of WireGuard. Successive generations of keys alternate between this port and the next. */
export const MESH_PORT = 51_820;

/** A network of the cluster on an Engine, with its running containers. */
export interface EngineRecord {
  /** The Engine's own id. */
  readonly id: string;
  readonly networkId: string;
  readonly internal: boolean;
  readonly endpoints: readonly EngineEndpoint[];
}

export interface EngineEndpoint {
  readonly id: string;
  readonly addr: string;
  readonly addr6?: string;
  readonly mac: string;
  /** Path of the container's network namespace. */
  readonly sandbox: string;
}

/** The address of a node for the other nodes. */
export interface OverlayHost {
  /** Node id. */
  readonly id: string;
  /**
   * A small number that is unique among the present nodes. It identifies the host in MAC addresses,
   * packet marks and tables.
   */
  readonly index: number;
  /** IP address for tunnels to this host. */
  readonly addr: string;
  /** Other addresses from which the host's tunnels may come. Absent if they are unknown. */
  readonly sources?: readonly string[];
  /**
   * Set if the host loses packets or its disk fails. Its tasks then get new connections only if their
   * service has no others.
   */
  readonly isSick?: true;
  /** WireGuard public key in base64. Without one, the node cannot use encrypted networks. */
  readonly publicKey: string;
  /** Whether the IPv6 addresses of its containers work. Its endpoints may have such addresses even if not. */
  readonly ipv6?: true;
  /** The public keys of its devices for encrypted networks. */
  readonly meshKeys?: readonly MeshKey[];
}

/** The present keys of encrypted networks. Only nodes with such a network get them. */
export interface OverlayMesh {
  readonly id: typeof MESH_ID;
  readonly generation: number;
  /** WireGuard's pre-shared key in base64; empty if there is none. */
  readonly psk: string;
  readonly previousPsk: string;
  /** Whether all nodes use this generation, so that the previous one is no longer needed. */
  readonly settled: boolean;
}

/** The id of the only mesh. */
export const MESH_ID = "mesh";

export interface OverlaySubnet {
  /** CIDR. */
  readonly subnet: string;
  readonly gateway: string;
}

export interface OverlayNetwork {
  readonly id: string;
  readonly name: string;
  readonly vni: number;
  readonly subnets: readonly OverlaySubnet[];
  readonly internal: boolean;
  /** The name of the fork whose sealed network this is. */
  readonly fork?: string;
  readonly attachable: boolean;
  readonly ingress: boolean;
  readonly encrypted: boolean;
  /** UDP port of the network's tunnels, unless it is encrypted. */
  readonly dataPathPort: number;
  /** The requested MTU. If absent, the largest one that fits between the hosts. */
  readonly mtu?: number;
}

/** Option of a network: the MTU of its containers' devices. */
export const MTU_OPTION = "com.docker.network.driver.mtu";
/** The smallest MTUs that IP allows: RFC 791 section 3.2, RFC 8200 section 5. */
export const MTU_MIN = { ipv4: 68, ipv6: 1_280 } as const;
/** The largest IPv4 packet, less the headers of a tunnel. */
export const MTU_MAX = 65_485;

/** Reads the option; null for an invalid number. */
export function parseMtu(text: string): number | null {
  const mtu = /^[1-9][0-9]{0,4}$/.test(text) ? Number(text) : 0;
  return mtu >= MTU_MIN.ipv4 && mtu <= MTU_MAX ? mtu : null;
}

export type PortProtocol = "tcp" | "udp" | "sctp";

export interface OverlayPort {
  readonly protocol: PortProtocol;
  readonly published: number;
  readonly target: number;
  /** The addresses or networks of hosts at which the port answers; absent for all. */
  readonly at?: readonly string[];
}

/** A service on one network. */
export interface OverlayService {
  /** overlayItemId(networkId, serviceId). */
  readonly id: string;
  readonly networkId: string;
  readonly serviceId: string;
  /** Empty if the service is being removed. */
  readonly name: string;
  readonly aliases: readonly string[];
  /** Absent if it is in no stack. */
  readonly stack?: string;
  /**
   * The name and aliases of a service that is being removed. They resolve to its last tasks, unless
   * another service has taken them. They have a separate field, or nodes would share them between
   * both services.
   */
  readonly formerNames?: readonly string[];
  /** The virtual IPv4 address, without prefix length. Empty if the service's name resolves to its tasks. */
  readonly vip: string;
  /** The virtual IPv6 address; absent if there is none. */
  readonly vip6?: string;
  /** Published through every node; on the ingress network only. */
  readonly ports: readonly OverlayPort[];
  /**
   * Set while a task is being replaced. For as long as no task gets connections, new connections to these
   * ports wait instead of being refused.
   */
  readonly wait?: ClientWait;
}

/** A TCP port outside the cluster. */
export interface Destination {
  /** A name in lower case, or an address. */
  readonly host: string;
  readonly port: number;
}

/** A task or a standalone container on one network. */
export interface OverlayEndpoint {
  /** overlayItemId(networkId, taskId). */
  readonly id: string;
  readonly networkId: string;
  readonly taskId: string;
  /** Empty for a standalone container. */
  readonly serviceId: string;
  /** The container's name. */
  readonly name: string;
  /** The name and aliases of a standalone container. */
  readonly aliases?: readonly string[];
  /** The host name in the service's spec. Absent if it has none. */
  readonly hostname?: string;
  readonly nodeId: string;
  /** Without prefix length. Empty if the endpoint has only an IPv6 address. */
  readonly addr: string;
  /** IPv6, without prefix length. Absent if there is none. */
  readonly addr6?: string;
  /** The fixed MAC address. If absent, it is derived from the IP address. */
  readonly mac?: string;
  /** The task has no way out of the cluster, although it is on the ingress network. */
  readonly isInternal?: true;
  /** The exceptions to `isInternal`, for a task of a fork. */
  readonly allowed?: readonly Destination[];
  /** Whether the endpoint gets new connections: it runs, is healthy and should continue. */
  readonly serving: boolean;
  /** The task shuts down: it still runs, but gets no new connections. */
  readonly ending?: true;
  /**
   * The task has started but is not healthy, or it is spare. It gets connections only while its service has
   * no serving task.
   */
  readonly lastResort?: true;
  /** The ports of the task's predecessor on which it does not listen yet. New connections to them wait. */
  readonly wait?: ClientWait;
  /** Set if the task calls the spare tasks of its stack. Nodes of 0.8 ignore it. */
  readonly side?: Side;
}

/** A task's place among those that call spare tasks (`Task.isSpare`). */
export interface Side {
  readonly stack: string;
  /**
   * - `ready`: a spare task that could serve.
   * - `unchecked`: a spare task that waits only for the check of its sites.
   * - `unready`: any other spare task.
   * - `caller`: a new task that is not spare, such as a worker or a job.
   */
  readonly role: "ready" | "unchecked" | "unready" | "caller";
}

/**
 * Of the endpoints of one service, the spare ones that get the connections of a task on `side`. If there are
 * none, the usual backends do. A `caller` may pass on visitors, so it never gets an unchecked task.
 */
export function sparesFor<T extends Pick<OverlayEndpoint, "side">>(
  side: Side | undefined,
  endpoints: readonly T[],
): readonly T[] {
  if (side === undefined) return [];
  const inRole = (role: Side["role"]): readonly T[] =>
    endpoints.filter(other => other.side?.stack === side.stack && other.side.role === role);
  const ready = inRole("ready");
  return ready.length > 0 || side.role === "caller" ? ready : inRole("unchecked");
}

/** Of the endpoints of one service, those that get new connections. */
export function backendsAmong<T extends Pick<OverlayEndpoint, "serving" | "lastResort">>(
  endpoints: readonly T[],
): readonly T[] {
  const serving = endpoints.filter(endpoint => endpoint.serving);
  return serving.length > 0 ? serving : endpoints.filter(endpoint => endpoint.lastResort);
}

export function overlayItemId(networkId: string, id: string): string {
  return `${networkId}/${id}`;
}

export type OverlayKind = "host" | "mesh" | "network" | "service" | "endpoint";

/** One change of a node's overlay tables. */
export type OverlayChange =
  | { readonly action: "update"; readonly kind: "host"; readonly item: OverlayHost }
  | { readonly action: "update"; readonly kind: "mesh"; readonly item: OverlayMesh }
  | { readonly action: "update"; readonly kind: "network"; readonly item: OverlayNetwork }
  | { readonly action: "update"; readonly kind: "service"; readonly item: OverlayService }
  | { readonly action: "update"; readonly kind: "endpoint"; readonly item: OverlayEndpoint }
  | { readonly action: "remove"; readonly kind: OverlayKind; readonly id: string };

const OVERLAY_KINDS: ReadonlySet<string> = new Set([
  "host",
  "mesh",
  "network",
  "service",
  "endpoint",
]);

export function isOverlayChange<T extends { readonly kind: string }>(
  change: T | OverlayChange,
): change is OverlayChange {
  return OVERLAY_KINDS.has(change.kind);
}

/** The address of a CIDR (or of a plain address). */
export function withoutPrefix(cidr: string): string {
  return cidr.split("/")[0] ?? "";
}

/** The first address of each family, without prefix length. */
export function byFamily(addresses: readonly string[]): {
  readonly addr: string;
  readonly addr6?: string;
} {
  const of = (family: IpFamily): string =>
    withoutPrefix(addresses.find(text => text !== "" && familyOf(text) === family) ?? "");
  const addr6 = of("ipv6");
  return { addr: of("ipv4"), ...(addr6 !== "" && { addr6 }) };
}

/** The addresses of the item: one or two. */
export function addressesOf(item: {
  readonly addr: string;
  readonly addr6?: string;
}): readonly string[] {
  return [item.addr, item.addr6 ?? ""].filter(addr => addr !== "");
}
