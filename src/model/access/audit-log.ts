import { compareText } from "../../base/text.ts";
import * as json from "../api/decoders.ts";
import { fieldsOf, itemsOf } from "../api/untrusted.ts";
import { owns } from "./projects.ts";

/**
 * The entries and pages of the audit log. Each manager logs the requests to its own API, and the pages of
 * all managers are merged when a user reads the log.
 */

const MAX_NAME_BYTES = 256;
const text = json.text(MAX_NAME_BYTES);

/** A request to a manager's API, as that manager's audit log stores it. Bodies are never stored. */
export interface LoggedRequest extends json.Decoded<typeof decodeRequest> {}
export const decodeRequest = json.object({
  /** ISO 8601 in UTC, so that times can be compared as text. */
  time: json.required(json.nonEmpty(text)),
  /** The user's name. Absent for a request over the socket. */
  person: json.nonEmpty(text),
  /** The client's IP address. Absent for the socket. */
  address: json.nonEmpty(text),
  method: json.required(json.nonEmpty(text)),
  /** The route pattern, with placeholders in braces, such as `/services/{ref}/update`. */
  route: text,
  /** The name of the object, or its id if the manager does not know the name. Empty: none. */
  object: text,
  /** The HTTP status. 0 if the connection was handed over to a container or its Engine, as for `exec`. */
  status: json.count(),
});

/** What the API says about a request. The log adds the time. */
export type RequestLine = Omit<LoggedRequest, "time">;

/** A logged request with the host name of the manager that answered it. */
export interface HostRequest extends LoggedRequest {
  readonly host: string;
}

export interface RequestFilter {
  readonly sinceMs: number;
  /** Empty: everybody, users of the socket too. */
  readonly person: string;
  /** Empty: all objects. */
  readonly project: string;
}

/** Asks a manager for the requests that its API has answered: a `RequestPage`. */
export interface RequestsQuestion extends RequestFilter {
  readonly kind: "requests";
}

/** The first requests of a period, in order of time. */
export interface RequestPage<Request extends LoggedRequest = LoggedRequest> {
  readonly requests: readonly Request[];
  /** The time up to which the page is complete, if later requests may follow. Null: there are none. */
  readonly until: string | null;
}

/** The answer of the API, with the requests to all managers. */
export interface AuditLogPage extends RequestPage<HostRequest> {
  /** Managers whose requests are missing, with the reason. */
  readonly silent: readonly { readonly host: string; readonly problem: string }[];
}

/** The most requests in a page. More are added only if they have the same time as the last one. */
export const PAGE_REQUESTS = 2_000;

/**
 * Merges the pages of several managers that begin at the same time. If one page is complete only until
 * 10:00, later requests of the others are left for the next page, so that the result has no gaps. The
 * result also ends after `limit` requests.
 */
export function joinPages<Request extends LoggedRequest>(
  pages: readonly RequestPage<Request>[],
  limit = PAGE_REQUESTS,
): RequestPage<Request> {
  const all = pages.flatMap(({ requests }) => requests).sort((a, b) => compareText(a.time, b.time));
  const limitTime = all.length > limit ? (all[limit - 1]?.time ?? null) : null;
  const ends = [limitTime, ...pages.map(({ until }) => until)].filter(end => end !== null);
  const until = ends.sort(compareText)[0] ?? null;
  return { requests: until === null ? all : all.filter(({ time }) => time <= until), until };
}

/**
 * The `.1.ID` in a task's name such as `shop.1.ID`. Cutting at a dot would not do: projects may have dots.
 */
const TASK_SUFFIX = /\.[0-9a-z]+\.[0-9a-z]{25}$/;
const REPLICA_SUFFIX = /\.\d+$/;

export function matchesFilter(
  { person, route, object }: LoggedRequest,
  filter: Pick<RequestFilter, "person" | "project">,
): boolean {
  if (filter.person !== "" && person !== filter.person) return false;
  const suffix = route.includes("/replicas/") ? REPLICA_SUFFIX : TASK_SUFFIX;
  return owns(filter.project, object.replace(suffix, ""));
}

/** Null if the value is not a page. */
export function decodeRequestPage(value: unknown): RequestPage | null {
  const { requests, until } = fieldsOf(value);
  if (!Array.isArray(requests)) return null;
  return {
    requests: itemsOf(requests, requests.length, decodeRequest),
    until: typeof until === "string" ? until : null,
  };
}
