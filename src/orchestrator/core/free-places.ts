import { bondsOf } from "../../model/service/affinity.ts";
import type { Node, Task } from "../../model/state/rows.ts";
import { occupiesNode } from "../../model/state/serving.ts";
import { isTerminal } from "../../model/state/task-state.ts";
import { specOfTask } from "../../model/state/view.ts";
import { Affinity, nodesOfTasks } from "../../scheduler/core/affinity.ts";
import { type Demand, demandOf, NO_DEMAND } from "../../scheduler/core/demand.ts";
import { filtersFor, refusedBy } from "../../scheduler/core/filters.ts";
import { claimGeneric } from "../../scheduler/core/generic.ts";
import { addClaim, claimOf, emptyNodeInfo } from "../../scheduler/core/node-info.ts";
import { PairDemands } from "../../scheduler/core/pair-demand.ts";
import { filtersOf } from "../../scheduler/core/survey.ts";
import { type ServiceDraft, wantedOf } from "./draft.ts";

/** Whether the task should run and has no node yet. */
export function isUnplaced(task: Task): boolean {
  return !isTerminal(task.status.state) && !occupiesNode(task);
}

/** Whether one task on a node can prevent another from fitting there. */
function takesRoom({ hostPorts, maxReplicas, nanoCpus, memoryBytes, generic }: Demand): boolean {
  return (
    hostPorts.length > 0 || maxReplicas > 0 || nanoCpus > 0 || memoryBytes > 0 || generic.size > 0
  );
}

/**
 * Counts how many more tasks of a service the scheduler could place. A "place" is room for one task on a
 * node. Updates use this to learn whether a new task fits beside the old one. Resources of the service's own
 * stopping tasks count as free. Nodes are examined only when necessary.
 */
export class FreePlaces {
  readonly #draft: ServiceDraft;
  readonly #demand: Demand;
  readonly #newSlots: number;
  /** False if tasks of the service never compete for places. */
  readonly limited: boolean;
  /** The ids of the service's wanted tasks, which keep their places. Null until needed. */
  #staying: ReadonlySet<string> | null = null;
  #unexamined: Iterator<Node> | null = null;
  /** Free places on the nodes that were examined. */
  #found = 0;
  /** Places given to tasks that have no node yet. */
  #taken = 0;
  /** Cached affinity rules, by the set of tasks that stay. */
  readonly #affinities = new WeakMap<ReadonlySet<string>, Affinity | null>();

  /** @param newSlots - how many places the caller may ask for, in addition to one per existing slot. */
  constructor(draft: ServiceDraft, newSlots = 0) {
    this.#newSlots = newSlots;
    this.#draft = draft;
    this.#demand = new PairDemands().of(draft.view, draft.service.spec);
    const bonds = bondsOf(draft.view, draft.service);
    this.limited = takesRoom(this.#demand) || bonds.some(({ isSoft }) => !isSoft);
  }

  /** Whether there is a free place on this node, or on any node if `nodeId` is null. */
  has(nodeId: string | null): boolean {
    const staying = this.#stayingTasks();
    if (nodeId === null) return this.#find(1, staying);
    const node = this.#draft.view.table("nodes").get(nodeId);
    return node !== undefined && this.#placesOn(node, 1, staying) > 0;
  }

  /** Whether a node other than these has a place. */
  hasOutside(nodeIds: ReadonlySet<string>): boolean {
    const nodes = this.#draft.view.table("nodes").unordered();
    return nodes.some(({ id }) => !nodeIds.has(id) && this.has(id));
  }

  /**
   * Whether there is a place for one more task. With null for any node, the place is also reserved, so that
   * later calls do not count it again. A place on a given node is only checked.
   */
  take(nodeId: string | null): boolean {
    if (nodeId !== null) return this.has(nodeId);
    const staying = this.#stayingTasks();
    if (!this.#find(this.#taken + 1, staying)) return false;
    this.#taken += 1;
    return true;
  }

  /** Whether a new task would fit in the place of this task after its end. */
  fitsInPlaceOf(task: Task): boolean {
    const node = this.#draft.view.table("nodes").get(task.nodeId);
    if (node === undefined) return false;
    const staying = new Set(this.#wanted().map(({ id }) => id));
    staying.delete(task.id);
    return this.#placesOn(node, 1, staying) > 0;
  }

  #wanted(): readonly Task[] {
    return this.#draft.slots().flatMap(wantedOf);
  }

  /** Returns `#staying`. The first call also reserves a place for each wanted task that has no node yet. */
  #stayingTasks(): ReadonlySet<string> {
    if (this.#staying !== null) return this.#staying;
    const wanted = this.#wanted();
    this.#taken = wanted.filter(isUnplaced).length;
    this.#staying = new Set(wanted.map(({ id }) => id));
    return this.#staying;
  }

  /** Examines nodes until it has found `count` places. */
  #find(count: number, staying: ReadonlySet<string>): boolean {
    this.#unexamined ??= this.#draft.view.table("nodes").all()[Symbol.iterator]();
    const most = this.#draft.slots().length + this.#newSlots;
    while (this.#found < count) {
      const next = this.#unexamined.next();
      if (next.done === true) return false;
      this.#found += this.#placesOn(next.value, most, staying);
    }
    return true;
  }

  /** Whether the task belongs to this service and does not stay, or is a companion of such a task. */
  #isLeaving({ id, serviceId, mainTaskId }: Task, staying: ReadonlySet<string>): boolean {
    const { view, service } = this.#draft;
    if (serviceId === service.id) return !staying.has(id);
    const main = mainTaskId === undefined ? undefined : view.table("tasks").get(mainTaskId);
    return main?.serviceId === service.id && !staying.has(main.id);
  }

  #affinityWith(staying: ReadonlySet<string>): Affinity | null {
    const { view, service } = this.#draft;
    const census = (serviceId: string): readonly Node[] => {
      const tasks = view.tasksOfService(serviceId);
      return nodesOfTasks(
        view,
        tasks.filter(task => !this.#isLeaving(task, staying)),
      );
    };
    if (!this.#affinities.has(staying))
      this.#affinities.set(staying, Affinity.of(view, service, census));
    return this.#affinities.get(staying) ?? null;
  }

  /** How many more tasks fit on the node, up to `most`. */
  #placesOn(node: Node, most: number, staying: ReadonlySet<string>): number {
    const { view, service } = this.#draft;
    const { id: serviceId } = service;
    const demand = this.#demand;
    const filters = filtersOf({ demand, affinity: this.#affinityWith(staying) });
    const info = emptyNodeInfo(node);
    // If even the empty node refuses the task, there is no need to fill it.
    if (refusedBy(filtersFor(demand), info, demand, serviceId) !== null) return 0;
    for (const task of view.tasksOfNode(node.id)) {
      if (this.#isLeaving(task, staying) || !occupiesNode(task)) continue;
      const spec = specOfTask(view, task)?.spec;
      addClaim(info, claimOf(task, spec === undefined ? NO_DEMAND : demandOf(spec)));
    }
    let places = 0;
    while (places < most && refusedBy(filters, info, demand, serviceId) === null) {
      const assignedGeneric = claimGeneric(info.generic, demand.generic);
      addClaim(info, { serviceId, demand, assignedGeneric, wanted: true });
      places += 1;
    }
    return places;
  }
}
