import { AddressBook } from "../../allocator/core/address-book.ts";
import { fixedMac, fixedOf, strayLabels } from "../../allocator/core/fixed-addresses.ts";
import type { ServiceSpec } from "../../model/api/service-spec.ts";
import { readService } from "../../model/service/read-service.ts";
import type { StateView } from "../../model/state/view.ts";
import { rpcError } from "./errors.ts";

/**
 * Refuses labels for networks that the service does not use, and addresses that are in use or
 * invalid. It examines all addresses, so it runs only for services with such labels.
 */
export function checkFixedAddresses(view: StateView, spec: ServiceSpec, selfId: string): void {
  if (readService(spec).fixedAddresses.length === 0) return;
  const [stray] = strayLabels(view, spec);
  if (stray !== undefined) {
    throw rpcError("invalid_argument", `label ${stray}: the service is not on that network`);
  }
  const book = new AddressBook();
  book.reset(view);
  for (const fixed of fixedOf(view, spec)) {
    const why = book.objection(view, selfId, fixed);
    if (why !== "") throw rpcError("invalid_argument", why);
  }
  checkMacs(view, spec, selfId);
}

/**
 * Refuses a MAC address that another service has. The data path would work with both, but programs
 * that identify devices by their address would not.
 */
function checkMacs(view: StateView, spec: ServiceSpec, selfId: string): void {
  // A spec can name a network several times.
  for (const Target of new Set(readService(spec).networks.map(one => one.Target))) {
    const mac = fixedMac(view, spec, Target);
    if (mac === undefined) continue;
    for (const other of view.table("services").all()) {
      if (other.id === selfId || other.pendingDelete) continue;
      if (fixedMac(view, other.spec, Target) !== mac) continue;
      const network = view.table("networks").get(Target)?.spec.Name ?? Target;
      const text = `MAC address ${mac} on network ${network} is in use by service`;
      throw rpcError("invalid_argument", `${text} '${other.spec.Name}'`);
    }
  }
}
