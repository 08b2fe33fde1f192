import { BRIDGE_MAC, inUnderlay, ipBatch, isolate } from "../network.ts";
import { BRIDGE, clientAddr, type HostPlan, hostScope, underlayName } from "../plan.ts";

/** The addresses and routes that providers give their servers. The lab's underlay is their router. */

export const PUBLIC_NETWORK = "203.0.113.0/24";
const PRIVATE_BRIDGE = "br1";

export interface Provider {
  /** The private network, as users would name it. */
  readonly network: string;
  /** The server's device in it. */
  readonly device: string;
  privateAddr(host: HostPlan): string;
  /** A network whose addresses no other server reaches. */
  readonly isolated?: string;
  /** Commands of `ip` for the router. */
  readonly router: readonly string[];
  /** Commands of `ip` for a server that has its public address on eth0. */
  server(host: HostPlan): readonly string[];
}

/** Each server has an anchor address on eth0, before its address in the private network. */
export const DIGITALOCEAN: Provider = {
  network: "10.110.0.0/20",
  device: "eth1",
  privateAddr: ({ index }) => `10.110.0.${index}`,
  isolated: "10.19.0.0/16",
  router: [],
  server: host => [
    `addr add 10.19.0.${host.index}/16 dev eth0`,
    `addr add ${DIGITALOCEAN.privateAddr(host)}/20 dev eth1`,
    `route add default via ${clientAddr(PUBLIC_NETWORK)}`,
  ],
};

/** All addresses have the prefix /32. Only a gateway is on each link, and networks are routes. */
export const HETZNER: Provider = {
  network: "10.0.0.0/16",
  device: "enp7s0",
  privateAddr: ({ index }) => `10.0.0.${index}`,
  router: [`addr add 172.31.1.1/32 dev ${BRIDGE}`, `addr add 10.0.0.1/16 dev ${PRIVATE_BRIDGE}`],
  server: host => [
    `addr del ${host.addr}/${host.prefixBits} dev eth0`,
    `addr add ${host.addr}/32 dev eth0`,
    "route add 172.31.1.1 dev eth0",
    "route add default via 172.31.1.1",
    "link set enp7s0 mtu 1450",
    `addr add ${HETZNER.privateAddr(host)}/32 dev enp7s0`,
    "route add 10.0.0.1 dev enp7s0",
    "route add 10.0.0.0/16 via 10.0.0.1",
  ],
};

export async function createRouter(dir: string, { router, isolated }: Provider): Promise<void> {
  await ipBatch(underlayName(dir), [
    `link add ${PRIVATE_BRIDGE} address ${BRIDGE_MAC} type bridge`,
    `link set ${PRIVATE_BRIDGE} up`,
    ...router,
  ]);
  const quiet = ["all", BRIDGE, PRIVATE_BRIDGE].map(one => `net.ipv4.conf.${one}.send_redirects=0`);
  await inUnderlay(dir, "lab", ["sysctl", "-qw", "net.ipv4.ip_forward=1", ...quiet]);
  if (isolated !== undefined) await isolate(dir, isolated);
}

/** Gives an attached host its second device, and the provider's addresses. */
export async function addressHost(dir: string, provider: Provider, host: HostPlan): Promise<void> {
  const [scope, port] = [hostScope(dir, host.name), `${host.name}-private`];
  await ipBatch(underlayName(dir), [
    `link add ${port} type veth peer name ${provider.device} netns ${scope}`,
    `link set ${port} master ${PRIVATE_BRIDGE} up`,
  ]);
  await ipBatch(scope, [`link set ${provider.device} up`, ...provider.server(host)]);
}
