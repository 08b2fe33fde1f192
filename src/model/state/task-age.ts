import { compareText } from "../../base/text.ts";
import type { Task } from "./rows.ts";

/**
 * Orders the tasks of a slot by age. The spec version decides first, because the clocks of two
 * leaders may differ. If two tasks were created in the same millisecond, the one that ended first
 * is older.
 */
export function compareByAge(a: Task, b: Task): number {
  return (
    a.specVersion - b.specVersion ||
    orderMsOf(a) - orderMsOf(b) ||
    compareEnds(a.endedAtMs, b.endedAtMs) ||
    compareText(a.id, b.id)
  );
}

/** Makes a new task younger than the other tasks of its slot, even if the clock has been set back. */
export function asYoungest(task: Task, others: readonly Task[]): Task {
  const last = others.findLast(({ specVersion }) => specVersion === task.specVersion);
  const isInOrder = last === undefined || orderMsOf(last) <= task.createdAtMs;
  return isInOrder ? task : { ...task, orderMs: orderMsOf(last) + 1 };
}

function orderMsOf({ orderMs, createdAtMs }: Task): number {
  return orderMs ?? createdAtMs;
}

/** Compares end times. A task that has not ended has the time 0, and comes last. */
function compareEnds(a: number, b: number): number {
  if (a === b) return 0;
  if (a === 0 || b === 0) return a === 0 ? 1 : -1;
  return a - b;
}
