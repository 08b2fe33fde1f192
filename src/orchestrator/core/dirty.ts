import type { ServiceSpec } from "../../model/api/service-spec.ts";
import { precedesRestart } from "../../model/service/restarts.ts";
import { samePlacement, sameTasks } from "../../model/service/spec-equality.ts";
import { isStoppedOnNodes, nodeTestOf } from "../../model/service/stopping.ts";
import type { Service, Task } from "../../model/state/rows.ts";
import { type StateView, specOfTask } from "../../model/state/view.ts";
import { nodeOf } from "./nodes.ts";

type Difference = "none" | "placement" | "task";

/**
 * Finds "dirty" tasks, which differ from the present spec of their service. Replicas, service labels
 * and update settings do not concern tasks. A new placement concerns only tasks whose node no
 * longer fits (SwarmKit orchestrator/task.go IsTaskDirty). Each version of the spec is compared
 * once, not for each task.
 */
export class DirtyCheck {
  readonly #view: StateView;
  readonly service: Service;
  readonly #differences = new Map<string, Difference>();

  constructor(view: StateView, service: Service) {
    this.#view = view;
    this.service = service;
  }

  isDirty(task: Task): boolean {
    if (task.specVersion === this.service.specVersion) return false;
    const difference = this.#differenceOf(task);
    if (difference === "placement") return !this.#fits(task);
    return difference === "task";
  }

  /** Whether the task's spec defines the same containers and placement as the current spec. */
  isSame(task: Task): boolean {
    return this.#differenceOf(task) === "none";
  }

  #differenceOf(task: Task): Difference {
    // Only slot 1 can have another result than the rest (`sameTasks`).
    return this.#differences.getOrInsertComputed(`${task.specVersion} ${task.slot === 1}`, () => {
      const old = specOfTask(this.#view, task);
      if (old === undefined || precedesRestart(this.service, task.specVersion)) return "task";
      return compareSpecs(old.spec, this.service, task.slot);
    });
  }

  #fits(task: Task): boolean {
    const node = nodeOf(this.#view, task.nodeId);
    return node !== undefined && nodeTestOf(this.service)(node);
  }
}

function compareSpecs(old: ServiceSpec, now: Service, slot: number): Difference {
  if (!sameTasks(old, now.spec, slot)) return "task";
  return samePlacement(old, now.spec) && !isStoppedOnNodes(now) ? "none" : "placement";
}
