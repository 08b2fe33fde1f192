import { readService } from "../../../model/service/read-service.ts";
import type { Change } from "../../../model/state/change.ts";
import { patchOf } from "../../../model/state/change.ts";
import type { Task } from "../../../model/state/rows.ts";
import type { StateView } from "../../../model/state/view.ts";
import type { SlotVolume, VolumeFields } from "../../../model/state/volume-rows.ts";
import { awaitsRestore } from "../../../model/volumes/backups.ts";
import { forgetRuns, isHome, recordOn } from "../../../model/volumes/homes.ts";
import { moveOf } from "../../../model/volumes/moves.ts";
import {
  AS_HOME,
  AS_LEFT,
  AS_REMOTE,
  type OwnerKind,
  ownedBy,
  readVolume,
} from "../../../model/volumes/read-volume.ts";
import { slotVolumeId } from "../../../model/volumes/slot-volumes.ts";
import { mayBeOutdatedHome } from "../../../model/volumes/trust.ts";
import {
  isKept,
  isKeptByLabel,
  isRemote,
  type Mounting,
  namesOfSlot,
  withCompanions,
} from "../../../model/volumes/users.ts";
import { lastContainer } from "../../../orchestrator/core/slot-home.ts";
import { tasksOfSlot } from "../../../orchestrator/core/slot-release.ts";
import { type Copy, type Findings, foundOn, isMissing, isReleased } from "./search-answers.ts";

/**
 * The parts of the volume search (search.ts) that differ between replicas with `swarmd.stateful=true` and
 * other tasks. After the nodes have answered, a policy corrects wrong records, and then chooses which of
 * the copies found becomes the *home*, the copy that tasks use.
 */

/** The parts of the volume search that differ between stateful replicas and other tasks. */
export interface SearchPolicy {
  /** Whether the search assigns the task's node. Otherwise the scheduler does, from the records. */
  readonly placesTask: boolean;
  /** The services whose volumes are sought. */
  partsOf(view: StateView, service: Mounting): readonly Mounting[];
  /** Corrects the records that the answers contradict. `asksAgain`: more nodes must now be asked. */
  correct(findings: Findings): { readonly changes: readonly Change[]; readonly asksAgain: boolean };
  /** Returns the new records for the volumes that were found. */
  choose(findings: Findings): readonly VolumeFields[];
  /**
   * Whether the task gets a note about data that it will not use. The scheduler explains a task that
   * waits.
   */
  needsNote(findings: Findings, homes: readonly VolumeFields[]): boolean;
}

/** A replica owns its volumes, and takes them from one node. */
const STATEFUL: SearchPolicy = {
  placesTask: true,
  partsOf: (_, service) => [service],
  correct: correctSlot,
  choose: chooseNode,
  needsNote: ({ view, task, service }, homes) => {
    const found = new Set(homes.map(({ name }) => name));
    return !keptNamesOfSlot(view, service, task.slot).some(name => {
      return awaitsRestore(view, name) && !found.has(name);
    });
  },
};

/** Several services may mount a volume, so the home of each volume is chosen separately. */
const SHARED: SearchPolicy = {
  placesTask: false,
  partsOf: withCompanions,
  correct: correctNames,
  choose: findings => {
    const byName = Map.groupBy(findings.copies, ({ name }) => name);
    return [...byName].flatMap(([name, copies]) => chooseCopies(findings, name, copies));
  },
  needsNote: mayMissData,
};

export function searchPolicyOf({ stateful }: Task): SearchPolicy {
  return stateful === true ? STATEFUL : SHARED;
}

/**
 * The *kept* volumes of the slot and of its *companions*: the services
 * whose tasks run beside its own. Other volumes are `plain`.
 */
export function keptNamesOfSlot(
  view: StateView,
  service: Mounting,
  slot: number,
): readonly string[] {
  const names = withCompanions(view, service).flatMap(part => namesOfSlot(part, slot));
  return names.filter(name => isKept(view, name));
}

/** Builds the record for a copy that was found. The copy may be left over from a removed service. */
function recordOf(
  { view, task }: Findings,
  { node, name, mark }: Copy,
  owner: OwnerKind,
): VolumeFields {
  const known = recordOn(view, node.id, name);
  // A *mark* is a file that swarmd writes beside each recorded copy. A copy with a mark but no record shows
  // that the state has lost a part of the volume's history, so the copy must be verified.
  const needsCheck = known === undefined ? mark !== undefined : mayBeOutdatedHome(known);
  return {
    id: slotVolumeId(node.id, name),
    name,
    nodeId: node.id,
    serviceName: task.serviceName,
    slot: task.slot,
    ...ownedBy(owner),
    ...AS_HOME,
    ...(needsCheck && owner !== "plain" && { trust: "unverified" }),
  };
}

/** Sorts the best copy first: it has data, is not marked as left, and was changed most recently. */
function compareCopies(a: Copy, b: Copy): number {
  const rank = ({ changedAtMs, mark }: Copy): number => {
    const isEmpty = changedAtMs === 0;
    if (isEmpty) return 0;
    return mark?.isLeft ? 1 : 2;
  };
  return rank(b) - rank(a) || b.changedAtMs - a.changedAtMs;
}

/**
 * Deletes the records of volumes that do not exist. If the slot's last container was on the node,
 * the service planner would record the volume again, so the slot is released from it instead.
 */
function correctSlot(findings: Findings): ReturnType<SearchPolicy["correct"]> {
  const { view, answers, task, service, ties } = findings;
  const recorded = new Set([...view.volumesOfSlot(task.serviceName, task.slot), ...ties]);
  const missing = [...recorded].filter(volume => isMissing(answers, volume));
  if (missing.length === 0) return { changes: [], asksAgain: false };
  const last = lastContainer(tasksOfSlot(view, service, task.slot));
  const changes = missing.flatMap((volume): readonly Change[] => {
    const { id, nodeId } = volume;
    if (last?.nodeId !== nodeId) return [{ op: "delete", table: "volumes", id }];
    if (readVolume(volume).releasedTask === last.id) return [];
    return [{ op: "patch", table: "volumes", id, fields: { releasedTask: last.id } }];
  });
  // If a record that tied the task to its node was wrong, take the node of another tie, or none.
  const present = ties.filter(tie => !isMissing(answers, tie));
  if (present.length === ties.length) return { changes, asksAgain: false };
  const fields = { nodeId: present[0]?.nodeId ?? "" };
  changes.push(patchOf("tasks", task, fields));
  return { changes, asksAgain: true };
}

/**
 * Records the copies on the replica's node: its recorded node, or else the node with the best copy
 * among those that meet its constraints.
 */
function chooseNode(findings: Findings): readonly VolumeFields[] {
  const { task, service, ties, copies, copiesOn } = findings;
  const { meets } = readService(service.spec).placement;
  const usable = copies.filter(copy => meets(copy.node) && !isReleased(findings, copy));
  const nodeId = ties[0]?.nodeId ?? usable.sort(compareCopies)[0]?.node.id ?? task.nodeId;
  const tied = new Set(ties.filter(tie => tie.nodeId === nodeId).map(({ name }) => name));
  return copiesOn(nodeId)
    .filter(({ name }) => !tied.has(name))
    .map(copy => recordOf(findings, copy, "stateful"));
}

/** The names of the slot's volumes, on any node that was asked or has a record. */
function namesOf({ nodes, namesOn, ties }: Findings): readonly string[] {
  const asked = [...new Set(nodes.map(namesOn))].flatMap(names => [...names]);
  return [...new Set([...asked, ...ties.map(({ name }) => name)])];
}

/** Deletes the records that the answers contradict. */
function correctNames(findings: Findings): ReturnType<SearchPolicy["correct"]> {
  const { view } = findings;
  const wrong = namesOf(findings)
    .flatMap(name => view.volumesNamed(name))
    .filter(row => isWrong(findings, row));
  const changes = [...Map.groupBy(wrong, ({ nodeId }) => nodeId)].flatMap(([nodeId, rows]) => [
    ...forgetRuns(
      view,
      nodeId,
      rows.map(({ name }) => name),
    ),
    ...rows.map(({ id, version }): Change => {
      return { op: "delete", table: "volumes", id, ifVersion: version };
    }),
  ]);
  return { changes, asksAgain: wrong.length > 0 };
}

function isWrong({ view, answers }: Findings, row: SlotVolume): boolean {
  const { nodeId, name, version, serviceId = "" } = row;
  const { state, owner } = readVolume(row);
  const askedAt = answers.get(nodeId)?.index ?? Number.POSITIVE_INFINITY;
  // The answer says nothing about a record that is newer, or about a volume that is being moved.
  if (version > askedAt || moveOf(view, name)) return false;
  // A stateful service corrects its own records.
  if (owner === "stateful" && view.serviceByName(row.serviceName) !== undefined) return false;
  const found = foundOn(answers, nodeId, name);
  // The volume exists, so the record is wrong only if it errs about whether the storage is remote.
  if (found !== undefined) return (found.isRemote === true) !== (state === "remote");
  // Keep the record of a missing kept home, because its disk may only be unmounted. The node then
  // rejects the tasks until the user gives up the data.
  const hasOwner = view.table("services").get(serviceId)?.pendingDelete === false;
  return isMissing(answers, row) && !(hasOwner && state === "home" && isKept(view, name));
}

/** Records the copies of a volume that has no home yet. An empty copy counts only if it is the only copy. */
function chooseCopies(
  findings: Findings,
  name: string,
  found: readonly Copy[],
): readonly VolumeFields[] {
  const { view, service } = findings;
  if (view.volumesNamed(name).some(isHome) || isRemote(view, name)) return [];
  const copies = found.filter(({ node }) => recordOn(view, node.id, name) === undefined);
  const remote = copies.find(copy => copy.isRemote);
  if (remote !== undefined) return [{ ...recordOf(findings, remote, "plain"), ...AS_REMOTE }];
  const { meets } = readService(service.spec).placement;
  const isOnly = copies.length === 1 && copies.every(({ node }) => meets(node));
  const all = isOnly ? copies : copies.filter(({ changedAtMs }) => changedAtMs > 0);
  const fitting = all.filter(({ node }) => meets(node));
  const bestFirst = (fitting.length > 0 ? fitting : all).toSorted(compareCopies);
  const owner = isKept(view, name) ? "kept" : "plain";
  // The newest copy may be an accidentally created empty database. So for kept data, all candidates are
  // recorded as homes, and if there are several, the task waits until the user chooses. Without a label,
  // the task must start as in swarm mode: the best copy becomes the home, and the others are left behind.
  const isLabeled = isKeptByLabel(view, name);
  const chosen = new Set(isLabeled ? bestFirst : bestFirst.slice(0, 1));
  return all.map(copy =>
    chosen.has(copy)
      ? recordOf(findings, copy, owner)
      : { ...recordOf(findings, copy, isLabeled ? owner : "plain"), ...AS_LEFT },
  );
}

/** Whether the task may start without data that exists elsewhere, and so needs a note. */
function mayMissData(findings: Findings, homes: readonly VolumeFields[]): boolean {
  const { view, answers, nodes, copies } = findings;
  const [homeId, otherId] = new Set(homes.map(({ nodeId }) => nodeId));
  const isRemoved = homeId !== undefined && view.table("nodes").get(homeId) === undefined;
  // With homes on several nodes or on a removed one, the task waits. Remote data is the same everywhere.
  if (otherId !== undefined || isRemoved || copies.some(copy => copy.isRemote)) return false;
  return (
    copies.some(({ node, changedAtMs }) => node.id !== homeId && changedAtMs > 0) ||
    nodes.some(({ id }) => answers.get(id)?.found === null) ||
    namesOf(findings).some(name => isKeptByLabel(view, name))
  );
}
