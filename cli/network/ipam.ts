import { networkContains, networksOverlap, parseCidr, parseIp } from "../../src/model/text/ip.ts";
import { CliError, EXIT_USAGE } from "../errors.ts";

export interface IpamFlags {
  readonly subnet: readonly string[];
  readonly gateway: readonly string[];
  readonly ipRange: readonly string[];
  /** By name. */
  readonly auxAddress: Readonly<Record<string, string>>;
}

/** Docker's `IPAMConfig`. */
interface Pool {
  readonly Subnet: string;
  readonly Gateway?: string;
  readonly IPRange?: string;
  readonly AuxiliaryAddresses?: Readonly<Record<string, string>>;
}

function refused(message: string): CliError {
  return new CliError(message, EXIT_USAGE);
}

/** `text` is an address or a range. */
function isInside(subnet: string, text: string): boolean {
  const [network, address] = [parseCidr(subnet), parseIp(text.replace(/\/.*$/, ""))];
  return network !== null && address !== null && networkContains(network, address);
}

/**
 * Gives each gateway, range and address to the subnet that contains it, in whatever order the flags
 * are. Throws docker's errors.
 */
export function poolsOf({ subnet, gateway, ipRange, auxAddress }: IpamFlags): readonly Pool[] {
  if (subnet.length < Math.max(gateway.length, ipRange.length)) {
    throw refused("every ip-range or gateway must have a corresponding subnet");
  }
  for (const [i, text] of subnet.entries()) {
    const network = parseCidr(text);
    if (network === null) throw refused(`invalid CIDR address: ${text}`);
    const others = subnet.slice(0, i).flatMap(other => parseCidr(other) ?? []);
    if (others.some(other => networksOverlap(other, network))) {
      throw refused("multiple overlapping subnet configuration is not supported");
    }
  }
  const ownerOf = (what: string, text: string): string => {
    const owner = subnet.find(range => isInside(range, text));
    if (owner === undefined) throw refused(`no matching subnet for ${what} ${text}`);
    return owner;
  };
  const bySubnet = (what: string, texts: readonly string[]): ReadonlyMap<string, string> => {
    const found = new Map<string, string>();
    for (const text of texts) {
      const owner = ownerOf(what, text);
      const other = found.get(owner);
      if (other !== undefined) {
        throw refused(`cannot configure multiple ${what}s (${text}, ${other}) on subnet ${owner}`);
      }
      found.set(owner, text);
    }
    return found;
  };
  const gateways = bySubnet("gateway", gateway);
  const ranges = bySubnet("range", ipRange);
  const taken = Object.entries(auxAddress).map(([name, address]) => {
    return [ownerOf("aux-address", address), name, address] as const;
  });
  return subnet.map(Subnet => {
    const [Gateway, IPRange] = [gateways.get(Subnet), ranges.get(Subnet)];
    const own = taken.flatMap(([owner, name, address]) =>
      owner === Subnet ? [[name, address] as const] : [],
    );
    return {
      Subnet,
      ...(Gateway !== undefined && { Gateway }),
      ...(IPRange !== undefined && { IPRange }),
      ...(own.length > 0 && { AuxiliaryAddresses: Object.fromEntries(own) }),
    };
  });
}
