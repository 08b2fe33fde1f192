import {
  type EdgeRequest,
  type EdgeRequestsQuestion,
  lastPage,
} from "../../../model/node/edge-requests.ts";
import { isErrorStatus } from "../../../model/state/site-check.ts";

/**
 * The log of requests, and its parser. HAProxy keeps the newest requests in memory, so they fill no disk,
 * and they are logged while the daemon is stopped. A reload begins a new log.
 */

export const LOG_NAME = "requests";
const LOG_BYTES = 4 * 1024 * 1024;
/**
 * A second log of the same requests, which is small and so cheap to read often. Under load it overflows
 * between two readings, and gives only a sample.
 */
export const SAMPLE_NAME = "sample";
const SAMPLE_BYTES = 128 * 1024;
/** A request counts as an error if its visitor gives up after waiting this long. */
const LONG_WAIT_MS = 5_000;
/**
 * A request whose visitor gives up after this shorter wait counts as an error in `status`, but not when a
 * release is judged.
 */
const SHORT_WAIT_MS = 1_500;
/** HAProxy's termination codes for a visitor who has left before the response began. */
const CLIENT_LEFT = /^C[CH]/;
const LINE_BYTES_MAX = 1_200;

/** Requests are logged at their end, without queries and headers, which may contain secrets. */
export const LOG_SECTION = [...ring(LOG_NAME, LOG_BYTES), ...ring(SAMPLE_NAME, SAMPLE_BYTES)];

function ring(name: string, bytes: number): readonly string[] {
  return [`ring ${name}`, "  format raw", `  maxlen ${LINE_BYTES_MAX}`, `  size ${bytes}`];
}

/** The log format. It includes the TLS server name, because an unreadable request has no host name. */
export const LOG_LINES = [
  `  log ring@${LOG_NAME} format raw local0`,
  `  log ring@${SAMPLE_NAME} format raw local0`,
  "  option dontlognull",
  '  log-format "%[var(txn.own)] %[ssl_fc_sni,lower] > %[date(0,ms)] %ci/%[var(txn.client)] ' +
    '%ST %B %Ta %ts %HM %[var(txn.host),url_enc] %[var(txn.path)]"',
] as const;

/** The answers that the proxy gives in place of a task, with their reasons. */
const OWN_ANSWERS = {
  "502":
    "the task closed the connection without a response, or its headers were invalid, above 15 KB " +
    "or too many",
  "503": "no task accepted the connection",
  "504": "the task did not answer in time",
  address: "the address is not allowed",
  password: "the password is missing or wrong",
  closed: "the site is closed, because its users are unknown",
  maintenance: "maintenance",
} as const;
const REASONS: ReadonlyMap<string, string> = new Map(Object.entries(OWN_ANSWERS));
const OWN_HEADER = "x-swarmd-own";

function mark(answer: keyof typeof OWN_ANSWERS): string {
  return ` hdr ${OWN_HEADER} ${answer}`;
}

function failure(status: "502" | "504"): string {
  return (
    `status ${status} content-type text/plain string "the service did not answer\\n"${mark(status)} ` +
    "hdr cache-control no-cache"
  );
}

/**
 * Lets the log tell the proxy's own responses from a task's. `mark` adds a header to such a response, with
 * a key of `OWN_ANSWERS`. `failure` is a marked 502 or 504, and `failures` makes HAProxy use those. The
 * rules in `noted` move the header's value into the log, so that visitors do not see it.
 */
export const OWN_ANSWER = {
  mark,
  failure,
  failures: [`  http-error ${failure("502")}`, `  http-error ${failure("504")}`],
  noted: [
    // Keeps only letters and digits: a program could send this header too, and the log field is one word.
    `  http-after-response set-var(txn.own) res.hdr(${OWN_HEADER}),regsub([^a-z0-9],,g)`,
    `  http-after-response del-header ${OWN_HEADER}`,
  ],
} as const;

const PLANNED = "planned";

/**
 * Marks a program's 503 with `Retry-After` in the log, and counts it for its site (planned-outages.ts). The
 * proxy's own 503 has that header too.
 */
export const PLANNED_RULES = [
  `  http-response set-var(txn.own) str(${PLANNED}) if { status 503 } { res.hdr(retry-after) -m found } ` +
    `!{ res.hdr(${OWN_HEADER}) -m found }`,
  `  http-response sc-inc-gpc0(0) if { var(txn.own) -m str ${PLANNED} }`,
] as const;

/**
 * The groups of a log line: the key of `OWN_ANSWERS` or `PLANNED`, TLS server name, time, addresses, status,
 * bytes, duration, termination code (`--` for a normal end), method, host name and path.
 * STORED(0.2): a proxy that release 0.2 has started writes only the part after the arrow.
 */
const LINE = /^(?:(\S+) (\S+) > )?(\d+) (\S+) (-?\d+) (\d+) \+?(-?\d+) (..) (\S+) (\S+) (.*)$/;
/** HAProxy's word for a missing value. */
const NONE = "-";

/**
 * Returns a page of the newest requests to a host name, the oldest first. `until` asks for an earlier page:
 * it ends at `until.atMs`, without the last `skip` requests up to that time.
 */
export function readRequests(
  log: string,
  { host, afterMs, count, until }: Omit<EdgeRequestsQuestion, "kind">,
): readonly EdgeRequest[] {
  const { atMs: untilMs, skip } = until ?? { atMs: Number.POSITIVE_INFINITY, skip: 0 };
  const found = log
    .split("\n")
    .filter(line => line.includes(host))
    .flatMap(line => readLine(line, host) ?? [])
    .filter(({ atMs }) => atMs > afterMs && atMs <= untilMs)
    // The log may be out of order, because each thread of HAProxy has its own clock.
    .sort((a, b) => a.atMs - b.atMs);
  const end = Math.max(0, found.length - skip);
  return lastPage(found.slice(Math.max(0, end - count), end));
}

export interface SampledRequest extends EdgeRequest {
  readonly host: string;
  /**
   * `program`: the task has answered with an error. `abandoned`: the visitor has given up after a long
   * wait. `proxy`: no task has answered.
   */
  readonly failure: "program" | "abandoned" | "proxy" | null;
  /** The visitor has given up, after `SHORT_WAIT_MS` or longer. */
  readonly isUnanswered?: boolean;
  /** The program has answered with 503 and `Retry-After`. */
  readonly isPlanned?: boolean;
}

/** The requests after a time, the oldest first. Only the end of the log is parsed. */
export function readSample(log: string, afterMs: number): readonly SampledRequest[] {
  const requests: SampledRequest[] = [];
  for (const line of log.split("\n").reverse()) {
    const [, own = "", , , , , , , end = "", , host = ""] = LINE.exec(line) ?? [];
    const request = readLine(line, host);
    if (request === null || own === "maintenance") continue;
    if (request.atMs <= afterMs) break;
    const isUnanswered = CLIENT_LEFT.test(end) && request.durationMs >= SHORT_WAIT_MS;
    const failure = failureOf(request, own, end);
    requests.push({ ...request, host, failure, isUnanswered, isPlanned: own === PLANNED });
  }
  return requests.reverse();
}

function failureOf(
  { status, durationMs }: EdgeRequest,
  own: string,
  end: string,
): SampledRequest["failure"] {
  if (CLIENT_LEFT.test(end)) return durationMs >= LONG_WAIT_MS ? "abandoned" : null;
  if (!isErrorStatus(status)) return null;
  return (own === NONE || own === PLANNED) && end === "--" ? "program" : "proxy";
}

function readLine(line: string, wanted: string): EdgeRequest | null {
  const [, own = "", serverName, atMs, addresses = "", status, ...rest] = LINE.exec(line) ?? [];
  const [bytes, durationMs, end = "", method = "", host, path = ""] = rest;
  if ((host === NONE ? serverName : host) !== wanted) return null;
  return {
    atMs: Number(atMs),
    // The field has the connection's address, then the visitor's if the request was readable. Takes the last.
    client: addresses.split("/").findLast(address => address.length > NONE.length) ?? "",
    method,
    path,
    // Without an answer, HAProxy writes -1.
    status: Math.max(0, Number(status)),
    bytes: Number(bytes),
    durationMs: Math.max(0, Number(durationMs)),
    problem: REASONS.get(own) ?? terminationText(end),
  };
}

/** Explains HAProxy's code for the end of a session (chapter 8.5 of its manual). */
function terminationText(end: string): string {
  // The first letter tells the side, client or server, in lower case for a timeout. The second tells the
  // phase: C while connecting, D during the data.
  const [by = "", during = ""] = end;
  if (end === "PR") return "the request was invalid, or its headers were above 15 KB or too many";
  if (by === "C" || by === "c") return "the client disconnected";
  if (by !== "S" && by !== "s") return "";
  if (during === "C") return "the proxy accepted no more requests";
  if (during === "D") return "the task stopped during its response";
  return by === "s"
    ? "the task did not answer in time"
    : "the task closed the connection without a response";
}
