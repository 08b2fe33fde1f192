import { assert } from "../../base/errors.ts";
import { fromConfState, type Membership, memberIds, toConfState } from "./membership.ts";
import { Progress, type ProgressLimits } from "./progress.ts";
import { jointCommitted, jointIds, jointVote, type VoteResult } from "./quorum.ts";
import type { ConfState, RaftId } from "./types.ts";

/**
 * The current membership, what the leader knows of each member's log (`Progress`), and the votes of the
 * current election. While several voters change, the membership is *joint*: a quorum then needs a majority of
 * both the old (`outgoing`) and the new (`incoming`) voters.
 */
export class Tracker {
  readonly #limits: ProgressLimits;
  #membership: Membership;
  /** The same membership in the form in which it is stored. */
  #conf: ConfState;
  /** In order of id, so that the order does not depend on history. */
  readonly #progress = new Map<RaftId, Progress>();
  readonly #votes = new Map<RaftId, boolean>();

  constructor(
    options: { readonly conf: ConfState; readonly lastIndex: number },
    limits: ProgressLimits,
  ) {
    this.#limits = limits;
    this.#membership = fromConfState(options.conf);
    this.#conf = options.conf;
    this.switchTo(this.#membership, new Set(), options.lastIndex);
  }

  get membership(): Membership {
    return this.#membership;
  }

  get conf(): ConfState {
    return this.#conf;
  }

  get voterIds(): readonly RaftId[] {
    return jointIds(this.#membership.voters);
  }

  isVoter(id: RaftId): boolean {
    const { incoming, outgoing } = this.#membership.voters;
    return incoming.has(id) || outgoing.has(id);
  }

  /** Whether `id` alone is a quorum. */
  isOnlyVoter(id: RaftId): boolean {
    const { incoming, outgoing } = this.#membership.voters;
    return incoming.size === 1 && incoming.has(id) && outgoing.size === 0;
  }

  progress(id: RaftId): Progress | undefined {
    return this.#progress.get(id);
  }

  /** The members in order of id. */
  members(): readonly (readonly [RaftId, Progress])[] {
    return [...this.#progress];
  }

  /**
   * Changes the membership. Remaining members keep their progress. For a new member, the leader starts at the
   * end of its own log and searches backwards for a match. A new member counts as active until the next
   * quorum check, because it has had no chance to answer. The members in `fresh` count as new even if they
   * were members before.
   */
  switchTo(membership: Membership, fresh: ReadonlySet<RaftId>, lastIndex: number): void {
    this.#membership = membership;
    this.#conf = toConfState(membership);
    const before = new Map(this.#progress);
    this.#progress.clear();
    for (const id of [...memberIds(membership)].sort((a, b) => a - b)) {
      const learner = membership.learners.has(id);
      const known = fresh.has(id) ? undefined : before.get(id);
      if (known === undefined) {
        const next = Math.max(lastIndex, 1);
        this.#add(id, { match: 0, next, learner, recentlyActive: true });
      } else {
        known.learner = learner;
        this.#progress.set(id, known);
      }
    }
  }

  /** Replaces the membership with that of a snapshot. */
  replace(conf: ConfState, lastIndex: number): void {
    const membership = fromConfState(conf);
    this.switchTo(membership, memberIds(membership), lastIndex);
  }

  /** Resets all progress for a new term, in which this node knows only its own log. */
  resetProgress(self: RaftId, lastIndex: number): void {
    for (const [id, { learner }] of [...this.#progress]) {
      const match = id === self ? lastIndex : 0;
      this.#add(id, { match, next: lastIndex + 1, learner, recentlyActive: false });
    }
  }

  #add(id: RaftId, options: ConstructorParameters<typeof Progress>[0]): void {
    assert(Number.isSafeInteger(id) && id > 0, `${id} is not a Raft id`);
    this.#progress.set(id, new Progress(options, this.#limits));
  }

  /** The highest index that a quorum of the membership has. */
  committed(): number {
    return jointCommitted(this.#membership.voters, id => this.#progress.get(id)?.match);
  }

  /** Whether this node has heard from a quorum since the last check. */
  quorumActive(): boolean {
    const voteOf = (id: RaftId): boolean => this.#progress.get(id)?.recentlyActive ?? false;
    return jointVote(this.#membership.voters, voteOf) === "won";
  }

  resetVotes(): void {
    this.#votes.clear();
  }

  /** Records a vote and returns the result of the election so far. Only a member's first vote counts. */
  recordVote(id: RaftId, granted: boolean): VoteResult {
    this.#votes.getOrInsert(id, granted);
    return jointVote(this.#membership.voters, voter => this.#votes.get(voter));
  }
}
