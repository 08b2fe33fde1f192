import { NO_SPEC } from "../../../model/api/service-spec.ts";
import { readService } from "../../../model/service/read-service.ts";
import type { Change } from "../../../model/state/change.ts";
import { patchOf } from "../../../model/state/change.ts";
import type { Node, Task } from "../../../model/state/rows.ts";
import { stackOf } from "../../../model/state/stack-names.ts";
import { isWanted } from "../../../model/state/task-state.ts";
import { type StateView, specOfTask } from "../../../model/state/view.ts";
import { homesOf, isHome, putVolume } from "../../../model/volumes/homes.ts";
import {
  hasSameVolumesOnAllNodes,
  tiesOf,
  volumesOn,
} from "../../../model/volumes/slot-volumes.ts";
import type { Mounting } from "../../../model/volumes/users.ts";
import { elapsedMs } from "../../../orchestrator/core/elapsed.ts";
import { isUnplaced } from "../../../orchestrator/core/free-places.ts";
import { returnedCopyChanges } from "./rejoin.ts";
import { findingsOf, type VolumeAnswers, type VolumeSearch } from "./search-answers.ts";
import { unusedDataNote } from "./search-note.ts";
import { keptNamesOfSlot, searchPolicyOf } from "./search-policy.ts";

/**
 * The volume search, which runs before a task with local volumes is placed. The records in the state can
 * be wrong, so the leader asks the nodes which volumes they really have. `VolumeFinder` sends the
 * requests: `volumeQuestions` says what to ask each node, and `volumeChanges` turns the answers into
 * changes of the state.
 */

/** Whether the leader must still find the volumes of the task's slot. */
export function isSeeking(task: Task): boolean {
  return task.seeksVolumes === true && isWanted(task.desiredState) && isUnplaced(task);
}

/** Returns the nodes that can list their volumes. */
export function answeringNodes(view: StateView): readonly Node[] {
  return [...view.table("nodes").all()].filter(({ status }) => status.state === "ready");
}

function serviceOf(view: StateView, task: Task): Mounting {
  return { id: task.serviceId, spec: specOfTask(view, task)?.spec ?? NO_SPEC };
}

function searchOf(view: StateView, task: Task, answering: readonly Node[]): VolumeSearch {
  const service = serviceOf(view, task);
  const parts = searchPolicyOf(task).partsOf(view, service);
  // The records of volumes that already tie the task to a node.
  const ties = [...new Set(parts.flatMap(part => tiesOf(view, part, task.slot)))];
  const isSame = parts.every(({ spec }) => hasSameVolumesOnAllNodes(spec));
  // Computed once, unless a template makes the names depend on the node.
  let names: ReadonlySet<string> | null = null;
  const namesOn = (node: Node): ReadonlySet<string> => {
    if (names === null || !isSame) {
      names = new Set(parts.flatMap(part => volumesOn(part, task.slot, node)));
    }
    return names;
  };
  // Any node will do to compute the volumes' names, if the node of the first tie has been removed.
  const home = view.table("nodes").get(ties[0]?.nodeId ?? "") ?? (ties[0] && answering[0]);
  const tiedNames = new Set(ties.map(({ name }) => name));
  const tiedNodes = new Set(ties.map(({ nodeId }) => nodeId));
  // If every volume has a record, only the nodes of those records are asked. Otherwise all nodes are.
  const isRecorded = home !== undefined && [...namesOn(home)].every(name => tiedNames.has(name));
  const nodes = isRecorded ? answering.filter(({ id }) => tiedNodes.has(id)) : answering;
  return { task, service, namesOn, ties, nodes };
}

/** The volume names to ask each node about, by node id. */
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
    return [...search.namesOn(node)].every(name => answers.get(node.id)?.asked.has(name));
  });
  if (!isAnswered) return [];
  const policy = searchPolicyOf(task);
  const findings = findingsOf(view, search, answers);
  // First record any outdated copy that a removed host has brought back. The search then runs again.
  for (const copy of findings.copies) {
    const returned = returnedCopyChanges(view, copy.node, copy);
    if (returned.length > 0) return returned;
  }
  const { changes: corrections, asksAgain } = policy.correct(findings);
  if (asksAgain) return corrections;
  const added = policy.choose(findings);
  const homes = [...search.ties, ...added.filter(isHome)];
  const nodeId = homes[0]?.nodeId ?? (policy.placesTask ? task.nodeId : "");
  const knownVolumes = homes.filter(home => home.nodeId === nodeId).map(({ name }) => name);
  const note = policy.needsNote(findings, homes)
    ? unusedDataNote(findings, view.table("nodes").get(nodeId), new Set(knownVolumes))
    : null;
  const volumeNote = note ?? "";
  return [
    ...corrections,
    ...added.map(row => putVolume(view, row)),
    searchEnd(task, { ...(policy.placesTask && { nodeId, knownVolumes }), volumeNote }),
  ];
}

/** The change that ends the task's search. */
function searchEnd(
  task: Task,
  result: Pick<Partial<Task>, "nodeId" | "knownVolumes" | "volumeNote">,
): Change {
  // Clear the text that said that the task waits for the search. A task in the state `new` keeps its text,
  // which is about something else, such as other services or an address.
  const err = task.status.state === "new" ? task.status.err : "";
  const fields = { ...result, seeksVolumes: false, status: { ...task.status, err } };
  return patchOf("tasks", task, fields);
}

/**
 * Whether the task waits even for slow nodes. It does only if its data must be kept: its service has
 * `swarmd.stateful=true`, or it mounts a *kept* volume (`swarmd.data=keep`).
 */
export function awaitsAllAnswers(view: StateView, task: Task): boolean {
  return (
    task.stateful === true || keptNamesOfSlot(view, serviceOf(view, task), task.slot).length > 0
  );
}

/** Clients create the services of a stack one after another, with gaps shorter than this. */
const STACK_SETTLES_MS = 2_000;

/**
 * How long the search must wait for further services of the task's stack. The home of a new kept volume
 * is chosen once, and must suit all its users.
 */
export function settlingMs(view: StateView, task: Task, nowMs: number): number {
  const { labels, isCompose } = readService(specOfTask(view, task)?.spec);
  const stack = stackOf(labels);
  if (stack === "" || isCompose || task.stateful === true) return 0;
  const kept = keptNamesOfSlot(view, serviceOf(view, task), task.slot);
  if (kept.every(name => homesOf(view, name).length > 0)) return 0;
  const own = view
    .table("services")
    .unordered()
    .filter(({ spec }) => stackOf(spec.Labels) === stack);
  return own.reduce(
    (ms, row) => Math.max(ms, STACK_SETTLES_MS - elapsedMs(nowMs, row.createdAtMs)),
    0,
  );
}
