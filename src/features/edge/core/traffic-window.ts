import { fnvHash } from "../../../base/hash.ts";
import {
  addTraffic,
  FAILED_PATH_CHARS_MAX,
  FAILURES_OF_SITE_MAX,
  type Failure,
  type LastResponses,
  NO_TRAFFIC,
  type SiteReport,
  type Traffic,
} from "../../../model/node/edge-traffic.ts";
import { REQUESTS_MIN, TRAFFIC_MS } from "../../../model/sites/thresholds.ts";
import { BAD_REQUEST, isRedirect, isSuccessStatus } from "../../../model/state/site-check.ts";
import type { SampledRequest } from "./request-log.ts";

/**
 * What one host's proxy has seen of one site in the last minutes, from which the leader judges whether
 * the site fails. `TrafficMeter` adds a *slice*, the requests between two readings of HAProxy, every few
 * seconds. Failures are kept with their clients, so that a single client or a *scanner* (a bot that tries
 * many paths that do not exist) does not make a site look broken.
 */

/** The shortest slice. Shorter ones would split a burst, and hide that requests pile up. */
export const SLICE_MS = 5_000;
/**
 * For how many slices the failures must fit into the window. The leader reacts only to errors that last 15
 * s, so the failures of one burst must not push out earlier ones. Five slices cover that time, because one
 * ends at most every 5 s, and one more each minute for the history.
 */
const SLICES_KEPT = 5;
const FAILURES_IN_SLICE_MAX = FAILURES_OF_SITE_MAX / SLICES_KEPT;
/** Limits the failures of one client, so that they do not push out those of other clients. */
const CLIENT_FAILURES_IN_SLICE_MAX = 4;
const FAILURES_OF_CLIENT_MAX = CLIENT_FAILURES_IN_SLICE_MAX * SLICES_KEPT;
/**
 * A client is a scanner if it gets 404 at this many paths in one slice, and for most of its requests.
 * Repeated requests count as one path, because a visitor retries a page that is gone.
 */
const SCANNER_PATHS = 5;
/** How many clients are remembered. It only matters whether a site has more than one. */
const CLIENTS_NOTED = 2;
const SCANNERS_MAX = 50;

/** The requests to a site between two readings of the proxy. */
export interface TrafficSlice extends Traffic {
  /** The requests that have ended. On a busy host, only the last ones. */
  readonly sample: readonly SampledRequest[];
  /** The number of requests that are open at the end of the slice. */
  readonly open: number;
  /** When the slice ended, by the same clock as the times in `sample`. */
  readonly endedAtMs: number;
}

interface PastFailure extends Omit<Failure, "agoMs"> {
  readonly atMs: number;
}

/** The last minutes of one site on one host. Times are monotonic. */
export class TrafficWindow {
  #total = NO_TRAFFIC;
  #slices: (Traffic & { readonly atMs: number })[] = [];
  #failures: PastFailure[] = [];
  /** When the last few clients were seen. */
  readonly #clients = new Map<string, number>();
  #scanners: readonly { readonly client: number; readonly atMs: number }[] = [];
  /** The last few responses of the program. */
  #responses: readonly Pick<SampledRequest, "client" | "status" | "atMs">[] = [];
  /** Whether the program has ever answered with a success. */
  #hasServed = false;
  #open = 0;
  #isPilingUp = false;

  add({ requests, errors, sample, open, endedAtMs }: TrafficSlice, atMs: number): void {
    const isRecent = (entry: { readonly atMs: number }): boolean => atMs - entry.atMs < TRAFFIC_MS;
    this.#total = addTraffic(this.#total, { requests, errors });
    this.#slices = this.#slices.filter(isRecent);
    this.#scanners = this.#scanners.filter(isRecent);
    if (requests + errors > 0) this.#slices.push({ requests, errors, atMs });
    this.#isPilingUp = open > this.#open;
    this.#open = open;
    this.#addResponses(sample, atMs);
    // Adds the failures of this slice, and cuts off those above the limit for one slice.
    const earlier = this.#failures.length;
    for (const [address, own] of Map.groupBy(sample, ({ client }) => client))
      this.#addClient(address, own, atMs, endedAtMs);
    this.#failures.splice(earlier + FAILURES_IN_SLICE_MAX);
    // Drops old failures and those of scanners. Then keeps the newest of each client, and of the site.
    const counted = this.#failures.filter(
      failure =>
        isRecent(failure) && !this.#scanners.some(({ client }) => client === failure.client),
    );
    this.#failures = [...Map.groupBy(counted, ({ client }) => client).values()]
      .flatMap(own => own.slice(-FAILURES_OF_CLIENT_MAX))
      .sort((a, b) => a.atMs - b.atMs)
      .slice(-FAILURES_OF_SITE_MAX);
  }

  #addResponses(sample: readonly SampledRequest[], atMs: number): void {
    // Leaves out the proxy's own responses, such as its 400, which say nothing about the program.
    const own = sample.filter(({ problem }) => problem === "");
    this.#hasServed ||= own.some(({ status }) => isSuccessStatus(status));
    const added = own.slice(-REQUESTS_MIN).map(({ client, status }) => ({ client, status, atMs }));
    this.#responses = [...this.#responses, ...added].slice(-REQUESTS_MIN);
  }

  #lastResponses(nowMs: number): LastResponses {
    const recent = this.#responses.filter(({ atMs }) => nowMs - atMs < TRAFFIC_MS);
    const refused = recent.filter(({ status }) => status === BAD_REQUEST);
    return {
      count: recent.length,
      badRequests: refused.length,
      refusedClients: new Set(refused.map(({ client }) => client)).size,
      redirects: recent.filter(({ status }) => isRedirect(status)).length,
      hasServed: this.#hasServed,
    };
  }

  /** Takes in one client's requests of a slice: notes whether it is a scanner, and keeps its failures. */
  #addClient(
    address: string,
    requests: readonly SampledRequest[],
    atMs: number,
    endedAtMs: number,
  ): void {
    const client = fnvHash(address) >>> 0;
    const misses = requests.filter(({ status }) => status === 404).map(({ path }) => path);
    if (new Set(misses).size >= SCANNER_PATHS && 2 * misses.length > requests.length)
      this.#scanners = [...this.#scanners, { client, atMs }].slice(-SCANNERS_MAX);
    // Moves the client to the end of the map, so that the first key is the least recently seen.
    this.#clients.delete(address);
    this.#clients.set(address, atMs);
    const [oldest = ""] = this.#clients.keys();
    if (this.#clients.size > CLIENTS_NOTED) this.#clients.delete(oldest);
    const failed = requests.filter(({ failure }) => failure !== null);
    for (const request of failed.slice(-CLIENT_FAILURES_IN_SLICE_MAX)) {
      this.#failures.push({
        // Dates the failure by its request, so that an old version's errors are not blamed on a newer task.
        atMs: atMs - Math.max(0, endedAtMs - request.atMs),
        client,
        path: request.path.slice(0, FAILED_PATH_CHARS_MAX),
        isOfProxy: request.failure === "proxy",
      });
    }
  }

  report(nowMs: number): Omit<SiteReport, "site"> {
    const slices = this.#slices.filter(({ atMs }) => nowMs - atMs < TRAFFIC_MS);
    return {
      ...slices.reduce<Traffic>(addTraffic, NO_TRAFFIC),
      total: this.#total,
      failures: this.#failures.map(({ atMs, ...rest }) => ({
        ...rest,
        agoMs: Math.round(nowMs - atMs),
      })),
      // `hasClients` is false if all requests came from one visitor. The counts also include those of
      // scanners, which must not be taken for that visitor's successful requests. So a scanner counts as a
      // second client.
      hasClients:
        this.#scanners.length > 0 ||
        [...this.#clients.values()].filter(atMs => nowMs - atMs < TRAFFIC_MS).length > 1,
      isPilingUp: this.#isPilingUp,
      last: this.#lastResponses(nowMs),
    };
  }
}
