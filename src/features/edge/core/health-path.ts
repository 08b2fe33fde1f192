import { type Destination, HEALTH_PATH } from "../../../model/state/edge.ts";

/**
 * Keeps the health path, which load balancers poll, truthful even if the daemon has stopped. The daemon
 * regularly writes a time until which it *vouches* for the routes, and until then HAProxy answers 200.
 * After that time, HAProxy answers each check by connecting to the tasks of a site. It checks the sites
 * in turn, and keeps retrying a site that it cannot reach.
 */

export const HEALTH_MAP = "health.map";
/** The map key of the vouched time, in epoch seconds. Each other key maps a destination to the next one. */
export const VOUCHED_UNTIL = "until";
const FIRST = "first";

/** The lines of the health map: the vouched time, and the chain of destinations that begins at `first`. */
export function healthLines(
  destinations: readonly Destination[],
  untilS: number,
): readonly string[] {
  const ring = [...new Set(destinations.map(({ address, port }) => `${address}:${port}`))];
  return [
    `${VOUCHED_UNTIL} ${untilS}\n`,
    ...ring.map((to, i) => `${ring[i - 1] ?? FIRST} ${to}\n`),
  ];
}

/** Sets `txn.reach` to the destination that a check must reach. It stays unset while the daemon vouches. */
export function healthRules(dir: string): readonly string[] {
  const lookUp = `map_str(${dir}/${HEALTH_MAP})`;
  const isDue = `{ path ${HEALTH_PATH} } { date,sub(txn.until) gt 0 }`;
  return [
    `  http-request set-var(txn.until) str(${VOUCHED_UNTIL}),${lookUp} if { path ${HEALTH_PATH} }`,
    `  http-request set-var(txn.reach) str(${FIRST}),${lookUp} if ${isDue}`,
    // Prefers the destination after the last one that was reached. At the chain's end, the first one stays.
    `  http-request set-var(txn.reach) var(proc.reached),${lookUp} if ${isDue}`,
  ];
}

export const MUST_REACH = "{ var(txn.reach) -m found }";

const OK = 'content-type text/plain string "ok\\n"';

/** The backend for these checks. An accepted connection is a success, whatever the program then answers. */
export const REACH_SECTION = [
  "backend reach",
  "  timeout connect 400ms",
  // The kernel chooses another task for each attempt.
  "  retries 5",
  "  timeout server 500ms",
  "  http-reuse never",
  "  option http-server-close",
  "  http-request set-dst var(txn.reach),field(1,:)",
  "  http-request set-dst-port var(txn.reach),field(2,:)",
  // Removes all headers, because anybody may request the health path, even of a site with a password.
  "  http-request del-header . -m reg",
  "  http-request set-header host swarmd",
  "  http-request set-header user-agent swarmd-health",
  `  http-request set-uri ${HEALTH_PATH}`,
  `  http-response return status 200 ${OK}`,
  `  http-error status 502 ${OK}`,
  `  http-error status 504 ${OK}`,
  '  http-error status 503 content-type text/plain string "this host does not reach a site\\n"',
  "  http-after-response set-status 200 if { status 502 504 }",
  "  http-after-response set-var(proc.reached) var(txn.reach) if { status 200 }",
  "  server task 0.0.0.0:0",
] as const;
