import type { NodeTest } from "../../model/service/constraint.ts";
import { readService } from "../../model/service/read-service.ts";
import { isUnder } from "../../model/state/conditions.ts";
import type { Node } from "../../model/state/rows.ts";
import { isTerminal } from "../../model/state/task-state.ts";
import type { StateView } from "../../model/state/view.ts";
import { type ServiceDraft, wantedOf } from "./draft.ts";
import { keepsTasks, mayComeBack } from "./nodes.ts";
import { removeSlot } from "./replicated.ts";
import { createInSlot, isExhausted, planRestarts } from "./restart.ts";

/** What a global service does on a node. */
type NodeUse =
  /** One task runs, is restarted and is updated. */
  | "run"
  /** A running task may continue; none is created, restarted or updated. */
  | "keep"
  /** The node is down, or cannot start containers. Its tasks continue when it returns. */
  | "wait"
  /** No task: the node is drained or does not match the constraints. */
  | "stop";

function useOf(view: StateView, fits: NodeTest, node: Node): NodeUse {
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
  const fits = readService(draft.service.spec).placement.meets;
  const nodes = [...draft.view.table("nodes").all()];
  const usedFor = (...uses: readonly NodeUse[]): ReadonlySet<string> =>
    new Set(nodes.filter(node => uses.includes(useOf(draft.view, fits, node))).map(({ id }) => id));
  return { eligible: usedFor("run"), keeping: usedFor("keep", "wait") };
}

/** Keeps one task on every suitable node. Returns the slots that an update may change. */
export function planGlobal(draft: ServiceDraft): ReadonlySet<string> {
  const fits = readService(draft.service.spec).placement.meets;
  const nodes = draft.view.table("nodes");
  const updatable = new Set<string>();
  const hasHost = nodes.unordered().some(node => fits(node) && keepsTasks(node));
  // Remember the loss of the last suitable host. The tasks that show it may be deleted with that host.
  if (!hasHost && !draft.service.hadHost && draft.slots().length > 0)
    draft.setService({ hadHost: true });
  for (const slot of draft.slots()) {
    if (nodes.get(slot.nodeId) === undefined) removeSlot(draft, slot);
  }
  for (const node of nodes.all()) {
    const use = useOf(draft.view, fits, node);
    if (use === "run") {
      planNode(draft, node.id);
      updatable.add(node.id);
    } else {
      stopOnNode(draft, node.id, use);
    }
  }
  return updatable;
}

function planNode(draft: ServiceDraft, nodeId: string): void {
  planRestarts(draft, nodeId, "running");
  const slot = draft.slot(nodeId);
  if (slot !== undefined && (wantedOf(slot).length > 0 || isExhausted(draft, slot))) return;
  createInSlot(draft, { slot: 0, nodeId }, 0, "running");
}

function stopOnNode(draft: ServiceDraft, nodeId: string, use: NodeUse): void {
  for (const task of wantedOf(draft.slot(nodeId))) {
    if (use === "stop" || isTerminal(task.status.state)) draft.setDesired(task, "shutdown");
  }
}
