import { MS_PER_S } from "../../base/units.ts";
import { tasksOfReplica } from "../../model/service/kept-containers.ts";
import { hostnameOf, type Node, type Task } from "../../model/state/rows.ts";
import { compareByAge } from "../../model/state/task-age.ts";
import {
  compareTaskStates,
  hasRun,
  isTerminal,
  wasInterrupted,
} from "../../model/state/task-state.ts";
import type { StateView } from "../../model/state/view.ts";
import { downSinceMs, nodeOf } from "./nodes.ts";
import { taskRestartPolicy } from "./restart-delay.ts";

/**
 * A container can bring its host down, for example if it uses all memory. Its successor would do the
 * same to the next host. So a replica that loses one host after another waits longer and longer before it
 * gets a further one. The return of the host ends the wait, so a reboot delays no start.
 */

/** A host counts as lost "soon" if it goes down within this time after the task has started. */
const SOON_MS = 60_000;
/** The same limit for a task whose end is reported only after its host has rebooted. */
const SOON_WITH_RESTART_MS = 300_000;
/** Up to this many losses in a row cause no backoff. They may have other causes, such as a power cut. */
const LOSSES_WITHOUT_DELAY = 2;
/** After this many losses in a row, the replica waits for its last host instead of trying another. */
const HOSTS_MAX = 5;
const LEAST_DELAY_MS = 1_000;

/** Since when the task's host is down. Null if it is up, or if the task cannot have been running there. */
function lostAtMs({ status, desiredState }: Task, node?: Node): number | null {
  if (isTerminal(status.state) || desiredState === "ready" || node?.status.state !== "down") {
    return null;
  }
  return compareTaskStates(status.state, "ready") < 0 ? null : downSinceMs(node);
}

/** Whether the replica's last start before this task was on the same host. */
function hasStayed(view: StateView, task: Task): boolean {
  const previous = tasksOfReplica(view, task).findLast(
    other => compareByAge(other, task) < 0 && hasRun(other),
  );
  return previous?.nodeId === task.nodeId;
}

/**
 * How many hosts in a row were lost soon after a task of this slot and spec version had started there,
 * this task included. A task that ran longer resets the count.
 */
export function hostLosses(view: StateView, task: Task): number {
  const before = task.hostLosses ?? 0;
  const lostMs = lostAtMs(task, nodeOf(view, task.nodeId));
  const ranMs = task.runningSinceMs === 0 ? 0 : (lostMs ?? task.endedAtMs) - task.runningSinceMs;
  if (ranMs >= (wasInterrupted(task.status) ? SOON_WITH_RESTART_MS : SOON_MS)) return 0;
  if (lostMs === null) return before;
  // Until the replica is suspected, a host that is lost again counts once.
  const isRepeated = before > 0 && before <= LOSSES_WITHOUT_DELAY && hasStayed(view, task);
  return isRepeated ? before : before + 1;
}

/** Why the successor of a task must wait, and until when. Infinity: until the host returns. */
export interface LossBackoff {
  readonly untilMs: number;
  readonly reason: string;
}

/** The backoff before the task's successor, or null if it may start. The delay doubles up to a limit. */
export function backoffAfterLoss(view: StateView, task: Task, nowMs: number): LossBackoff | null {
  if ((task.hostLosses ?? 0) < LOSSES_WITHOUT_DELAY) return null;
  const losses = hostLosses(view, task);
  const node = nodeOf(view, task.nodeId);
  const lostMs = lostAtMs(task, node);
  const { delayMs, maxDelayMs } = taskRestartPolicy(view, task);
  const allowsBackoff = maxDelayMs > delayMs;
  if (lostMs === null || losses <= LOSSES_WITHOUT_DELAY || !allowsBackoff) return null;
  const what = `${losses} hosts in a row went down soon after this replica had started there`;
  if (losses >= HOSTS_MAX && node !== undefined) {
    const reason = `${what}: it waits until ${hostnameOf(node) || node.id} returns`;
    return { untilMs: Number.POSITIVE_INFINITY, reason };
  }
  const grownMs = Math.max(LEAST_DELAY_MS, delayMs) * 2 ** (losses - LOSSES_WITHOUT_DELAY);
  const backoffMs = Math.min(maxDelayMs, grownMs);
  const untilMs = lostMs + backoffMs;
  // The time may come from a leader whose clock was ahead.
  if (nowMs < lostMs || nowMs >= untilMs) return null;
  const seconds = Math.round(backoffMs / MS_PER_S);
  return { untilMs, reason: `${what}: its next start is delayed by ${seconds}s` };
}
