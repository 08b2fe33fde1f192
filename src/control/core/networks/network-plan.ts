import { SwarmError } from "../../../base/errors.ts";
import { isId } from "../../../base/ids.ts";
import { DEFAULT_ADDR_POOL, DEFAULT_SUBNET_SIZE } from "../../../model/service/defaults.ts";
import type { Change } from "../../../model/state/change.ts";
import { siteOf } from "../../../model/state/host-networks.ts";
import { VNI_OPTION } from "../../../model/state/overlay.ts";
import type { Cluster, Network } from "../../../model/state/rows.ts";
import type { StateView } from "../../../model/state/view.ts";
import {
  canonicalIp,
  cidrText,
  familyOf,
  type IpFamily,
  type IpNetwork,
  ipText,
  masked,
  networkContains,
  networksOverlap,
  parseCidr,
  sizeOf,
} from "../../../model/text/ip.ts";
import { rpcError } from "../errors.ts";

/** VXLAN ids start here, as swarm mode's; the first is the ingress network's. */
const FIRST_VNI = 4_096;
/** 24 bits (RFC 7348). */
const VNI_END = 1 << 24;
/** IPv4 addresses are stored in their 128-bit form. */
const V4_OFFSET_BITS = 96;
const ADDRESS_BITS = 128;
/** The size of every IPv6 network that the cluster chooses (RFC 4291 section 2.5.4). */
const V6_SUBNET_BITS = 64;
/** Unique local addresses of one site: fd, 40 bits of its own, 16 bits of subnet (RFC 4193). */
const ULA_SITE_BITS = 48;
const ULA_OWN_BITS = 40n;

/** Private and shared addresses that no Engine gives its own networks by default. */
const OTHER_ADDR_POOLS = ["172.16.0.0/16", "100.64.0.0/10"];

type Subnet = Network["subnets"][number];

/** The VXLAN id and the subnets of a new network. */
export interface NetworkPlan {
  readonly vni: number;
  readonly subnets: readonly Subnet[];
}

interface Requested {
  readonly Subnet?: string;
  readonly Gateway?: string;
}

/** The settings and networks that decide about subnets. */
export interface AddressPools
  extends Pick<Cluster, "id" | "defaultAddrPool" | "subnetSize" | "lastVni" | "encryptsAll"> {
  /** Networks of a host that is not in the state yet. */
  readonly hostNetworks?: readonly string[];
}

/**
 * Chooses the subnets of a network. Requested ones are used as they are. The others come from the
 * cluster's pools: always one for IPv4, and one for IPv6 with EnableIPv6. Subnets that no host uses
 * are preferred.
 */
export function planNewNetwork(
  view: StateView,
  cluster: AddressPools,
  spec: Network["spec"],
): NetworkPlan {
  const networks = [...view.table("networks").all()];
  const taken = networks.flatMap(network =>
    network.subnets.flatMap(({ subnet }) => parseCidr(subnet) ?? []),
  );
  const used = usedByHosts(view, cluster);
  const subnets: Subnet[] = [];
  for (const { Subnet: asked = "", Gateway = "", family } of requestsOf(spec)) {
    const network =
      asked === "" ? freeSubnet(cluster, family, taken, used) : askedSubnet(asked, taken);
    taken.push(network);
    subnets.push({ subnet: cidrText(network), gateway: gatewayOf(network, Gateway) });
  }
  return { vni: askedVni(networks, spec) ?? nextVni(networks, cluster, spec), subnets };
}

/** The changes that create a network. */
export function createNetworkChanges(
  view: StateView,
  cluster: AddressPools,
  { id, spec }: Pick<Network, "id" | "spec">,
): readonly Change[] {
  const plan = planNewNetwork(view, cluster, spec);
  const row = { id, spec, ...plan, ...(cluster.encryptsAll && { isEncryptedByCluster: true }) };
  const create: Change = { op: "create", table: "networks", row };
  // An id that the user has chosen does not advance the cluster's counter.
  if (askedVni([], spec) !== null) return [create];
  const fields = { lastVni: plan.vni };
  return [create, { op: "patch", table: "cluster", id: cluster.id, fields }];
}

/** The subnets to create. IPv4 comes first, as in the Engine, because clients send them in any order. */
function requestsOf(spec: Network["spec"]): readonly (Requested & { readonly family: IpFamily })[] {
  const asked = (spec.IPAM?.Config ?? []).map(config => ({
    ...config,
    family: familyOf(config.Subnet ?? ""),
  }));
  const wanted: readonly IpFamily[] = spec.EnableIPv6 === true ? ["ipv4", "ipv6"] : ["ipv4"];
  return wanted.flatMap((family): readonly (Requested & { readonly family: IpFamily })[] => {
    const own = asked.filter(config => config.family === family);
    return own.length > 0 ? own : [{ family }];
  });
}

/** The requested gateway in canonical notation, or else the first address of the subnet. */
function gatewayOf(network: IpNetwork, asked: string): string {
  return asked === "" ? ipText(network.base + 1n) : (canonicalIp(asked) ?? asked);
}

/** The requested VXLAN id; null if the request has none. */
function askedVni(networks: readonly Network[], spec: Network["spec"]): number | null {
  const asked = Number(spec.Options?.[VNI_OPTION]?.split(",")[0] ?? "0");
  if (!Number.isInteger(asked) || asked <= 0) return null;
  if (asked >= VNI_END || networks.some(({ vni }) => vni === asked)) {
    throw rpcError("invalid_argument", `VXLAN id ${asked} is in use or out of range`);
  }
  return asked;
}

/**
 * The next VXLAN id. Ids are used in turn, so an id is reused only after some 16 million networks. This
 * matters because hosts keep the device of a removed network until its last container has stopped, and
 * longer while they are cut off.
 */
function nextVni(
  networks: readonly Network[],
  { lastVni }: AddressPools,
  spec: Network["spec"],
): number {
  const taken = new Set(networks.map(network => network.vni));
  const first = spec.Ingress === true ? FIRST_VNI : FIRST_VNI + 1;
  const start = lastVni === undefined ? first : lastVni + 1;
  const count = VNI_END - FIRST_VNI;
  for (let i = 0; i < count; i++) {
    const vni = FIRST_VNI + ((start - FIRST_VNI + i) % count);
    if (!taken.has(vni)) return vni;
  }
  throw new SwarmError("resource_exhausted", "every VXLAN id is in use");
}

function askedSubnet(text: string, taken: readonly IpNetwork[]): IpNetwork {
  const parsed = parseCidr(text);
  if (parsed === null) throw rpcError("invalid_argument", `invalid subnet ${text}`);
  const network = masked(parsed);
  if (taken.some(other => networksOverlap(other, network))) {
    const why = "Pool overlaps with other one on this address space";
    throw rpcError("failed_precondition", `subnet ${text}: ${why}`);
  }
  return network;
}

function usedByHosts(view: StateView, { hostNetworks = [] }: AddressPools): readonly IpNetwork[] {
  const nodes = [...view.table("nodes").all()];
  const all = [...hostNetworks, ...nodes.flatMap(node => node.description?.networks ?? [])];
  return [...new Set(all)].flatMap(text => parseCidr(text) ?? []);
}

/**
 * Chooses a free subnet. It prefers one outside the data center networks around the hosts (`siteOf`), then
 * one that no host uses, and then any. So networks can be created even if the hosts use the whole pool.
 */
function freeSubnet(
  cluster: AddressPools,
  family: IpFamily,
  taken: readonly IpNetwork[],
  used: readonly IpNetwork[],
): IpNetwork {
  const pools = poolsOf(cluster, family);
  const prefixBits = family === "ipv4" ? cluster.subnetSize + V4_OFFSET_BITS : V6_SUBNET_BITS;
  for (const avoided of [used.map(siteOf), used, []]) {
    const found = firstFree(pools, prefixBits, [...taken, ...avoided]);
    if (found !== null) return found;
  }
  throw new SwarmError(
    "resource_exhausted",
    `could not find an available, non-overlapping ${family === "ipv4" ? "IPv4" : "IPv6"} address ` +
      "pool among the defaults to assign to the network",
  );
}

/** The first subnet of this size in the pools that overlaps with none of `taken`. */
function firstFree(
  pools: readonly IpNetwork[],
  prefixBits: number,
  taken: readonly IpNetwork[],
): IpNetwork | null {
  const step = 1n << BigInt(ADDRESS_BITS - prefixBits);
  for (const pool of pools) {
    if (pool.prefixBits > prefixBits) continue;
    let base = (pool.base / step) * step;
    while (networkContains(pool, base)) {
      const candidate = { base, prefixBits };
      const other = taken.find(network => networksOverlap(network, candidate));
      if (other === undefined) return candidate;
      const pastOther = other.base + sizeOf(other);
      base = ((pastOther + step - 1n) / step) * step;
    }
  }
  return null;
}

/** The pools if the user gave none: the default (10.0.0.0/8), or others if the host uses all of it. */
export function choosePools(hostNetworks: readonly string[]): readonly string[] {
  const used = hostNetworks.flatMap(text => parseCidr(text) ?? []);
  const pools = DEFAULT_ADDR_POOL.flatMap(text => parseCidr(text) ?? []);
  const isFree = firstFree(pools, DEFAULT_SUBNET_SIZE + V4_OFFSET_BITS, used) !== null;
  return isFree ? DEFAULT_ADDR_POOL : OTHER_ADDR_POOLS;
}

function poolsOf(cluster: AddressPools, family: IpFamily): readonly IpNetwork[] {
  const given = cluster.defaultAddrPool.filter(text => familyOf(text) === family);
  const pools = given.flatMap(text => parseCidr(text) ?? []);
  return family === "ipv4" || pools.length > 0 ? pools : [uniqueLocalPool(cluster.id)];
}

/** The cluster's own /48. Its 40 random bits are derived from the cluster's id, which is random. */
function uniqueLocalPool(clusterId: string): IpNetwork {
  let bits = 0n;
  for (const char of isId(clusterId) ? clusterId : "") {
    bits = bits * 36n + BigInt(Number.parseInt(char, 36));
  }
  const own = bits % (1n << ULA_OWN_BITS);
  const site = (0xfdn << ULA_OWN_BITS) | own;
  return { base: site << BigInt(ADDRESS_BITS - ULA_SITE_BITS), prefixBits: ULA_SITE_BITS };
}

/** The request that makes the cluster's ingress network, as swarm mode has it. */
const INGRESS_NETWORK_SPEC: Network["spec"] = {
  Name: "ingress",
  Driver: "overlay",
  Scope: "swarm",
  Ingress: true,
  EnableIPv6: true,
};

/** The changes that create the ingress network of a new cluster. */
export function createIngress(
  view: StateView,
  cluster: AddressPools,
  id: string,
): readonly Change[] {
  return createNetworkChanges(view, cluster, { id, spec: INGRESS_NETWORK_SPEC });
}
