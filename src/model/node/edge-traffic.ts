import { boundedText, countOf, fieldsOf, itemsOf } from "../api/untrusted.ts";

/**
 * The counts of requests and errors for each site of the edge (the reverse proxy). Each host counts its
 * own, and the leader adds them up to judge the health of a site. They are not in the replicated state.
 */

/** Limit of sites in one answer of a node. */
export const TRAFFIC_SITES_MAX = 600;
/** A site's name and path are cut off after this many characters. */
export const TRAFFIC_KEY_MAX = 320;

export interface Traffic {
  readonly requests: number;
  /**
   * Responses with a 5xx status, except 501 and 505, which clients cause; and requests that a visitor
   * gave up after a long wait.
   */
  readonly errors: number;
}

export interface SiteTraffic extends Traffic {
  /** Host name and path. */
  readonly site: string;
}

/** One failed request. */
export interface Failure {
  readonly agoMs: number;
  /** A hash of the visitor's address. */
  readonly client: number;
  readonly path: string;
  /**
   * Whether the proxy reached no task or lost the connection, so that the error is not the program's
   * answer.
   */
  readonly isOfProxy: boolean;
}

/** The last few recent responses of a site. */
export interface LastResponses {
  readonly count: number;
  /** The number of responses with status 400. */
  readonly badRequests: number;
  /** The number of clients that got the status 400. */
  readonly refusedClients: number;
  readonly redirects: number;
  /** Whether the host has ever seen a 2xx of the site. */
  readonly hasServed: boolean;
}

/** The recent requests to a site or a service, on one host or on all. */
export interface SeenTraffic extends Traffic {
  /** The counts since the daemon's start. */
  readonly total: Traffic;
  /** The newest recent failures, a few for each client. */
  readonly failures: readonly Failure[];
  /**
   * Whether requests came from several addresses recently. Behind another proxy whose forwarding headers
   * the edge does not trust, all visitors have that proxy's address.
   */
  readonly hasClients: boolean;
  /** Whether more requests are open than at the previous reading. */
  readonly isPilingUp: boolean;
}

export interface TrafficQuestion {
  /** Asks for the failures up to this moment. Otherwise those of the last few seconds may be missing. */
  readonly isUpToNow?: boolean;
}

/** What one host knows about a site. */
export interface SiteReport extends SiteTraffic, SeenTraffic {
  readonly last: LastResponses;
}

export const NO_TRAFFIC: Traffic = { requests: 0, errors: 0 };
export const FAILURES_OF_SITE_MAX = 60;
export const FAILED_PATH_CHARS_MAX = 80;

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

export function decodeTraffic(value: unknown): readonly SiteReport[] {
  return itemsOf(fieldsOf(value)["sites"], TRAFFIC_SITES_MAX, item => {
    const { site, total, failures, hasClients, isPilingUp, last } = fieldsOf(item);
    return {
      site: boundedText(site),
      ...decodeCounts(item),
      total: decodeCounts(total),
      failures: itemsOf(failures, FAILURES_OF_SITE_MAX, decodeFailure),
      hasClients: hasClients === true,
      isPilingUp: isPilingUp === true,
      last: decodeLastResponses(last),
    };
  });
}

function decodeCounts(value: unknown): Traffic {
  const { requests, errors } = fieldsOf(value);
  return { requests: countOf(requests), errors: countOf(errors) };
}

function decodeFailure(value: unknown): Failure {
  const { agoMs, client, path, isOfProxy } = fieldsOf(value);
  return {
    agoMs: countOf(agoMs),
    client: countOf(client),
    path: boundedText(path, FAILED_PATH_CHARS_MAX),
    isOfProxy: isOfProxy === true,
  };
}

function decodeLastResponses(value: unknown): LastResponses {
  const { count, badRequests, refusedClients, redirects, hasServed } = fieldsOf(value);
  return {
    count: countOf(count),
    badRequests: countOf(badRequests),
    refusedClients: countOf(refusedClients),
    redirects: countOf(redirects),
    hasServed: hasServed === true,
  };
}
