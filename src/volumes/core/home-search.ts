import type { FoundVolume } from "../../model/node/volume-work.ts";
import { readService } from "../../model/service/read-service.ts";
import type { Change } from "../../model/state/change.ts";
import type { Node } from "../../model/state/rows.ts";
import type { StateView } from "../../model/state/view.ts";
import type { SlotVolume, VolumeFields } from "../../model/state/volume-rows.ts";
import { forgetRuns, isHome, putVolume, recordOn } from "../../model/volumes/homes.ts";
import { moveOf } from "../../model/volumes/moves.ts";
import { slotVolumeId } from "../../model/volumes/slot-volumes.ts";
import { isKept } from "../../model/volumes/users.ts";
import {
  foundOn,
  hasVolume,
  searchEnd,
  type VolumeAnswers,
  type VolumeSearch,
} from "./search-answers.ts";
import { noteOf } from "./search-note.ts";

/**
 * What follows from the answers for a service that is not stateful: the records are corrected, and the
 * scheduler then reads them.
 */
export function homeChanges(
  view: StateView,
  search: VolumeSearch,
  answers: VolumeAnswers,
): readonly Change[] {
  const asked = search.nodes.flatMap(node => search.namesOn(node));
  const names = [...new Set([...asked, ...search.ties.map(({ name }) => name)])];
  const wrong = names
    .flatMap(name => view.volumesNamed(name))
    .filter(row => isWrong(view, answers, row));
  // Without the wrong records, the next search may have to ask more nodes.
  if (wrong.length > 0) return wrong.flatMap(row => deletion(view, row));
  const added = names.flatMap(name => newRecords(view, search, answers, name));
  const homes = [...search.ties, ...added.filter(isHome)];
  const volumeNote = noteFor(view, search, answers, { homes, names });
  return [...added.map(row => putVolume(view, row)), searchEnd(search.task, { volumeNote })];
}

function isWrong(view: StateView, answers: VolumeAnswers, row: SlotVolume): boolean {
  const { nodeId, name, kind, version, serviceId = "" } = row;
  const answer = answers.get(nodeId);
  if (version > (answer?.index ?? Number.POSITIVE_INFINITY) || moveOf(view, name)) return false;
  // A stateful service corrects its own records.
  if (kind === undefined && view.serviceByName(row.serviceName) !== undefined) return false;
  const found = answer?.found?.find(volume => volume.name === name);
  if (found !== undefined) return (found.isRemote === true) !== (kind === "remote");
  // The disk may only be missing. So the node rejects the tasks, until the user gives up the data.
  const isAwaited = view.table("services").get(serviceId)?.pendingDelete === false;
  return (
    hasVolume(answers, nodeId, name) === false && !(isAwaited && isHome(row) && isKept(view, name))
  );
}

function deletion(view: StateView, row: SlotVolume): readonly Change[] {
  const { id, version: ifVersion } = row;
  return [
    ...forgetRuns(view, row.nodeId, [row.name]),
    { op: "delete", table: "volumes", id, ifVersion },
  ];
}

interface Copy extends FoundVolume {
  readonly node: Node;
}

/** Records the copies of a volume that has no home yet. Empty ones count only if there is no other. */
function newRecords(
  view: StateView,
  search: VolumeSearch,
  answers: VolumeAnswers,
  name: string,
): readonly VolumeFields[] {
  if (view.volumesNamed(name).some(row => isHome(row) || row.kind === "remote")) return [];
  const copies = search.nodes.flatMap(node => {
    if (recordOn(view, node.id, name) !== undefined) return [];
    return foundOn(search, answers, node).flatMap(one =>
      one.name === name ? { ...one, node } : [],
    );
  });
  const kept = isKept(view, name);
  const recordOf = ({ node, isRemote }: Copy, isChosen: boolean): VolumeFields => ({
    id: slotVolumeId(node.id, name),
    name,
    nodeId: node.id,
    serviceName: search.task.serviceName,
    slot: search.task.slot,
    kind: isRemote ? "remote" : kept ? "kept" : "plain",
    releasedTask: isChosen ? null : "",
  });
  const remote = copies.find(({ isRemote }) => isRemote);
  if (remote !== undefined) return [recordOf(remote, false)];
  const { meets } = readService(search.service.spec).placement;
  const filled = copies.filter(({ changedAtMs }) => changedAtMs > 0);
  const isOnly = copies.length === 1 && copies.every(({ node }) => meets(node));
  const all = isOnly ? copies : filled;
  const fitting = all.filter(({ node }) => meets(node));
  const newestFirst = (fitting.length > 0 ? fitting : all).toSorted(
    (a, b) => b.changedAtMs - a.changedAtMs,
  );
  // The newest may be the empty database of an accident. For kept data, the user chooses.
  const chosen = kept ? newestFirst : newestFirst.slice(0, 1);
  return all.map(copy => recordOf(copy, chosen.includes(copy)));
}

function noteFor(
  view: StateView,
  search: VolumeSearch,
  answers: VolumeAnswers,
  { homes, names }: { readonly homes: readonly VolumeFields[]; readonly names: readonly string[] },
): string {
  const nodeIds = [...new Set(homes.map(({ nodeId }) => nodeId))];
  const home = view.table("nodes").get(nodeIds[0] ?? "");
  // The scheduler explains why the task waits.
  if (nodeIds.length !== Number(home !== undefined)) return "";
  const isRemote = search.nodes.some(node =>
    foundOn(search, answers, node).some(one => one.isRemote),
  );
  const isFilled = (node: Node): boolean =>
    node !== home && foundOn(search, answers, node).some(({ changedAtMs }) => changedAtMs > 0);
  const isSilent = ({ id }: Node): boolean => answers.get(id)?.found === null;
  const isInDoubt =
    search.nodes.some(node => isFilled(node) || isSilent(node)) ||
    names.some(name => isKept(view, name));
  if (isRemote || !isInDoubt) return "";
  return noteOf(view, search, answers, { home, has: homes.map(({ name }) => name) });
}
