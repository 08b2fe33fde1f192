import { addressesOf, type OverlayEndpoint, sparesFor } from "../../model/state/overlay.ts";
import { familyOf } from "../../model/text/ip.ts";
import type { NetworkTable } from "./table.ts";

/**
 * A *detour* leads the new connections of some local tasks to the spare tasks of a service, instead of its
 * backends (`OverlayEndpoint.side`). Its addresses have one family.
 */
export interface Detour {
  readonly callers: readonly string[];
  readonly vip: string;
  readonly spares: readonly string[];
}

/** The detours of one network on this node. `reachable` has one entry for each usable address. */
export function planDetours(
  { network, services }: NetworkTable,
  reachable: readonly Pick<OverlayEndpoint, "nodeId" | "serviceId" | "addr" | "side">[],
  nodeId: string,
): readonly Detour[] {
  const sided = reachable.filter(({ side }) => side !== undefined);
  // Visitors arrive on the ingress network, and never take a detour.
  if (network.ingress || sided.length === 0) return [];
  const locals = sided.filter(endpoint => endpoint.nodeId === nodeId);
  const byService = Map.groupBy(sided, ({ serviceId }) => serviceId);
  const detours = new Map<string, Detour & { readonly callers: string[] }>();
  for (const { serviceId, vip: addr, vip6: addr6 = "" } of services.values()) {
    for (const vip of addressesOf({ addr, addr6 })) {
      const fits = (other: { readonly addr: string }) => familyOf(other.addr) === familyOf(vip);
      const own = byService.get(serviceId)?.filter(fits);
      if (own === undefined) continue;
      for (const caller of locals.filter(fits)) {
        const spares = [...new Set(sparesFor(caller.side, own).map(spare => spare.addr))].sort();
        if (spares.length === 0) continue;
        const detour = detours.getOrInsert(`${vip} ${spares}`, { callers: [], vip, spares });
        detour.callers.push(caller.addr);
      }
    }
  }
  return [...detours]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([, detour]) => ({ ...detour, callers: [...new Set(detour.callers)].sort() }));
}
