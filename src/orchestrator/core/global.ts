import { nodeTestOf } from "../../model/service/stopping.ts";
import { isTerminal } from "../../model/state/task-state.ts";
import { type ServiceDraft, wantedOf } from "./draft.ts";
import { type NodeUse, useOf } from "./global-nodes.ts";
import { keepsTasks } from "./nodes.ts";
import { removeSlot } from "./replicated.ts";
import { createInSlot, planRestarts } from "./restart.ts";
import { isExhausted } from "./restart-policy.ts";
import { planPromotions } from "./start-gate.ts";

/** Keeps one task on every suitable node. Returns the slots that an update may change. */
export function planGlobal(draft: ServiceDraft): ReadonlySet<string> {
  const fits = nodeTestOf(draft.service);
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
  planPromotions(draft, nodeId, "running");
}
