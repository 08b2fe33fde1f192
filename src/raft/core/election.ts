import { assert } from "../../base/errors.ts";
import { TRANSFER_CONTEXT } from "./message.ts";
import type { RaftState } from "./state.ts";
import { type Message, NO_ID, type RaftId } from "./types.ts";

/**
 * The kind of election. A `pre-vote` only asks whether this node could win, without raising any term.
 * `transfer` is a vote that the old leader has asked for, without a pre-vote. "Dissertation" in this file is
 * Ongaro's "Consensus: Bridging Theory and Practice".
 */
export type Campaign = "pre-vote" | "vote" | "transfer";

/**
 * Counts a tick of a follower or candidate. Starts an election when the timer has run out, if this node
 * is `promotable`: a voter that is not restoring a snapshot.
 */
export function tickElection(state: RaftState): void {
  state.electionElapsed += 1;
  if (!state.promotable || !state.electionTimedOut()) return;
  state.electionElapsed = 0;
  startElection(state);
}

/** Starts an election. It begins with a pre-vote if the configuration says so. */
export function startElection(state: RaftState): void {
  hup(state, state.config.preVote ? "pre-vote" : "vote");
}

/**
 * Starts an election if this node may be a candidate (`hup` is etcd/raft's name for this). It may not
 * until it has applied every committed membership change, because it would count the votes of the old
 * members.
 */
export function hup(state: RaftState, campaign: Campaign): void {
  if (state.role === "leader" || !state.promotable) return;
  if (state.log.hasUnappliedConfChange()) return;
  runCampaign(state, campaign);
}

/**
 * Requests a vote from every voter. The node's own vote is a message to itself, delivered once the vote
 * is durable. A pre-vote asks about the next term without entering it (dissertation 9.6).
 */
export function runCampaign(state: RaftState, campaign: Campaign): void {
  const preVote = campaign === "pre-vote";
  if (preVote) becomePreCandidate(state);
  else becomeCandidate(state);
  const term = preVote ? state.term + 1 : state.term;
  const { index, term: logTerm } = state.log.last;
  const context = campaign === "transfer" ? TRANSFER_CONTEXT : "";
  for (const id of state.tracker.voterIds) {
    if (id === state.id) state.send(preVote ? "pre-vote-resp" : "vote-resp", id, { term });
    else state.send(preVote ? "pre-vote" : "vote", id, { term, index, logTerm, context });
  }
}

function becomeCandidate(state: RaftState): void {
  assert(state.role !== "leader", "a leader does not campaign");
  state.reset(state.term + 1);
  state.role = "candidate";
  state.vote = state.id;
  state.note("candidate");
}

/** Starts a pre-vote. Term and vote stay unchanged, so the other members are not disrupted. */
function becomePreCandidate(state: RaftState): void {
  assert(state.role !== "leader", "a leader does not campaign");
  state.tracker.resetVotes();
  state.leaderId = NO_ID;
  state.role = "pre-candidate";
  state.note("pre-candidate");
}

/**
 * Whether this node has heard from a leader within an election timeout. If so, it ignores vote requests
 * (dissertation 4.2.3).
 */
export function inLease(state: RaftState): boolean {
  const { checkQuorum, electionTicks } = state.config;
  return checkQuorum && state.leaderId !== NO_ID && state.electionElapsed < electionTicks;
}

/**
 * Whether this node accepts a request from a sender that is not in its membership. The local log may be
 * behind: the others may have added that sender, and even elected it. So unknown senders are accepted
 * while this node hears from no leader, or if the sender is its leader. They can never disrupt a live
 * leader.
 */
export function acceptsUnknownSender(state: RaftState, sender: RaftId): boolean {
  return state.leaderId === sender || !inLease(state);
}

/**
 * Answers a vote or pre-vote request, in any role (Raft paper 5.4.1). Learners vote too: a learner
 * may have been promoted without knowing it yet, and its vote may be needed.
 */
export function answerVote(state: RaftState, message: Message): void {
  const { from, index, logTerm, term } = message;
  const preVote = message.kind === "pre-vote";
  const isRepeated = state.vote === from;
  const isUndecided = state.vote === NO_ID && state.leaderId === NO_ID;
  const asksAboutLaterTerm = preVote && term > state.term;
  const canVote = isRepeated || isUndecided || asksAboutLaterTerm;
  const reply = preVote ? "pre-vote-resp" : "vote-resp";
  if (!canVote || !state.log.isUpToDate({ index, term: logTerm })) {
    // A node that cannot be elected never sends its commit index as a leader. So its rejection carries that
    // index, from which the candidate may learn of a membership change that it has missed (`learnCommit`).
    const { committed: commit } = state.log;
    const commitHint = state.promotable ? {} : { commit, logTerm: state.log.term(commit) ?? 0 };
    state.send(reply, from, { reject: true, ...commitHint });
    return;
  }
  // The answer has the request's term, because this node has not entered the term of a pre-vote.
  state.send(reply, from, { term });
  if (preVote) return;
  state.electionElapsed = 0;
  state.vote = from;
  state.note("vote granted", from);
}
