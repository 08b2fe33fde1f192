import { LEASE_MS } from "../../../src/model/volumes/standbys.ts";
import type { Cluster } from "../cluster.ts";

/** The content of the volume. */
export interface Data {
  /** Changes when writes were lost, because the later ones are then others. */
  readonly branch: number;
  /** It has the writes of so much time. Time without an open container does not count. */
  readonly writtenMs: number;
  /** A power cut has damaged this copy. */
  readonly isTorn?: true;
}

/** A container of the service. It acknowledges writes all the time, unless its gate is closed. */
export interface Container {
  readonly id: string;
  readonly host: string;
  readonly volume: { data: Data };
  /** In true time. */
  gateUntilMs: number;
}

/** Judges what the containers acknowledge. */
export class Ledger {
  readonly running = new Set<Container>();
  /** What the old homes of failovers must keep. */
  readonly lost: Data[] = [];
  /** The time for which a container ran behind a closed gate. */
  silentMs = 0;
  /** Whether the volume may lose writes now. Else a move is under way, or nothing. */
  mayLose = (): boolean => false;
  readonly #cluster: Cluster;
  #newest: Data = { branch: 0, writtenMs: 0 };
  #countedMs = 0;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /** The containers that can acknowledge a write now. */
  get open(): readonly Container[] {
    return [...this.running].filter(({ gateUntilMs }) => gateUntilMs > this.#cluster.world.nowMs);
  }

  /** Accounts for the writes since the last call. Call it before any change of containers or gates. */
  write(): void {
    const { nowMs } = this.#cluster.world;
    const writers = [...this.running].filter(({ gateUntilMs }) => gateUntilMs > this.#countedMs);
    const untilMs = Math.min(nowMs, Math.max(...writers.map(one => one.gateUntilMs)));
    if (untilMs > this.#countedMs) {
      const writtenMs = this.#newest.writtenMs + untilMs - this.#countedMs;
      this.#newest = { branch: this.#newest.branch, writtenMs };
      for (const { volume } of writers) volume.data = this.#newest;
    }
    for (const { gateUntilMs } of this.running)
      if (gateUntilMs < nowMs) this.silentMs += nowMs - Math.max(gateUntilMs, this.#countedMs);
    this.#countedMs = nowMs;
  }

  /** Call it after a container has started, or its gate has changed. */
  check(): void {
    const { witness, plan } = this.#cluster;
    const [first, ...others] = this.open;
    const other = others.find(({ host }) => host !== first?.host);
    if (first === undefined) return;
    if (other !== undefined) {
      witness.fail("one-open-gate", `${first.host} and ${other.host} both acknowledge writes`);
      return;
    }
    const { data } = first.volume;
    if (data.isTorn) witness.fail("whole-copy", `${first.host} runs on a damaged copy`);
    const lostMs = this.#newest.writtenMs - data.writtenMs;
    if (data.branch === this.#newest.branch && lostMs === 0) return;
    // The lease is counted on the clock of the home, which may be slow.
    const allowedMs = this.mayLose() ? LEASE_MS / (1 - plan.drift) : 0;
    if (data.branch !== this.#newest.branch)
      witness.fail("bounded-loss", `${first.host} has old data`);
    else if (lostMs > allowedMs)
      witness.fail("bounded-loss", `${first.host} lacks ${lostMs} ms of writes`);
    this.lost.push(this.#newest);
    this.#newest = { branch: data.branch + 1, writtenMs: data.writtenMs };
    first.volume.data = this.#newest;
  }
}
