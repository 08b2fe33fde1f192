import type { StatusReporter, TaskStatusUpdate } from "../../model/node/assignment.ts";

/** Limits of one message to the manager, in statuses and in bytes. */
const MAX_BATCH_UPDATES = 500;
const MAX_BATCH_BYTES = 1024 * 1024;

interface Batch {
  readonly sequence: number;
  readonly updates: readonly TaskStatusUpdate[];
  /** The updates as they are sent. */
  readonly updatesJson: readonly string[];
}

/**
 * Keeps the latest unacknowledged state of each task. The session client takes batches and confirms
 * them. After a broken session, everything unconfirmed is sent again.
 */
export class StatusOutbox implements StatusReporter {
  readonly #pending = new Map<string, TaskStatusUpdate>();
  readonly #inFlight = new Map<number, Batch>();
  #sequence = 0;
  #onReport: (update: TaskStatusUpdate) => void = () => undefined;

  /** Called after each report; one listener. */
  onReport(listener: (update: TaskStatusUpdate) => void): void {
    this.#onReport = listener;
  }

  report(update: TaskStatusUpdate): void {
    this.#pending.delete(update.taskId);
    this.#pending.set(update.taskId, update);
    this.#onReport(update);
  }

  /**
   * The next batch to send, or null. The status of a task with thousands of published ports is long, and
   * may get a batch of its own.
   */
  take(): Batch | null {
    if (this.#pending.size === 0) return null;
    const updates: TaskStatusUpdate[] = [];
    const updatesJson: string[] = [];
    let bytes = 0;
    for (const [taskId, update] of this.#pending) {
      const json = JSON.stringify(update);
      bytes += Buffer.byteLength(json);
      const isFull = updates.length === MAX_BATCH_UPDATES || bytes > MAX_BATCH_BYTES;
      if (isFull && updates.length > 0) break;
      updates.push(update);
      updatesJson.push(json);
      this.#pending.delete(taskId);
    }
    this.#sequence += 1;
    const batch = { sequence: this.#sequence, updates, updatesJson };
    this.#inFlight.set(batch.sequence, batch);
    return batch;
  }

  acknowledge(sequence: number): void {
    this.#inFlight.delete(sequence);
  }

  /** Queues the unacknowledged states again after a broken session, unless a task has a newer state. */
  requeue(): void {
    const lost = [...this.#inFlight.values()].sort((a, b) => a.sequence - b.sequence);
    this.#inFlight.clear();
    const newest = new Map<string, TaskStatusUpdate>();
    for (const batch of lost) for (const update of batch.updates) newest.set(update.taskId, update);
    for (const [taskId, update] of newest) {
      this.#pending.getOrInsert(taskId, update);
    }
    this.#sequence = 0;
  }
}
