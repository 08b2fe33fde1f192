import type { FoundVolume } from "../../../model/node/volume-work.ts";
import type { Node, Service, Task } from "../../../model/state/rows.ts";
import type { StateView } from "../../../model/state/view.ts";
import type { SlotVolume } from "../../../model/state/volume-rows.ts";
import { isHome, recordOn } from "../../../model/volumes/homes.ts";

/**
 * The data of the volume search (search.ts), in which the leader asks nodes which of a task's volumes they
 * have before the task is placed.
 */

/** The answer of one node. */
export interface VolumeAnswer {
  /** The names that the node was asked for. */
  readonly asked: ReadonlySet<string>;
  /** Null if the node did not answer in time. */
  readonly found: readonly FoundVolume[] | null;
  /** The index of the state when the node was asked. The answer says nothing about later records. */
  readonly index?: number;
}

/** The answers of the nodes, by node id. */
export type VolumeAnswers = ReadonlyMap<string, VolumeAnswer>;

/** A task whose volumes are being searched for, with their records in the state. */
export interface VolumeSearch {
  readonly task: Task;
  readonly service: Pick<Service, "id" | "spec">;
  /** The names of the slot's volumes on this node. */
  readonly namesOn: (node: Node) => ReadonlySet<string>;
  /**
   * The records that already tie the task to a node, because that node is the *home* of one of its volumes:
   * it has the copy that tasks use.
   */
  readonly ties: readonly SlotVolume[];
  /** The nodes to ask: those of the recorded volumes, or all if a volume is not recorded. */
  readonly nodes: readonly Node[];
}

/** A volume of the slot on one node. */
export interface Copy extends FoundVolume {
  readonly node: Node;
}

/** A search whose nodes have answered. */
export interface Findings extends VolumeSearch {
  readonly view: StateView;
  readonly answers: VolumeAnswers;
  /** The copies that were found, except volumes of global scope, which every node can reach. */
  readonly copies: readonly Copy[];
  readonly copiesOn: (nodeId: string) => readonly Copy[];
}

/** Each answer's volumes by name. Cached, because one answer serves many tasks. */
const indexes = new WeakMap<VolumeAnswer, ReadonlyMap<string, FoundVolume>>();

export function foundOn(
  answers: VolumeAnswers,
  nodeId: string,
  name: string,
): FoundVolume | undefined {
  const answer = answers.get(nodeId);
  if (!answer?.found) return undefined;
  const { found } = answer;
  const byName = indexes.getOrInsertComputed(
    answer,
    () => new Map(found.map(volume => [volume.name, volume])),
  );
  return byName.get(name);
}

/** Whether the node has said that it lacks the volume. */
export function isMissing(answers: VolumeAnswers, { nodeId, name }: SlotVolume): boolean {
  const answer = answers.get(nodeId);
  return Boolean(answer?.found && answer.asked.has(name)) && !foundOn(answers, nodeId, name);
}

export function findingsOf(
  view: StateView,
  search: VolumeSearch,
  answers: VolumeAnswers,
): Findings {
  const foundFor = (node: Node): readonly Copy[] =>
    [...search.namesOn(node)].flatMap(name => {
      const found = foundOn(answers, node.id, name);
      return found === undefined || found.isGlobal ? [] : { ...found, node };
    });
  const copies = search.nodes.filter(({ id }) => answers.get(id)?.found?.length).flatMap(foundFor);
  const byNode = Map.groupBy(copies, ({ node }) => node.id);
  return { ...search, view, answers, copies, copiesOn: id => byNode.get(id) ?? [] };
}

/**
 * Whether the slot has given up this copy, as with `swarmd service release`, and so must not return to it
 * automatically.
 */
export function isReleased({ view, task, service }: Findings, { node, name }: Copy): boolean {
  const known = recordOn(view, node.id, name);
  const isOwn = known?.serviceName === service.spec.Name && known?.slot === task.slot;
  return known?.isSuperseded === true || (isOwn && !isHome(known));
}
