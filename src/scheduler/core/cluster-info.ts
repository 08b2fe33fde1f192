import { deepEqual } from "../../base/deep-equal.ts";
import { assert } from "../../base/errors.ts";
import type { RowEvent } from "../../model/state/change.ts";
import { mayChangeEffects, nodesUnder } from "../../model/state/conditions.ts";
import type { Node, Task } from "../../model/state/rows.ts";
import { occupiesNode } from "../../model/state/serving.ts";
import { type StateView, specOfTask } from "../../model/state/view.ts";
import { type Demand, demandOf, NO_DEMAND } from "./demand.ts";
import type { GenericPool } from "./generic.ts";
import { NodeLevels } from "./levels.ts";
import {
  addClaim,
  type Claim,
  claimOf,
  emptyNodeInfo,
  type NodeInfo,
  removeClaim,
  serviceTasks,
} from "./node-info.ts";

/**
 * If reading all nodes ends in a plan that has spent more than this fraction of its limit on it, that plan
 * places no tasks, so that it stays short.
 */
const SMALL_READ = 1 / 4;
/** Reading a node costs as much as reading this many tasks. */
const TASKS_PER_NODE = 5;

/** A claim of the current plan, with the generic resources before it, which `release` must restore. */
interface Claimed {
  readonly info: NodeInfo;
  readonly claim: Claim;
  readonly genericBefore: GenericPool;
}

/**
 * Keeps a `NodeInfo` for each node up to date, for the scheduler. It applies each committed change, and
 * reads a node again where that is not enough. A plan claims resources as it places tasks, and releases them
 * at its end: only committed changes count.
 */
export class ClusterTracker {
  readonly #infos = new Map<string, NodeInfo>();
  /** Nodes whose tasks must be read again before the next pass. */
  readonly #stale = new Set<string>();
  /** Nodes with a higher id have not been read since the reset, and are in no list. Null: all were read. */
  #unreadAfter: string | null = null;
  #ids: string[] = [];
  /** The infos in the order of `#ids`. Nodes that were never read are undefined. */
  #inOrder: (NodeInfo | undefined)[] = [];
  #claimed: Claimed[] = [];
  /** The cache of `levels`. Null after a node was added or removed, which shifts the positions. */
  #levels: NodeLevels | null = null;
  /** The cached ids of sick hosts. Null after a condition has changed. */
  #avoided: ReadonlySet<string> | null = null;
  /** Ids of changed nodes. `SurveyCache` (scheduler.ts) ranks these nodes again, and then clears the set. */
  readonly touched = new Set<string>();

  /** Ids of all nodes, in order. */
  get ids(): readonly string[] {
    return this.#ids;
  }

  get(nodeId: string): NodeInfo | undefined {
    return this.#infos.get(nodeId);
  }

  /** The ids of the sick hosts, which get tasks last. */
  avoided(view: StateView): ReadonlySet<string> {
    this.#avoided ??= nodesUnder(view, "avoid");
    return this.#avoided;
  }

  /** In order of id. */
  *nodes(): Generator<NodeInfo> {
    for (const id of this.#ids) {
      const info = this.get(id);
      if (info !== undefined) yield info;
    }
  }

  /** The nodes that are not down and have tasks of the service, with those of the present plan. */
  nodesWith(serviceId: string): readonly Node[] {
    const nodes: Node[] = [];
    for (const info of this.#infos.values()) {
      const isThere = serviceTasks(info, serviceId) > 0 && info.node.status.state !== "down";
      if (isThere) nodes.push(info.node);
    }
    return nodes;
  }

  /**
   * An index of the nodes by their "level", the number of their tasks. It refers to a node by its `place`,
   * the position in `ids`. Only valid after `read` has returned true.
   */
  levels(): NodeLevels {
    if (this.#levels !== null) return this.#levels;
    const levels = new NodeLevels(this.#ids.length);
    this.#levels = levels;
    for (let place = 0; place < this.#inOrder.length; place++) {
      const info = this.#inOrder[place];
      if (info === undefined) continue;
      info.place = place;
      levels.move(place, info.tasks);
    }
    return levels;
  }

  /** The position in `ids` of the first node after this id. */
  firstAfter(id: string): number {
    let low = 0;
    let high = this.#ids.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#ids[middle] ?? "") <= id) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Discards everything. The next calls of `read` read it again. */
  reset(): void {
    assert(this.#claimed.length === 0, "no plan is being made");
    this.#infos.clear();
    this.touched.clear();
    this.#stale.clear();
    this.#ids = [];
    this.#inOrder = [];
    this.#levels = null;
    this.#avoided = null;
    this.#unreadAfter = "";
  }

  /** Applies one change. `view` is the state after its commit. */
  observe(event: RowEvent, view: StateView): void {
    if (mayChangeEffects(event)) this.#avoided = null;
    if (event.table === "nodes") this.#observeNode(event.before, event.after, event.id);
    else if (event.table === "tasks") this.#observeTask(event.before, event.after, view);
  }

  /**
   * Brings the nodes up to date, and stops once it has read `tasksMax` tasks; a node counts as several.
   * Returns whether this plan may place tasks. If not, call it again in the next plan.
   */
  read(view: StateView, tasksMax: number): boolean {
    let cost = 0;
    for (const nodeId of this.#stale) {
      if (cost >= tasksMax) return false;
      this.#stale.delete(nodeId);
      const node = view.table("nodes").get(nodeId);
      if (node === undefined) continue;
      cost += this.#readNode(view, node, this.firstAfter(nodeId) - 1);
      this.touched.add(nodeId);
    }
    if (this.#unreadAfter === null) return true;
    for (const node of view.table("nodes").after(this.#unreadAfter)) {
      if (cost >= tasksMax) return false;
      this.#unreadAfter = node.id;
      this.#ids.push(node.id);
      cost += this.#readNode(view, node, this.#ids.length - 1);
    }
    this.#unreadAfter = null;
    // Build the index now, so that this plan bears its cost.
    this.levels();
    return cost <= tasksMax * SMALL_READ;
  }

  /** Reserves resources for a placement of the present plan. */
  claim(nodeId: string, claim: Claim): void {
    const info = this.#infos.get(nodeId);
    assert(info !== undefined, `placement on unknown node ${nodeId}`);
    this.#claimed.push({ info, claim, genericBefore: info.generic });
    addClaim(info, claim);
    this.#markChanged(info);
  }

  /**
   * Takes a task off its node in this tracker only, to see where else it would go. `release` does not undo
   * it.
   */
  vacate(nodeId: string, claim: Claim): void {
    const info = this.#infos.get(nodeId);
    assert(info !== undefined, `task on unknown node ${nodeId}`);
    removeClaim(info, claim);
    this.#markChanged(info);
  }

  /** Ends a plan and releases its claims. */
  release(): void {
    for (const { info, claim, genericBefore } of this.#claimed.reverse()) {
      removeClaim(info, claim);
      info.generic = genericBefore;
      this.#markChanged(info);
    }
    this.#claimed = [];
  }

  #markChanged(info: NodeInfo): void {
    this.touched.add(info.node.id);
    this.#levels?.move(info.place, info.tasks);
  }

  #observeNode(before: Node | null, after: Node | null, id: string): void {
    // The node has not been read yet, so reading it will include this change.
    if (this.#unreadAfter !== null && id > this.#unreadAfter) return;
    this.touched.add(id);
    if (after === null) {
      this.#forget(id);
      return;
    }
    const at = this.firstAfter(id);
    if (this.#ids[at - 1] !== id) {
      this.#ids.splice(at, 0, id);
      this.#inOrder.splice(at, 0, undefined);
      this.#levels = null;
    }
    const info = this.#infos.get(id);
    if (info === undefined) {
      this.#stale.add(id);
      return;
    }
    info.node = after;
    const resources = before?.description?.resources;
    if (!deepEqual(resources, after.description?.resources)) this.#stale.add(id);
  }

  #forget(id: string): void {
    const at = this.firstAfter(id) - 1;
    if (this.#ids[at] === id) {
      this.#ids.splice(at, 1);
      this.#inOrder.splice(at, 1);
    }
    this.#levels = null;
    this.#infos.delete(id);
    this.#stale.delete(id);
  }

  #observeTask(before: Task | null, after: Task | null, view: StateView): void {
    if (before !== null && occupiesNode(before)) this.#change(before, view, removeClaim);
    if (after !== null && occupiesNode(after)) this.#change(after, view, addClaim);
  }

  #change(task: Task, view: StateView, apply: (info: NodeInfo, claim: Claim) => void): void {
    const info = this.#infos.get(task.nodeId);
    if (info === undefined || this.#stale.has(task.nodeId)) return;
    const demand = this.#demandOf(task, view);
    // Without the task's spec, or with generic resources, the change cannot be applied: read the node again.
    if (demand === null || task.assignedGeneric.length > 0) this.#stale.add(task.nodeId);
    else apply(info, claimOf(task, demand));
    this.#markChanged(info);
  }

  #demandOf(task: Task, view: StateView): Demand | null {
    const row = specOfTask(view, task);
    return row === undefined ? null : demandOf(row.spec);
  }

  /** Reads a node and its tasks from the state. Returns the cost, counted in tasks. */
  #readNode(view: StateView, node: Node, place: number): number {
    const info = emptyNodeInfo(node);
    const tasks = view.tasksOfNode(node.id);
    for (const task of tasks) {
      if (occupiesNode(task)) {
        addClaim(info, claimOf(task, this.#demandOf(task, view) ?? NO_DEMAND));
      }
    }
    info.place = place;
    this.#inOrder[place] = info;
    this.#infos.set(node.id, info);
    this.#levels?.move(place, info.tasks);
    return tasks.length + TASKS_PER_NODE;
  }
}
