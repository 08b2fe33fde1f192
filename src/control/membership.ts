import { isReadOnlyDisk } from "../base/errors.ts";
import { lagOf } from "../raft/core/lag.ts";
import type { RaftNode } from "../raft/ports.ts";
import type { StateStore } from "../state/ports.ts";
import type { MembershipPort, RemainingManagers } from "./ports.ts";
import type { ManagerInfo } from "./views.ts";

/** A disk write that has taken this long counts as hung. */
const HUNG_WRITE_MS = 20_000;

/** Lists the managers, by combining the member rows of the state with Raft's status. */
export class MembershipView implements MembershipPort {
  readonly #raft: RaftNode;
  readonly #store: StateStore;

  constructor(raft: RaftNode, store: StateStore) {
    this.#raft = raft;
    this.#store = store;
  }

  managers(): readonly ManagerInfo[] {
    const status = this.#raft.status();
    const { leaderId, conf } = status;
    const lags = lagOf(status);
    return [...this.#store.view.table("members").all()].map(({ raftId, nodeId, addr }) => {
      const lagEntries = lags.get(raftId);
      return {
        raftId,
        nodeId,
        addr,
        leader: raftId === leaderId,
        voter: conf.voters.includes(raftId),
        reachable: this.#raft.reachable(raftId),
        ...(lagEntries !== undefined && { lagEntries }),
        ...(raftId === this.#raft.raftId && this.#ownDisk()),
      };
    });
  }

  #ownDisk(): Pick<ManagerInfo, "isReadOnly" | "isUnwritable"> {
    const { readOnly, stalledMs = 0 } = this.#raft;
    const isUnwritable = stalledMs >= HUNG_WRITE_MS || isReadOnlyDisk(readOnly);
    return { ...(readOnly && { isReadOnly: true }), ...(isUnwritable && { isUnwritable }) };
  }

  /** The quorum of the managers without this node (as in SwarmKit's CanRemoveMember). */
  without(nodeId: string): RemainingManagers {
    const rest = this.managers().filter(manager => manager.voter && manager.nodeId !== nodeId);
    return {
      voters: rest.length,
      reachable: rest.filter(manager => manager.reachable).length,
      needed: Math.floor(rest.length / 2) + 1,
    };
  }
}
