import { hup, startElection } from "./election.ts";
import type { Handler, HandlerTable } from "./handler.ts";
import type { RaftState } from "./state.ts";
import { type Message, NO_ID, type SnapshotMeta } from "./types.ts";

/** How a follower handles messages. A candidate uses the same handlers once it hears from a leader. */

/** Appends a leader's entries, or rejects them with a hint of the index at which the logs may match. */
export function handleAppend(state: RaftState, message: Message): void {
  const { from, index, logTerm, entries, commit } = message;
  const { log } = state;
  // `index` precedes the new entries. Committed entries are known to match, so the leader may skip them.
  if (index < log.committed) {
    state.send("app-resp", from, { index: log.committed });
    return;
  }
  if (log.maybeAppend({ index, term: logTerm }, entries, commit)) {
    state.send("app-resp", from, { index: index + entries.length });
    return;
  }
  const hint = log.findConflictByTerm(Math.min(index, log.lastIndex), logTerm);
  state.send("app-resp", from, {
    index,
    reject: true,
    rejectHint: hint.index,
    logTerm: hint.term,
  });
}

export function handleHeartbeat(state: RaftState, message: Message): void {
  state.log.commitTo(message.commit);
  if (message.noAnswer) return;
  state.send("heartbeat-resp", message.from, { context: message.context });
}

/** Restores the leader's snapshot if it is needed, and in either case reports how far the log matches. */
export function handleSnapshot(state: RaftState, message: Message): void {
  const { from, snapshot } = message;
  if (snapshot === null) return;
  const restored = maybeRestore(state, snapshot);
  const index = restored ? state.log.lastIndex : state.log.committed;
  state.send("app-resp", from, { index });
}

/**
 * Replaces the log with the snapshot. Returns false if the log already covers the snapshot. The
 * snapshot need not list this node as a member: the change that adds the node may follow later in the
 * log. Until then this node starts no election.
 */
function maybeRestore(state: RaftState, snapshot: SnapshotMeta): boolean {
  const { log } = state;
  const { conf, index } = snapshot;
  if (index <= log.committed) return false;
  if (log.matches(snapshot)) {
    log.commitTo(index);
    return false;
  }
  log.restore(snapshot);
  state.tracker.replace(conf, log.lastIndex);
  state.note("snapshot taken over");
  return true;
}

function fromLeader(handle: Handler): Handler {
  return (state, message) => {
    state.electionElapsed = 0;
    state.leaderId = message.from;
    handle(state, message);
  };
}

export const FOLLOWER_HANDLERS: HandlerTable = {
  hup: startElection,
  app: fromLeader(handleAppend),
  heartbeat: fromLeader(handleHeartbeat),
  snap: fromLeader(handleSnapshot),
  /** A transfer needs no pre-vote: the leader itself asks for it, so this node was not cut off. */
  "timeout-now": state => hup(state, "transfer"),
  "forget-leader": state => {
    state.leaderId = NO_ID;
  },
  "read-index-resp": (state, { index, context }) => {
    state.readStates.push({ index, context });
  },
};
