import { ENCRYPTED_PORT, MESH_PORT, type OverlayNetwork } from "../../model/state/overlay.ts";
import { cidrText, familyOf, type IpFamily, parseCidr, sizeOf } from "../../model/text/ip.ts";

/**
 * Names, numbers and addresses that all hosts must derive in the same way. Most come from a host's
 * *index*, a small number that the leader gives to each node. For example, index 258 has the MAC address
 * 02:53:00:00:01:02 and the gateway 169.254.65.2.
 */

const BYTE = 256;
/** 169.254.64.0 to 169.254.127.255: the hosts' addresses in the namespaces of networks. */
const HOST_NET = "169.254";
const HOST_NET_OFFSET = 64;
/** The same for IPv6: the link-local address that belongs to the host's MAC (RFC 4291 app. A). */
const HOST_LINK_LOCAL = "fe80::53:ff:fe00:";
/** 169.254.192.0 to 169.254.250.255: the hosts' addresses in the encrypted mesh. */
const MESH_NET_OFFSET = 192;
/**
 * The packet mark of a host is this plus its index. The load balancer uses marks too, for the position of a
 * backend in its list (nft.ts), and those stay below this number.
 */
const HOST_MARK_BASE = 0x10000;
/** Number of the routing table and rule for the first host. */
const HOST_TABLE_BASE = 10_000;

/** The two ends of the link between a host and its ingress namespace, which serves published ports. */
export const UPLINK = {
  hostDevice: "swin0",
  innerDevice: "up0",
  /** Set explicitly, because udev replaces a random MAC a moment later (systemd.link, MACAddressPolicy). */
  hostDeviceMac: "02:53:ff:00:00:01",
  hostAddr: "169.254.254.1",
  innerAddr: "169.254.254.2",
  net: "169.254.254.0/30",
  prefixBits: 30,
  /** Unique local addresses with "Swarm" in ASCII as site. They stay on the host (RFC 4193). */
  hostAddr6: "fd53:7761:726d::1",
  innerAddr6: "fd53:7761:726d::2",
  net6: "fd53:7761:726d::/126",
  prefixBits6: 126,
} as const;

export const TUNNEL_DEVICE = "vx0";
/** The group of the devices of containers that have no way out of the cluster (ip-link(8)). */
export const INTERNAL_GROUP = 1;
const ID_CHARS = 12;
export const NAMESPACE_PREFIX = "swarmd-";

/** Name of the network namespace of a network. */
export function namespaceOf(networkId: string): string {
  return `${NAMESPACE_PREFIX}${networkId.slice(0, ID_CHARS)}`;
}

function hexByte(value: number): string {
  return value.toString(16).padStart(2, "0");
}

/** MAC address of a host's tunnel device, the same in all networks. */
export function hostMac(index: number): string {
  return `02:53:00:00:${hexByte(Math.floor(index / BYTE))}:${hexByte(index % BYTE)}`;
}

/** The host with this MAC address; null if it is not a tunnel device. */
export function indexOfMac(mac: string): number | null {
  const match = /^02:53:00:00:([0-9a-f]{2}):([0-9a-f]{2})$/i.exec(mac);
  if (match === null) return null;
  return Number.parseInt(`${match[1]}${match[2]}`, 16) || null;
}

/** The gateway to a host, for routes in a namespace. */
export function hostGateway(index: number, family: IpFamily = "ipv4"): string {
  if (family === "ipv6") return `${HOST_LINK_LOCAL}${index.toString(16)}`;
  return `${HOST_NET}.${HOST_NET_OFFSET + Math.floor(index / BYTE)}.${index % BYTE}`;
}

/** No host has this index. Its gateway gets the packets to addresses that no container has. */
export const NO_HOST = 0;

/** Address of a host in the encrypted mesh. */
export function meshAddr(index: number): string {
  return `${HOST_NET}.${MESH_NET_OFFSET + Math.floor(index / BYTE)}.${index % BYTE}`;
}

/** Prefix length of the network that contains the mesh addresses of all hosts. */
export const MESH_PREFIX_BITS = 18;
export const MESH_PREFIX = "swg";

/**
 * Which of the two WireGuard devices a generation of keys uses. Keys are replaced in numbered generations,
 * and the old and the new one exist together for a while, so they alternate between the devices.
 */
function meshSlot(generation: number): 0 | 1 {
  return generation % 2 === 1 ? 0 : 1;
}

export function meshDevice(generation: number): string {
  return `${MESH_PREFIX}${meshSlot(generation)}`;
}

/** UDP port of a generation's device. */
export function meshPort(generation: number): number {
  return MESH_PORT + meshSlot(generation);
}

/** The index of the host with this gateway; null if the address is not a host's gateway. */
export function hostOfGateway(gateway: string): number | null {
  if (gateway.startsWith(HOST_LINK_LOCAL)) {
    return Number.parseInt(gateway.slice(HOST_LINK_LOCAL.length), 16) || null;
  }
  const [a, b, high, low] = gateway.split(".").map(Number);
  if (`${a}.${b}` !== HOST_NET || high === undefined || low === undefined) return null;
  const index = (high - HOST_NET_OFFSET) * BYTE + low;
  return index > 0 && high >= HOST_NET_OFFSET && high < HOST_NET_OFFSET * 2 ? index : null;
}

/** Mark of connections that entered through a host. */
export function hostMark(index: number): number {
  return HOST_MARK_BASE + index;
}

/** Routing table and rule for answers to connections that entered through a host. */
export function hostRoutingTable(index: number): number {
  return HOST_TABLE_BASE + index;
}

/** MAC address of a container's end, made from its IPv4 address as the Engine's bridge does. */
export function containerMac(addr: string): string {
  return `02:42:${addr.split(".").map(Number).map(hexByte).join(":")}`;
}

/**
 * The endpoint's device in the namespace. The container's end of the pair has an additional "c".
 */
export function endpointDevice(endpointId: string): string {
  return `v${endpointId.slice(0, 10)}`;
}

export function tunnelPort(network: Pick<OverlayNetwork, "encrypted" | "dataPathPort">): number {
  return network.encrypted ? ENCRYPTED_PORT : network.dataPathPort;
}

/** A network's gateway; empty if the network has no addresses of the family. */
export function gatewayOf({ subnets }: Pick<OverlayNetwork, "subnets">, family: IpFamily): string {
  return subnets.find(({ gateway }) => familyOf(gateway) === family)?.gateway ?? "";
}

/** The source address for `ip link add … type vxlan`. Without it, the kernel chooses. */
export function tunnelSource(localAddr: string | null): string {
  return localAddr === null ? "" : `local ${localAddr} `;
}

/** Prefix length of a single address. */
export function hostPrefix(addr: string): string {
  return `${addr}/${familyOf(addr) === "ipv6" ? 128 : 32}`;
}

/**
 * The two halves of an IPv6 subnet. A container has a direct route to the whole subnet, but no other
 * container is on its link. Routes to the halves are more specific and win, so they can send all traffic to
 * the gateway.
 */
export function halvesOf(subnet: string): readonly string[] {
  const network = parseCidr(subnet);
  if (network === null) return [];
  const lower = { base: network.base, prefixBits: network.prefixBits + 1 };
  return [cidrText(lower), cidrText({ ...lower, base: lower.base + sizeOf(lower) })];
}
