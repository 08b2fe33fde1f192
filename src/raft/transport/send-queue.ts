import type { Message } from "../core/types.ts";
import { messageBytes } from "./codec.ts";

/** More than Raft sends to one follower before it waits for an answer, with room for small messages. */
const MAX_QUEUED_MESSAGES = 4096;
const MAX_QUEUED_BYTES = 64 << 20;
/** Limit of one batch. Urgent messages do not wait long behind a batch of this size. */
const MAX_BATCH_BYTES = 256 << 10;
const MAX_BATCH_MESSAGES = 256;

/**
 * The queue of messages for one peer. Heartbeats, votes and answers are urgent, and are sent first. Appends
 * (`app`), which carry entries of the log, keep their order, because a follower would mistake a reordering
 * for a gap in the log.
 */
export class SendQueue {
  #urgent: Message[] = [];
  #appends: Message[] = [];
  #bytes = 0;

  get size(): number {
    return this.#urgent.length + this.#appends.length;
  }

  /** Returns false, and queues nothing, if the queue is full. */
  push(message: Message): boolean {
    const bytes = messageBytes(message);
    if (this.size >= MAX_QUEUED_MESSAGES || this.#bytes + bytes > MAX_QUEUED_BYTES) return false;
    this.#bytes += bytes;
    if (message.kind === "app") this.#pushAppend(message);
    else this.#urgent.push(message);
    return true;
  }

  /** Whether the only queued message merely reports a commit, so that sending can be delayed. */
  get canWait(): boolean {
    const [first, second] = this.#appends;
    const alone = this.#urgent.length === 0 && second === undefined;
    return alone && first !== undefined && isCommitNotice(first);
  }

  /**
   * Queues an `app` message. It replaces a preceding message that only reports a commit, because it
   * carries the commit index too.
   */
  #pushAppend(message: Message): void {
    const last = this.#appends.at(-1);
    if (last !== undefined && isCommitNotice(last) && supersedes(message, last)) {
      this.#bytes -= messageBytes(last);
      this.#appends.pop();
    }
    this.#appends.push(message);
  }

  /** Removes and returns the next batch; it is empty if there is nothing to send. */
  take(): readonly Message[] {
    const batch: Message[] = [];
    const left = this.#takeFrom(this.#urgent, batch, MAX_BATCH_BYTES);
    this.#takeFrom(this.#appends, batch, left);
    return batch;
  }

  clear(): number {
    const dropped = this.size;
    this.#urgent = [];
    this.#appends = [];
    this.#bytes = 0;
    return dropped;
  }

  /**
   * Moves messages that fit into the batch, and at least one if the batch is empty. Returns the
   * bytes that are left.
   */
  #takeFrom(queue: Message[], batch: Message[], bytes: number): number {
    let left = bytes;
    let count = 0;
    for (const message of queue) {
      const size = messageBytes(message);
      if (batch.length >= MAX_BATCH_MESSAGES || (batch.length > 0 && size > left)) break;
      batch.push(message);
      left -= size;
      this.#bytes -= size;
      count += 1;
    }
    queue.splice(0, count);
    return left;
  }
}

/** Whether this is an append without entries, which only tells the follower the commit index. */
function isCommitNotice(message: Message): boolean {
  return message.kind === "app" && message.entries.length === 0;
}

function supersedes(message: Message, earlier: Message): boolean {
  const { term, commit, index } = message;
  return term === earlier.term && commit >= earlier.commit && index >= earlier.index;
}
