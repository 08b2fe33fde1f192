import type { Network } from "../../model/state/rows.ts";
import {
  familyOf,
  type IpFamily,
  type IpNetwork,
  ipText,
  masked,
  networkContains,
  parseCidr,
  parseIp,
  prefixBitsOf,
  sizeOf,
} from "../../model/text/ip.ts";

/** Addresses of one subnet that can be assigned, including both ends. */
interface Range {
  readonly first: bigint;
  readonly last: bigint;
  readonly prefix: number;
}

/** The requested address is not available. */
export interface Refusal {
  /** The owner of the address, or the service that has reserved it. Null if this pool never assigns it. */
  readonly owner: string | null;
}

/**
 * The addresses of one family on one network. They are assigned in ascending order, so that a
 * released address is not reused at once (libnetwork's serial allocation). The first, the last, the
 * gateway's and auxiliary addresses are never assigned.
 */
export class AddressPool {
  readonly #ranges: readonly Range[];
  /** The whole subnets. A requested address may be outside the `IPRange` for automatic addresses. */
  readonly #subnets: readonly Range[];
  readonly #neverAssigned: ReadonlySet<bigint>;
  readonly #owners = new Map<bigint, string>();
  /**
   * Reserved addresses with their service. They stay reserved while no task of the service uses
   * them.
   */
  readonly #reservations = new Map<bigint, string>();
  /** The search for a free address continues after this one: the last taken, or a higher one that is held. */
  #last = 0n;

  constructor(network: Network, family: IpFamily) {
    this.#ranges = rangesOf(network, family);
    this.#subnets = subnetsOf(network, family).map(withoutEnds);
    this.#neverAssigned = neverAssignedIn(network);
  }

  /** The number of addresses with an owner. */
  get held(): number {
    return this.#owners.size;
  }

  /** Assigns a free address and returns it as CIDR. Null if there is none. */
  take(owner: string): string | null {
    for (const range of this.#rangesInTurn()) {
      const address = this.#freeIn(range);
      if (address === null) continue;
      this.#owners.set(address, owner);
      this.#last = address;
      return `${ipText(address)}/${range.prefix}`;
    }
    return null;
  }

  /**
   * The owner of the address, and the service for which it is reserved. Null if this pool does not
   * assign it.
   */
  lookUp(
    text: string,
  ): { readonly owner: string | null; readonly reservedFor: string | null } | null {
    const address = addressOf(text);
    if (address === null || this.#rangeOf(address) === undefined) return null;
    return {
      owner: this.#owners.get(address) ?? null,
      reservedFor: this.#reservations.get(address) ?? null,
    };
  }

  /**
   * Assigns the requested address and returns it as CIDR, or returns why that is impossible. The
   * next `take` does not continue from it.
   */
  claim(text: string, owner: string, serviceId: string | null): string | Refusal {
    const address = addressOf(text);
    const range = address === null ? undefined : this.#rangeOf(address);
    if (address === null || range === undefined) return { owner: null };
    // A missing reservation or owner defaults to the caller's own, so it passes the tests below.
    const reservedFor = this.#reservations.get(address) ?? serviceId;
    const holder = this.#owners.get(address) ?? owner;
    if (holder !== owner) return { owner: holder };
    if (reservedFor !== serviceId) return { owner: reservedFor };
    this.#owners.set(address, owner);
    return `${ipText(address)}/${range.prefix}`;
  }

  /** Reserves the address for the service. A current owner keeps the address until it releases it. */
  reserve(text: string, serviceId: string): void {
    const address = addressOf(text);
    if (address !== null && !this.#reservations.has(address))
      this.#reservations.set(address, serviceId);
  }

  /** Ends all reservations of the service. Returns whether there were any. */
  unreserve(serviceId: string): boolean {
    const own = [...this.#reservations].filter(([, id]) => id === serviceId);
    for (const [address] of own) this.#reservations.delete(address);
    return own.length > 0;
  }

  /**
   * Records the owner of an address from the stored state. Returns false if the address has another
   * owner: the row of a lost or ended task can still list an address that was assigned again.
   */
  hold(cidr: string, owner: string): boolean {
    const address = addressOf(cidr);
    if (address === null || (this.#owners.get(address) ?? owner) !== owner) return false;
    this.#owners.set(address, owner);
    if (address > this.#last) this.#last = address;
    return true;
  }

  /** Has no effect if the address has another owner by now. */
  release(cidr: string, owner: string): void {
    const address = addressOf(cidr);
    if (address !== null && this.#owners.get(address) === owner) this.#owners.delete(address);
  }

  /** The subnet that contains the address. Undefined if the address is never assigned. */
  #rangeOf(address: bigint): Range | undefined {
    if (this.#neverAssigned.has(address)) return undefined;
    return this.#subnets.find(({ first, last }) => address >= first && address <= last);
  }

  #isTaken(address: bigint): boolean {
    return (
      this.#owners.has(address) ||
      this.#neverAssigned.has(address) ||
      this.#reservations.has(address)
    );
  }

  /** The ranges, starting with the one of the last assigned address. */
  #rangesInTurn(): readonly Range[] {
    const at = this.#ranges.findIndex(
      ({ first, last }) => this.#last >= first && this.#last < last,
    );
    return at <= 0 ? this.#ranges : [...this.#ranges.slice(at), ...this.#ranges.slice(0, at)];
  }

  /** The first free address after the last assigned one. The search wraps around once. */
  #freeIn({ first, last }: Range): bigint | null {
    const size = last - first + 1n;
    if (size <= 0n) return null;
    const start = this.#last >= first && this.#last < last ? this.#last + 1n : first;
    for (let i = 0n; i < size; i += 1n) {
      const address = first + ((start - first + i) % size);
      if (!this.#isTaken(address)) return address;
    }
    return null;
  }
}

function subnetsOf(network: Network, family: IpFamily): readonly IpNetwork[] {
  return network.subnets.flatMap(({ subnet }) =>
    familyOf(subnet) === family ? (parseCidr(subnet) ?? []) : [],
  );
}

/**
 * Leaves out the first and the last address of the subnet. In IPv4 these are the network and broadcast
 * addresses. In IPv6 the first is the anycast address of routers.
 */
function withoutEnds(network: IpNetwork): Range {
  const { first, last, prefix } = fullRange(network);
  return { first: first + 1n, last: last - 1n, prefix };
}

function fullRange(network: IpNetwork): Range {
  const { base } = masked(network);
  return { first: base, last: base + sizeOf(network) - 1n, prefix: prefixBitsOf(network) };
}

/** The ranges for automatic addresses: each subnet, narrowed to its `IPRange` if it has one. */
function rangesOf(network: Network, family: IpFamily): readonly Range[] {
  return subnetsOf(network, family).map(subnet => {
    const all = withoutEnds(subnet);
    const asked = ipamConfig(network).flatMap(config => rangeWithin(config, subnet))[0] ?? all;
    // Math.max and Math.min do not accept bigints.
    let { first, last } = all;
    if (asked.first > first) first = asked.first;
    if (asked.last < last) last = asked.last;
    return { first, last, prefix: all.prefix };
  });
}

type IpamConfig = ReturnType<typeof ipamConfig>[number];

function ipamConfig({ spec }: Network) {
  return spec.IPAM?.Config ?? [];
}

/** The part of the subnet from which the spec wants addresses. */
function rangeWithin({ IPRange = "" }: IpamConfig, subnet: IpNetwork): readonly Range[] {
  const range = parseCidr(IPRange);
  return range === null || !networkContains(subnet, range.base) ? [] : [fullRange(range)];
}

function neverAssignedIn(network: Network): ReadonlySet<bigint> {
  const auxiliary = ipamConfig(network).flatMap(({ AuxiliaryAddresses = {} }) =>
    Object.values(AuxiliaryAddresses),
  );
  const gateways = network.subnets.map(({ gateway }) => gateway);
  return new Set([...gateways, ...auxiliary].flatMap(text => addressOf(text) ?? []));
}

export function addressOf(cidr: string): bigint | null {
  return parseIp(cidr.split("/")[0] ?? "");
}
