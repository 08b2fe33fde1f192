import { compareTaskStates, isTerminal } from "../model/state/task-state.ts";
import { volumesOfSlot } from "../model/volumes/slot-volumes.ts";
import type { TaskRecord } from "./local-store.ts";
import type { Partner } from "./pairs.ts";

/**
 * Holds back a task while a dropped task with the same volume still runs on this node. The managers
 * drop the tasks of a node that is down, for example for a restore. When the node returns, only the
 * node knows that their containers still run.
 */
export class FormerWriters {
  /** Dropped tasks that may still run. `Partner` is the interface of a task's runner. */
  readonly #running = new Set<Partner>();
  readonly #waiting = new Set<Partner>();

  /** Call this when the goal or the state of a task has changed. */
  observe(task: Partner): void {
    const { goal, status } = task.record;
    const mayRun = compareTaskStates(status.state, "starting") >= 0 && !isTerminal(status.state);
    const isDropped = goal === "gone";
    if (isDropped && mayRun) {
      this.#running.add(task);
      return;
    }
    const wasRunning = this.#running.delete(task);
    if (!wasRunning) return;
    for (const waiting of this.#waiting) waiting.poke();
    this.#waiting.clear();
  }

  /** Whether the task must not start yet. It is poked when that may have changed. */
  holds(task: Partner): boolean {
    if (this.#running.size === 0 || task.record.status.state !== "ready") return false;
    const own = new Set(volumesOf(task.record));
    const isHeld = [...this.#running].some(({ record }) => volumesOf(record).some(v => own.has(v)));
    if (isHeld) this.#waiting.add(task);
    return isHeld;
  }
}

function volumesOf({ assigned: { spec, task } }: TaskRecord): readonly string[] {
  return volumesOfSlot(spec, task.slot, task.serviceId);
}
