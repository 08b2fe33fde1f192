import { runCampaign, startElection } from "./election.ts";
import { handleAppend, handleHeartbeat, handleSnapshot } from "./follower.ts";
import type { Handler, HandlerTable } from "./handler.ts";
import { becomeLeader } from "./leader.ts";
import type { RaftState } from "./state.ts";
import { type Message, NO_ID } from "./types.ts";

/** How a candidate and a pre-candidate handle messages. `step.ts` picks the table for the node's role. */

/**
 * Wraps a handler of a leader's message. The sender has won this term, so this node first becomes its
 * follower.
 */
function concede(handle: Handler): Handler {
  return (state, message) => {
    state.becomeFollower(message.term, message.from);
    handle(state, message);
  };
}

/**
 * Adopts the commit index from a vote response. Returns true if a committed membership change now waits
 * to be applied, in which case the candidate gives up.
 *
 * This prevents a deadlock. Suppose leader A commits its own removal, which its predecessor proposed, and
 * B misses that commit. B still counts A as a voter, and A rejects B forever because A's log is longer.
 * So A's rejections carry the commit index, from which B learns of the removal.
 */
function learnCommit({ log }: RaftState, { commit, logTerm }: Message): boolean {
  if (commit <= log.committed || !log.matches({ index: commit, term: logTerm })) return false;
  log.commitTo(commit);
  return log.hasUnappliedConfChange();
}

function countVote(onWon: (state: RaftState) => void): Handler {
  return (state, message) => {
    const { from, reject } = message;
    const result = learnCommit(state, message) ? "lost" : state.tracker.recordVote(from, !reject);
    if (result === "won") onWon(state);
    else if (result === "lost") state.becomeFollower(state.term, NO_ID);
  };
}

const COMMON_HANDLERS: HandlerTable = {
  hup: startElection,
  app: concede(handleAppend),
  heartbeat: concede(handleHeartbeat),
  snap: concede(handleSnapshot),
};

export const PRE_CANDIDATE_HANDLERS: HandlerTable = {
  ...COMMON_HANDLERS,
  "pre-vote-resp": countVote(state => runCampaign(state, "vote")),
};

export const CANDIDATE_HANDLERS: HandlerTable = {
  ...COMMON_HANDLERS,
  "vote-resp": countVote(becomeLeader),
};
