import { boundedText, countOf, fieldsOf, itemsOf } from "../api/untrusted.ts";

/** How many requests the edge has answered. Each host counts its own; the state has no counts. */

/** "Recent" means this time. */
export const TRAFFIC_MINUTES = 5;
/** Limit of sites in one answer of a node. */
export const TRAFFIC_SITES_MAX = 1_200;
/** A site's name and path are cut off after this many characters. */
export const TRAFFIC_KEY_MAX = 320;
/** A few failures of a quiet site say little. */
const REQUESTS_MIN = 10;

export interface Traffic {
  readonly requests: number;
  /** Responses with a status of 5xx, except 501 and 505, which clients cause. */
  readonly errors: number;
}

export interface SiteTraffic extends Traffic {
  /** Host name and path. */
  readonly site: string;
}

export function isFailing({ requests, errors }: Traffic): boolean {
  return requests >= REQUESTS_MIN && 2 * errors > requests;
}

/** The share of errors, such as `12%`. It is `0%` only without any. */
export function errorShare({ requests, errors }: Traffic): string {
  if (errors === 0) return "0%";
  const percent = Math.min(100, Math.round((100 * errors) / Math.max(1, requests)));
  return percent === 0 ? "<1%" : `${percent}%`;
}

export function decodeTraffic(value: unknown): readonly SiteTraffic[] {
  return itemsOf(fieldsOf(value)["sites"], TRAFFIC_SITES_MAX, item => {
    const { site, requests, errors } = fieldsOf(item);
    return { site: boundedText(site), requests: countOf(requests), errors: countOf(errors) };
  });
}
