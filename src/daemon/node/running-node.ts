import type { Clock } from "../../base/clock.ts";
import { startDeadline, timeoutSignal } from "../../base/deadline.ts";
import { errorMessage, SwarmError } from "../../base/errors.ts";
import { firstOf } from "../../base/first-of.ts";
import type { Logger } from "../../base/logger.ts";
import type { StartMode } from "../../raft/driver/options.ts";
import { ClusterNode, type ClusterNodeDeps, type ClusterNodeOptions } from "./cluster-node.ts";

/** Longest wait for the worker. It takes this long only if its Engine does not answer. */
const READY_WAIT_MS = 5_000;
const JOIN_WAIT_MS = 20_000;

/**
 * Runs a `ClusterNode` in the background, so that `Lifecycle` can wait for it, learn of its failure, and
 * stop it.
 */
export class RunningNode {
  readonly node: ClusterNode;
  /** Rejects if the node cannot continue. */
  readonly failed: Promise<never>;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #stop = new AbortController();
  readonly #ended: Promise<void>;

  constructor(options: ClusterNodeOptions, mode: StartMode, deps: ClusterNodeDeps) {
    this.node = new ClusterNode(options, deps);
    this.#clock = deps.clock;
    this.#logger = deps.logger;
    const failure = Promise.withResolvers<never>();
    failure.promise.catch(() => undefined);
    this.failed = failure.promise;
    this.#ended = this.node.run(this.#stop.signal, mode).catch((error: unknown) => {
      deps.logger.error("the node cannot continue", { error: errorMessage(error) });
      failure.reject(error);
    });
  }

  /** Stops the node and waits for its end. Its containers keep running. */
  async end(why: string): Promise<void> {
    this.#stop.abort(new SwarmError("canceled", why));
    await this.#ended;
  }

  /** Waits for the trial of a new node. If it fails, removes the tunnels and rules that were made for it. */
  async onTrial(trial: Promise<void>): Promise<void> {
    try {
      await firstOf([trial, this.failed]);
    } catch (error) {
      const limit = timeoutSignal(this.#clock, "removing the tunnels", JOIN_WAIT_MS);
      await this.node.worker?.stopTasks(limit).catch((second: unknown) => {
        this.#logger.warn("could not remove the tunnels", { error: errorMessage(second) });
      });
      throw error;
    }
  }

  /**
   * Waits until the node is a manager. Returns false on a time-out, if the caller gives up, or if the
   * daemon stops. The join is then not undone, but continues in the background or at the next start:
   * the other managers may already need this node's vote, even to remove it.
   */
  async becameManager(signal: AbortSignal): Promise<boolean> {
    try {
      return await this.#within(JOIN_WAIT_MS, signal, limit => this.node.whenManager(limit));
    } catch (error) {
      if (signal.aborted || this.#stop.signal.aborted) return false;
      throw error;
    }
  }

  /**
   * Waits until the node is ready, so that a service created right after the join finds it. Returns
   * false if it takes too long, for example without an Engine.
   */
  becameReady(signal: AbortSignal): Promise<boolean> {
    return this.#within(READY_WAIT_MS, signal, limit => this.node.whenServed(limit));
  }

  /** Waits for `until`, and returns false after `waitMs`. Rejects if the node fails or the signal aborts. */
  async #within(
    waitMs: number,
    signal: AbortSignal,
    until: (limit: AbortSignal) => Promise<void>,
  ): Promise<boolean> {
    using deadline = startDeadline(this.#clock, "the start", waitMs, signal);
    try {
      await firstOf([until(deadline.signal), this.failed]);
      return true;
    } catch (error) {
      if (!deadline.expired) throw error;
      return false;
    }
  }
}
