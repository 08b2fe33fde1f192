import { SwarmError } from "../../src/base/errors.ts";
import type { Chance } from "./chance.ts";
import type { SimProcess } from "./process.ts";
import type { World } from "./world.ts";

export interface NetworkFaults {
  readonly latencyMs: number;
  /** The mean of the additional delay. */
  readonly jitterMs: number;
  readonly lossRate: number;
  readonly duplicateRate: number;
  /** The share of messages that others overtake, with a delay of up to `reorderMs`. */
  readonly reorderRate: number;
  readonly reorderMs: number;
}

export const GOOD_NETWORK: NetworkFaults = {
  latencyMs: 0.5,
  jitterMs: 0.5,
  lossRate: 0,
  duplicateRate: 0,
  reorderRate: 0,
  reorderMs: 0,
};

/** A connection to a silent host is closed after this time. */
const CONNECTION_TIMEOUT_MS = 3000;
/** The pause before a message on a stream is sent again. */
const RETRANSMIT_MS = 200;
const HOSTS = 1024;

/** The number of a host: managers from 1, workers from 101, and 0 for the outside. */
export type HostId = number;

/**
 * The links between hosts. Each direction can be cut, slow or lossy. Single messages may be lost,
 * doubled and reordered. Calls and streams wait for a cut link, and break after a while.
 */
export class Network {
  readonly #world: World;
  readonly #chance: Chance;
  readonly #cuts = new Map<number, number>();
  readonly #slow = new Map<number, number>();
  readonly #lastAtMs = new Map<number, number>();
  /** Hosts without faults between them, in the liveness phase. */
  #sane: ReadonlySet<HostId> = new Set();
  readonly faults: NetworkFaults;

  constructor(faults: NetworkFaults, deps: { readonly world: World; readonly chance: Chance }) {
    this.faults = faults;
    this.#world = deps.world;
    this.#chance = deps.chance;
  }

  /** Cuts one direction until the returned function is called. Several cuts can overlap. */
  cut(from: HostId, to: HostId): () => void {
    return this.#hold(this.#cuts, from * HOSTS + to, 1);
  }

  /** Adds a delay to one direction until the returned function is called. */
  slow(from: HostId, to: HostId, delayMs: number): () => void {
    return this.#hold(this.#slow, from * HOSTS + to, delayMs);
  }

  /** From now on, there are no faults between these hosts. */
  heal(hosts: ReadonlySet<HostId>): void {
    this.#sane = hosts;
  }

  isCut(from: HostId, to: HostId): boolean {
    return !this.#isSane(from, to) && (this.#cuts.get(from * HOSTS + to) ?? 0) > 0;
  }

  /**
   * Sends a message that may be lost, doubled, delayed and reordered. Returns false if it is
   * certainly lost.
   */
  datagram(from: HostId, to: HostId, deliver: () => void): boolean {
    if (this.isCut(from, to)) return false;
    const { lossRate, duplicateRate } = this.#faultsOf(from, to);
    if (this.#chance.is(lossRate)) return true;
    this.#world.after(this.#delayMs(from, to), deliver);
    if (this.#chance.is(duplicateRate)) this.#world.after(this.#delayMs(from, to) * 3, deliver);
    return true;
  }

  /** Delivers like a stream: in order, if the link works. Otherwise calls `onBroken`. */
  segment(from: HostId, to: HostId, deliver: () => void, onBroken: () => void): void {
    const link = from * HOSTS + to;
    const dueMs = this.#world.nowMs + this.#delayMs(from, to);
    const atMs = Math.max(dueMs, this.#lastAtMs.get(link) ?? 0);
    this.#lastAtMs.set(link, atMs);
    const giveUpAtMs = this.#world.nowMs + CONNECTION_TIMEOUT_MS;
    const attempt = (): void => {
      if (!this.isCut(from, to)) deliver();
      else if (this.#world.nowMs >= giveUpAtMs) onBroken();
      else this.#world.after(RETRANSMIT_MS, attempt);
    };
    this.#world.after(atMs - this.#world.nowMs, attempt);
  }

  /**
   * Runs `work` in the process `callee` and returns its result to `caller` (null: the outside).
   * Rejects with unavailable if the link or the process is lost before the answer. The work may
   * have been done nevertheless.
   */
  call<T>(
    ends: { readonly from: HostId; readonly to: HostId },
    processes: { readonly caller: SimProcess | null; readonly callee: SimProcess | null },
    work: () => Promise<T>,
  ): Promise<T> {
    const { from, to } = ends;
    const { caller, callee } = processes;
    const answer = Promise.withResolvers<T>();
    const inCaller = (fn: () => void): void => (caller === null ? fn() : caller.deliver(fn));
    const lost = (): void => {
      inCaller(() => answer.reject(new SwarmError("unavailable", "the connection was lost")));
    };
    const back = (fn: () => void): void => this.segment(to, from, () => inCaller(fn), lost);
    this.segment(
      from,
      to,
      () => {
        if (callee?.alive !== true) {
          back(lost);
          return;
        }
        const forget = callee.onKill(() => this.#world.after(RETRANSMIT_MS, lost));
        callee.deliver(() => {
          work().then(
            result => {
              forget();
              back(() => answer.resolve(result));
            },
            (error: unknown) => {
              forget();
              back(() => answer.reject(error));
            },
          );
        });
      },
      lost,
    );
    return answer.promise;
  }

  #hold(table: Map<number, number>, link: number, amount: number): () => void {
    table.set(link, (table.get(link) ?? 0) + amount);
    let held = true;
    return () => {
      if (!held) return;
      held = false;
      table.set(link, (table.get(link) ?? 0) - amount);
    };
  }

  #isSane(from: HostId, to: HostId): boolean {
    return this.#sane.has(from) && this.#sane.has(to);
  }

  #faultsOf(from: HostId, to: HostId): NetworkFaults {
    return this.#isSane(from, to) ? GOOD_NETWORK : this.faults;
  }

  #delayMs(from: HostId, to: HostId): number {
    const { latencyMs, jitterMs, reorderRate, reorderMs } = this.#faultsOf(from, to);
    const overtaken = this.#chance.is(reorderRate) ? this.#chance.float(0, reorderMs) : 0;
    const slow = this.#isSane(from, to) ? 0 : (this.#slow.get(from * HOSTS + to) ?? 0);
    return latencyMs + this.#chance.exponential(jitterMs) + overtaken + slow;
  }
}
