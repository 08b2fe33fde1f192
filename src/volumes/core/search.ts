import { readService } from "../../model/service/read-service.ts";
import type { Change } from "../../model/state/change.ts";
import type { Node, Task } from "../../model/state/rows.ts";
import { stackOf } from "../../model/state/stack-names.ts";
import { isWanted } from "../../model/state/task-state.ts";
import { type StateView, specOfTask } from "../../model/state/view.ts";
import type { SlotVolume, VolumeFields } from "../../model/state/volume-rows.ts";
import { awaitsRestore } from "../../model/volumes/backups.ts";
import { homesOf, putVolume } from "../../model/volumes/homes.ts";
import {
  hasSameVolumesOnAllNodes,
  slotVolumeId,
  tiesOf,
  volumesOn,
} from "../../model/volumes/slot-volumes.ts";
import { isKept, namesOfSlot, withCompanions } from "../../model/volumes/users.ts";
import { elapsedMs } from "../../orchestrator/core/elapsed.ts";
import { isUnplaced } from "../../orchestrator/core/free-places.ts";
import { lastContainer } from "../../orchestrator/core/slot-home.ts";
import { tasksOfSlot } from "../../orchestrator/core/slot-release.ts";
import { homeChanges } from "./home-search.ts";
import {
  foundOn,
  hasVolume,
  isReleased,
  searchEnd,
  type VolumeAnswers,
  type VolumeSearch,
} from "./search-answers.ts";
import { noteOf } from "./search-note.ts";

/*
 * Finds the node of a slot's volumes by what the Engines have. The leader asks the nodes for
 * `volumeQuestions`, and `volumeChanges` are the consequences of their answers.
 */

/** Whether the leader must still find the volumes of the task's slot. */
export function isSeeking(task: Task): boolean {
  return task.seeksVolumes === true && isWanted(task.desiredState) && isUnplaced(task);
}

/**
 * Returns the nodes that can list their volumes. COMPAT(0.1): nodes of release 0.1 cannot; for them, the
 * records in the state decide.
 */
function answeringNodes(view: StateView): readonly Node[] {
  return [...view.table("nodes").all()].filter(({ status, description }) => {
    return status.state === "ready" && description?.findsVolumes === true;
  });
}

function searchOf(view: StateView, task: Task, answering: readonly Node[]): VolumeSearch {
  const service = { id: task.serviceId, spec: specOfTask(view, task)?.spec ?? {} };
  const parts = task.stateful === true ? [service] : withCompanions(view, service);
  const ties = [...new Set(parts.flatMap(part => tiesOf(view, part, task.slot)))];
  const isSame = parts.every(({ spec }) => hasSameVolumesOnAllNodes(spec));
  let names: readonly string[] | null = null;
  const namesOn = (node: Node): readonly string[] => {
    if (names === null || !isSame) {
      names = [...new Set(parts.flatMap(part => volumesOn(part, task.slot, node)))];
    }
    return names;
  };
  // The node of a kept volume may have been removed.
  const home = view.table("nodes").get(ties[0]?.nodeId ?? "") ?? (ties[0] && answering[0]);
  const isRecorded =
    home !== undefined && namesOn(home).every(name => ties.some(tie => tie.name === name));
  const nodes = isRecorded
    ? answering.filter(({ id }) => ties.some(({ nodeId }) => nodeId === id))
    : answering;
  return { task, service, namesOn, ties, nodes };
}

/** The names of volumes to ask each node for, by node id. */
export function volumeQuestions(
  view: StateView,
  tasks: readonly Task[],
): ReadonlyMap<string, ReadonlySet<string>> {
  const questions = new Map<string, Set<string>>();
  const answering = answeringNodes(view);
  for (const task of tasks) {
    const { nodes, namesOn } = searchOf(view, task, answering);
    for (const node of nodes) {
      const names = questions.get(node.id) ?? new Set();
      for (const name of namesOn(node)) names.add(name);
      if (names.size > 0) questions.set(node.id, names);
    }
  }
  return questions;
}

/**
 * Returns the changes that place the task on the node with its volumes and correct the records.
 * Returns none if some of the nodes have not been asked.
 */
export function volumeChanges(
  view: StateView,
  task: Task,
  answers: VolumeAnswers,
): readonly Change[] {
  const search = searchOf(view, task, answeringNodes(view));
  const isAnswered = search.nodes.every(node => {
    return search.namesOn(node).every(name => answers.get(node.id)?.asked.has(name));
  });
  if (!isAnswered) return [];
  return (task.stateful === true ? changesOf : homeChanges)(view, search, answers);
}

function keptNames(view: StateView, task: Task): readonly string[] {
  const service = { id: task.serviceId, spec: specOfTask(view, task)?.spec ?? {} };
  const names = withCompanions(view, service).flatMap(part => namesOfSlot(part, task.slot));
  return names.filter(name => isKept(view, name));
}

/** Whether the task waits for nodes that are slow to answer. Without a label, volumes delay no task. */
export function awaitsAllAnswers(view: StateView, task: Task): boolean {
  return task.stateful === true || keptNames(view, task).length > 0;
}

/** Clients create the services of a stack one after another, with less time between them. */
const STACK_SETTLES_MS = 2_000;

/**
 * How long the search must wait for further services of the task's stack. The home of a new kept volume
 * is chosen once, and must suit all its users.
 */
export function settlingMs(view: StateView, task: Task, nowMs: number): number {
  const { labels, isCompose } = readService(specOfTask(view, task)?.spec);
  const stack = stackOf(labels);
  if (stack === "" || isCompose || task.stateful === true) return 0;
  if (!keptNames(view, task).some(name => homesOf(view, name).length === 0)) return 0;
  const own = view
    .table("services")
    .unordered()
    .filter(({ spec }) => stackOf(spec.Labels) === stack);
  return own.reduce(
    (ms, row) => Math.max(ms, STACK_SETTLES_MS - elapsedMs(nowMs, row.createdAtMs)),
    0,
  );
}

/** The node whose volumes were changed last, among those that meet the service's constraints. */
function newestHome(view: StateView, search: VolumeSearch, answers: VolumeAnswers): string | null {
  const fits = readService(search.service.spec).placement.meets;
  let newest: { readonly id: string; readonly atMs: number } | null = null;
  for (const node of search.nodes) {
    const own = foundOn(search, answers, node).filter(
      ({ name }) => !isReleased(view, search, node.id, name),
    );
    if (own.length === 0 || !fits(node)) continue;
    const atMs = Math.max(...own.map(({ changedAtMs }) => changedAtMs));
    if (newest === null || atMs > newest.atMs) newest = { id: node.id, atMs };
  }
  return newest?.id ?? null;
}

function changesOf(
  view: StateView,
  search: VolumeSearch,
  answers: VolumeAnswers,
): readonly Change[] {
  const { task, service, ties } = search;
  const { Name: serviceName = "" } = service.spec;
  const isMissing = ({ nodeId, name }: SlotVolume): boolean =>
    hasVolume(answers, nodeId, name) === false;
  const recorded = new Set([...view.volumesOfSlot(serviceName, task.slot), ...ties]);
  const missing = [...recorded].filter(isMissing);
  const corrections = missing.flatMap(volume => correctionOf(view, search, volume));
  const tie = ties.find(volume => !isMissing(volume));
  if (ties.some(isMissing)) {
    // Without the wrong records, the next search may have to ask more nodes.
    return [...corrections, patchOf(task, { nodeId: tie?.nodeId ?? "" })];
  }
  const nodeId = tie?.nodeId ?? newestHome(view, search, answers) ?? task.nodeId;
  const home = view.table("nodes").get(nodeId);
  const tied = ties.filter(volume => volume.nodeId === nodeId).map(({ name }) => name);
  const found = home === undefined ? [] : foundOn(search, answers, home).map(({ name }) => name);
  const added = found.filter(name => !tied.includes(name));
  const knownVolumes = [...tied, ...added];
  // The scheduler explains why the task waits.
  const waits = keptNames(view, task).some(
    name => awaitsRestore(view, name) && !found.includes(name),
  );
  const volumeNote = waits ? "" : noteOf(view, search, answers, { home, has: knownVolumes });
  return [
    ...corrections,
    ...added.map(name => {
      return recordOf(view, { name, nodeId, serviceName, slot: task.slot, releasedTask: null });
    }),
    searchEnd(task, { nodeId, knownVolumes, volumeNote }),
  ];
}

/**
 * Deletes the record of a volume that does not exist. If the slot's last container was on the node,
 * the service planner would record the volume again, so the slot is released from it instead.
 */
function correctionOf(
  view: StateView,
  { service, task }: VolumeSearch,
  { id, nodeId, releasedTask }: SlotVolume,
): readonly Change[] {
  const last = lastContainer(tasksOfSlot(view, service, task.slot));
  if (last?.nodeId !== nodeId) return [{ op: "delete", table: "volumes", id }];
  if (releasedTask === last.id) return [];
  return [{ op: "patch", table: "volumes", id, fields: { releasedTask: last.id } }];
}

/** Records a volume that was found. A removed service may have left it. */
function recordOf(view: StateView, fields: Omit<VolumeFields, "id">): Change {
  return putVolume(view, { id: slotVolumeId(fields.nodeId, fields.name), ...fields });
}

function patchOf({ id, version }: Task, fields: Partial<Omit<Task, "id">>): Change {
  return { op: "patch", table: "tasks", id, fields, ifVersion: version };
}
