import {
  cidrText,
  type IpNetwork,
  masked,
  networkContains,
  networksOverlap,
  parseCidr,
} from "../text/ip.ts";

/**
 * IPv4 networks that hosts use themselves: their addresses and routes, and the pools of their
 * Engines. Overlay networks avoid them, because a container cannot reach hosts whose addresses are
 * in its own subnet.
 */

/** Limit of networks that one host reports. */
export const MAX_HOST_NETWORKS = 256;
/**
 * Routes with a prefix up to this length count as default routes: 0.0.0.0/0, and its halves that VPN
 * clients use.
 */
const DEFAULT_ROUTE_BITS_MAX = 7;
/** `parseCidr` maps IPv4 networks into IPv6, which makes their prefixes longer by this many bits. */
const V4_OFFSET_BITS = 96;
/** The assumed size of a data center's network (/16). Clouds and companies give each host a part of one. */
const SITE_BITS = 16 + V4_OFFSET_BITS;
/** Link-local and loopback addresses. Overlay networks never get them, so hosts need not report them. */
const NEVER_GIVEN = ["169.254.0.0/16", "127.0.0.0/8"].flatMap(text => parseCidr(text) ?? []);

/** The networks, sorted, without default routes and without networks that lie inside others. */
export function hostNetworks(cidrs: Iterable<string>): readonly string[] {
  const all = [...new Set(cidrs)].flatMap(text => {
    const parsed = parseCidr(text);
    return parsed === null ? [] : masked(parsed);
  });
  const usable = all.filter(
    network =>
      network.prefixBits > DEFAULT_ROUTE_BITS_MAX + V4_OFFSET_BITS &&
      !NEVER_GIVEN.some(other => networksOverlap(other, network)),
  );
  // Sorts each network right before its subnets, so that one pass suffices: a router can have thousands.
  usable.sort((a, b) => Number(a.base - b.base) || a.prefixBits - b.prefixBits);
  const outermost: IpNetwork[] = [];
  for (const network of usable) {
    const last = outermost.at(-1);
    if (last === undefined || !networkContains(last, network.base)) outermost.push(network);
  }
  return outermost.map(cidrText).sort().slice(0, MAX_HOST_NETWORKS);
}

/** The data center's network (the "site") of which a host's own network is probably a part. */
export function siteOf(network: IpNetwork): IpNetwork {
  return masked({ ...network, prefixBits: Math.min(network.prefixBits, SITE_BITS) });
}

export interface OverlaySubnets {
  readonly name: string;
  readonly ingress: boolean;
  readonly subnets: readonly { readonly subnet: string }[];
}

/** An overlay network whose `subnet` overlaps with `used`, a network of the host. */
export interface SubnetClash {
  readonly network: string;
  readonly ingress: boolean;
  readonly subnet: string;
  readonly used: string;
}

export function clashesOf(
  networks: Iterable<OverlaySubnets>,
  used: readonly string[],
): readonly SubnetClash[] {
  const own = used.flatMap(text => parseCidr(text) ?? []);
  return [...networks].flatMap(({ name, ingress, subnets }) =>
    subnets.flatMap(({ subnet }) => {
      const parsed = parseCidr(subnet);
      const other = own.find(network => parsed !== null && networksOverlap(network, parsed));
      return other === undefined ? [] : { network: name, ingress, subnet, used: cidrText(other) };
    }),
  );
}

export function clashText({ network, subnet, used }: SubnetClash): string {
  return `the network ${network} has the subnet ${subnet}, which overlaps with ${used} of the host`;
}

/** How to give a network another subnet. Only a new network can have one. */
export function clashAdvice({ network, ingress }: SubnetClash): string {
  const users = ingress ? "publish ports" : "use it";
  const create = `docker network create -d overlay ${ingress ? "--ingress --ipv6 " : ""}${network}`;
  return (
    `remove the services that ${users}, then \`docker network rm ${network}\` and \`${create}\`: ` +
    "the new network gets a subnet that no host uses"
  );
}
