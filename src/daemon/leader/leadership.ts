import { LinkedController } from "../../base/linked-controller.ts";
import type { Dispatcher } from "../../dispatcher/dispatcher.ts";
import { type LeaderDeps, LeaderDuties } from "./duties.ts";
import { leadTerm } from "./term.ts";

export interface LeadershipDeps extends LeaderDeps {
  /** Called when an invariant is broken. If absent, the error ends the process. */
  readonly onBroken?: (error: unknown) => void;
}

/** Begins the leader's duties when this manager becomes the leader, and ends them with its term. */
export class Leadership {
  readonly #options: { readonly nodeId: string };
  readonly #deps: LeadershipDeps;
  #duties: LeaderDuties | null = null;
  /** The last Raft term that this manager has won. */
  #term = 0;
  /** When this manager last lost its leader; -Infinity before the first leader, null while it knows one. */
  #leaderlessSinceMs: number | null = Number.NEGATIVE_INFINITY;
  /** Resolves when the duties of that term have ended. The next term's duties wait for it. */
  #ended: Promise<void> = Promise.resolve();

  constructor(options: { readonly nodeId: string }, deps: LeadershipDeps) {
    this.#options = options;
    this.#deps = deps;
  }

  /** Whether the duties have begun and not ended. */
  get isActive(): boolean {
    return this.#duties !== null;
  }

  /** Null on other managers, and until the state contains all that earlier leaders committed. */
  get dispatcher(): Dispatcher | null {
    return this.#duties?.dispatcher ?? null;
  }

  /**
   * Runs the leader's duties in every term that this manager wins, until the signal aborts. The
   * returned function stops that, and resolves when the current term's duties have ended.
   */
  start(signal: AbortSignal): () => Promise<void> {
    let termWork = new LinkedController();
    const stopListening = this.#deps.raft.onLeadership(event => {
      const nowMs = this.#deps.clock.monoMs();
      const sinceMs = this.#leaderlessSinceMs ?? nowMs;
      this.#leaderlessSinceMs = event.leaderId === 0 ? sinceMs : null;
      if (event.role === "leader" && event.term !== this.#term) {
        this.#term = event.term;
        termWork.abort();
        termWork = new LinkedController(signal);
        this.#lead(termWork.signal, event.term, nowMs - sinceMs);
      } else if (event.role !== "leader") termWork.abort();
    });
    return async () => {
      stopListening();
      termWork.abort();
      await this.#ended;
    };
  }

  #lead(signal: AbortSignal, term: number, leaderlessMs: number): void {
    const { raft, clock, logger, onBroken } = this.#deps;
    logger.info("this manager is the leader", { term });
    const work = (inner: AbortSignal): Promise<void> => this.#work(leaderlessMs, inner);
    const handOver = (inner: AbortSignal): Promise<void> => raft.transferLeadership(inner);
    const ended = this.#ended.then(async () => {
      await leadTerm(signal, { work, handOver, clock, logger });
      logger.info("this manager is no longer the leader", { term });
    });
    this.#ended = onBroken === undefined ? ended : ended.catch(onBroken);
  }

  async #work(leaderlessMs: number, signal: AbortSignal): Promise<void> {
    this.#duties = new LeaderDuties({ ...this.#options, leaderlessMs }, this.#deps);
    await this.#duties.run(signal).finally(() => {
      this.#duties = null;
    });
  }
}
