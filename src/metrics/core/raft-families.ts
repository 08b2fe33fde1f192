import { lagOf } from "../../raft/core/lag.ts";
import type { RaftStatus } from "../../raft/core/types.ts";
import { counter, type Family, family, gauge } from "./exposition.ts";

/**
 * The counts of this manager's Raft since the daemon's start, and the lengths of its queues. The help texts
 * in `raftFamilies` explain each.
 */
export interface RaftCounts {
  readonly proposed: number;
  readonly proposalsRefused: number;
  readonly proposalsWaiting: number;
  readonly entriesPending: number;
  readonly readTimeouts: number;
  readonly snapshotsTaken: number;
  readonly snapshotsSent: number;
  readonly snapshotsReceived: number;
  readonly snapshotFailures: number;
  readonly pauses: number;
}

export interface RaftFacts {
  readonly status: RaftStatus;
  readonly counts: RaftCounts;
  readonly leaderChanges: number;
  /** Node ids by Raft id. */
  readonly names: ReadonlyMap<number, string>;
  readonly reachable: (raftId: number) => boolean;
}

function peerFamilies({ status, names, reachable }: RaftFacts): Family[] {
  const peers = [...status.conf.voters, ...status.conf.learners].filter(id => id !== status.id);
  const labels = (id: number): { peer: string } => ({ peer: names.get(id) ?? String(id) });
  return [
    family(
      "gauge",
      "swarmd_raft_peer_reachable",
      "Whether another manager responded recently; peer is its node id.",
      peers.map(id => ({ labels: labels(id), value: reachable(id) ? 1 : 0 })),
    ),
    family(
      "gauge",
      "swarmd_raft_peer_lag_entries",
      "Entries of the leader's log that the manager has not confirmed; on the leader only.",
      [...lagOf(status)]
        .filter(([id]) => id !== status.id)
        .map(([id, value]) => ({ labels: labels(id), value })),
    ),
  ];
}

/**
 * The Prometheus metrics of a manager's Raft. A *family* is one metric with its name, help text and
 * samples.
 */
export function raftFamilies(facts: RaftFacts): Family[] {
  const { status, counts } = facts;
  const { voters, learners } = status.conf;
  return [
    gauge(
      "swarm_manager_leader",
      "Whether this manager is the leader.",
      status.role === "leader" ? 1 : 0,
    ),
    gauge(
      "swarmd_raft_has_leader",
      "Whether this manager knows a leader.",
      status.leaderId === 0 ? 0 : 1,
    ),
    gauge("swarmd_raft_term", "Current term.", status.term),
    gauge(
      "swarmd_raft_commit_index",
      "Index of the last entry known to be committed.",
      status.commit,
    ),
    gauge(
      "swarmd_raft_applied_index",
      "Index of the last entry applied to the state.",
      status.applied,
    ),
    gauge("swarmd_raft_last_index", "Index of the last entry of the log.", status.lastIndex),
    gauge("swarmd_raft_voters", "Managers that vote.", voters.length),
    gauge(
      "swarmd_raft_learners",
      "New managers that are still catching up and do not vote.",
      learners.length,
    ),
    ...peerFamilies(facts),
    counter(
      "swarmd_raft_leader_changes_total",
      "Changes of the leader that this manager saw.",
      facts.leaderChanges,
    ),
    gauge(
      "swarmd_raft_proposals_waiting",
      "Writes that wait to enter the log.",
      counts.proposalsWaiting,
    ),
    gauge(
      "swarmd_raft_entries_pending",
      "Writes in the log, not yet applied.",
      counts.entriesPending,
    ),
    counter(
      "swarmd_raft_proposals_total",
      "Writes that were proposed on this manager.",
      counts.proposed,
    ),
    counter(
      "swarmd_raft_proposals_refused_total",
      "Writes refused because too many waited.",
      counts.proposalsRefused,
    ),
    counter(
      "swarmd_raft_read_timeouts_total",
      "Reads that no quorum confirmed in time.",
      counts.readTimeouts,
    ),
    counter(
      "swarmd_raft_snapshots_taken_total",
      "Snapshots that this manager took of its state.",
      counts.snapshotsTaken,
    ),
    counter(
      "swarmd_raft_snapshots_sent_total",
      "Snapshots sent to other managers.",
      counts.snapshotsSent,
    ),
    counter(
      "swarmd_raft_snapshots_received_total",
      "Snapshots received from the leader.",
      counts.snapshotsReceived,
    ),
    counter(
      "swarmd_raft_snapshot_failures_total",
      "Snapshots that could not be taken or sent.",
      counts.snapshotFailures,
    ),
    counter(
      "swarmd_raft_pauses_total",
      "Times that this process stalled, for lack of CPU time or because it was suspended.",
      counts.pauses,
    ),
  ];
}
