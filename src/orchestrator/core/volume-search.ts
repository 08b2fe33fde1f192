import { readService } from "../../model/service/read-service.ts";
import {
  hasSameVolumesOnAllNodes,
  slotVolumeId,
  tiesOf,
  volumesOn,
} from "../../model/service/slot-volumes.ts";
import type { Change } from "../../model/state/change.ts";
import type { Node, RowMeta, SlotVolume, Task } from "../../model/state/rows.ts";
import { isWanted } from "../../model/state/task-state.ts";
import { type StateView, specOfTask } from "../../model/state/view.ts";
import { isUnplaced } from "./free-places.ts";
import { lastContainer } from "./slot-home.ts";
import { tasksOfSlot } from "./slot-release.ts";
import {
  foundOn,
  hasVolume,
  isReleased,
  type VolumeAnswers,
  type VolumeSearch,
} from "./volume-answers.ts";
import { noteOf } from "./volume-note.ts";

/*
 * Finds the node of a stateful slot by what the Engines have. The leader asks the nodes for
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
  const ties = tiesOf(view, service, task.slot);
  const isSame = hasSameVolumesOnAllNodes(service.spec);
  let names: readonly string[] | null = null;
  const namesOn = (node: Node): readonly string[] => {
    if (names === null || !isSame) names = volumesOn(service, task.slot, node);
    return names;
  };
  const home = view.table("nodes").get(ties[0]?.nodeId ?? "");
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
  return isAnswered ? changesOf(view, search, answers) : [];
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
  const missing = view.volumesOfSlot(serviceName, task.slot).filter(isMissing);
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
  const volumeNote = noteOf(view, search, answers, { home, has: knownVolumes });
  const result = { nodeId, seeksVolumes: false, knownVolumes, volumeNote };
  return [
    ...corrections,
    ...added.map(name => {
      return recordOf(view, { name, nodeId, serviceName, slot: task.slot, releasedTask: null });
    }),
    // The task no longer waits for answers.
    patchOf(task, { ...result, status: { ...task.status, err: "" } }),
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
function recordOf(view: StateView, fields: Omit<SlotVolume, keyof RowMeta>): Change {
  const id = slotVolumeId(fields.nodeId, fields.name);
  const isKnown = view.table("volumes").get(id) !== undefined;
  if (isKnown) return { op: "patch", table: "volumes", id, fields };
  return { op: "create", table: "volumes", row: { id, ...fields } };
}

function patchOf({ id, version }: Task, fields: Partial<Omit<Task, "id">>): Change {
  return { op: "patch", table: "tasks", id, fields, ifVersion: version };
}
