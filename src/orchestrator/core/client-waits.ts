import { readService } from "../../model/service/read-service.ts";
import { findDependency, servicesAfter } from "../../model/service/start-order.ts";
import { CLIENT_WAIT_MS, type ClientWait, closedPorts } from "../../model/state/client-wait.ts";
import type { Task } from "../../model/state/rows.ts";
import { isFit, isServing, isShuttingDown } from "../../model/state/serving.ts";
import { isTerminal, isWanted } from "../../model/state/task-state.ts";
import type { ServiceDraft, Slot } from "./draft.ts";

/**
 * Plans client waits. While a serving task is being replaced, nodes hold back new connections to its ports
 * instead of refusing them. The wait is stored on the successor. So it ends if the successor crashes, and
 * clients of a stopped service do not wait.
 */
export function planClientWaits(draft: ServiceDraft): void {
  for (const slot of draft.slots()) {
    for (const task of slot.wanted) {
      const wait = remainingWait(
        draft,
        task,
        newWait(draft, slot, task) ?? task.clientWait ?? null,
      );
      if (wait !== (task.clientWait ?? null)) draft.setClientWait(task, wait);
      if (wait !== null) draft.wakeAt(wait.untilMs);
    }
  }
}

/**
 * The wait that begins in this plan, or null. A wait begins when the successor is created, and again when
 * its predecessor is stopped. The first case matters with start-first, where the successor may get
 * connections before it listens.
 */
function newWait(draft: ServiceDraft, { tasks }: Slot, successor: Task): ClientWait | null {
  const { view, nowMs } = draft;
  const stored = view.table("tasks");
  const isStoppedNow = ({ id, desiredState }: Task): boolean =>
    !isWanted(desiredState) && isWanted(stored.get(id)?.desiredState ?? desiredState);
  const isNew = stored.get(successor.id) === undefined;
  const earlier = tasks
    .slice(0, tasks.indexOf(successor))
    .filter(task => !isTerminal(task.status.state) && (isNew || isStoppedNow(task)));
  const old = earlier.find(task => isServing(view, task)) ?? earlier.at(-1);
  if (old === undefined || old.networks.length === 0 || isOptional(draft)) return null;
  const { listening: ports = [] } = old.status;
  const hasServed = isServing(view, old) || (isShuttingDown(view, old) && isFit(old.status));
  if (hasServed && ports.length > 0) return { ports, untilMs: nowMs + CLIENT_WAIT_MS };
  // If the old task was replaced before it served, its successor inherits the wait.
  return old.clientWait ?? null;
}

/**
 * Whether all dependents declare the service optional. Then clients do not wait: such programs rely on a
 * refused connection, and waiting requests would occupy their workers. A service with a site is never
 * optional, because its visitors need it.
 */
function isOptional({ view, service }: ServiceDraft): boolean {
  const { hostRoutes, traefikRoutes, forkRoutes } = readService(service.spec);
  if (hostRoutes.length + traefikRoutes.length + forkRoutes.length > 0) return false;
  const dependencies = servicesAfter(view, service).flatMap(({ spec }) =>
    readService(spec).startsAfter.filter(
      ({ name }) => findDependency(full => view.serviceByName(full), spec, name)?.id === service.id,
    ),
  );
  return dependencies.length > 0 && dependencies.every(({ optional }) => optional);
}

/** What is left of the wait. Null once it has timed out, or the task serves on all its ports. */
function remainingWait(
  { view, nowMs }: ServiceDraft,
  task: Task,
  wait: ClientWait | null,
): ClientWait | null {
  if (wait === null || nowMs >= wait.untilMs) return null;
  if (isServing(view, task) && closedPorts(wait, task.status.listening).length === 0) return null;
  // The time may come from a leader whose clock was ahead.
  const latestMs = nowMs + CLIENT_WAIT_MS;
  return wait.untilMs > latestMs ? { ...wait, untilMs: latestMs } : wait;
}
