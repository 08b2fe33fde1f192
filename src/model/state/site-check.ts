import type { HostProtocol } from "./host-protocol.ts";

/** A request that swarmd makes to a task of a site, as the reverse proxy would (docs/design/sites.md). */
export interface SiteCheck {
  /** The route, as in `routeKey`. Two versions of a service are compared by it. */
  readonly site: string;
  readonly host: string;
  readonly path: string;
  /** In the container. */
  readonly port: number;
  readonly protocol: HostProtocol;
  /** The paths below the route that other routes have. A redirect to them leaves this task. */
  readonly otherPaths?: readonly string[];
}

const SILENCE = "gives no answer";

/** A service can have many paths, and each check is a request to each of its tasks. */
export const SITE_CHECKS_MAX = 4;

/** The first request may fill caches or compile the program, and would start again if it were cut short. */
export const SLOW_ANSWER_MS = 30_000;

/** In place of an HTTP status. */
export const NO_ANSWER = 0;

/** Clients cause 501 and 505. Redirects, 401 and 404 are answers. */
export function isErrorStatus(status: number): boolean {
  return status >= 500 && status !== 501 && status !== 505;
}

export function isAnswer(status: number): boolean {
  return status !== NO_ANSWER && !isErrorStatus(status);
}

/** Whether a program that is still starting, or a proxy in front of one, gives this. */
export function mayBeStarting(status: number): boolean {
  return [NO_ANSWER, 502, 503].includes(status);
}

/** Without the path of the label, which can have a token. */
export function answerText({ site }: SiteCheck, status: number): string {
  return `${site} ${status === NO_ANSWER ? SILENCE : `answers with ${status}`}`;
}

export function saysNoAnswer(text: string): boolean {
  return text.endsWith(SILENCE);
}

/** What the sites of a project have answered around a release. */
export interface ReleaseSites {
  /** The routes that answered at its start. */
  readonly answered: readonly string[];
  /** The share of errors that visitors got before it, by the name of the service. */
  readonly errorShares: Readonly<Record<string, number>>;
  /** The release waits for the answers at its end. */
  readonly isOpen: boolean;
  /** What it waits for. Afterwards, the sites that do not work and were not judged. */
  readonly notes?: readonly string[];
  readonly failure?: { readonly service: string; readonly reason: string };
}
