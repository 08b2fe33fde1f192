import { gatewayOf } from "./core/names.ts";
import type { OverlayTable } from "./core/table.ts";
import type { IngressReplyRoute } from "./kernel/sandboxes.ts";
import type { LocalEndpoint, LocalState } from "./local-state.ts";
import { addressKey } from "./names/naming.ts";

export interface IngressReplyRouteDeps {
  readonly table: OverlayTable;
  readonly state: LocalState;
}

/**
 * A container that also has host ports has its default route on the Engine's bridge. Returns the route by
 * which it must answer requests from the ingress network instead. Null for other containers.
 */
export function ingressReplyRouteOf(
  { networkId, addr, addr6 }: LocalEndpoint,
  { table, state }: IngressReplyRouteDeps,
): IngressReplyRoute | null {
  const udpPorts = state.bridged.get(addressKey(networkId, addr));
  const network = table.network(networkId)?.network;
  if (udpPorts === undefined || network === undefined) return null;
  const gateways = { gateway: gatewayOf(network, "ipv4"), gateway6: gatewayOf(network, "ipv6") };
  return { addr, addr6, ...gateways, udpPorts };
}
