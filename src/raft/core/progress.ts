import { assert } from "../../base/errors.ts";
import { Inflights } from "./inflights.ts";
import type { ProgressStatus, RaftId } from "./types.ts";

export type ProgressState = ProgressStatus["state"];

export interface ProgressLimits {
  readonly maxInflightMessages: number;
  readonly maxInflightBytes: number;
}

/**
 * What the leader knows about one member's log, and how fast it may send to it (after etcd/raft's
 * tracker):
 * - probe: the leader does not know where the logs match. It sends one `app` message (AppendEntries) and
 *   then waits until the member answers it or a heartbeat.
 * - replicate: it knows, and sends further messages without waiting, up to the limits of `Inflights`.
 * - snapshot: the log no longer has the entries that the member needs. Nothing else is sent until
 *   the snapshot has arrived or failed.
 *
 * Invariant: match < next.
 */
export class Progress {
  readonly inflights: Inflights;
  /** The highest index that is known to be in the member's log. */
  match: number;
  /** The index of the next entry to send. */
  next: number;
  state: ProgressState = "probe";
  learner: boolean;
  /** Whether the leader has heard from the member since the last quorum check. */
  recentlyActive: boolean;
  /** Index of the snapshot that is being sent; 0 if there is none. */
  pendingSnapshot = 0;
  #paused = false;
  /** The highest commit index that was sent to the member. It may not have arrived. */
  #sentCommit = 0;

  constructor(
    options: {
      readonly match: number;
      readonly next: number;
      readonly learner: boolean;
      readonly recentlyActive: boolean;
    },
    limits: ProgressLimits,
  ) {
    this.match = options.match;
    this.next = options.next;
    this.learner = options.learner;
    this.recentlyActive = options.recentlyActive;
    this.inflights = new Inflights({
      maxMessages: limits.maxInflightMessages,
      maxBytes: limits.maxInflightBytes,
    });
  }

  get paused(): boolean {
    return this.state === "snapshot" || this.#paused;
  }

  #enter(state: ProgressState): void {
    this.#paused = false;
    this.pendingSnapshot = 0;
    this.state = state;
    this.inflights.reset();
  }

  /**
   * Starts probing. After a snapshot, probing starts just past its index, because it has probably
   * arrived.
   */
  becomeProbe(): void {
    const afterSnapshot = this.state === "snapshot" ? this.pendingSnapshot + 1 : 0;
    this.#enter("probe");
    this.next = Math.max(this.match + 1, afterSnapshot);
    this.#boundSentCommit();
  }

  becomeReplicate(): void {
    this.#enter("replicate");
    this.next = this.match + 1;
  }

  becomeSnapshot(index: number): void {
    this.#enter("snapshot");
    this.pendingSnapshot = index;
    this.next = index + 1;
    this.#sentCommit = index;
  }

  /** Whether the member has acknowledged the whole log. */
  hasAll(lastIndex: number): boolean {
    return this.state === "replicate" && this.match === lastIndex;
  }

  /** Sends nothing more until the member answers, at the latest to the next heartbeat. */
  pause(): void {
    this.#paused = true;
  }

  resume(): void {
    this.#paused = false;
  }

  /** Records an `app` message with `count` entries, which may be 0. */
  sentEntries(count: number, bytes: number): void {
    assert(this.state !== "snapshot", "entries were sent during a snapshot");
    if (this.state === "probe") {
      if (count > 0) this.#paused = true;
      return;
    }
    if (count > 0) {
      this.next += count;
      this.inflights.add(this.next - 1, bytes);
    }
    this.#paused = this.inflights.full;
  }

  sentCommit(commit: number): void {
    this.#sentCommit = commit;
  }

  /**
   * Whether an extra message with the commit index `commit` would let the member commit more. It must be
   * higher than the index that was last sent, and the member must have been sent entries beyond that index.
   */
  canBumpCommit(commit: number): boolean {
    return commit > this.#sentCommit && this.#sentCommit < this.next - 1;
  }

  /** After `next` was lowered, the member cannot be assumed to know a commit index beyond it. */
  #boundSentCommit(): void {
    this.#sentCommit = Math.min(this.#sentCommit, this.next - 1);
  }

  /** Records that the member has all entries up to `index`. Returns false if that was already known. */
  maybeUpdate(index: number): boolean {
    if (index <= this.match) return false;
    this.match = index;
    this.next = Math.max(this.next, index + 1);
    this.#paused = false;
    return true;
  }

  /**
   * Lowers `next`, because the member has rejected an `app` message whose previous entry had the index
   * `rejected`. `hint` is the highest index at which the logs may match. Returns false, and changes nothing,
   * if the rejection is outdated.
   */
  maybeDecrease(rejected: number, hint: number): boolean {
    if (this.state === "replicate") {
      if (rejected <= this.match) return false;
      this.next = this.match + 1;
      this.#boundSentCommit();
      return true;
    }
    // Only one position is probed at a time, so the rejection of another is outdated.
    if (this.next - 1 !== rejected) return false;
    this.next = Math.max(Math.min(rejected, hint + 1), this.match + 1);
    this.#boundSentCommit();
    this.#paused = false;
    return true;
  }

  status(id: RaftId): ProgressStatus {
    return {
      id,
      match: this.match,
      next: this.next,
      state: this.state,
      learner: this.learner,
      recentlyActive: this.recentlyActive,
      paused: this.paused,
      inflightMessages: this.inflights.count,
      inflightFull: this.inflights.full,
      pendingSnapshot: this.pendingSnapshot,
    };
  }
}
