import type { LastResponses } from "../../../../model/node/edge-traffic.ts";
import {
  REFUSED_CLIENTS_MIN,
  REQUESTS_MIN,
  SHARE_UNSERVED,
} from "../../../../model/sites/thresholds.ts";
import {
  BAD_REQUEST,
  isClosure,
  isErrorStatus,
  NO_ANSWER,
  REDIRECT_LOOP,
} from "../../../../model/state/site-check.ts";

/**
 * Decides whether a site *locks its visitors out*: it runs, but answers nearly all of them with 400 or an
 * endless redirect, for example because it does not accept its host name. The visitors' statuses alone do
 * not prove that: a broken client gets 400 from a healthy site, and a monitor gets one redirect after
 * another. So swarmd's own request must get the same result.
 */

/** Whether nearly all responses are 400 or redirects. Null if the hosts have seen too few. */
export function isSuspicious(hosts: readonly LastResponses[]): boolean | null {
  const count = hosts.reduce((sum, host) => sum + host.count, 0);
  const unserved = hosts.reduce((sum, host) => sum + host.badRequests + host.redirects, 0);
  return count < REQUESTS_MIN ? null : unserved >= SHARE_UNSERVED * count;
}

/**
 * The status that locks visitors out, or null. A lockout does not end just because visitors give up.
 *
 * @param checked - the status that swarmd's own request has got; null if the site is not checked.
 * @param known - the previous result.
 */
export function lockoutStatus(
  hosts: readonly LastResponses[],
  checked: number | null,
  known: number | null,
): number | null {
  const suspicion = isSuspicious(hosts);
  // With too few visitors to tell, the previous result stands.
  const isLockedOut = suspicion ?? known !== null;
  if (checked === BAD_REQUEST || checked === REDIRECT_LOOP) return isLockedOut ? checked : null;
  // A known lockout lasts if the site now gives no answer, a closure or a server error.
  if (checked === NO_ANSWER) return known;
  if (checked !== null && isClosure(checked) && known !== null) return checked;
  if (checked !== null && isErrorStatus(checked)) return known === null ? null : checked;
  // swarmd's own request is served, or the site has no check. Then only 400 for many clients is proof.
  const refusesMany = hosts.some(
    host => host.refusedClients >= REFUSED_CLIENTS_MIN && host.badRequests >= host.redirects,
  );
  return suspicion && refusesMany ? BAD_REQUEST : null;
}
