import { bondsOf } from "../../model/service/affinity.ts";
import { readService } from "../../model/service/read-service.ts";
import { mayOverlap, reasonToStay } from "../../model/service/relocation.ts";
import { apiSpecOf } from "../../model/service/stopped-spec.ts";
import type { Service, Task } from "../../model/state/rows.ts";
import { occupiesNode } from "../../model/state/serving.ts";
import { isWanted } from "../../model/state/task-state.ts";
import { type StateView, specOfTask } from "../../model/state/view.ts";
import { Affinity } from "../../scheduler/core/affinity.ts";
import { ClusterTracker } from "../../scheduler/core/cluster-info.ts";
import { demandOf } from "../../scheduler/core/demand.ts";
import { type Claim, claimOf, serviceTasks } from "../../scheduler/core/node-info.ts";
import { PairDemands } from "../../scheduler/core/pair-demand.ts";
import { Survey, type TaskGroup } from "../../scheduler/core/survey.ts";
import { isUp, nodeOf } from "./nodes.ts";
import { hasOpenUpdate } from "./relocation.ts";

export interface TaskMove {
  readonly task: Task;
  readonly toNodeId: string;
}

/**
 * A *rebalancing* moves running tasks so that they are spread evenly, for example after a node has joined.
 * Returns why it leaves the tasks of this service where they are, or null if it may move them.
 */
export function reasonToSkip(view: StateView, service: Service): string | null {
  const { spec } = service;
  const reason = reasonToStay(view, spec);
  if (reason !== null) return reason;
  const { strategy } = readService(spec);
  if (strategy !== "spread") return `its strategy is ${strategy}`;
  if (new PairDemands().of(view, spec).generic.size > 0) return "it reserves generic resources";
  if (isPinned(view, service)) return "no other node meets its constraints";
  if (!mayOverlap(apiSpecOf(service)))
    return "its only task would stop first (--update-order start-first)";
  if (hasOpenUpdate(service) || service.startWait) return "its update has not ended";
  const wanted = wantedTasks(view, service);
  if (wanted.some(({ relocation }) => relocation)) return "its tasks are moving already";
  return wanted.every(task => isUp(view, task)) ? null : "not all of its tasks are running";
}

function isPinned(view: StateView, { spec }: Service): boolean {
  const nodes = view.table("nodes").unordered();
  return nodes.length > 1 && nodes.filter(readService(spec).placement.meets).length === 1;
}

function wantedTasks(view: StateView, { id }: Service): readonly Task[] {
  return view.tasksOfService(id).filter(task => isWanted(task.desiredState));
}

/** A task with its sidecars, the resources that they take (`claims`), and their node in the simulation. */
interface Replica {
  readonly task: Task;
  readonly claims: readonly Claim[];
  nodeId: string;
}

/**
 * Finds moves that spread the tasks of the services more evenly. A task moves if the scheduler would put
 * it on a node with fewer tasks of its service, or with as many but fewer tasks in total. Each move
 * makes the counts strictly more even, so the search ends, and a second search finds nothing.
 *
 * @param pause - lets other work run. The view may change meanwhile.
 */
export async function planRebalance(
  view: StateView,
  services: readonly Service[],
  pause: () => Promise<void>,
): Promise<readonly TaskMove[]> {
  const cluster = new ClusterTracker();
  // Read the whole cluster at once, without a limit on the work.
  cluster.reset();
  cluster.read(view, Number.POSITIVE_INFINITY);
  const movers = services
    .filter(service => reasonToSkip(view, service) === null)
    .map(service => new Mover(view, cluster, service));
  for (let hasMoved = true; hasMoved;) {
    hasMoved = false;
    for (const mover of movers) hasMoved = (await mover.tryAll(pause)) || hasMoved;
  }
  return movers.flatMap(mover => mover.moves());
}

/** Simulates moves of one service's tasks in a `ClusterTracker`. */
class Mover {
  readonly #view: StateView;
  readonly #cluster: ClusterTracker;
  readonly #service: Service;
  readonly #group: TaskGroup;
  readonly #replicas: readonly Replica[];
  /** Whether other services must run near this one. Then the last task of a node stays. */
  readonly #isNeededNear: boolean;
  #survey: Survey | null = null;

  constructor(view: StateView, cluster: ClusterTracker, service: Service) {
    this.#view = view;
    this.#cluster = cluster;
    this.#service = service;
    const demand = new PairDemands().of(view, service.spec);
    this.#group = {
      serviceId: service.id,
      demand,
      lastResorts: new Map(),
      avoided: cluster.avoided(view),
    };
    this.#isNeededNear = bondsOf(view, service).some(
      ({ kind, isReverse, isSoft }) => kind === "near" && isReverse && !isSoft,
    );
    const companions = Map.groupBy(
      view.companionsOf(service.spec.Name).flatMap(other => wantedTasks(view, other)),
      ({ mainTaskId }) => mainTaskId,
    );
    const claimFor = (task: Task): Claim =>
      claimOf(task, demandOf(specOfTask(view, task)?.spec ?? {}));
    this.#replicas = wantedTasks(view, service)
      // A paused node keeps its tasks.
      .filter(({ nodeId }) => nodeOf(view, nodeId)?.spec.Availability === "active")
      .sort((a, b) => b.slot - a.slot)
      .map(task => {
        const tasks = [task, ...(companions.get(task.id) ?? []).filter(occupiesNode)];
        return { task, claims: tasks.map(claimFor), nodeId: task.nodeId };
      });
  }

  /** Tries to move each task once, starting with the fullest nodes. Returns whether any task has moved. */
  async tryAll(pause: () => Promise<void>): Promise<boolean> {
    this.#survey = null;
    // On a node with 3 replicas, they get the ranks 3, 2 and 1. Sorting by rank thus alternates between the
    // fullest nodes.
    const ranked = [...Map.groupBy(this.#replicas, ({ nodeId }) => nodeId).values()]
      .flatMap(onNode => onNode.map((replica, i) => ({ replica, rank: onNode.length - i })))
      .sort((a, b) => b.rank - a.rank);
    let hasMoved = false;
    for (const { replica } of ranked) {
      await pause();
      hasMoved = this.#try(replica) || hasMoved;
    }
    return hasMoved;
  }

  /**
   * Takes the replica off its node and asks where the scheduler would put it. The replica moves there if that
   * is more even, and else returns. Returns whether it has moved.
   */
  #try(replica: Replica): boolean {
    const cluster = this.#cluster;
    const { serviceId } = this.#group;
    const from = cluster.get(replica.nodeId);
    if (from === undefined) return false;
    if (this.#isNeededNear && serviceTasks(from, serviceId) === 1) return false;
    for (const claim of replica.claims) cluster.vacate(replica.nodeId, claim);
    const best = this.#currentSurvey().choose(replica.task.id) ?? from;
    // Compare the tasks of this service, and on a tie all tasks. The replica itself counts on neither node.
    const gain =
      serviceTasks(from, serviceId) - serviceTasks(best, serviceId) || from.tasks - best.tasks;
    if (gain > 0) replica.nodeId = best.node.id;
    for (const claim of replica.claims) cluster.claim(replica.nodeId, claim);
    return gain > 0;
  }

  /** The scheduler's ranking of the nodes for this service, brought up to date with the moves so far. */
  #currentSurvey(): Survey {
    const cluster = this.#cluster;
    const affinity = Affinity.of(this.#view, this.#service, id => cluster.nodesWith(id));
    const group = { ...this.#group, affinity };
    if (this.#survey?.isOf(group)) for (const id of cluster.touched) this.#survey.refresh(id);
    else this.#survey = new Survey(group, cluster);
    cluster.touched.clear();
    this.#survey.advance(Number.POSITIVE_INFINITY);
    return this.#survey;
  }

  /**
   * The moves that remain in the end. Replicas are interchangeable: if the simulation has moved one from node
   * A to B and another from B to C, a single move from A to C has the same result.
   */
  moves(): readonly TaskMove[] {
    const moved = this.#replicas.filter(({ task, nodeId }) => nodeId !== task.nodeId);
    const arriving = Map.groupBy(moved, ({ nodeId }) => nodeId);
    const leaving: Replica[] = [];
    for (const replica of moved) {
      const canceledArrival = arriving.get(replica.task.nodeId)?.pop();
      if (canceledArrival === undefined) leaving.push(replica);
    }
    const places = [...arriving.values()].flat();
    return leaving
      .map(({ task }, i) => ({ task, toNodeId: places[i]?.nodeId ?? "" }))
      .sort((a, b) => a.task.slot - b.task.slot);
  }
}
