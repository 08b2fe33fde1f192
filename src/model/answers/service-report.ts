import type { SiteCondition } from "../state/site-check.ts";

/** The facts from which a command learns whether its operation has succeeded (docs/design/outcomes.md). */

export type ServiceCondition =
  /** All replicas serve and have passed the monitor period, or have done their work. */
  | "working"
  /** All replicas serve, and some are still in the monitor period. */
  | "monitoring"
  | "starting"
  /** Its tasks start after another service, which has not reached the condition yet. */
  | "awaiting-dependency"
  | "dependency-failed"
  /** No node can take its missing tasks. */
  | "unplaced"
  /** No node can take its missing tasks, and a host that had them, or those of a dependency, is down. */
  | "host-down"
  /** A global service has had hosts, and none meets its constraints now. */
  | "no-host"
  /** All hosts of a global service are down or drained. */
  | "hosts-away"
  /** A task fails its checks, or has missed the deadline for its start. */
  | "unhealthy"
  /** Its update has missed the deadline, and still waits for a task that may be migrating. */
  | "overdue"
  | "crash-loop"
  /** Its update or rollback is paused. */
  | "paused"
  /** A task has ended, and the restart policy does not replace it, or it has left a database incomplete. */
  | "exited";

export interface ServiceReport {
  readonly id: string;
  readonly name: string;
  readonly condition: ServiceCondition;
  /** While an update runs, waits or is paused: the condition of its tasks, whatever their version. */
  readonly taskCondition?: ServiceCondition;
  /** A description for users. Code must not depend on it. */
  readonly text: string;
  /** Tasks that serve. */
  readonly running: number;
  /** The replicas that neither serve nor have completed. 0 for jobs. */
  readonly missing: number;
  /** Whether containers of its present spec run, ready or not. */
  readonly hasStarted: boolean;
  /** A job, or a service on a schedule. */
  readonly isJob: boolean;
  /**
   * The configured monitor period. An update extends it to cover its delay, but commands need not wait
   * for that.
   */
  readonly monitorMs: number;
  /** The newest spec version whose tasks differ from those of the current spec. Scaling does not raise it. */
  readonly replacedVersion: number;
  /** The time of the last crash, if a replica is in a crash loop. */
  readonly loopedAtMs?: number;
  /** Present if its last update is a rollback. */
  readonly rollback?: { readonly startedAtMs: number; readonly text: string };
  readonly warning?: string;
  /** While it is `monitoring`: this version has already worked with the present data. */
  readonly isProven?: true;
  /** The newest failure of a hook. */
  readonly failedHook?: { readonly taskId: string; readonly text: string };
}

export interface SiteReport {
  /** Host name and path. */
  readonly site: string;
  /** The name of its service. */
  readonly service: string;
  readonly condition: SiteCondition;
  /** The HTTP status that its tasks have returned. */
  readonly status?: number;
  /** For users: the errors that the visitors of its service get at present. */
  readonly visitorErrors?: string;
  /** A description for users. Code must not depend on it. */
  readonly text: string;
  /** How long the site's service may take to start. Null: no limit. */
  readonly deadlineMs: number | null;
}

/** Whether the site answers. `refusing` means a 4xx status, which may be intended. */
export function isAnswering({ condition }: SiteReport): boolean {
  return condition === "working" || condition === "refusing";
}
