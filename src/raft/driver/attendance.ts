import type { RaftId } from "../core/types.ts";
import { type DriverContext, electionMs } from "./options.ts";

/**
 * A member counts as absent after this many election timeouts of silence. One whose disk is merely slow
 * answers sooner.
 */
const SILENT_ELECTIONS = 10;

/**
 * Tracks which members can be counted on to vote. An open connection is not enough: a member whose disk
 * hangs stays connected, but sends nothing.
 */
export class Attendance {
  readonly #context: DriverContext;
  readonly #heardAtMs = new Map<RaftId, number>();

  constructor(context: DriverContext) {
    this.#context = context;
  }

  /**
   * Starts over after a change of leadership, because only a leader hears from all members. A new
   * leader treats all voters as just heard from.
   */
  reset(): void {
    this.#heardAtMs.clear();
    const { core, leadership } = this.#context;
    if (leadership().role === "leader") for (const id of core.status().conf.voters) this.heard(id);
  }

  heard(raftId: RaftId): void {
    this.#heardAtMs.set(raftId, this.#context.clock.monoMs());
  }

  isPresent(raftId: RaftId): boolean {
    const { core, transport, clock, options, leadership, cannotWrite } = this.#context;
    if (raftId === core.id) return true;
    if (!transport.reachable(raftId) || cannotWrite?.(raftId)) return false;
    const heardAtMs = this.#heardAtMs.get(raftId);
    // Silence counts only on the leader, and only for a member that it has heard from in this term.
    if (leadership().role !== "leader" || heardAtMs === undefined) return true;
    return clock.monoMs() - heardAtMs < SILENT_ELECTIONS * electionMs(options);
  }
}
