import { AddressBook } from "../../../allocator/core/address-book.ts";
import {
  fixedMacs,
  fixedOf,
  labelsOfUnusedNetworks,
} from "../../../allocator/core/fixed-addresses.ts";
import type { ServiceSpec } from "../../../model/api/service-spec.ts";
import { readService } from "../../../model/service/read-service.ts";
import type { StateView } from "../../../model/state/view.ts";
import { rpcError } from "../errors.ts";

/**
 * Refuses labels for networks that the service does not use, and addresses that are in use or
 * invalid. It examines all addresses, so it runs only for services with such labels.
 */
export function checkFixedAddresses(view: StateView, spec: ServiceSpec, selfId: string): void {
  if (readService(spec).fixedAddresses.length === 0) return;
  const [stray] = labelsOfUnusedNetworks(view, spec);
  if (stray !== undefined) {
    throw rpcError("invalid_argument", `label ${stray}: the service is not on that network`);
  }
  const book = new AddressBook();
  book.reset(view);
  for (const fixed of fixedOf(view, spec)) {
    const why = book.whyUnavailable(view, selfId, fixed);
    if (why !== null) throw rpcError("invalid_argument", why);
  }
  checkMacs(view, spec, selfId);
}

/**
 * Refuses a MAC address that another service has. The data path would work with both, but programs
 * that identify devices by their address would not.
 */
function checkMacs(view: StateView, spec: ServiceSpec, selfId: string): void {
  const macs = fixedMacs(view, spec);
  if (macs.size === 0) return;
  for (const other of view.table("services").all()) {
    if (other.id === selfId || other.pendingDelete) continue;
    for (const [networkId, mac] of fixedMacs(view, other.spec)) {
      if (macs.get(networkId) !== mac) continue;
      const network = view.table("networks").get(networkId)?.spec.Name ?? networkId;
      const text = `MAC address ${mac} on network ${network} is in use by service`;
      throw rpcError("invalid_argument", `${text} '${other.spec.Name}'`);
    }
  }
}
