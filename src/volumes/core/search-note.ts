import { listed } from "../../base/text.ts";
import { replicaName } from "../../model/answers/slot-views.ts";
import { readService } from "../../model/service/read-service.ts";
import { hostnameOf, type Node } from "../../model/state/rows.ts";
import type { StateView } from "../../model/state/view.ts";
import { waitReason } from "../../model/state/wait-reasons.ts";
import { foundOn, isReleased, type VolumeAnswers, type VolumeSearch } from "./search-answers.ts";

export interface SearchResult {
  /** Undefined if any node will do. */
  readonly home: Node | undefined;
  /** Names of the slot's volumes there. */
  readonly has: readonly string[];
}

/** Says which nodes a replica waits for until it is known where its volumes are. */
export function searchDelay(view: StateView, nodeIds: readonly string[]): string {
  const hosts = nodeIds.map(id => {
    const node = view.table("nodes").get(id);
    return node === undefined ? id : nameOf(node);
  });
  return waitReason("volumes", { nodes: listed(hosts) });
}

/**
 * Says where a slot may have other data than it gets. Empty if there is no doubt: it continues with
 * its only volumes, or is new.
 */
export function noteOf(
  view: StateView,
  search: VolumeSearch,
  answers: VolumeAnswers,
  { home, has }: SearchResult,
): string {
  const others = search.nodes.filter(node => node !== home);
  const copiesOf = (isMeant: (name: string) => boolean): readonly string[] =>
    others.flatMap(node => {
      const found = foundOn(search, answers, node).map(({ name }) => name);
      return copyText(view, search, node, found.filter(isMeant)) ?? [];
    });
  const [anyNode] = view.table("nodes").all();
  const sample = home ?? search.nodes[0] ?? anyNode;
  const names = sample === undefined ? [] : search.namesOn(sample);
  const isGlobal = (name: string): boolean =>
    search.nodes.some(({ id }) =>
      answers.get(id)?.found?.some(volume => volume.name === name && volume.isGlobal),
    );
  const isComplete = names.every(name => has.includes(name) || isGlobal(name));
  if (isComplete) {
    const copies = copiesOf(() => true);
    if (copies.length === 0 || home === undefined) return "";
    return `uses ${has.join(", ")} of node ${nameOf(home)}; also found: ${listed(copies)}`;
  }
  const missed = copiesOf(name => !has.includes(name));
  const reasons = [...missed, ...renamed(view, search), ...silent(view, search, answers)];
  const gone = (search.task.knownVolumes ?? []).filter(name => !has.includes(name));
  if (reasons.length === 0 && gone.length > 0) {
    reasons.push(`its old volume ${gone.join(", ")} was not found`);
  }
  return reasons.length === 0 ? "" : `starts with a new, empty volume: ${listed(reasons)}`;
}

function nameOf(node: Node): string {
  return hostnameOf(node) || node.id;
}

/** Names the slot's volumes on a node where it does not run. Null if there are none. */
function copyText(
  view: StateView,
  search: VolumeSearch,
  node: Node,
  names: readonly string[],
): string | null {
  if (names.length === 0) return null;
  const { spec } = search.service;
  const replica = replicaName(spec.Name ?? "", search.task.slot);
  const why = names.some(name => isReleased(view, search, node.id, name))
    ? `, from which ${replica} was released`
    : readService(spec).placement.meets(node)
      ? ""
      : ", and does not meet the constraints";
  return `node ${nameOf(node)} has ${names.join(", ")}${why}`;
}

/** Volumes of the slot that the service no longer mounts, for example because it names others. */
function renamed(view: StateView, { task, service, namesOn }: VolumeSearch): readonly string[] {
  return view.volumesOfSlot(service.spec.Name ?? "", task.slot).flatMap(({ nodeId, name }) => {
    const node = view.table("nodes").get(nodeId);
    if (node === undefined || namesOn(node).includes(name)) return [];
    return `node ${nameOf(node)} has ${name}, which the service no longer mounts`;
  });
}

/** Nodes that may have a volume and could not say so. */
function silent(
  view: StateView,
  { nodes, namesOn }: VolumeSearch,
  answers: VolumeAnswers,
): readonly string[] {
  const answered = nodes.filter(({ id }) => answers.get(id)?.found);
  const hosts = new Set(answered.map(nameOf));
  return [...view.table("nodes").all()].flatMap(node => {
    // A host that joined again has answered for its old entry.
    if (hosts.has(nameOf(node))) return [];
    const names = namesOn(node).join(", ");
    if (node.status.state !== "ready")
      return `node ${nameOf(node)} is ${node.status.state} and may have ${names}`;
    return answers.get(node.id)?.found === null
      ? `node ${nameOf(node)} did not say whether it has ${names}`
      : [];
  });
}
