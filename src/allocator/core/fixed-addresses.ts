import { lookupBy } from "../../base/lookups.ts";
import type { ServiceSpec } from "../../model/api/service-spec.ts";
import type { NetworkLabelKind } from "../../model/service/options/fixed-addresses.ts";
import { readService } from "../../model/service/read-service.ts";
import type { StateView } from "../../model/state/view.ts";
import type { IpFamily } from "../../model/text/ip.ts";

/** An address that a service's label requests. */
export interface FixedAddress {
  readonly networkId: string;
  readonly family: IpFamily;
  readonly address: string;
  /** Whether it is the service's virtual address. Otherwise it is the task's. */
  readonly isVip: boolean;
}

const FAMILY_OF: Readonly<Partial<Record<NetworkLabelKind, IpFamily>>> = {
  ipv4: "ipv4",
  vip: "ipv4",
  ipv6: "ipv6",
  vip6: "ipv6",
};

/** Ids of a service's networks, by name. */
function networkIds(view: StateView, spec: ServiceSpec): ReadonlyMap<string, string> {
  const ids = new Map<string, string>();
  for (const { Target } of readService(spec).networks) {
    const name = view.table("networks").get(Target)?.spec.Name;
    if (name !== undefined) ids.set(name, Target);
  }
  return ids;
}

/** The addresses that labels request on the service's networks. */
export function fixedOf(view: StateView, spec: ServiceSpec): readonly FixedAddress[] {
  const labels = readService(spec).fixedAddresses;
  if (labels.length === 0) return [];
  const ids = networkIds(view, spec);
  return labels.flatMap(({ network, kind, value }) => {
    const networkId = ids.get(network);
    const family = FAMILY_OF[kind];
    if (networkId === undefined || family === undefined) return [];
    return { networkId, family, address: value, isVip: kind.startsWith("vip") };
  });
}

/** Selects the fixed addresses that are on one network. */
export const fixedOn = lookupBy(({ networkId }: FixedAddress) => networkId);

/** The MAC addresses that labels request, by network id. */
export function fixedMacs(view: StateView, spec: ServiceSpec): ReadonlyMap<string, string> {
  const labels = readService(spec).fixedAddresses.filter(({ kind }) => kind === "mac");
  if (labels.length === 0) return new Map();
  const ids = networkIds(view, spec);
  const macs = new Map<string, string>();
  for (const { network, value } of labels) {
    const id = ids.get(network);
    if (id !== undefined) macs.set(id, value);
  }
  return macs;
}

/** The keys of labels for networks that the service does not use. */
export function labelsOfUnusedNetworks(view: StateView, spec: ServiceSpec): readonly string[] {
  const ids = networkIds(view, spec);
  const { fixedAddresses } = readService(spec);
  return fixedAddresses.filter(({ network }) => !ids.has(network)).map(({ key }) => key);
}
