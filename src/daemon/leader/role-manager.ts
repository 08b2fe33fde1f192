import type { Member } from "../../model/state/rows.ts";
import type { RaftNode } from "../../raft/ports.ts";
import { type Duty, type DutyDeps, onChanges } from "../../state/on-changes.ts";

export interface RoleManagerDeps extends DutyDeps {
  readonly raft: RaftNode;
}

/**
 * Removes managers from the Raft group after their node was demoted or removed. Runs on the leader. A
 * demoted node gets its worker certificate only after that. A removal that Raft refuses, for example
 * because it would cost the quorum, is retried.
 */
export class RoleManager {
  readonly #deps: RoleManagerDeps;

  constructor(deps: RoleManagerDeps) {
    this.#deps = deps;
  }

  run(signal: AbortSignal): Promise<void> {
    const duty: Duty = {
      tables: ["nodes", "members"],
      failure: "could not remove a manager from the Raft group",
      step: () => this.#reconcile(signal),
    };
    return onChanges(duty, this.#deps, signal);
  }

  async #reconcile(signal: AbortSignal): Promise<null> {
    const { raft, logger } = this.#deps;
    for (const member of this.#membersToRemove()) {
      logger.info("removing a manager from the Raft group", { node: member.nodeId });
      // A demoted leader hands over, and its successor removes it.
      if (member.raftId === raft.raftId) await raft.transferLeadership(signal);
      else await raft.removeMember(member.raftId, signal);
    }
    return null;
  }

  #membersToRemove(): Member[] {
    const { view } = this.#deps.store;
    const nodes = view.table("nodes");
    return [...view.table("members").all()].filter(
      member => nodes.get(member.nodeId)?.spec.Role !== "manager",
    );
  }
}
