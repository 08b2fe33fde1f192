import * as json from "../api/decoders.ts";

/**
 * The counts of requests and errors for each site of the edge (the reverse proxy). Each host counts its
 * own, and the leader adds them up to judge the health of a site. They are not in the replicated state.
 */

/** Limit of sites in one answer of a node. */
export const TRAFFIC_SITES_MAX = 600;
/** A site's name and path are cut off after this many characters. */
export const TRAFFIC_KEY_MAX = 320;
export const FAILURES_OF_SITE_MAX = 60;
export const FAILED_PATH_CHARS_MAX = 80;

export interface Traffic extends json.ObjectOf<typeof TRAFFIC> {}
const TRAFFIC = {
  requests: json.count(),
  /**
   * Responses with a 5xx status, except 501 and 505, which clients cause; and requests that a visitor
   * gave up after a long wait.
   */
  errors: json.count(),
};

export interface SiteTraffic extends json.ObjectOf<typeof SITE_TRAFFIC> {}
const SITE_TRAFFIC = {
  /** Host name and path. */
  site: json.text(),
  ...TRAFFIC,
};

/** One failed request. */
export interface Failure extends json.Decoded<typeof decodeFailure> {}
const decodeFailure = json.object({
  agoMs: json.count(),
  /** A hash of the visitor's address. */
  client: json.count(),
  path: json.text(FAILED_PATH_CHARS_MAX),
  /**
   * Whether the proxy reached no task or lost the connection, so that the error is not the program's
   * answer.
   */
  isOfProxy: json.boolean,
});

/** The last few recent responses of a site. */
export interface LastResponses extends json.Decoded<typeof decodeLastResponses> {}
const decodeLastResponses = json.object({
  count: json.count(),
  /** The number of responses with status 400. */
  badRequests: json.count(),
  /** The number of clients that got the status 400. */
  refusedClients: json.count(),
  redirects: json.count(),
  /** Whether the host has ever seen a 2xx of the site. */
  hasServed: json.boolean,
});

/** The recent requests to a site or a service, on one host or on all. */
export interface SeenTraffic extends json.ObjectOf<typeof SEEN_TRAFFIC> {}
const SEEN_TRAFFIC = {
  ...TRAFFIC,
  /** The counts since the daemon's start. */
  total: json.object(TRAFFIC),
  /** The newest recent failures, a few for each client. */
  failures: json.list(FAILURES_OF_SITE_MAX, decodeFailure),
  /**
   * Whether requests came from several addresses recently. Behind another proxy whose forwarding headers
   * the edge does not trust, all visitors have that proxy's address.
   */
  hasClients: json.boolean,
  /** Whether more requests are open than at the previous reading. */
  isPilingUp: json.boolean,
};

export interface TrafficQuestion {
  /** Asks for the failures up to this moment. Otherwise those of the last few seconds may be missing. */
  readonly isUpToNow?: boolean;
}

/** What one host knows about a site. */
export interface SiteReport extends json.Decoded<typeof decodeSiteReport> {}
export const decodeSiteReport = json.object({
  ...SITE_TRAFFIC,
  ...SEEN_TRAFFIC,
  last: decodeLastResponses,
});

export const NO_TRAFFIC: Traffic = { requests: 0, errors: 0 };

export function addTraffic(a: Traffic, b: Traffic): Traffic {
  return { requests: a.requests + b.requests, errors: a.errors + b.errors };
}

/** The growth of the counters since `before`. A lower counter was reset, so it counts from zero. */
export function trafficSince(before: Traffic, { requests, errors }: Traffic): Traffic {
  if (requests < before.requests || errors < before.errors) return { requests, errors };
  return { requests: requests - before.requests, errors: errors - before.errors };
}

/** The share of errors, such as `12%`. It is `0%` only if there is no error at all. */
export function errorShare({ requests, errors }: Traffic): string {
  if (errors === 0) return "0%";
  const percent = Math.min(100, Math.round((100 * errors) / Math.max(1, requests)));
  return percent === 0 ? "<1%" : `${percent}%`;
}
