import type { Clock, Timer } from "../../base/clock.ts";
import { SwarmError } from "../../base/errors.ts";
import { unknownOutcome } from "./errors.ts";

/**
 * After a loss of leadership, callers wait this long before they get an unknown outcome, because the new
 * leader often commits their entries.
 */
const GRACE_MS = 500;

/** Receives the outcome of a proposed entry. Exactly one of its methods is called. */
export interface EntryWaiter {
  resolve(result: unknown): void;
  reject(error: unknown): void;
}

interface Pending {
  readonly term: number;
  readonly waiter: EntryWaiter;
}

/**
 * Callers that wait for their proposed entry to be applied. Index and term identify an entry (Raft
 * paper 5.3, Log Matching). If the entry applied at a caller's index has the same term, it is the
 * caller's entry. If the term differs, the caller's entry was overwritten and will never commit.
 */
export class PendingEntries {
  readonly #clock: Clock;
  readonly #pending = new Map<number, Pending>();
  #grace: Timer | null = null;
  #drained: PromiseWithResolvers<void> | null = null;

  constructor(deps: { readonly clock: Clock }) {
    this.#clock = deps.clock;
  }

  get size(): number {
    return this.#pending.size;
  }

  /** Resolves with the caller's result when the entry is applied here. */
  wait(index: number, term: number): Promise<unknown> {
    const deferred = Promise.withResolvers<unknown>();
    // The caller may have given up already.
    deferred.promise.catch(() => undefined);
    this.track(index, term, deferred);
    return deferred.promise;
  }

  /** Like `wait`, for callers with a callback. */
  track(index: number, term: number, waiter: EntryWaiter): void {
    // An earlier waiter at this index is from an earlier term. Its entry was replaced in this log, but
    // another member may still have it and commit it. So its outcome is unknown.
    this.#pending.get(index)?.waiter.reject(unknownOutcome("leadership changed"));
    this.#pending.set(index, { term, waiter });
  }

  applied(index: number, term: number, result: unknown): void {
    const pending = this.#pending.get(index);
    if (pending === undefined) return;
    this.#pending.delete(index);
    if (pending.term === term) pending.waiter.resolve(result);
    else pending.waiter.reject(notWritten());
    this.#resolveIfDrained();
  }

  /**
   * Called when a received snapshot has replaced the log up to `index`. The waiters up to there get an
   * unknown outcome, because a snapshot does not show whether their entries or others were committed.
   */
  coveredBySnapshot(index: number): void {
    for (const [at, { waiter }] of this.#pending) {
      if (at > index) continue;
      this.#pending.delete(at);
      waiter.reject(unknownOutcome("the managers continued without this one"));
    }
    this.#resolveIfDrained();
  }

  /** Called when this member stops leading in `term`. Its waiters are rejected after `GRACE_MS`. */
  leadershipLost(term: number): void {
    if (this.#pending.size === 0) return;
    this.#grace?.cancel();
    this.#grace = this.#clock.setTimer("raft pending", GRACE_MS, () => {
      this.#grace = null;
      this.#rejectUpTo(term);
    });
  }

  /** Resolves when no entry is pending. */
  drained(): Promise<void> {
    if (this.#pending.size === 0) return Promise.resolve();
    this.#drained ??= Promise.withResolvers();
    return this.#drained.promise;
  }

  rejectAll(error: SwarmError): void {
    this.#grace?.cancel();
    this.#grace = null;
    const all = [...this.#pending.values()];
    this.#pending.clear();
    for (const { waiter } of all) waiter.reject(error);
    this.#resolveIfDrained();
  }

  #rejectUpTo(term: number): void {
    for (const [index, pending] of this.#pending) {
      if (pending.term > term) continue;
      this.#pending.delete(index);
      pending.waiter.reject(unknownOutcome("leadership was lost before a quorum confirmed it"));
    }
    this.#resolveIfDrained();
  }

  #resolveIfDrained(): void {
    if (this.#pending.size > 0) return;
    this.#drained?.resolve();
    this.#drained = null;
  }
}

function notWritten(): SwarmError {
  return new SwarmError(
    "not_leader",
    "leadership changed and the change was not made; retry it at the new leader",
    { leader: null },
  );
}
