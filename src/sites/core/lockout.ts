import { type LastResponses, REQUESTS_MIN } from "../../model/node/edge-traffic.ts";
import {
  BAD_REQUEST,
  isErrorStatus,
  NO_ANSWER,
  REDIRECT_LOOP,
} from "../../model/state/site-check.ts";

/**
 * Whether a site locks its visitors out. Their statuses alone do not tell: a broken client gets 400 from a
 * healthy site, and a monitor gets one redirect after the other. So swarmd's own request must agree.
 */

const NEARLY_ALL = 0.9;
/** So many refused clients need no confirmation, because the path of the check may be exempt. */
const CLIENTS_MIN = 3;

/** Whether nearly all responses are 400 or redirects. Null if the hosts have seen too few. */
export function isSuspicious(hosts: readonly LastResponses[]): boolean | null {
  const count = hosts.reduce((sum, one) => sum + one.count, 0);
  const unserved = hosts.reduce((sum, one) => sum + one.badRequests + one.redirects, 0);
  return count < REQUESTS_MIN ? null : unserved >= NEARLY_ALL * count;
}

/**
 * The status that locks visitors out, or null. A lockout does not end because they give up.
 * @param checked - what swarmd's own request has got; null if the site is not asked.
 * @param known - the last result.
 */
export function lockoutStatus(
  hosts: readonly LastResponses[],
  checked: number | null,
  known: number | null,
): number | null {
  const suspicion = isSuspicious(hosts);
  if (checked === BAD_REQUEST || checked === REDIRECT_LOOP)
    return (suspicion ?? known !== null) ? checked : null;
  // Neither silence nor a server error is a recovery.
  if (checked === NO_ANSWER) return known;
  if (checked !== null && isErrorStatus(checked)) return known === null ? null : checked;
  const refusesMany = hosts.some(
    one => one.refusedClients >= CLIENTS_MIN && one.badRequests >= one.redirects,
  );
  return suspicion && refusesMany ? BAD_REQUEST : null;
}
