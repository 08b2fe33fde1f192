import * as json from "../api/decoders.ts";
import { boundedText } from "../api/untrusted.ts";
import type { HostProtocol } from "./host-protocol.ts";

/**
 * The HTTP requests with which swarmd checks a *site*, a host name with an optional path that the reverse
 * proxy serves (also called a *route*), and the meaning of their status codes. A *pseudo status* stands for
 * a result that has no real status code (docs/design/sites.md).
 */

/** A request that swarmd makes to a task of a site, as the reverse proxy would (docs/design/sites.md). */
export interface SiteCheck {
  /** The host name and path of the site. The answers of two versions of a service are matched by it. */
  readonly site: string;
  readonly host: string;
  readonly path: string;
  /** In the container. */
  readonly port: number;
  readonly protocol: HostProtocol;
  /** The paths below this route that belong to other routes. A redirect to one of them leaves this task. */
  readonly otherPaths?: readonly string[];
  /** Set if the page must not be closed (`isClosure`), because the old version still serves it. */
  readonly mustStayOpen?: true;
}

/**
 * The most checks of one service. It can have many paths, and each check is a request to each of its
 * tasks.
 */
export const SITE_CHECKS_MAX = 4;

/** A pseudo status: the task did not respond. */
export const NO_ANSWER = 0;

/** A pseudo status, as in nginx: the server accepted the request, and closed the connection. */
export const CLOSED = 444;
/** A pseudo status: the redirects never end. */
export const REDIRECT_LOOP = 1_000;
/** A pseudo status: the real one is 200, but the page has a fatal error of PHP. */
export const PHP_ERROR = 1_001;

/**
 * Frameworks such as Django send this status to every visitor if the site's name is not in their settings.
 */
export const BAD_REQUEST = 400;

export const NOT_FOUND = 404;
/** The status of a program that is starting, or in maintenance mode. */
export const UNAVAILABLE = 503;

/** For the message about a checked page that has turned from 2xx to a closure (`isClosure`). */
export const CLOSURE_ADVICE =
  'If the page is closed on purpose, set the label swarmd.host.check to another page, or to "off"';

/** What a task has answered to a check. */
export interface SiteAnswer {
  readonly status: number;
  /** The target of a redirect that leaves the site. */
  readonly location?: string;
}

export const LOCATION_CHARS_MAX = 200;

/** The answers to several checks, as a node sends them. */
export interface SiteAnswers extends json.Decoded<typeof decodeSiteAnswers> {}
export const decodeSiteAnswers = json.object({
  statuses: json.list(SITE_CHECKS_MAX, json.count()),
  /** The redirect target of each answer; empty if it has none. */
  locations: json.list(SITE_CHECKS_MAX, location =>
    boundedText(location, LOCATION_CHARS_MAX).replace(/[^!-~]/g, "?"),
  ),
});

export function isRedirect(status: number): boolean {
  return [301, 302, 303, 307, 308].includes(status);
}

export function isSuccessStatus(status: number): boolean {
  return status >= 200 && status < 300;
}

/** Whether the status is 4xx. That counts as working, because a release may close a page on purpose. */
function isRefusal(status: number): boolean {
  return status >= 400 && status < 500;
}

/**
 * Whether the status closes a page that gave 2xx: any 4xx, except a request for a password and a rate
 * limit, which the checks themselves may have reached.
 */
export function isClosure(status: number): boolean {
  return isRefusal(status) && status !== 401 && status !== 429;
}

/** Whether the status is a server error: 5xx except for 501 and 505, which clients cause. */
export function isErrorStatus(status: number): boolean {
  return status >= 500 && status !== 501 && status !== 505;
}

/** Whether the status shows a working program. Silence, a server error and a loop do not. */
export function isAnswer(status: number): boolean {
  return status !== NO_ANSWER && !isErrorStatus(status);
}

export type SiteCondition =
  | "working"
  /** 4xx, which may be intended. */
  | "refusing"
  /** The program itself reports an error, such as 500. */
  | "error"
  /** 502 or 503, as from a program that is starting, or a proxy in front of one. */
  | "unavailable"
  /** Its tasks give no answer. */
  | "silent"
  /** None of its tasks runs. */
  | "no-task"
  /** Their nodes have not replied. */
  | "unknown";

export function conditionOf(status: number): SiteCondition {
  if (isAnswer(status)) return isRefusal(status) ? "refusing" : "working";
  if (status === NO_ANSWER) return "silent";
  return status === 502 || status === UNAVAILABLE ? "unavailable" : "error";
}

/** Describes an answer for users. It omits the checked path, which may contain a token. */
export function answerText(
  { site }: Pick<SiteCheck, "site">,
  status: number,
  location?: string,
): string {
  if (location !== undefined) return `${site} redirects to ${location}`;
  if (status === CLOSED) return `${site} closes the connection`;
  if (status === REDIRECT_LOOP) return `${site} redirects in a loop`;
  if (status === PHP_ERROR) return `${site} shows a fatal error of PHP`;
  return `${site} ${status === NO_ANSWER ? "gives no answer" : `answers with ${status}`}`;
}

/**
 * A site that used to work, and now returns `status`: 400 or a redirect loop for nearly all visitors,
 * or a closure (`isClosure`) for the checked page.
 */
export interface Lockout {
  readonly site: string;
  readonly status: number;
  /** Set if the checked page gives 400, but the last visitors were served. */
  readonly isOnlyPage?: true;
}

/**
 * Whether an answer shows that a lockout lasts. A change gets the same answer before and after, so a
 * comparison alone would take it for the usual one. The recorded status may be that of a restart, such as
 * 503, so any closure counts.
 */
export function showsLockout(
  { lockout }: { readonly lockout?: Lockout | null },
  site: string,
  status: number,
): boolean {
  return lockout?.site === site && (lockout.status === status || isClosure(status));
}

/** What the sites of a project have answered around a release. */
export interface ReleaseSites {
  /** The routes that answered when the release began. */
  readonly answered: readonly string[];
  /** The routes whose last answer was 2xx. STORED(0.6): absent. */
  readonly succeeded?: readonly string[];
  /** The share of errors that visitors got before it, by the name of the service. */
  readonly errorShares: Readonly<Record<string, number>>;
  /** Whether the release still waits for its sites to answer. */
  readonly isOpen: boolean;
  /** What the release waits for. After its end: the sites that do not work, but did not count against it. */
  readonly notes?: readonly string[];
  /** Set while the release waits only to see whether closed pages stay closed. */
  readonly isClosing?: true;
  /** When the new tasks of the release's switch last failed a check. */
  readonly failedTryAtMs?: number;
  /** A site has missed the deadline, and the release goes on waiting, because data may be migrating. */
  readonly overdue?: { readonly service: string; readonly reason: string };
  readonly failure?: { readonly service: string; readonly reason: string };
  /** Set if a site has become worse. The user's command then fails, but the release is not rolled back. */
  readonly blame?: Blame;
  /** The sites that gave 2xx before the release, and now redirect elsewhere, or give 401 or 429. */
  readonly turnedAway?: readonly { readonly service: string; readonly reason: string }[];
  /** The sites that were in maintenance when the release began or ended, and have not answered since. */
  readonly inMaintenance?: readonly string[];
  /** Set while the release is not proven because of them. Their errors can roll it back until `untilMs`. */
  readonly unproven?: { readonly untilMs: number };
  /** Set while a site fails after its maintenance, if that cannot roll the release back. */
  readonly lateFault?: Blame;
}

/** A site that a release has made worse, but not badly enough to roll the release back. */
export interface Blame {
  readonly service: string;
  readonly reason: string;
  /** How to accept the new answer. */
  readonly advice?: string;
}
