import {
  type HostShortage,
  hostShortageOf,
} from "../../../../control/core/services/global-hosts.ts";
import { isJob, isStuck } from "../../../../control/core/services/status.ts";
import {
  RECENT_MS,
  type Verdict,
  verdictOf,
  withoutPastRejections,
} from "../../../../control/core/services/verdict.ts";
import type { Finding, Problem } from "../../../../model/answers/problem.ts";
import { endedByItself } from "../../../../model/service/lifetime.ts";
import { isUnder } from "../../../../model/state/conditions.ts";
import { isRebooting } from "../../../../model/state/reboot.ts";
import type { Node, Service, Task } from "../../../../model/state/rows.ts";
import { isSilent } from "../../../../model/state/serving.ts";
import type { StateView } from "../../../../model/state/view.ts";
import { taskBlocker } from "../../../../model/state/wait-reasons.ts";
import { plural } from "../../../../model/text/amounts.ts";

/**
 * The problems with a service's tasks: a crash loop, too few tasks, or recent failures. They are based on
 * the service's *verdict* (`verdictOf`), which says how many of its tasks work.
 */

const NEW_LOGIN = "If the credentials have expired, run docker login and deploy again";

/** The one most important thing that is wrong with the tasks of a service. */
export function taskFinding(view: StateView, service: Service, nowMs: number): Finding | null {
  const hosts = hostShortageOf(view, service);
  if (hosts !== null) return withoutHost(view, service, hosts);
  const verdict = verdictOf(view, service, nowMs);
  const failed = failuresOf(view, service).filter(task => nowMs - task.endedAtMs < RECENT_MS);
  const isCrashLooping = verdict.loops.length > 0;
  if (!isCrashLooping) return shortage(view, service, verdict) ?? recentFailures(service, failed);
  const name = service.spec.Name;
  const reason =
    failed.length > 0 ? lastFailure(failed) : "it exits with code 0 as soon as it starts";
  const isRejected = newest(failed)?.status.state === "rejected";
  return {
    kind: "crash-loop",
    level: "urgent",
    text: `${name} keeps failing`,
    detail:
      /pull access denied|unauthorized/.test(reason) && isRejected
        ? `${reason}. ${NEW_LOGIN}`
        : reason,
    // A rejected task has had no container, and so no log.
    command: isRejected ? `swarmd service ps --no-trunc ${name}` : `swarmd logs ${name}`,
  };
}

function failuresOf(view: StateView, { id }: Service): readonly Task[] {
  const tasks = view.tasksOfService(id);
  if (!tasks.some(hasFailed)) return [];
  return [...Map.groupBy(tasks, slotOrNode).values()]
    .flatMap(withoutPastRejections)
    .filter(hasFailed);
}

/** The tasks of each slot from its last running task on. Earlier failures do not explain a shortage. */
function sinceLastRuns(tasks: readonly Task[]): readonly Task[] {
  return [...Map.groupBy(tasks, slotOrNode).values()].flatMap(own => {
    const sinceMs = newest(own.filter(task => task.runningSinceMs > 0))?.createdAtMs ?? 0;
    return withoutPastRejections(own).filter(task => task.createdAtMs >= sinceMs);
  });
}

function hasFailed(task: Task): boolean {
  return task.status.state !== "complete" && endedByItself(task);
}

function slotOrNode({ slot, nodeId }: Task): number | string {
  return slot || nodeId;
}

function newest(tasks: readonly Task[]): Task | undefined {
  return tasks.reduce<Task | undefined>(
    (a, b) => (a !== undefined && a.createdAtMs > b.createdAtMs ? a : b),
    undefined,
  );
}

export function lastFailure(tasks: readonly Task[]): string {
  const { err = "", exitCode = 0 } = newest(tasks.filter(hasFailed))?.status ?? {};
  return err || (exitCode === 0 ? "" : `exit code ${exitCode}`);
}

/** Reports missing tasks. It is only a note while they may still be starting. */
function shortage(view: StateView, service: Service, verdict: Verdict): Finding | null {
  const tasks = view.tasksOfService(service.id);
  const name = service.spec.Name;
  const command = `swarmd ps ${name}`;
  if (isJob(service)) {
    const stuck = tasks.filter(isStuck);
    if (stuck.length === 0) return null;
    const text = `${plural(stuck.length, "task")} of ${name} without a host`;
    return { kind: "tasks", level: "note", text, detail: stuck[0]?.status.err ?? "", command };
  }
  const { running, wanted, missing, notServing, isShort } = verdict;
  if (missing === 0) return null;
  const reason = notServing.find(({ status }) => status.err !== "")?.status.err ?? "";
  // No task will follow, so there is no start to wait for.
  const hasEnded = verdict.condition === "exited" && notServing.length === 0;
  const failure = lastFailure(sinceLastRuns(tasks));
  const detail = hasEnded
    ? `${failure || "exited with 0"}; its restart policy does not start it again`
    : service.startWait?.reason || reason || failure;
  // `isShort` is set once tasks are missing for longer than a start may take. Until then, only a known
  // reason is worth a note.
  if (!isShort && detail === "") return null;
  const hosts = hostsOf(view, tasks, notServing);
  const cause = causeOf(view, hosts);
  // Whether a drain has left the service no host, which lasts until a user acts. A reboot ends its own drain.
  const isDrainedOut =
    running === 0 && cause === "drain" && notServing.every(findsNoHost) && !hosts.some(isRebooting);
  // Whether a task waits for a removed host that had its data. `swarmd status` no longer lists that host,
  // so the shortage must be more than a note.
  const isStranded = notServing.some(task => taskBlocker(task) === "removed-home");
  const severity = running === 0 ? "urgent" : "warning";
  return {
    kind: "tasks",
    level: isShort || hasEnded || isDrainedOut || isStranded ? severity : "note",
    text: `${name} has ${running} of ${plural(wanted, "task")}`,
    detail: detail || (notServing[0]?.status.message ?? ""),
    command,
    ...(cause !== null && { cause }),
  };
}

function findsNoHost(task: Task): boolean {
  const blocker = taskBlocker(task);
  return blocker === "home" || blocker === "unavailable";
}

/**
 * The finding for a global service that no host can run. It then wants no tasks, so it would not show up as
 * a shortage.
 */
function withoutHost(
  view: StateView,
  { spec }: Service,
  { isLoss, away, text }: HostShortage,
): Finding {
  const cause = causeOf(view, away);
  return {
    kind: "tasks",
    // Only a note during a reboot, which ends its own drain.
    level: isLoss && !away.some(isRebooting) ? "urgent" : "note",
    text: `${spec.Name} ${isLoss ? "has lost its last host" : "has no host yet"}`,
    detail: text,
    command: away.length > 0 ? "swarmd node ls" : `swarmd service inspect --pretty ${spec.Name}`,
    ...(cause !== null && { cause }),
  };
}

/** The host of each task that is not serving, or that of the task that it replaces. */
function hostsOf(
  view: StateView,
  tasks: readonly Task[],
  notServing: readonly Task[],
): readonly (Node | undefined)[] {
  // A replacement may have no host yet. Its slot's newest task that has one then shows which host was lost.
  const placed = Map.groupBy(
    tasks.filter(task => task.nodeId !== ""),
    slotOrNode,
  );
  return notServing.map(task => {
    const nodeId = task.nodeId || (newest(placed.get(slotOrNode(task)) ?? [])?.nodeId ?? "");
    return view.table("nodes").get(nodeId);
  });
}

/**
 * Why these hosts cause a shortage of tasks. Null unless each of them is down, drained or *sick*, which
 * means that it cannot start or stop containers.
 */
function causeOf(
  view: StateView,
  hosts: readonly (Node | undefined)[],
): Required<Problem>["cause"] | null {
  const causes = hosts.map(node => {
    if (node?.spec.Availability === "drain") return "drain";
    if (node !== undefined && isUnder(view, node.id, "skip")) return "sick";
    return isSilent(node?.status.state) ? "down" : null;
  });
  if (causes.length === 0 || causes.includes(null)) return null;
  if (causes.includes("down")) return "down";
  return causes.includes("sick") ? "sick" : "drain";
}

function recentFailures({ spec }: Service, failed: readonly Task[]): Finding | null {
  if (failed.length === 0) return null;
  return {
    kind: "tasks",
    level: "note",
    text: `${plural(failed.length, "task")} of ${spec.Name} failed`,
    detail: lastFailure(failed),
    command: `swarmd logs ${spec.Name}`,
  };
}
