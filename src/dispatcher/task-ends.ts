import type { Clock, Timer } from "../base/clock.ts";
import type { Logger } from "../base/logger.ts";
import type { Task } from "../model/state/rows.ts";
import type { StateView } from "../model/state/view.ts";
import { Drains, mustDrain } from "./core/drains.ts";
import type { NodeSession } from "./node-session.ts";

/**
 * Longest wait until other nodes send a task no more connections. A node that is silent for this
 * long is down.
 */
export const DRAIN_TIMEOUT_MS = 10_000;
/**
 * The id of a session that does not exist. A drain that a new leader has found waits for it, and so lasts
 * until its time-out: this leader cannot know which nodes still send the task connections.
 */
const NEW_TERM = "new-term";
/**
 * Another such id. A new drain waits for it until the task's removal has been sent to all nodes. Otherwise
 * the drain would have nothing to wait for, and would end at once.
 */
const UNSENT = "untold";

export interface TaskEndsDeps {
  readonly clock: Clock;
  readonly logger: Logger;
  /** By node id. */
  readonly sessions: ReadonlyMap<string, NodeSession>;
  /** Tells the node that these tasks must end. */
  readonly release: (nodeId: string, taskIds: ReadonlySet<string>) => void;
}

/**
 * Delays the order to stop a task until no other node sends it connections, or until a time-out. This wait
 * is a drain (core/drains.ts). The feed first tells all other nodes to remove the task from their load
 * balancers. When they have confirmed that, `release` tells the task's own node.
 */
export class TaskEnds {
  readonly #deps: TaskEndsDeps;
  readonly #drains = new Drains();
  #timer: Timer | null = null;
  #stopped = false;

  constructor(deps: TaskEndsDeps) {
    this.#deps = deps;
  }

  /** Restarts all drains at the start of a term, because nodes may still send connections to these tasks. */
  start(view: StateView): void {
    for (const task of view.table("tasks").all()) {
      if (mustDrain(task)) this.#begin(task, NEW_TERM);
    }
    this.settle();
  }

  /** Stops at the end of the term. The next leader begins the wait again. */
  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
  }

  /** Whether the task's own node must not yet learn of the end. */
  isDraining(taskId: string): boolean {
    return this.#drains.has(taskId);
  }

  /**
   * Applies a change of a task. Returns true if the task must end from now on. Then the caller
   * sends this to the nodes and calls `sentToAll`.
   */
  observe(before: Task | null, after: Task | null): boolean {
    // The task is gone, or needs no drain (any more).
    if (after === null || !mustDrain(after)) {
      this.#drains.forget(after?.id ?? before?.id ?? "");
      return false;
    }
    // No drain begins for a task that was only just created, because nobody sends it connections, or for
    // one whose drain has begun earlier.
    if (before === null || mustDrain(before)) return false;
    this.#begin(after, UNSENT);
    return true;
  }

  /** Makes these tasks wait until the session has confirmed the assignments with this sequence number. */
  sent(taskIds: Iterable<string>, sessionId: string, sequence: number): void {
    this.#drains.waitFor(taskIds, sessionId, sequence);
  }

  /** Call this when all sessions were sent the removal of these tasks. */
  sentToAll(taskIds: Iterable<string>): void {
    this.#drains.waitNoMore(taskIds, UNSENT);
    this.settle();
  }

  /** The session's node has applied the assignments up to `sequence`. */
  programmed(sessionId: string, sequence: number): void {
    this.#drains.programmed(sessionId, sequence);
    this.settle();
  }

  sessionEnded(sessionId: string): void {
    this.#drains.forgetSession(sessionId);
    this.settle();
  }

  /** Tells nodes to end the tasks that get no more connections. */
  settle(): void {
    if (this.#stopped || this.#drains.size === 0) return;
    const { clock, release } = this.#deps;
    const { byNode, late } = this.#drains.finished(clock.monoMs());
    if (late.size > 0) this.#warnOf(late);
    for (const [nodeId, taskIds] of byNode) release(nodeId, taskIds);
    const nextMs = this.#drains.nextDeadlineMs;
    this.#timer?.cancel();
    this.#timer = null;
    if (nextMs === null) return;
    const delayMs = Math.max(0, nextMs - clock.monoMs());
    this.#timer = clock.setTimer("drains", delayMs, () => this.settle());
  }

  /** Begins a drain that waits for a placeholder session, which never confirms anything. */
  #begin({ id, nodeId }: Task, waitsFor: string): void {
    this.#drains.begin(id, nodeId, this.#deps.clock.monoMs() + DRAIN_TIMEOUT_MS);
    this.#drains.waitFor([id], waitsFor, Number.POSITIVE_INFINITY);
  }

  #warnOf(late: ReadonlySet<string>): void {
    const nodes = [...this.#deps.sessions.values()].filter(session => late.has(session.id));
    if (nodes.length === 0) return;
    this.#deps.logger.warn("nodes do not keep up with the data path: stopping a task anyway", {
      nodes: nodes.map(session => session.nodeId),
      waitedMs: DRAIN_TIMEOUT_MS,
    });
  }
}
