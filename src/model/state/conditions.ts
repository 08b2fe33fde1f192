import { deepEqual } from "../../base/deep-equal.ts";
import type { RowEvent } from "./change.ts";
import { isUnderPressure } from "./disk.ts";
import type { ProbedCondition } from "./host-faults.ts";
import type { Node } from "./rows.ts";
import type { StateView } from "./view.ts";

/**
 * A *condition* is a partial failure of a host whose daemon still answers, such as a hanging Engine or a
 * read-only disk. Each condition has *effects*, which say how the cluster works around that host
 * (docs/design/conditions.md).
 */

export type ConditionName = ProbedCondition | "engine-stopped" | "network" | "disk-space";

/**
 * - `avoid`: new tasks go to other hosts if one fits, and so do tasks that have not started.
 * - `skip`: the host cannot start or stop containers, so updates do not wait for it.
 * - `divert`: connections go to the replicas of other hosts, and the host's reverse proxy fails the health
 *   checks of a load balancer in front of it.
 */
export type Effect = "avoid" | "skip" | "divert";

interface ConditionRules {
  /** For `node ls` and for the reasons of waits. */
  readonly label: string;
  readonly effects: readonly Effect[];
  /** Conditions that follow from this one, and are not reported beside it. */
  readonly explains: readonly ConditionName[];
}

export const CONDITIONS: Readonly<Record<ConditionName, ConditionRules>> = {
  disk: {
    label: "disk takes no writes",
    effects: ["avoid", "skip", "divert"],
    explains: ["engine-stopped", "engine", "containerd", "overlay", "proxy"],
  },
  memory: { label: "out of memory", effects: ["avoid"], explains: ["engine", "containerd"] },
  "engine-stopped": {
    label: "Engine stopped",
    effects: ["avoid", "skip"],
    explains: ["engine", "containerd", "overlay"],
  },
  engine: { label: "Engine hangs", effects: ["avoid", "skip"], explains: ["containerd"] },
  containerd: { label: "containerd fails", effects: ["avoid", "skip"], explains: [] },
  network: { label: "packets are lost", effects: ["avoid", "divert"], explains: [] },
  overlay: { label: "overlay networks fail", effects: [], explains: [] },
  proxy: { label: "proxy fails", effects: [], explains: [] },
  // The host still works. The scheduler only ranks it after the others.
  "disk-space": { label: "disk almost full", effects: [], explains: [] },
};

export const CONDITION_NAMES = Object.keys(CONDITIONS) as readonly ConditionName[];

type Evidence = Pick<Node, "description" | "status" | "losesPackets">;

/** Whether the node has the condition. Its last report counts only while it is ready. */
export function hasCondition(node: Evidence | undefined, name: ConditionName): boolean {
  if (node?.status.state !== "ready" || node.description === null) return false;
  const { isEngineLost, disk, failedProbes } = node.description;
  if (name === "engine-stopped") return isEngineLost === true;
  if (name === "disk-space") return isUnderPressure(disk);
  if (name === "network") return node.losesPackets === true;
  return failedProbes?.[name] !== undefined;
}

/** Caches `conditionsOf`: planners read each node's conditions again and again, and rows never change. */
const BY_ROW = new WeakMap<Evidence, readonly ConditionName[]>();

export function conditionsOf(node: Evidence): readonly ConditionName[] {
  return BY_ROW.getOrInsertComputed(node, () =>
    CONDITION_NAMES.filter(name => hasCondition(node, name)),
  );
}

/** The conditions that no other one explains. */
export function causesAmong(names: readonly ConditionName[]): readonly ConditionName[] {
  return names.filter(name => !names.some(other => CONDITIONS[other].explains.includes(name)));
}

/** Such as "Engine hangs". Empty for a healthy node. */
export function conditionLabels(node: Evidence): string {
  return causesAmong(conditionsOf(node))
    .map(name => CONDITIONS[name].label)
    .join(", ");
}

/** Whether the node has a condition with this effect. Unlike `isUnder`, it ignores the other nodes. */
export function hasConditionWith(node: Evidence, effect: Effect): boolean {
  return conditionsOf(node).some(name => CONDITIONS[name].effects.includes(effect));
}

/**
 * The ids of the nodes to which the effect applies: those that have a condition with that effect. But if
 * most ready nodes have one, it applies to none. The cause is then not in a single host, and the few other
 * nodes could not carry the load.
 */
export function nodesUnder(view: StateView, effect: Effect): ReadonlySet<string> {
  const nodes = view.table("nodes").unordered();
  const sick = nodes.filter(node => hasConditionWith(node, effect));
  const isMost = sick.length > 0 && 2 * sick.length > nodes.filter(isReady).length;
  return new Set(isMost ? [] : sick.map(({ id }) => id));
}

function isReady({ status }: Evidence): boolean {
  return status.state === "ready";
}

/** Whether the effect applies to the node; see `nodesUnder`. */
export function isUnder(view: StateView, nodeId: string, effect: Effect): boolean {
  const node = view.table("nodes").get(nodeId);
  return (
    node !== undefined && hasConditionWith(node, effect) && nodesUnder(view, effect).has(nodeId)
  );
}

/** Whether the change of a row can change `nodesUnder`, also for other nodes than its own. */
export function mayChangeEffects(event: RowEvent): boolean {
  if (event.table !== "nodes") return false;
  const { before, after } = event;
  if (before === null || after === null) return true;
  return (
    isReady(before) !== isReady(after) || !deepEqual(conditionsOf(before), conditionsOf(after))
  );
}

/** Whether the member of the Raft group has reported that it cannot write. Its vote cannot be counted on. */
export function cannotWrite(view: StateView, raftId: number): boolean {
  const member = view.table("members").get(String(raftId));
  return member !== undefined && hasCondition(view.table("nodes").get(member.nodeId), "disk");
}
