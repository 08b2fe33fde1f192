import { readService } from "../../model/service/read-service.ts";
import type { Task } from "../../model/state/rows.ts";
import { occupiesNode } from "../../model/state/serving.ts";
import type { StateView } from "../../model/state/view.ts";
import { lastRuns } from "../../model/volumes/homes.ts";
import { volumesOfTask } from "../../model/volumes/slot-volumes.ts";
import { usersOf } from "../../model/volumes/users.ts";

/** By node id: true if a task there has not ended, false if the volume was only used there last. */
type Nodes = Map<string, boolean>;

interface ServiceTraces {
  readonly lastRuns: ReadonlyMap<number, Task>;
  /** By name of the volume. */
  readonly nodes: ReadonlyMap<string, Nodes>;
}

/**
 * Finds the nodes of volumes from the tasks that use them, for one plan. A volume is recorded only after
 * a task has started, and its other users must find its node before that.
 */
export class VolumeTraces {
  readonly #view: StateView;
  readonly #services = new Map<string, ServiceTraces>();
  readonly #names = new Map<string, Nodes>();

  constructor(view: StateView) {
    this.#view = view;
  }

  /** The nodes where a task has the volume, or had it last. */
  nodesOf(name: string): ReadonlyMap<string, boolean> {
    return this.#nodesOf(name);
  }

  /** The task that shows where the data of this task's slot is. */
  lastRunOf({ serviceId, slot }: Task): Task | undefined {
    return this.#ofService(serviceId).lastRuns.get(slot);
  }

  /** Notes a placement of this plan. */
  add(nodeId: string, names: readonly string[]): void {
    for (const name of names) this.#nodesOf(name).set(nodeId, true);
  }

  #nodesOf(name: string): Nodes {
    const known = this.#names.get(name);
    if (known !== undefined) return known;
    const nodes: Nodes = new Map();
    for (const { service } of usersOf(this.#view, name)) {
      if (readService(service.spec).isGlobal) continue;
      for (const [id, isLive] of this.#ofService(service.id).nodes.get(name) ?? []) {
        nodes.set(id, isLive || nodes.get(id) === true);
      }
    }
    this.#names.set(name, nodes);
    return nodes;
  }

  #ofService(id: string): ServiceTraces {
    return this.#services.getOrInsertComputed(id, () => tracesOf(this.#view, id));
  }
}

function tracesOf(view: StateView, serviceId: string): ServiceTraces {
  const tasks = view.tasksOfService(serviceId).filter(({ nodeId }) => {
    return view.table("nodes").get(nodeId) !== undefined;
  });
  // Skip stateful tasks: only the records say whether such a replica was released from its last node.
  const last = lastRuns(tasks).filter(({ stateful }) => stateful !== true);
  const live = tasks.filter(task => occupiesNode(task) && task.hasLeftVolumes !== true);
  const nodes = new Map<string, Nodes>();
  for (const task of [...last, ...live]) {
    for (const name of volumesOfTask(view, task)) {
      nodes.getOrInsertComputed(name, () => new Map()).set(task.nodeId, occupiesNode(task));
    }
  }
  return { lastRuns: new Map(last.map(task => [task.slot, task])), nodes };
}
