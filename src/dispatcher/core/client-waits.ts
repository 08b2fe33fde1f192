import { type ClientWait, closedPorts } from "../../model/state/client-wait.ts";
import type { Task } from "../../model/state/rows.ts";
import { isTerminal, isWanted } from "../../model/state/task-state.ts";

/**
 * While a task is being replaced, nodes hold back new connections to it instead of refusing them. The
 * orchestrator stores this `ClientWait` on the new task, and this file derives what the nodes are told.
 */

function liveWait({ clientWait, desiredState, status }: Task): ClientWait | null {
  return clientWait && isWanted(desiredState) && !isTerminal(status.state) ? clientWait : null;
}

/** Whether this change of a task may change the wait of its service. */
export function changesWait(before: Task | null, after: Task | null): boolean {
  return (before && liveWait(before)) !== (after && liveWait(after));
}

/** Merges the waits of a service's tasks, including tasks that have no node or address yet. */
export function waitOfService(tasks: readonly Task[]): ClientWait | null {
  const waits = tasks.flatMap(task => liveWait(task) ?? []);
  if (waits.length === 0) return null;
  return {
    ports: [...new Set(waits.flatMap(({ ports }) => ports))].sort((a, b) => a - b),
    untilMs: waits.reduce((latestMs, { untilMs }) => Math.max(latestMs, untilMs), 0),
  };
}

/** The task's wait, restricted to the ports that it has not opened yet. Null if all are open. */
export function waitOfEndpoint(task: Task): ClientWait | null {
  const wait = liveWait(task);
  if (wait === null) return null;
  const ports = closedPorts(wait, task.status.listening);
  return ports.length === 0 ? null : { ports, untilMs: wait.untilMs };
}
