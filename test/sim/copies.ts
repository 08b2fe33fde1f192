import type { Commit } from "../../src/model/state/change.ts";
import { nodesUnder } from "../../src/model/state/conditions.ts";
import { isWanted } from "../../src/model/state/task-state.ts";
import type { StateView } from "../../src/model/state/view.ts";
import type { WorkerHost } from "./worker.ts";

/** The part of the workers' Engines that this rule needs. */
type Workers = readonly { readonly executor: Pick<WorkerHost["executor"], "runningTasks"> }[];

/** Finds two running containers of one slot. */
export class Copies {
  readonly #workers: () => Workers;
  /** Tasks of nodes that are down, or too sick to stop them. Their replacements run at the same time. */
  readonly #replaced = new Set<string>();
  #seenIndex = 0;

  constructor(workers: () => Workers) {
    this.#workers = workers;
  }

  /**
   * Call this after each commit on each manager. Returns an empty string if each slot has one
   * container.
   */
  check(view: StateView, { index, events }: Pick<Commit, "index" | "events">): string {
    if (index <= this.#seenIndex) return "";
    this.#seenIndex = index;
    for (const event of events) {
      if (event.table !== "nodes" || event.after?.status.state !== "down") continue;
      for (const { id } of view.tasksOfNode(event.id)) this.#replaced.add(id);
    }
    for (const task of [...nodesUnder(view, "skip")].flatMap(id => view.tasksOfNode(id)))
      if (!isWanted(task.desiredState)) this.#replaced.add(task.id);
    const running = new Map<string, string>();
    for (const id of this.#workers().flatMap(({ executor }) => executor.runningTasks())) {
      const task = view.table("tasks").get(id);
      if (task === undefined) continue;
      // Tasks of stateful services get no replacement meanwhile.
      if (task.stateful !== true && this.#replaced.has(id)) continue;
      const slot = `slot ${task.slot} of service ${task.serviceId}`;
      const other = running.get(slot);
      if (other !== undefined) return `tasks ${other} and ${id} both run in ${slot}`;
      running.set(slot, id);
    }
    return "";
  }
}
