import { type JointVoters, jointCommitted } from "./quorum.ts";
import type { RaftId } from "./types.ts";

/** Limit of reads that wait at a leader. Further ones are dropped, and their callers time out. */
const MAX_PENDING_READS = 10_000;

export interface ReadRequest {
  /** The member that asked. For a local read it is this node. */
  readonly from: RaftId;
  readonly context: string;
}

export interface ConfirmedRead {
  readonly request: ReadRequest;
  readonly index: number;
}

/**
 * Linearizable reads at the leader (Raft dissertation 6.4). Each read records the commit index at its
 * arrival, and waits until a quorum has answered a later heartbeat. That proves that no other leader
 * had been elected when the read arrived. Reads are numbered and a heartbeat carries the latest number,
 * so one round of heartbeats confirms all reads up to that number.
 */
export class ReadIndexQueue {
  #waiting: ConfirmedRead[] = [];
  /** How many reads were confirmed so far. The first waiting read has the next number. */
  #confirmed = 0;
  /** By member, the highest read number that it has acknowledged. */
  readonly #acked = new Map<RaftId, number>();
  /**
   * Reads that arrived before the leader committed an entry of its own term. Until then its commit
   * index may be out of date (dissertation 6.4, step 1).
   */
  #early: ReadRequest[] = [];
  #roundDue = false;

  /** Whether a read waits for a heartbeat that was not sent yet. */
  get roundDue(): boolean {
    return this.#roundDue;
  }

  get #size(): number {
    return this.#waiting.length + this.#early.length;
  }

  /** Holds a read back until the leader has committed an entry of its own term. */
  postpone(request: ReadRequest): void {
    if (this.#size < MAX_PENDING_READS) this.#early.push(request);
  }

  takePostponed(): readonly ReadRequest[] {
    const early = this.#early;
    this.#early = [];
    return early;
  }

  add(request: ReadRequest, index: number): void {
    if (this.#size >= MAX_PENDING_READS) return;
    this.#waiting.push({ request, index });
    this.#roundDue = true;
  }

  /** Starts a round of heartbeats and returns their context: the number of the last waiting read, or "". */
  startRound(self: RaftId): string {
    this.#roundDue = false;
    if (this.#waiting.length === 0) return "";
    const last = this.#confirmed + this.#waiting.length;
    this.#acked.set(self, last);
    return String(last);
  }

  acknowledge(from: RaftId, context: string): void {
    const position = Number(context);
    if (!Number.isSafeInteger(position)) return;
    this.#acked.set(from, Math.max(this.#acked.get(from) ?? 0, position));
  }

  /** The reads that a quorum has confirmed since the last call, in order. */
  takeConfirmed(voters: JointVoters): readonly ConfirmedRead[] {
    const reached = jointCommitted(voters, id => this.#acked.get(id));
    const count = Math.min(reached - this.#confirmed, this.#waiting.length);
    if (count <= 0) return [];
    this.#confirmed += count;
    return this.#waiting.splice(0, count);
  }
}
