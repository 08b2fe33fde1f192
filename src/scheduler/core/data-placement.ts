import type { NamedSpec } from "../../model/api/service-spec.ts";
import { isUnderPressure } from "../../model/state/disk.ts";
import { AVAILABILITY_LABEL } from "../../model/state/old-swarm.ts";
import { isRebooting } from "../../model/state/reboot.ts";
import type { Task, TaskBlocker } from "../../model/state/rows.ts";
import { occupiesNode } from "../../model/state/serving.ts";
import { isWanted } from "../../model/state/task-state.ts";
import type { StateView } from "../../model/state/view.ts";
import { waitReason } from "../../model/state/wait-reasons.ts";
import { awaitsRestore, isAwaited } from "../../model/volumes/backups.ts";
import { holdOnTask } from "../../model/volumes/holds.ts";
import { isHome, recordOn } from "../../model/volumes/homes.ts";
import { interruptingMove, MOVED_AT_ONCE_MAX } from "../../model/volumes/moves.ts";
import { readVolume } from "../../model/volumes/read-volume.ts";
import { standbyGroups } from "../../model/volumes/standbys.ts";
import type { VolumeGroup } from "../../model/volumes/users.ts";
import type { ClusterTracker } from "./cluster-info.ts";
import { type DataNeed, DataNeeds } from "./data-need.ts";
import { type Explanation, explain, nodeUnsuitable, noSuitableNode } from "./explain.ts";
import { failedOnFullDisk } from "./failures.ts";
import { isInterrupted, refusedBy } from "./filters.ts";
import { holdWait, homeWait, moveWait, oldCopyWait, splitWait, volumeNoteOn } from "./home-wait.ts";
import { type NodeInfo, serviceTasks } from "./node-info.ts";
import { demandOfGroup } from "./pair-demand.ts";
import { filtersOf, type TaskGroup } from "./survey.ts";
import { volumeSources } from "./volume-sources.ts";

/** What the task must know about its volumes on the chosen node. */
export type VolumeFacts = Pick<
  Task,
  "knownVolumes" | "requiredVolumes" | "standbyVolumes" | "volumeSources" | "volumeNote"
>;

export type DataDecision = { readonly info: NodeInfo; readonly facts: VolumeFacts } | Wait;

export interface Wait {
  /** For users. */
  readonly wait: string;
  readonly why?: Explanation;
  /** Defaults to the blocker of `why`. */
  readonly blocker?: TaskBlocker;
}

export interface DataPlacementDeps {
  readonly view: StateView;
  readonly cluster: ClusterTracker;
  /** The best node for a task of the group, or why there is none. */
  readonly choose: (group: TaskGroup, task: Task) => NodeInfo | Explanation;
  /** The node with the stopped container of the task, if the task may run there. */
  readonly besideContainer: (group: TaskGroup, task: Task) => NodeInfo | null;
}

/**
 * Places tasks with local volumes, for one plan: each goes to its data (docs/design/volumes.md).
 *
 * - A "kept" volume ties the task to its "home", the node that has the data.
 * - A "plain" volume only makes the task prefer that node.
 * - A "hold" keeps tasks from a volume that may have the wrong data.
 * - A `TaskGroup` is the tasks of one service and spec version. Its `lastResorts` are nodes to use last.
 * - A `VolumeGroup` is a set of volumes that must share a node, with the services that mount them.
 */
export class DataPlacement {
  readonly #deps: DataPlacementDeps;
  readonly #needs: DataNeeds;
  #standbys: ReturnType<typeof standbyGroups> | undefined;
  #lastWanted: { group: TaskGroup; volumes: VolumeGroup; wanted: TaskGroup } | null = null;

  constructor(deps: DataPlacementDeps) {
    this.#deps = deps;
    this.#needs = new DataNeeds(deps.view);
  }

  /** Chooses the task's node, or says why it must wait. The caller must assign the task to a chosen node. */
  decide(group: TaskGroup, task: Task, spec: NamedSpec): DataDecision {
    const { view } = this.#deps;
    const move = interruptingMove(view, task);
    if (move !== undefined) return { wait: moveWait(view, move), blocker: "move" };
    const hold = holdOnTask(view, task, "start", "");
    if (hold !== undefined) return { wait: holdWait(hold) };
    const need = this.#needs.of(task, spec);
    const lost = need.kept.find(name => awaitsRestore(view, name));
    if (lost !== undefined) return { wait: waitReason("restore", { volume: lost }) };
    if (need.homes.size > 1) return { wait: splitWait(view, need.homes) };
    // The only home, or else the node that the task has already. Empty if the task may run anywhere.
    const [home = task.nodeId] = need.homes.keys();
    const place =
      home === "" ? this.#onBestNode(group, task, need) : this.#onNode(home, group, task, need);
    if ("wait" in place) return place;
    const nodeId = place.node.id;
    // A superseded copy is an outdated one, on a host that was removed and has joined again.
    const old = need.kept
      .map(name => recordOn(view, nodeId, name))
      .find(volume => volume?.isSuperseded);
    if (old !== undefined) return { wait: oldCopyWait(view, old) };
    const holdHere = holdOnTask(view, task, "start", nodeId);
    if (holdHere !== undefined) return { wait: holdWait(holdHere) };
    const isAtHome = (name: string): boolean => {
      const volume = recordOn(view, nodeId, name);
      return volume !== undefined && isHome(volume);
    };
    const volumeNote = volumeNoteOn(view, place.node, need, this.#needs.traces.lastRunOf(task));
    this.#needs.placed(nodeId, need);
    // If a `required` volume is missing on the node, the task is rejected. A missing `known` one only
    // causes a warning. A stateful replica, which has volumes of its own, may start with a new, empty one,
    // unless a backup could restore it.
    const required = need.kept.filter(name => {
      return isAtHome(name) && (task.stateful !== true || isAwaited(view, name));
    });
    const known = task.stateful === true ? [] : need.plain.filter(isAtHome);
    const standbyVolumes = this.#standbyVolumes(need);
    const sources = need.kept
      .filter(name => !isAtHome(name))
      .flatMap(name => volumeSources(view, spec, name));
    const facts = {
      ...(sources.length > 0 && { volumeSources: sources }),
      ...(standbyVolumes !== undefined && { standbyVolumes }),
      ...(required.length > 0 && { requiredVolumes: required }),
      ...(known.length > 0 && { knownVolumes: known }),
      ...(volumeNote !== null && { volumeNote }),
    };
    return { info: place, facts };
  }

  /**
   * The volumes that fail over together with the task's. Undefined without a standby, or if they are too
   * many for one move.
   */
  #standbyVolumes({ kept: [name] }: DataNeed): readonly string[] | undefined {
    if (name === undefined) return undefined;
    this.#standbys ??= standbyGroups(this.#deps.view);
    const names = this.#standbys.get(name);
    return names !== undefined && names.length <= MOVED_AT_ONCE_MAX ? names : undefined;
  }

  /** Checks the only node on which the task can run. */
  #onNode(nodeId: string, group: TaskGroup, task: Task, need: DataNeed): NodeInfo | Wait {
    const { view, cluster } = this.#deps;
    const info = cluster.get(nodeId);
    const volumes = need.homes.get(nodeId) ?? [];
    if (info === undefined)
      return {
        wait: homeWait(view, task, { nodeId, volumes }, "removed"),
        blocker: "removed-home",
      };
    const why = dataRefusal(group, info);
    if (why === null && (task.nodeId === "" || task.nodeId === nodeId)) return info;
    const refusal = why === null ? "not the node of this task" : nodeUnsuitable(why);
    const isTied = volumes.length > 0 || task.stateful === true;
    const wait = isTied ? homeWait(view, task, { nodeId, volumes }, refusal) : refusal;
    return { wait, ...(why && { why }), ...(isTied && { blocker: "home" }) };
  }

  /**
   * Chooses a node for a task that is tied to none. The nodes with its plain volumes are tried in order:
   * - A node that can run the task gets it.
   * - If only an affinity rule excludes the node, the task waits, because it must not start without its
   *   data. If its predecessor still runs there, it goes there despite the rule.
   * - If the node is only briefly unavailable, the task waits for it.
   * - Otherwise the next node is tried.
   */
  #onBestNode(group: TaskGroup, task: Task, need: DataNeed): NodeInfo | Wait {
    const { view, cluster, choose, besideContainer } = this.#deps;
    const wanted = need.group === null ? group : this.#withUsers(group, need.group);
    for (const nodeId of need.preferred) {
      const info = cluster.get(nodeId);
      if (info === undefined || this.#isCrowded(info, task, need)) continue;
      if (wanted.lastResorts.has(nodeId) && rejectsTasks(view, task, nodeId)) continue;
      const why = dataRefusal(wanted, info);
      if (why === null) return info;
      // An affinity rule must not make the task start without its data.
      const isExcludedByAffinity =
        !need.isSpread && dataRefusal({ ...wanted, affinity: null }, info) === null;
      if (isExcludedByAffinity && this.#runsOn(info, task)) return info;
      const isBusy = isBrieflyUnavailable(view, info, task) && wanted.demand.meets(info.node);
      if (!isExcludedByAffinity && !isBusy) continue;
      return {
        wait: homeWait(view, task, { nodeId, volumes: need.plain }, nodeUnsuitable(why)),
        blocker: "home",
      };
    }
    // No preferred node takes the task. Try the node of its stopped container, then those with other data
    // of its project, then all nodes.
    const left = need.isSpread ? [] : [...need.kept, ...need.plain];
    const avoided = avoidingOldCopies(view, wanted, left);
    const choice =
      besideContainer(avoided, task) ?? this.#besideProject(avoided, task) ?? choose(avoided, task);
    if (!("node" in choice)) return { wait: noSuitableNode(choice), why: choice };
    const copies = need.kept.flatMap(name => recordOn(view, choice.node.id, name) ?? []);
    const moved = copies.find(copy => readVolume(copy).state === "moved");
    return moved === undefined ? choice : { wait: oldCopyWait(view, moved) };
  }

  /**
   * A node with room that has other data of the task's project. Not used if the service has affinity rules.
   */
  #besideProject(group: TaskGroup, { serviceId }: Task): NodeInfo | undefined {
    const { view, cluster } = this.#deps;
    const service = view.table("services").get(serviceId);
    if (service === undefined || group.affinity !== null) return undefined;
    return this.#needs
      .nodesOfProject(service)
      .filter(id => !group.lastResorts.has(id))
      .flatMap(id => cluster.get(id) ?? [])
      .find(
        info => !isUnderPressure(info.node.description?.disk) && dataRefusal(group, info) === null,
      );
  }

  /**
   * The task group with the demand of all services that mount the volumes, because the first task chooses
   * the home for all of them. The last result is reused, because the scheduler examines the nodes again for
   * each new object.
   */
  #withUsers(group: TaskGroup, volumes: VolumeGroup): TaskGroup {
    const last = this.#lastWanted;
    if (last?.group === group && last.volumes === volumes) return last.wanted;
    const demand = demandOfGroup(volumes, group.demand);
    const wanted = demand === group.demand ? group : { ...group, demand };
    this.#lastWanted = { group, volumes, wanted };
    return wanted;
  }

  /**
   * Whether the node already has another replica. Replicas with their own copies of a volume still spread.
   */
  #isCrowded(info: NodeInfo, task: Task, need: DataNeed): boolean {
    if (!need.isSpread) return false;
    const predecessors = this.#runsOn(info, task) ? 1 : 0;
    return serviceTasks(info, task.serviceId) > predecessors;
  }

  /** Whether the task that this one replaces is still on the node, as in an update with start-first. */
  #runsOn({ node }: NodeInfo, task: Task): boolean {
    const last = this.#needs.traces.lastRunOf(task);
    return last?.nodeId === node.id && isWanted(last.desiredState) && occupiesNode(last);
  }
}

/** Why the node cannot run a task of the group; null if it can. */
export function dataRefusal(
  group: Pick<TaskGroup, "demand" | "serviceId" | "affinity">,
  info: NodeInfo,
): Explanation | null {
  const { demand, serviceId } = group;
  const filter = refusedBy(filtersOf(group), info, demand, serviceId);
  return filter === null ? null : explain(new Map([[filter, [info]]]), demand);
}

/**
 * Whether the node rejected the slot's last task there, for another reason than a full disk. Only then does
 * the task leave a node with repeated failures, and its data. A program that crashes stays: on another node
 * it would get an empty volume, and might run well there, without its data.
 */
export function rejectsTasks(view: StateView, { serviceId, slot }: Task, nodeId: string): boolean {
  const ended = view.tasksOfNode(nodeId).filter(task => {
    return task.serviceId === serviceId && task.slot === slot && task.endedAtMs > 0;
  });
  const last = ended.sort((a, b) => a.endedAtMs - b.endedAtMs).at(-1);
  return last?.status.state === "rejected" && !failedOnFullDisk(last);
}

/**
 * Whether the node refuses the task only for the moment. That is so while it boots, waits for the switch
 * from swarm mode, or connects to the leader or its Engine, and while an earlier task of the service is
 * ending there and still holds its reservation or port.
 */
function isBrieflyUnavailable(view: StateView, { node }: NodeInfo, { serviceName }: Task): boolean {
  if (isRebooting(node) || node.spec.Labels?.[AVAILABILITY_LABEL] === "active") return true;
  if (node.spec.Availability !== "active") return false;
  if (node.status.state === "down") return node.status.mayBeBooting === true;
  if (node.status.state !== "ready" || isInterrupted(node)) return true;
  return view.tasksOfNode(node.id).some(task => {
    const isOwn = task.serviceName === serviceName;
    const isRemoved = view.table("services").get(task.serviceId)?.pendingDelete === true;
    return isOwn && occupiesNode(task) && (isRemoved || !isWanted(task.desiredState));
  });
}

/**
 * Ranks nodes with an old copy of these volumes last, because a task there would use stale data. Copies
 * that a move has left behind rank worst.
 */
function avoidingOldCopies(view: StateView, group: TaskGroup, names: readonly string[]): TaskGroup {
  const copies = names.flatMap(name => view.volumesNamed(name)).filter(copy => !isHome(copy));
  if (copies.length === 0) return group;
  const lastResorts = new Map(group.lastResorts);
  for (const copy of copies) {
    const { nodeId } = copy;
    const rank =
      readVolume(copy).state === "moved" ? Number.MAX_SAFE_INTEGER : Number.MAX_SAFE_INTEGER - 1;
    lastResorts.set(nodeId, Math.max(rank, lastResorts.get(nodeId) ?? 0));
  }
  return { ...group, lastResorts };
}
