import { MS_PER_S } from "../../base/units.ts";
import { type Family, gauge } from "../../metrics/core/exposition.ts";
import { Histogram } from "../../metrics/core/histogram.ts";
import type { Commit } from "../../model/state/change.ts";
import type { LeadershipEvent } from "../../raft/ports.ts";

/** Histogram bounds in seconds. A write takes a disk access and a round trip; a task may pull an image. */
const LATENCY_BOUNDS = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];
const DELAY_BOUNDS = [0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 300];

/** A manager's counters and histograms. Its other metrics are read from the state at each scrape. */
export class ManagerCounters {
  readonly transactions = new Histogram(LATENCY_BOUNDS);
  readonly snapshots = new Histogram(LATENCY_BOUNDS);
  readonly schedulingDelays = new Histogram(DELAY_BOUNDS);
  #leaderChanges = 0;
  #lastLeader = 0;

  /** Changes of the leader that this manager saw. */
  get leaderChanges(): number {
    return this.#leaderChanges;
  }

  submitted(tookMs: number): void {
    this.transactions.observe(tookMs / MS_PER_S);
  }

  tookSnapshot(tookMs: number): void {
    this.snapshots.observe(tookMs / MS_PER_S);
  }

  sawLeader({ leaderId }: LeadershipEvent): void {
    if (leaderId === 0 || leaderId === this.#lastLeader) return;
    if (this.#lastLeader !== 0) this.#leaderChanges += 1;
    this.#lastLeader = leaderId;
  }

  /** Measures, on the leader, the time from the creation of tasks until they run. */
  committed({ events }: Commit): void {
    for (const { table, before, after } of events) {
      if (table !== "tasks" || before === null || after === null) continue;
      const hasJustStarted = before.runningSinceMs === 0 && after.runningSinceMs !== 0;
      if (!hasJustStarted) continue;
      this.schedulingDelays.observe((after.runningSinceMs - after.createdAtMs) / MS_PER_S);
    }
  }

  /** @param sessions - nodes connected to this manager; null if it does not lead. */
  families(sessions: number | null): Family[] {
    return [
      this.transactions.family(
        "swarm_raft_transaction_latency_seconds",
        "Time of a write on this leader, until it is applied.",
      ),
      this.transactions.family(
        "swarm_store_write_tx_latency_seconds",
        "The same under swarm mode's other name. Swarm mode's other swarm_store_ metrics are absent.",
      ),
      this.snapshots.family(
        "swarm_raft_snapshot_latency_seconds",
        "Time of a snapshot of this manager's state, until it is on disk.",
      ),
      this.schedulingDelays.family(
        "swarm_dispatcher_scheduling_delay_seconds",
        "Time from the creation of a task until it runs.",
      ),
      ...(sessions === null
        ? []
        : [gauge("swarmd_sessions", "Nodes connected to the leader.", sessions)]),
    ];
  }
}
