import { withSignal } from "../../base/async.ts";
import { SwarmError } from "../../base/errors.ts";
import { NO_ID, type ProgressStatus, type RaftId } from "../core/types.ts";
import { notLeader } from "./errors.ts";
import type { DriverContext } from "./options.ts";

interface Transfer {
  readonly to: RaftId;
  readonly done: PromiseWithResolvers<void>;
}

/** Transfers leadership to another member (Raft dissertation 3.10). */
export class Handover {
  readonly #context: DriverContext;
  #inProgress: Transfer | null = null;

  constructor(context: DriverContext) {
    this.#context = context;
  }

  /**
   * Transfers leadership to `to` or the best successor. Resolves when this member is no longer the
   * leader.
   */
  transfer(signal: AbortSignal, to?: RaftId): Promise<void> {
    if (this.#context.leadership().role !== "leader") {
      return Promise.reject(notLeader(this.#context));
    }
    const target = to ?? this.bestSuccessor();
    if (target === null) {
      return Promise.reject(
        new SwarmError("failed_precondition", "no other manager can take over the leadership"),
      );
    }
    const { core } = this.#context;
    core.transferLeadership(target);
    if (core.status().transferTarget !== target) {
      return Promise.reject(
        new SwarmError("failed_precondition", `member ${target} cannot take over the leadership`),
      );
    }
    this.#inProgress?.done.reject(new SwarmError("canceled", "leadership goes to another manager"));
    const done = Promise.withResolvers<void>();
    done.promise.catch(() => undefined);
    this.#inProgress = { to: target, done };
    this.#context.wake();
    return withSignal(done.promise, signal);
  }

  /** The reachable voter with the longest log. */
  bestSuccessor(): RaftId | null {
    const { core, reachable } = this.#context;
    const { id, conf, progress } = core.status();
    const candidates = progress.filter(
      peer => peer.id !== id && conf.voters.includes(peer.id) && reachable(peer.id),
    );
    const best = candidates.reduce<ProgressStatus | null>(
      (a, b) => (a === null || b.match > a.match ? b : a),
      null,
    );
    return best?.id ?? null;
  }

  leadershipLost(): void {
    this.#inProgress?.done.resolve();
    this.#inProgress = null;
  }

  /** Rejects a transfer that the core has cancelled, which it does after an election timeout. */
  tick(): void {
    if (this.#inProgress === null) return;
    const { transferTarget, role } = this.#context.core.status();
    if (role !== "leader" || transferTarget !== NO_ID) return;
    const { to, done } = this.#inProgress;
    this.#inProgress = null;
    done.reject(new SwarmError("unavailable", `member ${to} did not take over in time`));
  }
}
