import { assert } from "../../base/errors.ts";
import { payloadBytes } from "./log.ts";
import type { Progress } from "./progress.ts";
import type { ConfirmedRead, ReadRequest } from "./read-index.ts";
import type { RaftState } from "./state.ts";
import type { Entry, RaftId } from "./types.ts";

/**
 * The most `app` (AppendEntries) messages sent to one member in a row. More follow when it acknowledges
 * these.
 */
const MAX_BURST = 1024;

/**
 * Sends member `to` the entries that it lacks, or a snapshot if the log no longer has them. With
 * `evenEmpty`, a message without entries is sent too, to carry the commit index. Returns false if
 * nothing was sent.
 */
export function sendAppend(
  state: RaftState,
  to: RaftId,
  { evenEmpty }: { readonly evenEmpty: boolean },
): boolean {
  const { log, config } = state;
  const progress = state.tracker.progress(to);
  if (progress === undefined || progress.paused) return false;
  const previous = progress.next - 1;
  const previousTerm = log.term(previous);
  if (previousTerm === undefined) return sendSnapshot(state, to, progress);
  const hasRoom = progress.state !== "replicate" || !progress.inflights.full;
  const entries =
    hasRoom && progress.next <= log.lastIndex
      ? log.slice(progress.next, log.lastIndex, config.maxMessageBytes)
      : [];
  if (entries.length === 0 && !evenEmpty) return false;
  state.send("app", to, {
    index: previous,
    logTerm: previousTerm,
    entries,
    commit: log.committed,
  });
  progress.sentEntries(entries.length, payloadBytes(entries));
  progress.sentCommit(log.committed);
  return true;
}

/** Sends as much as the limits of unacknowledged messages allow. */
export function sendBurst(state: RaftState, to: RaftId): void {
  for (let sent = 0; sent < MAX_BURST; sent += 1) {
    if (!sendAppend(state, to, { evenEmpty: false })) return;
  }
}

/** Sends the latest snapshot, unless the member is silent: a large transfer to it would be wasted. */
function sendSnapshot(state: RaftState, to: RaftId, progress: Progress): boolean {
  if (!progress.recentlyActive) return false;
  const { snapshot } = state.log;
  assert(snapshot !== null, "the log was compacted without a snapshot");
  progress.becomeSnapshot(snapshot.index);
  state.send("snap", to, { snapshot });
  return true;
}

export function broadcastAppend(state: RaftState): void {
  for (const [id] of state.tracker.members()) {
    if (id !== state.id) sendAppend(state, id, { evenEmpty: true });
  }
}

/**
 * Sends heartbeats. If linearizable reads wait for a quorum to confirm this leader, `context` is the number
 * of the last one, and an answer confirms all up to it. A member is asked to answer only if a read waits, if
 * it has been silent since the last quorum check, or if it may lack entries. So an idle follower answers once
 * per election timeout.
 */
export function broadcastHeartbeat(state: RaftState): void {
  const context = state.reads.startRound(state.id);
  for (const [id, progress] of state.tracker.members()) {
    if (id === state.id) continue;
    // A member must not commit entries that it may not have.
    const commit = Math.min(progress.match, state.log.committed);
    const isUpToDate = progress.recentlyActive && progress.hasAll(state.log.lastIndex);
    const noAnswer = isUpToDate && context === "" && state.config.answerAllHeartbeats !== true;
    state.send("heartbeat", id, { commit, context, noAnswer });
    progress.sentCommit(commit);
  }
}

/**
 * Appends to the leader's own log. The leader acknowledges these entries with a message to itself,
 * which is delivered when they are durable.
 */
export function appendOwn(
  state: RaftState,
  bodies: readonly Pick<Entry, "kind" | "data">[],
): readonly Entry[] {
  const { log, term } = state;
  const start = log.lastIndex + 1;
  const entries = bodies.map(({ kind, data }, i) => ({ index: start + i, term, kind, data }));
  log.append(entries);
  state.uncommittedBytes += payloadBytes(entries);
  state.send("app-resp", state.id, { index: log.lastIndex });
  return entries;
}

/**
 * Commits the entries that a quorum has, if the last of them is of the current term. Entries of earlier
 * terms are committed only together with such an entry (Raft paper 5.4.2, Figure 8). Returns true if
 * the commit index has changed.
 */
export function maybeCommit(state: RaftState): boolean {
  const { log, tracker, term } = state;
  const index = tracker.committed();
  const before = log.committed;
  if (!Number.isFinite(index) || index <= before || log.term(index) !== term) return false;
  log.commitTo(index);
  // Only this leader's own proposals were counted as uncommitted.
  const own = log
    .slice(before + 1, index, Number.POSITIVE_INFINITY)
    .filter(entry => entry.term === term);
  state.uncommittedBytes = Math.max(0, state.uncommittedBytes - payloadBytes(own));
  return true;
}

/**
 * Whether the leader has committed an entry of its own term. Then it knows everything that was
 * committed before.
 */
export function hasCommittedInTerm(state: RaftState): boolean {
  return state.log.term(state.log.committed) === state.term;
}

/** Starts the postponed reads once the leader has committed an entry of its own term. */
export function releaseReads(state: RaftState): void {
  if (!hasCommittedInTerm(state)) return;
  for (const request of state.reads.takePostponed()) startRead(state, request);
}

/**
 * Starts a linearizable read (ReadIndex, Raft dissertation 6.4). The read may see the state at the present
 * commit index, once a quorum has confirmed that this node still leads. A new leader postpones reads, because
 * its commit index may be behind until it has committed an entry of its own.
 */
export function startRead(state: RaftState, request: ReadRequest): void {
  if (!hasCommittedInTerm(state)) {
    state.reads.postpone(request);
  } else if (state.tracker.isOnlyVoter(state.id)) {
    answerRead(state, { request, index: state.log.committed });
  } else {
    state.reads.add(request, state.log.committed);
  }
}

export function answerRead(state: RaftState, { request, index }: ConfirmedRead): void {
  const { from, context } = request;
  if (from === state.id) state.readStates.push({ index, context });
  else state.send("read-index-resp", from, { index, context });
}
