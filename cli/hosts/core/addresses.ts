import { networkContains, parseCidr, parseIp } from "../../../src/model/text/ip.ts";
import { isPrivate } from "../../../src/model/text/private-ip.ts";
import type { HostAddress, HostFacts } from "./facts.ts";

/** Devices of containers, bridges and tunnels. Other hosts do not reach their addresses. */
const VIRTUAL = /^(docker|br-|veth|virbr|cni|flannel|cali|lxc|lxd|vx|swd)/;

export function isWithin(address: string, cidr: string): boolean {
  const [network, ip] = [parseCidr(cidr), parseIp(address)];
  return network !== null && ip !== null && networkContains(network, ip);
}

/** The addresses by which other hosts may reach this one. */
export function ownAddresses(addresses: readonly HostAddress[]): HostAddress[] {
  return addresses.filter(({ device }) => !VIRTUAL.test(device));
}

/** The host's addresses in a network. */
export function addressesIn({ addresses }: HostFacts, network: string): string[] {
  return addresses.map(({ address }) => address).filter(address => isWithin(address, network));
}

/**
 * The addresses that a host could advertise, the best one first: traffic of a private network is
 * usually free and stays inside. Their ranges do not tell which ones other hosts reach. DigitalOcean gives
 * each server a private address that no other one reaches, and Hetzner's have the prefix /32.
 */
export function candidates(facts: HostFacts, network: string | null): string[] {
  if (network !== null) return addressesIn(facts, network);
  const own = ownAddresses(facts.addresses).map(({ address }) => address);
  const ordered = [...own.filter(isPrivate), untriedAddress(facts, null), ...own];
  return [...new Set(ordered)].filter(address => address !== "");
}

/**
 * The address of a host that no other one can try: that of its default route, which later hosts are most
 * likely to reach. Empty: the daemon chooses it.
 */
export function untriedAddress(facts: HostFacts, network: string | null): string {
  if (network !== null) return addressesIn(facts, network)[0] ?? "";
  const own = ownAddresses(facts.addresses);
  return (own.find(({ device }) => device === facts.route) ?? own[0])?.address ?? "";
}

/** The private addresses on other devices than that of the default route. */
export function privateAlternatives({ addresses, route }: HostFacts): string[] {
  return ownAddresses(addresses)
    .filter(({ device, address }) => device !== route && isPrivate(address))
    .map(({ address }) => address);
}

/** For each address that a host has reached, its own address in that connection. */
export type Probe = ReadonlyMap<string, string>;

/**
 * The address that a host advertises if it joins at one of `targets`: the one from which it reaches
 * them. Null if it reaches none. `probe` is absent if the host could not try.
 */
export function joiningAddress(
  facts: HostFacts,
  probe: Probe | undefined,
  targets: readonly string[],
  network: string | null,
): string | null {
  if (probe === undefined) return network === null ? "" : untriedAddress(facts, network);
  const source = targets.map(target => probe.get(target)).find(answer => answer !== undefined);
  if (source === undefined) return null;
  return network === null || isWithin(source, network) ? source : untriedAddress(facts, network);
}
