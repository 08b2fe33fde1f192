import { awaitsListening, portsToTakeOver, SLOW_START_MS } from "../../model/service/listening.ts";
import { readService } from "../../model/service/read-service.ts";
import { sameTasks } from "../../model/service/spec-equality.ts";
import { servicesAfter } from "../../model/service/start-order.ts";
import type { Task } from "../../model/state/rows.ts";
import { isTerminal, ranMs } from "../../model/state/task-state.ts";
import type { ServiceDraft, Slot } from "./draft.ts";
import { isUp } from "./nodes.ts";

/**
 * A new task counts as ready only once it listens on the ports on which its predecessor listened. So an
 * update needs no health check to avoid refused connections. `createInSlot` stores these ports in the task.
 */

/** Whether the task's status shows reliably on which ports its version listens. */
function showsPorts(task: Task): boolean {
  const { state, listening = [] } = task.status;
  if (task.runningSinceMs === 0 || state === "failed") return false;
  return listening.length > 0 || !isTerminal(state) || ranMs(task) >= SLOW_START_MS;
}

/**
 * A slot with a running task, which shows the ports to wait for. An added replica has no predecessor, but
 * must not get requests before it listens either.
 */
function servingSlot(draft: ServiceDraft): Slot | undefined {
  const settings = readService(draft.service.spec);
  const hasNumberedSlots = draft.kind === "number";
  if (!hasNumberedSlots || !settings.startsFirst || !awaitsListening(settings)) return undefined;
  return draft.slots().find(({ wanted }) => wanted.some(task => isUp(draft.view, task)));
}

/** Whether no task of the slot is up, because its last one was still waiting for its ports. */
function isOpening({ view }: ServiceDraft, { tasks, wanted }: Slot): boolean {
  const last = tasks.at(-1);
  const waits = last?.awaitedPorts !== undefined && last.runningSinceMs === 0;
  return waits && !wanted.some(task => isUp(view, task));
}

/**
 * The task whose ports a new task takes over. During an update this may be an ended task: the old task
 * may have stopped already, and its first successor may have crashed.
 */
function predecessorIn({ view, service }: ServiceDraft, { tasks, wanted }: Slot): Task | undefined {
  const serving = wanted.find(task => isUp(view, task));
  const { state } = service.updateStatus ?? {};
  if (state !== "updating" && state !== "rollback_started") return serving;
  return serving ?? tasks.findLast(showsPorts);
}

/** The ports on which a new task must listen before it is ready, in either order of an update. */
export function portsToAwait(draft: ServiceDraft, key: string, version: number): readonly number[] {
  const own = draft.slot(key);
  const referenceSlot =
    own === undefined || isOpening(draft, own) ? (servingSlot(draft) ?? own) : own;
  if (referenceSlot === undefined) return [];
  const listening = predecessorIn(draft, referenceSlot)?.status.listening;
  if (listening === undefined) return [];
  const spec = draft.specOf(version);
  const hasDependants = servicesAfter(draft.view, draft.service).length > 0;
  const ports = portsToTakeOver(readService(spec), listening, hasDependants);
  // Wait only for ports that earlier tasks of this spec have opened. Otherwise a rollback would wait for
  // a port that only the newer program opens.
  const tasksOfSameSpec = referenceSlot.tasks.filter(
    task => showsPorts(task) && sameTasks(draft.specOf(task.specVersion), spec),
  );
  if (tasksOfSameSpec.length === 0) return ports;
  return ports.filter(port =>
    tasksOfSameSpec.some(({ status }) => status.listening?.includes(port)),
  );
}
