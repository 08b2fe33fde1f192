import type { NodeTest } from "../../model/service/constraint.ts";
import { nodeTestOf } from "../../model/service/stopping.ts";
import { isUnder } from "../../model/state/conditions.ts";
import type { Node } from "../../model/state/rows.ts";
import type { StateView } from "../../model/state/view.ts";
import type { ServiceDraft } from "./draft.ts";
import { keepsTasks, mayComeBack } from "./nodes.ts";

/** What a global service does on a node. */
export type NodeUse =
  /** One task runs, is restarted and is updated. */
  | "run"
  /** A running task may continue; none is created, restarted or updated. */
  | "keep"
  /** The node is down, or cannot start containers. Its tasks continue when it returns. */
  | "wait"
  /** No task: the node is drained or does not match the constraints. */
  | "stop";

export function useOf(view: StateView, fits: NodeTest, node: Node): NodeUse {
  if (!fits(node)) return "stop";
  if (mayComeBack(node)) return "wait";
  if (!keepsTasks(node)) return "stop";
  if (node.description?.isEngineLost || isUnder(view, node.id, "skip")) return "wait";
  if (node.spec.Availability === "pause" || node.description === null) return "keep";
  return "run";
}

/** Whether a global service starts its task on this node. */
export function runsGlobal(view: StateView, fits: NodeTest, node: Node): boolean {
  return useOf(view, fits, node) === "run";
}

interface NodesOfGlobal {
  /** Ids of the nodes that may get a new task, in order. */
  readonly eligible: ReadonlySet<string>;
  /** Ids of nodes that keep their task but get no new one: they are paused, or unavailable for now. */
  readonly keeping: ReadonlySet<string>;
}

export function nodesOfGlobal(draft: ServiceDraft): NodesOfGlobal {
  const fits = nodeTestOf(draft.service);
  const nodes = [...draft.view.table("nodes").all()];
  const usedFor = (...uses: readonly NodeUse[]): ReadonlySet<string> =>
    new Set(nodes.filter(node => uses.includes(useOf(draft.view, fits, node))).map(({ id }) => id));
  return { eligible: usedFor("run"), keeping: usedFor("keep", "wait") };
}
