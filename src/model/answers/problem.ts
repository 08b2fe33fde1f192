/** Something that needs attention. The web UI, `swarmd status`, `swarmd top` and notifications show it. */
export interface Problem {
  /** Identifies the problem for as long as it lasts, such as `host/ID`. */
  readonly key: string;
  readonly kind: ProblemKind;
  /** A note is temporary or intended. It causes no notification, and does not make `swarmd status` fail. */
  readonly level: "urgent" | "warning" | "note";
  readonly text: string;
  /** The reason. It can contain errors of tasks, but no variables and no log lines. */
  readonly detail: string;
  /** The command to run next. */
  readonly command: string;
  /** The route of the web UI's page with details. */
  readonly link: string;
  /** The name of the service, stack or volume. Empty for problems of the whole cluster. */
  readonly owner: string;
  /**
   * Set if the problem only follows from a host that is down, drained or *sick*. A sick host still answers,
   * but has a fault such as a hanging Engine, which a problem of the kind `condition` reports.
   */
  readonly cause?: "down" | "sick" | "drain";
}

/** `PROBLEM_KINDS` says for each kind when it is sent, and when it has ended. */
export type ProblemKind =
  | "quorum"
  | "managers"
  | "host"
  | "condition"
  | "clone"
  | "drained-host"
  | "reboot"
  | "version"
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
  | "http2"
  | "key"
  | "outage"
  | "site"
  | "errors"
  | "replica"
  | "expiry"
  | "backup"
  | "fork"
  | "receiver"
  | "old-swarm";

export function needsAttention({ level }: Problem): boolean {
  return level !== "note";
}

/** Whether a site has no task, or serves almost none of its visitors. Such problems are listed first. */
export function isOutage({ kind, key, level }: Problem): boolean {
  return kind === "outage" || (level === "urgent" && key.startsWith("errors/"));
}

/** If a problem has more consequences than this, only their number is shown. */
const CONSEQUENCES_SHOWN = 2;
/** For each `Problem.cause`, the kinds of problem that report that cause itself. */
const CAUSES: Readonly<Record<string, readonly ProblemKind[]>> = {
  down: ["host", "drained-host"],
  sick: ["condition"],
};

export interface ProblemGroup {
  readonly problem: Problem;
  /** The problems that follow from it and need attention. */
  readonly consequences: readonly Problem[];
}

/**
 * Puts the consequences of a host's problem under that problem. For example, a service that lacks tasks
 * because a host is down is listed under that host.
 */
export function groupsOf(problems: readonly Problem[]): readonly ProblemGroup[] {
  // The *root* of a cause is the first problem that reports it. It gets all consequences of that cause.
  const roots = new Map(
    Object.entries(CAUSES).map(([cause, kinds]) => [
      cause,
      problems.find(({ kind }) => kinds.includes(kind)),
    ]),
  );
  // Outages, problems of the whole cluster, and those whose cause is not reported stand alone.
  const byRoot = Map.groupBy(problems, problem =>
    problem.owner === "" || isOutage(problem) ? undefined : roots.get(problem.cause ?? ""),
  );
  return (byRoot.get(undefined) ?? []).map(problem => ({
    problem,
    consequences: (byRoot.get(problem) ?? []).filter(needsAttention),
  }));
}

/** Folds the consequences of each problem into its detail, for a terminal. */
export function byCause(problems: readonly Problem[]): readonly Problem[] {
  return groupsOf(problems).map(({ problem, consequences }) => {
    // Leaves out backup problems, because the host's problem already has advice about its backups.
    const listed = consequences.filter(({ kind }) => kind !== "backup");
    const texts =
      consequences.length > CONSEQUENCES_SHOWN
        ? [`swarmd status --json lists the ${consequences.length} problems that follow from this`]
        : listed.map(({ text, detail }) => (detail === "" ? text : `${text}: ${detail}`));
    return { ...problem, detail: [problem.detail, ...texts].filter(Boolean).join(". ") };
  });
}

/** A problem of a service, without its key, link and owner. */
export type Finding = Omit<Problem, "key" | "link" | "owner">;
