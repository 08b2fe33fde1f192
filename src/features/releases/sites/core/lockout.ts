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
  type Lockout,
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

export interface LockoutEvidence {
  readonly site: string;
  readonly hosts: readonly LastResponses[];
  /** The status that swarmd's own request has got. Null if the site is not checked. */
  readonly checked: number | null;
  /** Whether the checked page gave 2xx before any closure. */
  readonly wasOpen: boolean;
}

/** The site's lockout after one more check, or null. It does not end just because visitors give up. */
export function nextLockout(
  known: Lockout | null,
  { site, hosts, checked, wasOpen }: LockoutEvidence,
): Lockout | null {
  const suspicion = isSuspicious(hosts);
  if (checked === BAD_REQUEST || checked === REDIRECT_LOOP) {
    if (suspicion) return { site, status: checked };
    // With too few visitors to tell, the previous result stands.
    if (known === null || suspicion === null) return known && { ...known, status: checked };
    // Served visitors do not reopen a closed page. They may have come before it closed, or for other pages.
    const isClosed = checked === BAD_REQUEST && (wasOpen || known.isOnlyPage);
    return isClosed ? { site, status: checked, isOnlyPage: true } : null;
  }
  // A known lockout lasts if the site now gives no answer, a closure or a server error.
  if (checked === NO_ANSWER) return known;
  if (checked !== null && isClosure(checked) && known !== null)
    return { ...known, status: checked };
  if (checked !== null && isErrorStatus(checked)) return known && { ...known, status: checked };
  // swarmd's own request is served, or the site has no check. Then only 400 for many clients is proof.
  const refusesMany = hosts.some(
    host => host.refusedClients >= REFUSED_CLIENTS_MIN && host.badRequests >= host.redirects,
  );
  return suspicion && refusesMany ? { site, status: BAD_REQUEST } : null;
}
