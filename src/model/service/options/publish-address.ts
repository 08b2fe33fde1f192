import { addTo } from "../../../base/lookups.ts";
import { PORT_MAX } from "../../../base/units.ts";
import type { Labels, PortConfig } from "../../api/service-spec.ts";
import { refusal } from "../../api/validate-errors.ts";
import { familyOf, ipText, masked, networkContains, parseCidr, parseIp } from "../../text/ip.ts";
import { completePort, isHostPort } from "../service-port.ts";
import {
  type CheckedService,
  NO_CLAIMS,
  NO_CONFLICTS,
  OPTION_DEFAULTS,
  type ServiceOption,
} from "./option.ts";

/**
 * The label that limits published ports to certain addresses of the hosts, like `-p 127.0.0.1:80:80` does
 * for a container. In this file, a *place* is an IP address or a network in CIDR form.
 */

/** Its value is described at `parsePublishAddresses`. */
export const PUBLISH_ADDRESS_LABEL = "swarmd.publish.address";
/** Limit of entries in one label. */
export const PUBLISH_ADDRESSES_MAX = 32;
const FULL_BITS = 128;
/** `parseCidr` maps IPv4 networks into IPv6, which makes their prefixes longer by this many bits. */
const V4_OFFSET_BITS = 96;

/**
 * How the label names a port: by its published number, or as `:80` by its number in the containers. A port
 * whose published number the cluster chooses needs the second form.
 */
export type PortName = number | `:${number}`;

export function nameOfPort({ PublishedPort, TargetPort = 0 }: PortConfig): PortName {
  return PublishedPort || `:${TargetPort}`;
}

export interface PublishAddresses {
  /**
   * The addresses for all ports that are not in `byPort`. If empty, these ports answer at every
   * address.
   */
  readonly general: readonly string[];
  /** The addresses for one port. */
  readonly byPort: ReadonlyMap<PortName, readonly string[]>;
}

const EVERYWHERE: PublishAddresses = { general: [], byPort: new Map() };

/**
 * Reads a list of addresses and networks (CIDR) with commas between them. A `PortName` and "=" before
 * an entry limit it to one port: "127.0.0.1,8443=10.0.0.0/24,8443=::1". Returns null for
 * other texts. Addresses get the form that the kernel uses.
 */
export function parsePublishAddresses(text: string): PublishAddresses | null {
  const entries = text.split(",").map(entry => entry.trim());
  if (entries.length > PUBLISH_ADDRESSES_MAX) return null;
  const general: string[] = [];
  const byPort = new Map<PortName, string[]>();
  for (const entry of entries) {
    const [, colon, number = 0, text = ""] = /^(?:(:)?([1-9][0-9]{0,4})=)?(\S+)$/.exec(entry) ?? [];
    const place = canonicalPlace(text);
    const port = Number(number);
    if (place === null || port > PORT_MAX) return null;
    if (port === 0) general.push(place);
    else addTo(byPort, colon ? `:${port}` : port, place);
  }
  return {
    general: outermost(general),
    byPort: new Map([...byPort].map(([port, places]) => [port, outermost(places)])),
  };
}

/** The suffix for 0.0.0.0 and ::, which as listen addresses stand for all addresses of their family. */
const ALL_ADDRESSES = "/0";
const BOTH_FAMILIES = ["0.0.0.0", "::"];

/**
 * The form in which places are compared. Null if the text is neither an address nor a network. `0.0.0.0`
 * becomes `0.0.0.0/0`, so that it covers all IPv4 addresses, and `::` becomes `::/0`.
 */
function canonicalPlace(text: string): string | null {
  const address = parseIp(text);
  if (address !== null) {
    const known = ipText(address);
    return isEverywhere(known) ? `${known}${ALL_ADDRESSES}` : known;
  }
  const network = parseCidr(text);
  if (network === null) return null;
  const { base, prefixBits } = masked(network);
  if (prefixBits === FULL_BITS) return ipText(base);
  const bits = text.includes(":") ? prefixBits : prefixBits - V4_OFFSET_BITS;
  return `${ipText(base)}/${bits}`;
}

function networkOf(place: string): { readonly base: bigint; readonly prefixBits: number } | null {
  const address = parseIp(place);
  return address === null ? parseCidr(place) : { base: address, prefixBits: FULL_BITS };
}

/**
 * Leaves out places that are inside others, because they go into an nftables set, which allows no overlaps.
 */
function outermost(places: readonly string[]): readonly string[] {
  const unique = [...new Set(places)].sort();
  const networks = unique.map(networkOf);
  return unique.filter((place, i) => {
    const own = networks[i] ?? null;
    return !unique.some((other, k) => {
      const outer = networks[k] ?? null;
      if (other === place || own === null || outer === null) return false;
      if (familyOf(other) !== familyOf(place) || outer.prefixBits >= own.prefixBits) return false;
      return networkContains(outer, own.base);
    });
  });
}

/** The addresses that the label has for a port. Empty if it has none. */
function namedAddresses(
  { byPort, general }: PublishAddresses,
  port: PortConfig,
): readonly string[] {
  return byPort.get(nameOfPort(port)) ?? byPort.get(`:${port.TargetPort ?? 0}`) ?? general;
}

/** Whether the port has an address, even if that is `0.0.0.0`. */
export function hasAddress(addresses: PublishAddresses, port: PortConfig): boolean {
  return namedAddresses(addresses, port).length > 0;
}

/** The addresses at which a published port answers. If empty, it answers at every address. */
export function addressesAt(addresses: PublishAddresses, port: PortConfig): readonly string[] {
  const places = namedAddresses(addresses, port);
  return BOTH_FAMILIES.every(all => places.includes(all + ALL_ADDRESSES)) ? [] : places;
}

export function isNamed(port: PortConfig, name: PortName): boolean {
  return name === port.PublishedPort || name === `:${port.TargetPort}`;
}

/** Whether the label names a port by its number in the containers, which earlier releases cannot read. */
export function namesTarget({ byPort }: PublishAddresses): boolean {
  return byPort.keys().some(name => typeof name === "string");
}

/** Converts an entry to the Engine's `HostIp`, which takes an address without a prefix length. */
export function hostIpOf(place: string): string {
  return place.endsWith(ALL_ADDRESSES) ? place.slice(0, -ALL_ADDRESSES.length) : place;
}

/** A published port, and the address of the hosts at which it shall answer. */
export interface AddressedPort {
  readonly port: PortConfig;
  /** Empty if the user named none. */
  readonly address: string;
}

/**
 * Whether the address is empty, `0.0.0.0` or `::`. In a port that a user publishes, such as
 * `0.0.0.0:80:80`, each means all addresses of both families, as in Docker's services. Only in the label is
 * it one family.
 */
export function isEverywhere(address: string): boolean {
  return /^[0.:]*$/.test(address);
}

/**
 * The addresses by port, for the ports where the user named any. Throws invalid_argument for what the label
 * cannot express.
 */
export function addressesByPort(
  ports: readonly AddressedPort[],
): ReadonlyMap<PortName, readonly string[]> {
  const byPort = Map.groupBy(ports, ({ port }) => nameOfPort(port));
  const named = [...byPort].filter(([, same]) => same.some(({ address }) => address !== ""));
  return new Map(named.map(([number, same]) => [number, sharedAddresses(number, same)]));
}

/**
 * The addresses of one port number. Throws if they differ by protocol, because the label has only one
 * list.
 */
function sharedAddresses(number: PortName, same: readonly AddressedPort[]): readonly string[] {
  const byProtocol = new Map<string, string[]>();
  for (const { port, address } of same) {
    addTo(byProtocol, completePort(port).Protocol, isEverywhere(address) ? "" : address);
  }
  const [addresses = [], ...others] = [...byProtocol.values()].map(list =>
    [...new Set(list)].sort(),
  );
  // The empty string stands for all addresses.
  const isOpen = addresses.includes("");
  const isOpenAndLimited = isOpen && addresses.length > 1;
  const differsByProtocol = others.some(other => other.join() !== addresses.join());
  if (isOpenAndLimited || differsByProtocol) {
    throw refusal(
      `published port ${number} is given with different addresses: they apply to both tcp and udp, ` +
        "and a port without an address is published on all of them",
    );
  }
  return isOpen ? BOTH_FAMILIES : addresses;
}

/** Returns the labels with other addresses for some published ports. */
export function withPublishAddresses(
  labels: Labels,
  changed: ReadonlyMap<PortName, readonly string[]>,
): Labels {
  const { [PUBLISH_ADDRESS_LABEL]: text = "", ...rest } = labels;
  const prefixes = new Set(changed.keys().map(port => `${port}=`));
  const isChanged = (entry: string): boolean => prefixes.has(entry.replace(/=.*/, "=").trim());
  const kept = text.split(",").filter(entry => entry !== "" && !isChanged(entry));
  const added = [...changed].flatMap(([port, places]) => places.map(place => `${port}=${place}`));
  const entries = [...kept, ...added];
  if (entries.length > PUBLISH_ADDRESSES_MAX) {
    throw refusal(
      `at most ${PUBLISH_ADDRESSES_MAX} published ports can have addresses of their own. For all ` +
        `ports at once, use the label ${PUBLISH_ADDRESS_LABEL}`,
    );
  }
  return entries.length === 0 ? rest : { ...rest, [PUBLISH_ADDRESS_LABEL]: entries.join() };
}

function read(labels: Labels): PublishAddresses {
  return parsePublishAddresses(labels[PUBLISH_ADDRESS_LABEL] ?? "") ?? EVERYWHERE;
}

/** Refuses addresses for ports that the service does not publish, or that cannot be limited. */
function refuse({ labels, ports }: CheckedService): void {
  const addresses = read(labels);
  for (const number of addresses.byPort.keys()) {
    if (ports.some(port => isNamed(port, number))) continue;
    throw refusal(`label ${PUBLISH_ADDRESS_LABEL}: the service publishes no port ${number}`);
  }
  for (const port of ports.filter(isHostPort)) {
    const places = addressesAt(addresses, port).map(hostIpOf);
    const network = places.find(place => place.includes("/"));
    if (network === undefined) continue;
    throw refusal(
      `label ${PUBLISH_ADDRESS_LABEL}: port ${port.PublishedPort} is published by its host alone ` +
        `(mode=host), which needs addresses, not the network ${network}`,
    );
  }
}

export const PUBLISH_ADDRESSES: ServiceOption<PublishAddresses> = {
  ...OPTION_DEFAULTS,
  claims: NO_CLAIMS,
  conflicts: NO_CONFLICTS,
  labels: [
    {
      key: PUBLISH_ADDRESS_LABEL,
      allowed:
        "comma-separated IP addresses or networks, for one published port as PORT=ADDRESS, or by its " +
        "number in the containers as :PORT=ADDRESS",
      effect:
        "Ports are published only on these addresses of the hosts. 0.0.0.0 stands for all IPv4 " +
        "addresses, and :: for all IPv6 addresses. With mode=host, networks are not possible, and a " +
        "change replaces the tasks.",
      accepts: value => parsePublishAddresses(value) !== null,
    },
  ],
  read,
  refuse,
  novelty: { name: "addresses of ports without a number", version: "0.9", isUsed: namesTarget },
};
