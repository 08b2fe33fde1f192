import * as json from "../api/decoders.ts";

/**
 * The access log of the edge (the reverse proxy). Each node keeps its newest requests, and the leader
 * reads them in pages, from the newest to the oldest. They are not in the replicated state.
 */

const STATUS_MAX = 999;

/** An HTTP request that the edge has answered. */
export interface EdgeRequest extends json.Decoded<typeof decodeEdgeRequest> {}
const decodeEdgeRequest = json.object({
  /** When the answer ended. */
  atMs: json.time,
  /** The visitor's address. */
  client: json.text(),
  method: json.text(),
  /** Without the part after the question mark, which may contain secrets. */
  path: json.text(),
  status: json.count(STATUS_MAX),
  bytes: json.count(),
  durationMs: json.count(),
  /** Why the visitor got no complete response. Empty if the response was complete. */
  problem: json.text(),
});

/**
 * Asks the node for the newest requests to a host name. The answer is `{ requests: EdgeRequest[] }`, the
 * oldest first. If it is a full page, the node may have older ones.
 */
export interface EdgeRequestsQuestion {
  readonly kind: "edge-requests";
  readonly host: string;
  /** Only requests after this time. */
  readonly afterMs: number;
  readonly count: number;
  /**
   * Asks for an older page: only requests up to `atMs`, without the newest `skip`, which were read already.
   */
  readonly until?: { readonly atMs: number; readonly skip: number };
}

/** The size of a full page in JSON. It is far below the limit of a message. */
const PAGE_CHARS = 160_000;

/** The newest requests, as many as fill one page. */
export function lastPage(requests: readonly EdgeRequest[]): readonly EdgeRequest[] {
  let chars = 0;
  const first = requests.findLastIndex(request => {
    chars += JSON.stringify(request).length;
    return chars >= PAGE_CHARS;
  });
  return requests.slice(Math.max(0, first));
}

/**
 * The query for the next older page. `first` is the original query, `lastRead` the page that has just
 * arrived, and `all` the requests read so far, the oldest first. Null if `lastRead` was not full, or if
 * there are enough requests.
 */
export function olderRequests<Q extends Pick<EdgeRequestsQuestion, "count" | "until">>(
  first: Q,
  lastRead: readonly EdgeRequest[],
  all: readonly EdgeRequest[],
): Q | null {
  if (JSON.stringify(lastRead).length < PAGE_CHARS || all.length >= first.count) return null;
  // The next page ends at the oldest time read so far, and skips the requests already read with that time.
  const atMs = all[0]?.atMs ?? 0;
  const skip = all.filter(request => request.atMs === atMs).length;
  return { ...first, count: first.count - all.length, until: { atMs, skip } };
}

/** A request with the name of the host that received it. */
export interface SeenRequest extends EdgeRequest {
  readonly hostname: string;
}

/** Limit of requests in one answer. */
export const EDGE_REQUESTS_MAX = 10_000;

export const decodeEdgeRequests = json.object({
  requests: json.list(EDGE_REQUESTS_MAX, decodeEdgeRequest),
});
