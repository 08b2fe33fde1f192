import { deepEqual } from "../../../base/deep-equal.ts";
import { SwarmError, toSwarmError } from "../../../base/errors.ts";
import type { NodePlan } from "../../../model/answers/service-plan.ts";
import { canBeLeftBehind } from "../../../model/answers/slot-views.ts";
import { askNode } from "../../../model/node/ask.ts";
import { QUESTIONS } from "../../../model/node/questions.ts";
import type { ConnectQuestion } from "../../../model/node/tunnel.ts";
import type { Change } from "../../../model/state/change.ts";
import { patchOf } from "../../../model/state/change.ts";
import { hostnameOf, type Node, type NodeSpec, type Task } from "../../../model/state/rows.ts";
import { isTerminal } from "../../../model/state/task-state.ts";
import type { StateView } from "../../../model/state/view.ts";
import { validateNodeSpec } from "../../../model/validation/cluster.ts";
import { giveUpData } from "../../../model/volumes/backups.ts";
import { allVolumes } from "../../../model/volumes/listing.ts";
import { lostWithNode, recordsAfterRemoval } from "../../../model/volumes/removed-node.ts";
import { withoutDrain } from "../../../orchestrator/core/move-planner.ts";
import { shownManagers, shownNode } from "../../access/sight.ts";
import { ADMINS, ofAnyProject } from "../../access/subjects.ts";
import { askerOf, type OperationContext, submitInParts } from "../../context.ts";
import { outOfSequence, rpcError } from "../../core/errors.ts";
import { nodeTest } from "../../core/filters.ts";
import { clusterOf, findNode } from "../../core/lookup.ts";
import { rehearseNode } from "../../core/planning/rehearsal.ts";
import { operation } from "../../operation.ts";
import type { Filters, ManagerInfo, NodeView, None, Ref, Versioned } from "../../views.ts";
import { rootsOf } from "../cluster/swarm.ts";
import { warnOfBackups } from "./lost-volumes.ts";

/** The update of a service with 20,000 tasks takes seconds, and plans run one after another. */
const PLAN_TIMEOUT_MS = 60_000;

/** Scripts remove a node right after demoting it. The removal waits this long until it leaves the group. */
const DEMOTION_WAIT_MS = 5_000;

function listNodes(
  ctx: OperationContext,
  args: { readonly filters: Filters },
): readonly NodeView[] {
  const wanted = nodeTest(args.filters);
  const roots = rootsOf(clusterOf(ctx.view));
  return [...ctx.view.table("nodes").all()].filter(wanted).map(node => ({ node, ...roots }));
}

function getNode(ctx: OperationContext, args: Ref): NodeView {
  const node = findNode(ctx.view, args.ref);
  const roots = rootsOf(clusterOf(ctx.view));
  return { node, ...roots };
}

function listManagers(ctx: OperationContext): readonly ManagerInfo[] {
  return ctx.members.managers();
}

async function connectNode(
  ctx: OperationContext,
  args: Ref & { readonly question: ConnectQuestion },
): Promise<None> {
  const node = findNode(ctx.view, args.ref);
  try {
    await askNode(askerOf(ctx), node.id, args.question, ctx.signal);
  } catch (error) {
    const { code, message, details } = toSwarmError(error);
    // The node itself refuses with these codes, for example because the container has ended.
    const refuses = code === "failed_precondition" || code === "resource_exhausted";
    const what = refuses ? "node" : "cannot reach node";
    const text = `${what} ${hostnameOf(node) || node.id}: ${message}`;
    throw new SwarmError(code, text, details, error);
  }
  return {};
}

function managerOf(ctx: OperationContext, nodeId: string): ManagerInfo | null {
  return ctx.members.managers().find(manager => manager.nodeId === nodeId) ?? null;
}

async function updateNode(ctx: OperationContext, args: Versioned): Promise<None> {
  const spec = validateNodeSpec(args.spec);
  await ctx.exclusive(["roles"], async () => {
    const node = findNode(ctx.view, args.ref);
    if (node.version !== args.version) throw outOfSequence();
    checkDemotion(ctx, node, spec);
    // During a pending drain the node stays `active` while its data moves, so resending the spec cancels it.
    const setsAvailability =
      spec.Availability !== node.spec.Availability || deepEqual(spec, node.spec);
    const canceledDrain = setsAvailability ? withoutDrain(ctx.view, node.id) : [];
    await ctx.submit([patchOf("nodes", node, { spec }), ...canceledDrain]);
  });
  return {};
}

/** The tasks that would move, and where to; nothing is changed. */
async function planNode(
  ctx: OperationContext,
  args: Ref & { readonly availability: string },
): Promise<NodePlan> {
  const node = findNode(ctx.view, args.ref);
  const spec = validateNodeSpec({ ...node.spec, Availability: args.availability });
  const leftBehind = allVolumes(ctx.view, new Map()).filter(volume => {
    return spec.Availability === "drain" && volume.nodeId === node.id && canBeLeftBehind(volume);
  });
  const plan = await ctx.exclusive(["plan"], () => rehearseNode(ctx, node, spec.Availability));
  return { ...plan, ...(leftBehind.length > 0 && { leftBehind }) };
}

/** A manager may be demoted only if the others keep a quorum (SwarmKit controlapi UpdateNode). */
function checkDemotion(ctx: OperationContext, node: Node, next: NodeSpec): void {
  if (node.spec.Role !== "manager" || next.Role !== "worker") return;
  const managers = [...ctx.view.table("nodes").all()].filter(
    other => other.spec.Role === "manager",
  );
  if (managers.length === 1) {
    const text = "attempting to demote the last manager of the swarm";
    throw rpcError("failed_precondition", text);
  }
  // The node is not in the Raft group, so the quorum does not depend on it.
  if (managerOf(ctx, node.id) === null) return;
  const { voters, reachable, needed } = ctx.members.without(node.id);
  if (reachable >= needed) return;
  throw rpcError(
    "failed_precondition",
    "can't remove member from the raft: this would result in a loss of quorum: " +
      `${reachable} of the ${voters} other managers can be reached and ${needed} are needed`,
  );
}

async function removeNode(
  ctx: OperationContext,
  args: Ref & { readonly force: boolean },
): Promise<None> {
  const { id, spec } = findNode(ctx.view, args.ref);
  if (spec.Role === "worker") {
    await ctx.waitFor(["members"], () => managerOf(ctx, id) === null, DEMOTION_WAIT_MS);
  }
  await ctx.exclusive(["roles"], async () => {
    const node = findNode(ctx.view, args.ref);
    checkRemoval(ctx, node, args.force);
    const lost = lostWithNode(ctx.view, node.id);
    const changes = [
      ...giveUpData(ctx.view, lost, ctx.nowMs),
      ...nodeRemoval(ctx.view, node.id, ctx.nowMs),
    ];
    warnOfBackups(ctx, lost);
    // Delete the node last, so that an interrupted removal can be repeated.
    await submitInParts(ctx, changes);
  });
  return {};
}

/** The changes that remove a node from the state. */
export function nodeRemoval(view: StateView, nodeId: string, nowMs: number): Change[] {
  const changes: Change[] = view.tasksOfNode(nodeId).flatMap(task => forgetTask(task, nowMs));
  changes.push(...recordsAfterRemoval(view, nodeId));
  changes.push({ op: "delete", table: "nodes", id: nodeId });
  return changes;
}

function checkRemoval(ctx: OperationContext, node: Node, force: boolean): void {
  if (node.spec.Role === "manager" || managerOf(ctx, node.id) !== null) {
    throw rpcError(
      "failed_precondition",
      `node ${node.id} is a cluster manager and is a member of the raft cluster. ` +
        "It must be demoted to worker before removal",
    );
  }
  if (!force && node.status.state === "ready") {
    throw rpcError(
      "failed_precondition",
      `node ${node.id} is not down and can't be removed`,
      "node-not-down",
    );
  }
}

/** Orphans a task of a removed node. The row of a standalone container is deleted: nothing else would. */
function forgetTask(task: Task, nowMs: number): readonly Change[] {
  if (task.serviceId === "") return [{ op: "delete", table: "tasks", id: task.id }];
  return isTerminal(task.status.state) ? [] : [orphan(task, nowMs)];
}

/** Gives up a task of the removed node, so that its replacement need not wait. */
function orphan(task: Task, nowMs: number): Change {
  return {
    op: "taskStatus",
    id: task.id,
    status: {
      ...task.status,
      state: "orphaned",
      timestampMs: nowMs,
      message: "Task belonged to a node that has been deleted",
    },
  };
}

export const NODE_OPERATIONS = {
  "node.list": operation({
    kind: "read",
    access: {
      role: "view",
      on: ofAnyProject,
      show: (asked, views) => views.map(view => shownNode(asked, view)),
    },
    run: listNodes,
  }),
  "node.get": operation({
    kind: "read",
    access: { role: "view", on: ofAnyProject, show: shownNode },
    run: getNode,
  }),
  /** Makes a node connect a manager to one of its containers. */
  "node.connect": operation({
    kind: "leader",
    timeoutMs: QUESTIONS.connect.timeoutMs,
    access: ADMINS,
    run: connectNode,
  }),
  /** The managers. Only the leader knows which of them answer. */
  "manager.list": operation({
    kind: "leader",
    access: { role: "view", on: ofAnyProject, show: shownManagers },
    run: listManagers,
  }),
  /** Where the tasks would go if the node had this availability. */
  "node.plan": operation({
    kind: "leader",
    timeoutMs: PLAN_TIMEOUT_MS,
    access: ADMINS,
    run: planNode,
  }),
  "node.update": operation({ kind: "write", repeatable: false, access: ADMINS, run: updateNode }),
  "node.remove": operation({ kind: "write", repeatable: false, access: ADMINS, run: removeNode }),
};
