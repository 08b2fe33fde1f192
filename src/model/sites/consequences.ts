import type { SiteState } from "./health.ts";

/** What the state of a site means for updates, releases, commands, `swarmd status` and notifications. */
export interface Consequences {
  /** For the update of the site's service, while a new task is held back or is a canary. */
  readonly update: "continue" | "fail";
  /**
   * For the release of its project. `fail` fails the release. `blame` only fails the command, and keeps
   * the release: a page may be gone on purpose, and an outsider who causes errors must not be able to undo
   * a security fix.
   */
  readonly release: "succeed" | "wait" | "warn" | "blame" | "fail";
  /** For any other command that waits for tasks. */
  readonly command: "succeeded" | "waiting" | "warning" | "failed";
  /** The level of its problem in `swarmd status`. */
  readonly status: "warning" | "urgent" | null;
  /**
   * For notifications. `errors` and `site` are the kinds of problem to send. `resolve` reports that an
   * earlier problem has ended, and `hold` sends nothing.
   */
  readonly receivers: "resolve" | "hold" | "errors" | "site";
}

export const CONSEQUENCES = {
  healthy: {
    update: "continue",
    release: "succeed",
    command: "succeeded",
    status: null,
    receivers: "resolve",
  },
  starting: {
    update: "continue",
    release: "wait",
    command: "waiting",
    status: null,
    receivers: "hold",
  },
  degraded: {
    update: "fail",
    release: "blame",
    command: "failed",
    status: "warning",
    receivers: "errors",
  },
  broken: {
    update: "fail",
    release: "fail",
    command: "failed",
    status: "urgent",
    receivers: "site",
  },
  unknown: {
    update: "continue",
    release: "warn",
    command: "warning",
    status: null,
    receivers: "hold",
  },
} as const satisfies Record<SiteState, Consequences>;
