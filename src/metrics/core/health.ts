import { CONDITIONS, causesAmong } from "../../model/state/conditions.ts";
import { type FailedProbes, PROBED } from "../../model/state/host-faults.ts";

/** The facts that decide about the health of this node. */
export interface HealthFacts {
  readonly state: "inactive" | "pending" | "active" | "locked" | "error";
  /** What is wrong with the node now; empty if nothing is. */
  readonly problem: string;
  readonly isManager: boolean;
  /** Whether this manager knows a leader. Without meaning on workers. */
  readonly hasLeader: boolean;
  /** Whether this node has a session with a manager. */
  readonly isServed: boolean;
  /** Whether the local Docker Engine answers. */
  readonly hasEngine: boolean;
  /** The host's own checks that fail, such as that of its disk, each with its reason. */
  readonly failedProbes?: FailedProbes;
  /** Whether the leader diverts connections from this host, because of its disk or of packet loss. */
  readonly isDiverted?: boolean;
}

export interface Health {
  readonly healthy: boolean;
  /**
   * Whether the local Engine answers. This does not count for `healthy`, because the node stays in
   * the cluster while its Engine restarts.
   */
  readonly engine: boolean;
  readonly reasons: readonly string[];
  /** The conditions that this host has detected. Restarting the daemon would not fix them. */
  readonly conditions?: readonly string[];
}

/** Why a node in this state is unhealthy. Null for a member of a cluster, whose other facts decide. */
const STATES: Readonly<Record<HealthFacts["state"], string | null>> = {
  active: null,
  error: null,
  inactive: "this node is not part of a swarm: use swarmd init or swarmd join",
  pending: "a change of this node's membership is in progress",
  locked: "this manager is locked: use swarmd unlock",
};

export function healthOf(facts: HealthFacts): Health {
  const reasons: string[] = [];
  const addReason = (applies: boolean, reason: string): void => {
    if (applies) reasons.push(reason);
  };
  const isMember = facts.state === "active" || facts.state === "error";
  const stateReason = STATES[facts.state];
  if (stateReason !== null) reasons.push(stateReason);
  addReason(facts.problem !== "", facts.problem);
  addReason(
    isMember && facts.isManager && !facts.hasLeader,
    "no leader is known: most managers are unreachable, or an election is in progress",
  );
  addReason(
    isMember && !facts.isServed,
    "this node is not connected to a manager: it gets no tasks",
  );
  const { failedProbes = {} } = facts;
  const failed = PROBED.filter(name => name in failedProbes);
  // Report only the causes, and not the failures that follow from them.
  const conditions = failed
    .filter(name => causesAmong(failed).includes(name))
    .map(name => `${CONDITIONS[name].label}: ${failedProbes[name]}`);
  // If the disk is not the reason for diverting connections, packet loss is.
  if (facts.isDiverted && !failed.includes("disk"))
    conditions.push(`${CONDITIONS.network.label}: see swarmd status`);
  return {
    healthy: reasons.length === 0,
    engine: facts.hasEngine,
    reasons,
    ...(conditions.length > 0 && { conditions }),
  };
}

/** The readiness of the node: in addition to being healthy, it needs its Engine and no conditions. */
export function readinessOf(health: Health): Health {
  const engine = health.engine ? [] : ["the Docker Engine of this host does not answer"];
  const reasons = [...health.reasons, ...engine, ...(health.conditions ?? [])];
  return { ...health, healthy: health.healthy && reasons.length === 0, reasons };
}
