import type { ServiceSpec } from "../../model/api/service-spec.ts";
import { allowedOn } from "../../model/forks/allowed.ts";
import { usesIngressIn } from "../../model/service/host-routes.ts";
import { readService } from "../../model/service/read-service.ts";
import type { Network } from "../../model/state/rows.ts";
import type { StateView } from "../../model/state/view.ts";
import { waitReason } from "../../model/state/wait-reasons.ts";
import { familyOf, type IpFamily } from "../../model/text/ip.ts";

/** A network for a task, and the task's names on it. */
export interface Attachment {
  readonly networkId: string;
  readonly aliases: readonly string[];
}

export type Allocation<T> =
  { readonly ok: true; readonly value: T } | { readonly ok: false; readonly message: string };

/** Every Engine has these networks itself, so the cluster allocates nothing on them. */
const PREDEFINED: ReadonlySet<string> = new Set(["bridge", "host", "none"]);

export const FAMILIES: readonly IpFamily[] = ["ipv4", "ipv6"];

/** The families of addresses on the network, IPv4 first. Each task gets one of each. */
export function familiesOf(network: Network | undefined): readonly IpFamily[] {
  const present = new Set((network?.subnets ?? []).map(({ subnet }) => familyOf(subnet)));
  return FAMILIES.filter(family => present.has(family));
}

/**
 * The IP families in which a service gets a virtual address. On the ingress network IPv4 is enough, because
 * nothing connects to that address.
 */
export function vipFamiliesOf(network: Network | undefined): readonly IpFamily[] {
  return network?.spec.Ingress === true ? ["ipv4"] : familiesOf(network);
}

/**
 * The cluster's networks of a service: the ingress network if it publishes ports, then those of its
 * spec in their order (SwarmKit allocator taskCreateNetworkAttachments). The ingress network is also the way
 * to the allowed destinations of a fork.
 */
export function attachmentsOf(
  view: StateView,
  spec: ServiceSpec,
): Allocation<readonly Attachment[]> {
  const value: Attachment[] = [];
  const { networks } = readService(spec);
  const own = networks.map(({ Target }) => ({ networkId: Target }));
  if (usesIngressIn(view, spec) || allowedOn(view, own)?.length) {
    const ingress = ingressNetwork(view);
    if (ingress === undefined) return { ok: false, message: waitReason("noIngress", {}) };
    value.push({ networkId: ingress.id, aliases: [] });
  }
  const seen = new Set(value.map(({ networkId }) => networkId));
  for (const { Target, Aliases } of networks) {
    if (PREDEFINED.has(Target) || seen.has(Target)) continue;
    seen.add(Target);
    if (view.table("networks").get(Target) === undefined) {
      return { ok: false, message: waitReason("noNetwork", { network: Target }) };
    }
    value.push({ networkId: Target, aliases: Aliases });
  }
  return { ok: true, value };
}

function ingressNetwork(view: StateView): Network | undefined {
  for (const network of view.table("networks").all()) {
    if (network.spec.Ingress === true) return network;
  }
  return undefined;
}
