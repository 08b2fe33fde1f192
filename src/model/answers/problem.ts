/** Something that needs attention. The page, `swarmd status`, `swarmd top` and notifications show it. */
export interface Problem {
  /** The same for as long as the problem lasts, such as `host/ID`. */
  readonly key: string;
  readonly kind: ProblemKind;
  /** A note is normal for a while, or intended. It is not sent, and `swarmd status` succeeds. */
  readonly level: "urgent" | "warning" | "note";
  readonly text: string;
  /** The reason. It can contain errors of tasks, but no variables and no log lines. */
  readonly detail: string;
  /** The command to run next. */
  readonly command: string;
  /** Route of the page with details. */
  readonly link: string;
  /** The name of the service, stack or volume. Empty for problems of the whole cluster. */
  readonly owner: string;
  /** Set if it only follows from a host that is down, sick or drained. */
  readonly cause?: "down" | "sick" | "drain";
}

/** `PROBLEM_KINDS` has the delay and the end of each. */
export type ProblemKind =
  | "quorum"
  | "managers"
  | "host"
  | "condition"
  | "clone"
  | "drained-host"
  | "reboot"
  | "firewall"
  | "disk"
  | "network"
  | "tasks"
  | "crash-loop"
  | "update"
  | "release"
  | "run"
  | "data"
  | "standby"
  | "port"
  | "socket"
  | "site"
  | "errors"
  | "replica"
  | "expiry"
  | "backup"
  | "receiver"
  | "old-swarm";

export function needsAttention({ level }: Problem): boolean {
  return level !== "note";
}
