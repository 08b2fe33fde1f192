import type { Task } from "../../model/state/rows.ts";
import { isWanted } from "../../model/state/task-state.ts";

/** Whether other nodes must stop sending connections to the task before it ends. */
export function mustDrain(task: Task): boolean {
  return (
    task.status.state === "running" &&
    !isWanted(task.desiredState) &&
    task.serviceId !== "" &&
    task.networks.length > 0
  );
}

interface Drain {
  readonly nodeId: string;
  readonly deadlineMs: number;
  /**
   * The sessions that the drain still waits for. Each has the sequence number of the message that removed
   * the task from its node's load balancer.
   */
  readonly waits: Map<string, number>;
}

export interface FinishedDrains {
  readonly byNode: ReadonlyMap<string, ReadonlySet<string>>;
  /** Sessions whose nodes did not confirm in time. */
  readonly late: ReadonlySet<string>;
}

/**
 * Tracks drains. A *drain* is the wait before a task is told to stop, while other nodes may still send it
 * connections. It ends when all those nodes have confirmed that their load balancers no longer have the
 * task, or after a time-out: a hanging node must not keep a task alive. Times are monotonic ms.
 */
export class Drains {
  readonly #drains = new Map<string, Drain>();

  /** Whether the task's own node must not yet learn of the end. */
  has(taskId: string): boolean {
    return this.#drains.has(taskId);
  }

  /** Begins a drain. `deadlineMs` must not be before the deadline of an earlier drain. */
  begin(taskId: string, nodeId: string, deadlineMs: number): void {
    if (!this.#drains.has(taskId)) {
      this.#drains.set(taskId, { nodeId, deadlineMs, waits: new Map() });
    }
  }

  /** Makes these drains wait until the session has confirmed the assignments with this sequence number. */
  waitFor(taskIds: Iterable<string>, sessionId: string, sequence: number): void {
    for (const taskId of taskIds) this.#drains.get(taskId)?.waits.set(sessionId, sequence);
  }

  /** Stops these drains from waiting for the session. */
  waitNoMore(taskIds: Iterable<string>, sessionId: string): void {
    for (const taskId of taskIds) this.#drains.get(taskId)?.waits.delete(sessionId);
  }

  /** The session's node has applied the assignments up to `sequence`. */
  programmed(sessionId: string, sequence: number): void {
    for (const { waits } of this.#drains.values()) {
      if ((waits.get(sessionId) ?? Number.POSITIVE_INFINITY) <= sequence) waits.delete(sessionId);
    }
  }

  forgetSession(sessionId: string): void {
    for (const { waits } of this.#drains.values()) waits.delete(sessionId);
  }

  forget(taskId: string): void {
    this.#drains.delete(taskId);
  }

  /** Removes the finished drains. Returns their tasks by node, and the sessions that were late. */
  finished(monoMs: number): FinishedDrains {
    const byNode = new Map<string, Set<string>>();
    const late = new Set<string>();
    for (const [taskId, { nodeId, deadlineMs, waits }] of this.#drains) {
      if (waits.size > 0 && monoMs < deadlineMs) continue;
      this.#drains.delete(taskId);
      byNode.getOrInsert(nodeId, new Set()).add(taskId);
      for (const sessionId of waits.keys()) late.add(sessionId);
    }
    return { byNode, late };
  }

  get size(): number {
    return this.#drains.size;
  }

  /** The earliest deadline; null without drains. */
  get nextDeadlineMs(): number | null {
    // All drains have the same time-out, so the oldest one ends first.
    for (const { deadlineMs } of this.#drains.values()) return deadlineMs;
    return null;
  }
}
