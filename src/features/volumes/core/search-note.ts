import { listed } from "../../../base/text.ts";
import { replicaName } from "../../../model/answers/slot-views.ts";
import { readService } from "../../../model/service/read-service.ts";
import { hostnameOf, type Node } from "../../../model/state/rows.ts";
import type { StateView } from "../../../model/state/view.ts";
import { waitReason } from "../../../model/state/wait-reasons.ts";
import { isReplacedName } from "../../../model/volumes/homes.ts";
import { type Copy, type Findings, foundOn, isReleased } from "./search-answers.ts";

/** The messages of the volume search (search.ts): why a task waits, and where it may have other data. */

/** The status text of a replica that waits for these nodes to report their volumes. */
export function searchDelay(view: StateView, nodeIds: readonly string[]): string {
  const hosts = nodeIds.map(id => {
    const node = view.table("nodes").get(id);
    return node === undefined ? id : nameOf(node);
  });
  return waitReason("volumes", { nodes: listed(hosts) });
}

/**
 * A note that tells users where the slot may have data that it will not use. Null if the slot is new,
 * or continues with its only volumes.
 *
 * @param home - the node that the slot gets; undefined if any node will do.
 * @param has - the names of the slot's volumes on that node.
 */
export function unusedDataNote(
  findings: Findings,
  home: Node | undefined,
  has: ReadonlySet<string>,
): string | null {
  const { view, answers, task, nodes, namesOn, copiesOn } = findings;
  const others = nodes.filter(node => node !== home);
  const copiesOf = (isMeant: (copy: Copy) => boolean): readonly string[] =>
    others.flatMap(node => copyText(findings, node, copiesOn(node.id).filter(isMeant)) ?? []);
  const [anyNode] = view.table("nodes").all();
  // Templates can make the volumes' names depend on the node. Without a home, any node serves to compute
  // them.
  const sample = home ?? nodes[0] ?? anyNode;
  const names = sample === undefined ? [] : [...namesOn(sample)];
  const isGlobal = (name: string): boolean =>
    nodes.some(({ id }) => foundOn(answers, id, name)?.isGlobal);
  const isComplete = names.every(name => has.has(name) || isGlobal(name));
  // If the slot finds all its volumes, the note only names further copies. Otherwise it says that the slot
  // starts empty, and where its data may be.
  if (isComplete) {
    const copies = copiesOf(() => true);
    if (copies.length === 0 || home === undefined) return null;
    return `uses ${[...has].join(", ")} of node ${nameOf(home)}; also found: ${listed(copies)}`;
  }
  const missed = copiesOf(({ name }) => !has.has(name));
  const reasons = [...missed, ...unmountedVolumeTexts(findings), ...silentNodeTexts(findings)];
  const gone = (task.knownVolumes ?? []).filter(name => !has.has(name));
  if (reasons.length === 0 && gone.length > 0) {
    reasons.push(`its old volume ${gone.join(", ")} was not found`);
  }
  return reasons.length === 0 ? null : `starts with a new, empty volume: ${listed(reasons)}`;
}

function nameOf(node: Node): string {
  return hostnameOf(node) || node.id;
}

/** Names the slot's volumes on a node where it does not run. Null if there are none. */
function copyText(findings: Findings, node: Node, copies: readonly Copy[]): string | null {
  if (copies.length === 0) return null;
  const { spec } = findings.service;
  const replica = replicaName(spec.Name, findings.task.slot);
  const text = `node ${nameOf(node)} has ${copies.map(({ name }) => name).join(", ")}`;
  if (copies.some(copy => isReleased(findings, copy)))
    return `${text}, from which ${replica} was released`;
  return readService(spec).placement.meets(node)
    ? text
    : `${text}, and does not meet the constraints`;
}

/** Volumes of the slot that the service no longer mounts, for example because it names others. */
function unmountedVolumeTexts({ view, task, service, namesOn }: Findings): readonly string[] {
  return view.volumesOfSlot(service.spec.Name, task.slot).flatMap(({ nodeId, name }) => {
    const node = view.table("nodes").get(nodeId);
    if (node === undefined || namesOn(node).has(name) || isReplacedName(name)) return [];
    return `node ${nameOf(node)} has ${name}, which the service no longer mounts`;
  });
}

/** Describes the nodes that may have one of the volumes, but have not answered. */
function silentNodeTexts({ view, answers, nodes, namesOn }: Findings): readonly string[] {
  const answered = nodes.filter(({ id }) => answers.get(id)?.found);
  const hosts = new Set(answered.map(nameOf));
  return [...view.table("nodes").all()].flatMap(node => {
    // Skip the old node of a host that has joined again: the new node has answered for it.
    if (hosts.has(nameOf(node))) return [];
    const names = [...namesOn(node)].join(", ");
    if (node.status.state !== "ready")
      return `node ${nameOf(node)} is ${node.status.state} and may have ${names}`;
    return answers.get(node.id)?.found === null
      ? `node ${nameOf(node)} did not say whether it has ${names}`
      : [];
  });
}
