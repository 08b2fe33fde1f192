import { addTo, isIn } from "../../base/lookups.ts";
import { compareText } from "../../base/text.ts";
import type { NamedSpec } from "../../model/api/service-spec.ts";
import { readService } from "../../model/service/read-service.ts";
import { runsContinuously } from "../../model/service/role.ts";
import type { Service, Task } from "../../model/state/rows.ts";
import { stackOf } from "../../model/state/stack-names.ts";
import { type StateView, specOfTask } from "../../model/state/view.ts";
import type { SlotVolume } from "../../model/state/volume-rows.ts";
import { homesOf, isHome } from "../../model/volumes/homes.ts";
import {
  mayHaveLocalVolumes,
  tiesOf,
  volumesOfSlot,
  volumesOfTask,
  volumesOn,
} from "../../model/volumes/slot-volumes.ts";
import {
  groupOf,
  isKeptByLabel,
  isRemote,
  isSpread,
  keeps,
  type Mounting,
  mountedNames,
  namesOfSlot,
  usersOf,
  type VolumeGroup,
  withCompanions,
} from "../../model/volumes/users.ts";
import { VolumeTraces } from "./volume-traces.ts";

/**
 * Finds where the local volumes of a task are, for data-placement.ts.
 *
 * - A "kept" volume ties the task to its "home", the node that has the data.
 * - A "plain" volume only makes the task prefer that node.
 * - A "group" is a set of kept volumes that must share a node, because services mount them together.
 * - A "companion" is a sidecar service. It runs on the task's node, so its volumes count too.
 * - A home is recorded only after a task has started. Until then, the "traces" show where a volume is: the
 *   nodes of the tasks that mount it.
 */

/** How the local volumes of a task restrict its placement. */
export interface DataNeed {
  /** The volumes that tie the task to a node. */
  readonly kept: readonly string[];
  /** By node id: the kept volumes that have their home there. With several nodes, the task cannot run. */
  readonly homes: ReadonlyMap<string, readonly string[]>;
  /** If the kept volumes have no home yet: the volumes and services that must all fit on the new home. */
  readonly group: VolumeGroup | null;
  /** The volumes that the task can run without. */
  readonly plain: readonly string[];
  /** The nodes that have the plain volumes, best first. */
  readonly preferred: readonly string[];
  /** Whether other replicas have their own copies of the plain volumes on other nodes. */
  readonly isSpread: boolean;
}

/** Whether tasks of this spec, or their companions, mount local volumes. */
export function dependsOnData(view: StateView, spec: NamedSpec): boolean {
  const companions = view.companionsOf(spec.Name);
  return mayHaveLocalVolumes(spec) || companions.some(other => mayHaveLocalVolumes(other.spec));
}

interface KnownGroup {
  readonly group: VolumeGroup;
  /** The volumes of the group that already exist on some node. */
  readonly existing: readonly string[];
}

/** Reads the needs of tasks, for one plan. */
export class DataNeeds {
  readonly traces: VolumeTraces;
  readonly #view: StateView;
  readonly #kept = new Map<string, boolean>();
  /** By the name of a volume. */
  readonly #groups = new Map<string, KnownGroup>();
  #projects: ReadonlyMap<string, readonly Service[]> | undefined;

  constructor(view: StateView) {
    this.#view = view;
    this.traces = new VolumeTraces(view);
  }

  /**
   * The needs of a task with this `spec`. The labels that say whether data is kept come from the service's
   * current spec instead, because a change of labels applies without replacing the tasks.
   */
  of(task: Task, spec: NamedSpec): DataNeed {
    const view = this.#view;
    const present = view.table("services").get(task.serviceId) ?? { id: task.serviceId, spec };
    const parts = withCompanions(view, { id: task.serviceId, spec });
    const kept = new Set<string>();
    const plain = new Set<string>();
    // The recorded homes of the volumes that the task and its companions mount.
    const ties: SlotVolume[] = [];
    // The task of a global service stays on its node anyway, so its volumes do not matter here.
    for (const part of readService(spec).isGlobal ? [] : parts) {
      const labelSource = part.id === task.serviceId ? present : part;
      const local = volumesOfSlot(part.spec, task.slot, part.id);
      const isDisposable = readService(labelSource.spec).data === "disposable";
      const own = tiesOf(view, part, task.slot);
      const global = volumesOfGlobalDrivers(view, part, task.slot);
      for (const name of new Set([...namesOfSlot(part, task.slot), ...own.map(tie => tie.name)])) {
        if (isRemote(view, name) || global.has(name)) continue;
        if (this.#isTied(labelSource, name)) kept.add(name);
        else if (isIn(local, name) && !isDisposable) plain.add(name);
      }
      for (const tie of own) ties.push(tie);
    }
    // `mountedNames` has null instead of a slot number for a volume that all replicas mount.
    const isShared = (name: string): boolean =>
      parts.some(part => mountedNames(part).get(name) === null);
    const spread = kept.size === 0 && isSpread(present) && [...plain].every(isShared);
    return {
      kept: [...kept],
      ...this.#homes(task, [...kept], ties),
      plain: [...plain],
      preferred: this.#preferred(task, [...plain], spread),
      isSpread: spread,
    };
  }

  /**
   * The nodes that have kept volumes of the service's compose project, the node with the most first. New
   * volumes go there: a project needs all of its data, so each further host is another point of failure.
   */
  nodesOfProject(service: Mounting): readonly string[] {
    const view = this.#view;
    const projectOf = ({ spec }: Mounting): string =>
      readService(spec).sharesProjectData ? stackOf(spec.Labels) : "";
    // The kept volumes that all replicas mount. Replicas with a volume each are meant to spread.
    const sharedBy = (other: Mounting): readonly string[] => {
      if (readService(other.spec).stateful) return [];
      return [...mountedNames(other)]
        .filter(([name, slot]) => slot === null && this.#isKeptByLabel(name))
        .map(([name]) => name);
    };
    if (projectOf(service) === "" || sharedBy(service).length === 0) return [];
    this.#projects ??= Map.groupBy(view.table("services").unordered(), projectOf);
    const names = new Set(this.#projects.get(projectOf(service))?.flatMap(sharedBy));
    return [...this.#homesOf([...names], name => homesOf(view, name))]
      .sort(([a, here], [b, there]) => there.length - here.length || compareText(a, b))
      .map(([id]) => id);
  }

  /** Notes a placement of this plan. */
  placed(nodeId: string, { kept, plain }: DataNeed): void {
    this.traces.add(nodeId, [...kept, ...plain]);
    this.#groups.clear();
  }

  #isKeptByLabel(name: string): boolean {
    return this.#kept.getOrInsertComputed(name, () => isKeptByLabel(this.#view, name));
  }

  /** `isTiedTo`, with the labels of all users cached. */
  #isTied(service: Mounting, name: string): boolean {
    return this.#isKeptByLabel(name) || keeps(this.#view, service, name);
  }

  /**
   * The homes of the task's kept volumes. If they have none, the homes of the other volumes in their group.
   */
  #homes(
    task: Task,
    kept: readonly string[],
    ties: readonly SlotVolume[],
  ): Pick<DataNeed, "homes" | "group"> {
    const recorded = Map.groupBy(ties, tie => tie.name);
    const homes = this.#homesOf(kept, name => recorded.get(name) ?? []);
    if (homes.size > 0 || kept.length === 0) return { homes, group: null };
    // A new volume goes where the other volumes of its users are.
    const { group, existing } = this.#groupOf(kept);
    const others = existing.filter(name => !isIn(kept, name));
    const ofOthers = this.#homesOf(others, name => homesOf(this.#view, name));
    return { homes: ofOthers, group: ofOthers.size === 0 && task.nodeId === "" ? group : null };
  }

  /** The group of volumes that must stay together. Cached, because many waiting replicas may share it. */
  #groupOf(kept: readonly string[]): KnownGroup {
    const view = this.#view;
    // Skip volumes without known users, such as those of later slots: they link to no other volume.
    const start = kept.filter(name => usersOf(view, name).length > 0);
    const known = this.#groups.get(start[0] ?? "");
    if (known !== undefined && start.every(name => this.#groups.get(name) === known)) return known;
    const group = groupOf(view, start, name => this.#isKeptByLabel(name));
    const existing = group.names.filter(name => {
      return homesOf(view, name).length > 0 || this.traces.nodesOf(name).size > 0;
    });
    const found = { group, existing };
    // The empty group is cached under the empty name.
    for (const name of start.length === 0 ? [""] : group.names) this.#groups.set(name, found);
    return found;
  }

  /** Groups the volumes by their recorded homes. A volume without one counts where tasks have mounted it. */
  #homesOf(
    names: readonly string[],
    recorded: (name: string) => readonly SlotVolume[],
  ): DataNeed["homes"] {
    const homes = new Map<string, string[]>();
    for (const name of names) {
      const ids = recorded(name).map(({ nodeId }) => nodeId);
      for (const id of new Set(ids.length > 0 ? ids : this.traces.nodesOf(name).keys())) {
        addTo(homes, id, name);
      }
    }
    return homes;
  }

  /**
   * The nodes that have the task's plain volumes, best first:
   * 1. `ran`: the node where the slot last ran with one of them.
   * 2. `owned`: the homes that are recorded for the slot.
   * 3. `live`: the nodes where tasks that have not ended mount them.
   * 4. All other homes, and the nodes where they were last mounted.
   *
   * If replicas have their own copies (`spread`), only the first two count.
   */
  #preferred(task: Task, plain: readonly string[], spread: boolean): readonly string[] {
    if (plain.length === 0) return [];
    const view = this.#view;
    const own = view.volumesOfSlot(task.serviceName, task.slot).filter(row => {
      return isHome(row) && isIn(plain, row.name);
    });
    const last = this.traces.lastRunOf(task);
    const isUsed = last && volumesOfTask(view, last).some(name => isIn(plain, name));
    const ran = last !== undefined && isUsed ? [last.nodeId] : [];
    const owned = own.map(({ nodeId }) => nodeId);
    if (spread) return [...new Set([...ran, ...owned])];
    const traces = plain.flatMap(name => [...this.traces.nodesOf(name)]);
    const live = traces.filter(([, isLive]) => isLive).map(([id]) => id);
    const recorded = plain.flatMap(name => homesOf(view, name)).map(({ nodeId }) => nodeId);
    // For a job, prefer the nodes where running services use the data.
    const first = runsContinuously(specOfTask(view, task)?.spec)
      ? [...ran, ...owned, ...live]
      : [...live, ...ran, ...owned];
    return [...new Set([...first, ...recorded, ...traces.map(([id]) => id)])];
  }
}

/**
 * The slot's volumes whose driver has global scope, so that every node reaches them. The scope of a
 * driver is known only once a node has one of its volumes.
 */
function volumesOfGlobalDrivers(
  view: StateView,
  service: Pick<Service, "id" | "spec">,
  slot: number,
): ReadonlySet<string> {
  const local = volumesOfSlot(service.spec, slot, service.id);
  const ofPlugins = namesOfSlot(service, slot).filter(name => !isIn(local, name));
  if (ofPlugins.length === 0) return new Set();
  const nodes = view.table("nodes").unordered();
  // Each list has the slot's volumes that are local on some node. A volume that a list lacks is global.
  const lists = [...new Set(nodes.map(node => volumesOn(service, slot, node)))];
  return new Set(ofPlugins.filter(name => lists.some(list => !isIn(list, name))));
}
