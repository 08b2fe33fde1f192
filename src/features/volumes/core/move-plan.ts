import { listed } from "../../../base/text.ts";
import { MIB } from "../../../base/units.ts";
import { refuse } from "../../../control/core/errors.ts";
import type { DiskAmount, VolumeReport } from "../../../model/node/volume-work.ts";
import { DATA_LABEL } from "../../../model/service/options/data.ts";
import { readService } from "../../../model/service/read-service.ts";
import { formatBytes } from "../../../model/service/resources.ts";
import { conditionLabels, hasConditionWith } from "../../../model/state/conditions.ts";
import { hostnameOf, type Node } from "../../../model/state/rows.ts";
import { stackOf } from "../../../model/state/stack-names.ts";
import type { StateView } from "../../../model/state/view.ts";
import type { VolumeMove } from "../../../model/state/volume-rows.ts";
import { whyHeld } from "../../../model/volumes/holds.ts";
import { homesOf } from "../../../model/volumes/homes.ts";
import { isUnderWay, MOVED_AT_ONCE_MAX, whyMoving } from "../../../model/volumes/moves.ts";
import { standbyOn } from "../../../model/volumes/standbys.ts";
import {
  groupOf,
  isKept,
  isSpread,
  mountedNames,
  type VolumeGroup,
} from "../../../model/volumes/users.ts";
import { ClusterTracker } from "../../../scheduler/core/cluster-info.ts";
import { DataNeeds } from "../../../scheduler/core/data-need.ts";
import { dataRefusal } from "../../../scheduler/core/data-placement.ts";
import { type Demand, demandOf, NO_DEMAND } from "../../../scheduler/core/demand.ts";
import { nodeUnsuitable } from "../../../scheduler/core/explain.ts";
import { demandOfGroup } from "../../../scheduler/core/pair-demand.ts";
import { Survey } from "../../../scheduler/core/survey.ts";
import { mayDestroy } from "./guard.ts";

/** Whether volumes can move, and where to. All of this is decided before anything stops. */

/** The target must have room for growth during the copy, and for its other work. */
const GROWTH = 1.1;
const SPARE_BYTES = 64 * MIB;

/** The volumes of the node that must move together with this one, and the services that mount them. */
export function movingWith(view: StateView, nodeId: string, name: string): VolumeGroup {
  return groupOf(view, [name], other => homesOf(view, other).some(home => home.nodeId === nodeId));
}

/** Throws if a deployment has given the services of a move another volume, which would stay behind. */
export function checkComplete(view: StateView, { kind, names, fromId }: VolumeMove): void {
  if (kind !== "move") return;
  const together = names.flatMap(name => movingWith(view, fromId, name).names);
  const added = together.find(name => !names.includes(name));
  if (added !== undefined)
    refuse(`its services now also use volume ${added}: repeat the command to move them together`);
}

/** Why the group cannot leave its node, whatever the target. Null if it can. */
export function blockerAtSource(
  view: StateView,
  group: VolumeGroup,
  report: VolumeReport,
): string | null {
  if (group.names.length > MOVED_AT_ONCE_MAX) {
    return (
      `its services have ${group.names.length} volumes there, ` +
      `and at most ${MOVED_AT_ONCE_MAX} can move together`
    );
  }
  for (const { service, slot } of group.users) {
    const isTied = [...mountedNames(service).keys()].some(name => isKept(view, name));
    const { name, data, forkOf } = readService(service.spec);
    if (forkOf !== null) return `it belongs to a fork of ${forkOf}: fork that again with --node`;
    // The replicas share the volume's name (`slot` is null), and no kept volume ties them to one node.
    const hasCopyOnEachNode = slot === null && !isTied && isSpread(service);
    if (!hasCopyOnEachNode || data === "disposable") continue;
    return (
      `the replicas of ${name} spread over the nodes, each with its own copy: ` +
      `set the service label ${DATA_LABEL}=keep first`
    );
  }
  const held = whyHeld(view, group.names, "move");
  if (held !== null) return held;
  for (const name of group.names) {
    const volume = report.volumes.find(found => found.name === name);
    if (volume === undefined) return `the node does not have volume ${name} any more`;
    if (volume.obstacle !== "") return `swarmd cannot copy volume ${name}: ${volume.obstacle}`;
  }
  return null;
}

/** Why the volumes cannot get new data or a new home now. Null if they can. */
export function currentBlocker(
  view: StateView,
  names: readonly string[],
  report: VolumeReport,
): string | null {
  const moving = whyMoving(view, names);
  if (moving !== null) return moving;
  const used = report.volumes.find(
    volume => names.includes(volume.name) && volume.containers.length > 0,
  );
  return used === undefined
    ? null
    : `container ${used.containers[0]} uses volume ${used.name}: stop it first`;
}

export function rsyncAdvice(host: string): string {
  return `rsync is not installed on node ${host}: install it there, for example with apt install rsync`;
}

/**
 * Chooses or checks the targets of moves from one node. Later choices see the room that earlier ones
 * took.
 */
export class MoveTargets {
  readonly #view: StateView;
  readonly #fromId: string;
  /** The reports of the nodes, by id. A node that has not answered has the reason instead. */
  readonly #reports: ReadonlyMap<string, VolumeReport | string>;
  readonly #cluster = new ClusterTracker();
  /** The disk space that earlier choices have reserved, by node id. */
  readonly #promised = new Map<string, DiskAmount>();
  /** The target that was last chosen for each compose project. */
  readonly #projectTargets = new Map<string, string>();
  readonly #needs: DataNeeds;

  constructor(
    view: StateView,
    fromId: string,
    reports: ReadonlyMap<string, VolumeReport | string>,
  ) {
    this.#view = view;
    this.#fromId = fromId;
    this.#reports = reports;
    this.#needs = new DataNeeds(view);
    this.#cluster.reset();
    this.#cluster.read(view, Number.POSITIVE_INFINITY);
  }

  /** Reserves and returns a target for the group, or returns why no candidate can take it. */
  take(group: VolumeGroup, size: DiskAmount, candidates: readonly Node[]): Node | string {
    const demand = demandOfUsers(group);
    const objections = new Map(
      candidates.map(node => [node.id, this.#objection(node, group, demand, size)]),
    );
    // An objection of null means that the node fits. Nodes that are no candidates have no entry, and are
    // unfit.
    const unfit = this.#cluster.ids.filter(id => objections.get(id) !== null);
    const preferred = this.#preferredFor(group, candidates).find(id => objections.get(id) === null);
    const avoided = preferred ? this.#cluster.ids.filter(id => id !== preferred) : unfit;
    // The scheduler's `Survey` makes the choice. The nodes to avoid are passed as its *last resorts*, which
    // it takes only if no other node fits. So if it returns one of them, the group has no target.
    const lastResorts = new Map(avoided.map(id => [id, 1]));
    const survey = new Survey(
      { serviceId: "", demand, avoided: new Set<string>(), lastResorts },
      this.#cluster,
    );
    survey.advance(Number.POSITIVE_INFINITY);
    const node = survey.choose(group.names.join())?.node;
    if (node === undefined || lastResorts.has(node.id)) {
      return (
        listed([...objections.values()].filter(text => text !== null)) || "there is no other node"
      );
    }
    this.#cluster.claim(node.id, { serviceId: "", demand, assignedGeneric: [], wanted: true });
    this.#promised.set(node.id, this.#withPromised(node.id, size));
    for (const project of this.#projectsOf(group)) this.#projectTargets.set(project, node.id);
    return node;
  }

  /**
   * The preferred targets: first nodes with a standby, which have the data already, then the nodes of
   * the same project, because the scheduler keeps a project's volumes together too.
   */
  #preferredFor(group: VolumeGroup, candidates: readonly Node[]): readonly string[] {
    return [
      ...candidates.flatMap(({ id }) => (standbyOn(this.#view, id, group.names) ? id : [])),
      ...this.#projectsOf(group).flatMap(project => this.#projectTargets.get(project) ?? []),
      ...group.users.flatMap(({ service }) => this.#needs.nodesOfProject(service)),
    ];
  }

  /**
   * The projects whose volumes should stay together with this group. A service whose replicas each have
   * their own volume is meant to spread over the nodes, and adds no project.
   */
  #projectsOf({ users }: VolumeGroup): readonly string[] {
    return users
      .filter(({ service }) => this.#needs.nodesOfProject(service).length > 0)
      .map(({ service }) => stackOf(service.spec.Labels));
  }

  #withPromised(nodeId: string, size: DiskAmount): DiskAmount {
    const { bytes, files } = this.#promised.get(nodeId) ?? { bytes: 0, files: 0 };
    return { bytes: bytes + size.bytes, files: files + size.files };
  }

  /** Why the node cannot take the group, or null if it can. */
  #objection(node: Node, { names }: VolumeGroup, demand: Demand, size: DiskAmount): string | null {
    const host = hostnameOf(node) || node.id;
    if (node.description?.isEngineLost) return `the Docker Engine of node ${host} does not answer`;
    if (hasConditionWith(node, "skip")) return `node ${host} is sick: ${conditionLabels(node)}`;
    const info = this.#cluster.get(node.id);
    const why = info && dataRefusal({ serviceId: "", demand }, info);
    if (why) return `node ${host} cannot run the tasks (${nodeUnsuitable(why)})`;
    const report = this.#reports.get(node.id) ?? "it was not asked";
    if (typeof report === "string") return `no answer from node ${host}: ${report}`;
    if (!report.hasRsync) return rsyncAdvice(host);
    for (const found of report.volumes.filter(({ name }) => names.includes(name))) {
      const copy = { nodeId: node.id, name: found.name, found };
      const permit = mayDestroy(this.#view, { ...copy, action: "overwrite", fromId: this.#fromId });
      if (typeof permit === "string") return permit;
    }
    const underWay = this.#view
      .table("moves")
      .unordered()
      .filter(move => isUnderWay(move) && move.toId === node.id);
    const coming = underWay.reduce(
      (sum, move) => sum + Math.max(0, move.bytes - move.copiedBytes),
      0,
    );
    const { bytes, files } = this.#withPromised(node.id, size);
    const hasCopy = standbyOn(this.#view, node.id, names) !== undefined;
    return hasCopy ? null : spaceShortage(host, { bytes: bytes + coming, files }, report.room);
  }
}

/** What the services that mount the group's volumes need from a node, in the scheduler's terms. */
export function demandOfUsers(group: VolumeGroup): Demand {
  const first = group.users[0]?.service.spec;
  return {
    ...demandOfGroup(group, first === undefined ? NO_DEMAND : demandOf(first)),
    strategy: "spread",
  };
}

/** Why this amount of data does not fit into the free `room` of a host. Null if it fits. */
export function spaceShortage(
  host: string,
  { bytes, files }: DiskAmount,
  room: DiskAmount | null,
): string | null {
  if (room === null) return `swarmd cannot reach the directory of volumes on node ${host}`;
  const needed = Math.ceil(bytes * GROWTH) + SPARE_BYTES;
  if (room.bytes < needed) {
    return `node ${host} has no room: ${formatBytes(needed)} needed, ${formatBytes(room.bytes)} free`;
  }
  return room.files < files * GROWTH ? `node ${host} has no room for ${files} more files` : null;
}
