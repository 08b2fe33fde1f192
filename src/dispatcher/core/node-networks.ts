import { needsItsContainer } from "../../model/service/kept-containers.ts";
import { readService } from "../../model/service/read-service.ts";
import { MESH_ID, type OverlayChange } from "../../model/state/overlay.ts";
import type { Task } from "../../model/state/rows.ts";
import { isTerminal } from "../../model/state/task-state.ts";
import type { StateView } from "../../model/state/view.ts";
import { servicesToResume } from "../../model/volumes/moves.ts";
import { liveNetworksOf, type NetworkTables, type NetworkUpdate } from "./network-tables.ts";

/** Remembers which overlay networks one node knows, and computes the next changes. */
export class NodeNetworks {
  readonly #nodeId: string;
  #known = new Set<string>();
  /** The last sent keys of the mesh, which carries encrypted networks, as JSON; null if none were sent. */
  #mesh: string | null = null;
  /**
   * Whether the node has a network that none of its tasks uses, because a move or restore has stopped a
   * service on it for a while. If so, each update checks whether that network can go.
   */
  #keepsUnused = false;

  constructor(nodeId: string) {
    this.#nodeId = nodeId;
  }

  /** All networks of the node, for a new session. */
  complete(view: StateView, tables: NetworkTables): OverlayChange[] {
    this.#known = this.#wanted(view, tables);
    this.#mesh = null;
    const mesh = this.#meshChanges(view, tables);
    return [...tables.hosts(), ...mesh, ...[...this.#known].flatMap(id => tables.everythingOf(id))];
  }

  /**
   * The changes of a commit for the node. `tasksTouched`: the commit changed tasks of this node.
   * These changes are sent before those of the tasks that need them.
   */
  incremental(
    view: StateView,
    tables: NetworkTables,
    update: NetworkUpdate,
    tasksTouched: boolean,
  ): OverlayChange[] {
    const before = this.#known;
    // Whether the update concerns a network that the node has but that is gone, or one that the node lacks.
    const networksChanged = [...update.changes.keys()].some(
      id => before.has(id) !== tables.has(id),
    );
    if (tasksTouched || networksChanged || this.#keepsUnused || !this.#isSettled(tables)) {
      this.#known = this.#wanted(view, tables);
    }
    const changes = [...update.hosts, ...this.#meshChanges(view, tables)];
    for (const id of before) {
      if (!this.#known.has(id)) changes.push({ action: "remove", kind: "network", id });
    }
    for (const id of this.#known) {
      if (!before.has(id)) changes.push(...tables.everythingOf(id));
      else changes.push(...(update.changes.get(id) ?? []));
    }
    return changes;
  }

  #meshChanges(view: StateView, tables: NetworkTables): OverlayChange[] {
    const item = tables.meshFor(view, this.#known);
    const text = item === null ? null : JSON.stringify(item);
    if (text === this.#mesh) return [];
    this.#mesh = text;
    if (item === null) return [{ action: "remove", kind: "mesh", id: MESH_ID }];
    return [{ action: "update", kind: "mesh", item }];
  }

  /** Whether the node has the ingress network, and all networks that it has still exist. */
  #isSettled(tables: NetworkTables): boolean {
    const { ingressId } = tables;
    if (ingressId !== null && !this.#known.has(ingressId)) return false;
    return [...this.#known].every(id => tables.has(id));
  }

  /** The networks that the node should know: ingress, those of its tasks, and known ones needed soon. */
  #wanted(view: StateView, tables: NetworkTables): Set<string> {
    const wanted = new Set<string>();
    if (tables.ingressId !== null) wanted.add(tables.ingressId);
    for (const task of view.tasksOfNode(this.#nodeId)) {
      for (const id of neededNetworksOf(view, task)) if (tables.has(id)) wanted.add(id);
    }
    const kept = [...this.#known].filter(
      id => !wanted.has(id) && tables.has(id) && isNeededSoon(view, id),
    );
    this.#keepsUnused = kept.length > 0;
    return new Set([...wanted, ...kept]);
  }
}

/** The networks that a task needs on its node. A stopped container that will start again keeps them. */
function neededNetworksOf(view: StateView, task: Task): readonly string[] {
  const isKept = isTerminal(task.status.state) && needsItsContainer(view, task);
  return isKept ? task.networks.map(({ networkId }) => networkId) : liveNetworksOf(task);
}

/**
 * Whether the network is used by a service that a move or restore has stopped and will start again.
 * Removing the network and building it again would lengthen that service's downtime.
 */
function isNeededSoon(view: StateView, networkId: string): boolean {
  return view
    .table("moves")
    .unordered()
    .flatMap(move => servicesToResume(view, move))
    .some(({ spec }) => readService(spec).networks.some(({ Target }) => Target === networkId));
}
