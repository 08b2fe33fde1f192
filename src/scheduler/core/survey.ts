import { deepEqual } from "../../base/deep-equal.ts";
import { hasCondition } from "../../model/state/conditions.ts";
import type { Affinity } from "./affinity.ts";
import type { ClusterTracker } from "./cluster-info.ts";
import type { Demand } from "./demand.ts";
import type { LastResorts } from "./failures.ts";
import { type Filter, filtersFor, refusedBy } from "./filters.ts";
import type { HeapItem } from "./heap.ts";
import { type NodeInfo, serviceTasks } from "./node-info.ts";
import { type Candidate, reservedShare, SICK_RANK } from "./rank.ts";
import { SpreadTree } from "./spread-tree.ts";

/**
 * Tasks of one service and spec version. They have the same requirements, so one examination of the
 * nodes serves all.
 */
export interface TaskGroup {
  readonly serviceId: string;
  readonly demand: Demand;
  /** Nodes to use last, for example because such tasks keep failing there. A higher number is worse. */
  readonly lastResorts: LastResorts;
  /** Sick hosts, which get a task only if no other node fits. */
  readonly avoided: ReadonlySet<string>;
  readonly affinity?: Affinity | null;
}

/** All filters that a node must pass for a task of the group. */
export function filtersOf({
  demand,
  affinity,
}: Pick<TaskGroup, "demand" | "affinity">): readonly Filter[] {
  return affinity ? [...filtersFor(demand), ...affinity.filters] : filtersFor(demand);
}

interface Entry extends Candidate, HeapItem {
  info: NodeInfo;
  leaf: SpreadTree<Entry>;
  /** The filter that refuses tasks on the node; null if the node has room. */
  refusedBy: Filter | null;
}

/**
 * Which nodes have room for a group of tasks, and in which order. A survey examines nodes in portions and
 * stays valid if it learns of each changed node. So one examination of a node serves many plans.
 *
 * There are three ways to examine the nodes:
 * - By "level", a node's number of tasks. If tasks go to the node with the fewest tasks, nodes are examined
 *   from the lowest level up, and only until the best one is certain.
 * - By id. With any other strategy, or with spread preferences, all nodes are examined.
 * - A "shortlist" comes before either. If the tasks must run on a node with a certain other service, only
 *   the nodes of that service can fit. The rest is examined only if none does, to explain the refusal.
 */
export class Survey {
  readonly group: TaskGroup;
  readonly #cluster: ClusterTracker;
  readonly #filters: readonly Filter[];
  readonly #tree: SpreadTree<Entry>;
  readonly #entries = new Map<string, Entry>();
  readonly #byLevel: boolean;
  /** The progress: lower levels are examined, and this one up to the id `#examinedTo`. */
  #level = 0;
  #examinedTo = "";
  #complete = false;
  /** Whether the nodes of the service that an affinity rule requires have all been examined. */
  #hasShortlist = false;

  constructor(group: TaskGroup, cluster: ClusterTracker) {
    const { demand } = group;
    this.group = group;
    this.#cluster = cluster;
    this.#filters = filtersOf(group);
    this.#tree = new SpreadTree(demand.strategy);
    this.#byLevel = demand.strategy === "spread" && demand.preferences.length === 0;
  }

  /** Whether `choose` can answer. */
  get ready(): boolean {
    if (this.#complete || (this.#hasShortlist && this.#tree.best !== undefined)) return true;
    // No later node can beat the emptiest one so far, unless that has tasks of this service (`own`), misses
    // a soft affinity rule (`unmet`), or is a node to avoid (`penalty`).
    const best = this.#byLevel ? this.#tree.best : undefined;
    if (best === undefined || best.own > 0 || best.unmet > 0 || best.penalty > 0) return false;
    return this.#hasPassed(best.tasks, best.nodeId);
  }

  /** Whether the survey is valid for this group. */
  isOf({ serviceId, demand, lastResorts, avoided, affinity }: TaskGroup): boolean {
    const own = this.group;
    return (
      own.serviceId === serviceId &&
      own.demand === demand &&
      own.affinity?.key === affinity?.key &&
      deepEqual([...own.avoided], [...avoided]) &&
      sameTimes(own.lastResorts, lastResorts)
    );
  }

  /**
   * Examines up to `visits` further nodes until the survey is ready. Returns how many it examined.
   */
  advance(visits: number): number {
    const neededId = this.group.affinity?.neededId ?? null;
    if (neededId !== null && !this.#hasShortlist) {
      const nodes = this.#cluster.nodesWith(neededId);
      for (const { id } of nodes) this.#visit(id);
      this.#hasShortlist = true;
      if (this.ready) return nodes.length;
    }
    return this.#byLevel ? this.#advanceByLevel(visits) : this.#advanceById(visits);
  }

  #advanceByLevel(visits: number): number {
    const levels = this.#cluster.levels();
    const { ids } = this.#cluster;
    let done = 0;
    let place = this.#cluster.firstAfter(this.#examinedTo);
    while (done < visits && !this.ready) {
      const next = levels.next(this.#level, place);
      if (next === null) {
        this.#complete = true;
        break;
      }
      const id = ids[next.place] ?? "";
      this.#level = next.level;
      this.#examinedTo = id;
      place = next.place + 1;
      this.#visit(id);
      done += 1;
    }
    return done;
  }

  #advanceById(visits: number): number {
    if (this.#complete) return 0;
    const { ids } = this.#cluster;
    const start = this.#cluster.firstAfter(this.#examinedTo);
    const end = Math.min(ids.length, start + visits);
    for (let i = start; i < end; i++) {
      const id = ids[i] ?? "";
      this.#examinedTo = id;
      this.#visit(id);
    }
    this.#complete = end === ids.length;
    return end - start;
  }

  /** Updates the survey after a node was changed, added or removed. */
  refresh(nodeId: string): void {
    const tasks = this.#cluster.get(nodeId)?.tasks ?? 0;
    const isKnown = this.#hasShortlist || this.#entries.has(nodeId);
    if (isKnown || this.#hasPassed(tasks, nodeId)) this.#visit(nodeId);
  }

  /** Whether the examination has passed the position of this node, and will not come back to it. */
  #hasPassed(tasks: number, nodeId: string): boolean {
    if (this.#complete) return true;
    if (this.#byLevel && tasks !== this.#level) return tasks < this.#level;
    return nodeId <= this.#examinedTo;
  }

  /** The node for a task of the group; null if none has room. The survey must be ready. */
  choose(taskId: string): NodeInfo | null {
    return this.#tree.choose(taskId)?.info ?? null;
  }

  /** Refused nodes by filter, in order of id. The survey must be complete. */
  refusals(): ReadonlyMap<Filter, readonly NodeInfo[]> {
    const refused = new Map<Filter, NodeInfo[]>(this.#filters.map(filter => [filter, []]));
    for (const id of this.#cluster.ids) {
      const entry = this.#entries.get(id);
      if (entry?.refusedBy) refused.get(entry.refusedBy)?.push(entry.info);
    }
    return refused;
  }

  #visit(nodeId: string): void {
    const info = this.#cluster.get(nodeId);
    const known = this.#entries.get(nodeId);
    if (known !== undefined) {
      if (info !== undefined && known.info.node === info.node) {
        this.#update(known, info);
        return;
      }
      // The node is gone, or its row has changed and it may belong to another leaf.
      this.#entries.delete(nodeId);
      const hasRoom = false;
      known.leaf.changed(known, hasRoom, -known.own);
    }
    if (info !== undefined) this.#add(info);
  }

  #add(info: NodeInfo): void {
    const { lastResorts, avoided, demand } = this.group;
    const { node } = info;
    // The penalty sorts healthy hosts (0) first, then those with a full disk (1), then last resorts, then
    // sick hosts. Only a node with an old copy of the task's data is worse (rank.ts).
    const byHealth = avoided.has(node.id) ? SICK_RANK : Number(hasCondition(node, "disk-space"));
    const entry: Entry = {
      nodeId: node.id,
      own: 0,
      tasks: 0,
      reserved: 0,
      unmet: 0,
      penalty: Math.max(lastResorts.get(node.id) ?? 0, byHealth),
      at: -1,
      info,
      leaf: this.#tree.leaf(demand.preferences.map(read => read(node))),
      refusedBy: null,
    };
    this.#entries.set(node.id, entry);
    this.#update(entry, info);
  }

  #update(entry: Entry, info: NodeInfo): void {
    const { demand, serviceId, affinity } = this.group;
    const own = serviceTasks(info, serviceId);
    const more = own - entry.own;
    entry.info = info;
    entry.own = own;
    entry.tasks = info.tasks;
    if (demand.strategy === "binpack") entry.reserved = reservedShare(info);
    if (affinity) entry.unmet = affinity.unmetOn(info);
    entry.refusedBy = refusedBy(this.#filters, info, demand, serviceId);
    entry.leaf.changed(entry, entry.refusedBy === null, more);
  }
}

function sameTimes(a: LastResorts, b: LastResorts): boolean {
  if (a.size !== b.size) return false;
  for (const [id, atMs] of a) if (b.get(id) !== atMs) return false;
  return true;
}
