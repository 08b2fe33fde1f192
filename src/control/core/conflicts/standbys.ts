import { type NamedSpec, NO_SPEC } from "../../../model/api/service-spec.ts";
import { STANDBY_LABEL } from "../../../model/service/options/standby.ts";
import { readService } from "../../../model/service/read-service.ts";
import type { StateView } from "../../../model/state/view.ts";
import { MOVED_AT_ONCE_MAX } from "../../../model/volumes/moves.ts";
import { whyNoStandbySupport } from "../../../model/volumes/standbys.ts";
import { type Mounting, mountedNames, withCompanions } from "../../../model/volumes/users.ts";
import { rpcError } from "../errors.ts";
import { visibleServices } from "../lookup.ts";

/** For each standby, the leader polls a node every second and sends a snapshot every 10 s. */
const STANDBYS_MAX = 50;

/**
 * Refuses a standby beyond the limits. Also refuses a new standby while a node that may run the service does
 * not support them.
 */
export function checkStandby(
  view: StateView,
  { id, spec }: Mounting,
  present: NamedSpec = NO_SPEC,
): void {
  if (mountedNames({ id, spec }).size > MOVED_AT_ONCE_MAX)
    refuse(`at most ${MOVED_AT_ONCE_MAX} volumes fail over together`);
  // A service without a volume gets no standby, so it does not count toward the limit.
  const counts = (service: Mounting): boolean =>
    readService(service.spec).hasStandby &&
    withCompanions(view, service).some(part => mountedNames(part).size > 0);
  const isAdded = counts({ id, spec }) && !counts({ id, spec: present });
  const isOtherStandby = (service: Mounting): boolean => service.id !== id && counts(service);
  if (isAdded && [...visibleServices(view)].filter(isOtherStandby).length >= STANDBYS_MAX)
    refuse(`at most ${STANDBYS_MAX} services of a cluster can have it`);
  if (readService(present).hasStandby) return;
  const { placement } = readService(spec);
  for (const node of view.table("nodes").all()) {
    const reason = whyNoStandbySupport(node);
    if (reason !== null && placement.meets(node))
      refuse(`${reason}. Fix that, or keep the service off the node with a constraint`);
  }
}

function refuse(reason: string): never {
  throw rpcError("failed_precondition", `label ${STANDBY_LABEL}: ${reason}`);
}
