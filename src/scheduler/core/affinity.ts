import {
  type Bond,
  bondsOf,
  bondText,
  type NamedService,
  ownBonds,
  placeReader,
} from "../../model/service/affinity.ts";
import type { Node, Task } from "../../model/state/rows.ts";
import { occupiesNode } from "../../model/state/serving.ts";
import { isWanted } from "../../model/state/task-state.ts";
import type { StateView } from "../../model/state/view.ts";
import { waitReason } from "../../model/state/wait-reasons.ts";
import { type Filter, nodesText } from "./filters.ts";
import { type NodeInfo, serviceTasks } from "./node-info.ts";

/**
 * Turns affinity rules into filters and preferences. A `Bond` is one rule between this service and an
 * `other` one: they must run `near` each other, or `apart`. Its `unit` is a node label that groups nodes,
 * such as a zone, or "" for single nodes. A soft rule is only a preference. A rule is reverse if the other
 * service declares it.
 */

/** Returns the nodes that have tasks of a service. */
export type Census = (serviceId: string) => Iterable<Node>;

/** Whether the task counts for affinity. A task on a down node does not, or it would block its successor. */
export function isPresent(view: StateView, task: Task): boolean {
  if (!isWanted(task.desiredState) || !occupiesNode(task)) return false;
  return (view.table("nodes").get(task.nodeId)?.status.state ?? "down") !== "down";
}

/** The nodes of the tasks that are present. */
export function nodesOfTasks(view: StateView, tasks: readonly Task[]): readonly Node[] {
  return tasks
    .filter(task => isPresent(view, task))
    .flatMap(({ nodeId }) => view.table("nodes").get(nodeId) ?? []);
}

/** Yields the service ids in their order, except that each comes after the services it must run near. */
export function* neededFirst(view: StateView, serviceIds: readonly string[]): Generator<string> {
  const left = new Set(serviceIds);
  for (const first of left) {
    left.delete(first);
    const chain = [first];
    // `chain` grows during this loop, by the services that its members must run near.
    for (const id of chain) {
      const service = view.table("services").get(id);
      for (const { kind, other } of service === undefined ? [] : ownBonds(view, service)) {
        if (kind === "near" && other !== undefined && left.delete(other.id)) chain.push(other.id);
      }
    }
    yield* chain.reverse();
  }
}

type NodeCheck = (info: NodeInfo) => boolean;

/**
 * The filters and preferences that `swarmd.near` and `swarmd.apart` set for the next task of a service.
 * Rules about single nodes read the current task counts. Rules about groups of nodes use the placement at
 * the time when this object was made.
 */
export class Affinity {
  readonly filters: Filter[] = [];
  readonly #preferences: NodeCheck[] = [];
  /**
   * Each test says whether a task on the node would be the service's first in a group. See `isOutdatedBy`.
   */
  readonly #entersNewGroup: NodeCheck[] = [];
  /** Encodes the rules and the placements that were read. See `key`. */
  #key = "";
  #neededId: string | null = null;

  /** Null if no rule concerns the service. */
  static of(view: StateView, service: NamedService, census: Census): Affinity | null {
    // If another service must run near this one, that affects this one's placement only once the other
    // service has tasks on nodes.
    const bonds = bondsOf(view, service).filter(
      ({ kind, isReverse, other }) =>
        kind === "apart" || !isReverse || view.tasksOfService(other?.id ?? "").some(occupiesNode),
    );
    return bonds.length === 0 ? null : new Affinity(service.id, bonds, census);
  }

  private constructor(serviceId: string, bonds: readonly Bond[], census: Census) {
    for (const bond of bonds) {
      const { kind, name, unit, isSoft, isReverse, other } = bond;
      this.#key += ` ${kind} ${name} ${unit} ${isSoft} ${isReverse}`;
      const hasOther = this.#hasTaskOf(other?.id ?? "", unit, census);
      const lacksOther: NodeCheck = info => !hasOther(info);
      if (kind === "near" && isReverse) {
        // Prefer nodes whose tasks need this service, so that those tasks need not move.
        const hasOwn = this.#hasTaskOf(serviceId, unit, census);
        this.#preferences.push(info => hasOther(info) && !hasOwn(info));
        if (unit !== "") this.#entersNewGroup.push(info => !hasOwn(info));
        continue;
      }
      // A service may name itself, for example to run one replica per zone. Its first task in a zone then
      // changes the result for all nodes of that zone.
      if (unit !== "" && other?.id === serviceId) this.#entersNewGroup.push(lacksOther);
      if (kind === "near" && unit === "" && !isSoft) this.#neededId = other?.id ?? "";
      const accepts = kind === "near" ? hasOther : lacksOther;
      if (isSoft) this.#preferences.push(accepts);
      else this.filters.push(filterOf(bond, accepts));
    }
  }

  /** A test whether the node, or its group, has a task of the service. Adds what it has read to `key`. */
  #hasTaskOf(serviceId: string, unit: string, census: Census): NodeCheck {
    this.#key += ` ${serviceId}`;
    if (unit === "") return info => serviceTasks(info, serviceId) > 0;
    const placeOf = placeReader(unit);
    const places = new Set([...census(serviceId)].map(placeOf));
    this.#key += JSON.stringify([...places].sort());
    return ({ node }) => places.has(placeOf(node));
  }

  /** The number of preferences that the node does not meet. */
  unmetOn(info: NodeInfo): number {
    let unmet = 0;
    for (const isMet of this.#preferences) if (!isMet(info)) unmet += 1;
    return unmet;
  }

  /**
   * Whether placing a task on this node changes which other nodes meet the rules. This object has read the
   * groups only once, so the caller must then make a new one.
   */
  isOutdatedBy(info: NodeInfo): boolean {
    return this.#entersNewGroup.some(enters => enters(info));
  }

  /** The id of a service that must have a task on the same node. Null if there is none. */
  get neededId(): string | null {
    return this.#neededId;
  }

  /** Two objects with the same key give the same answers. */
  get key(): string {
    return this.#key;
  }
}

function filterOf(bond: Bond, accepts: NodeCheck): Filter {
  return {
    name: bond.kind,
    applies: () => true,
    accepts,
    phrase: count => waitReason(bond.kind, { service: bondText(bond), nodes: nodesText(count) }),
  };
}
