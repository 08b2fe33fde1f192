import { assert } from "../../base/errors.ts";
import { NS_PER_MS } from "../../base/units.ts";
import type { StateView } from "../../model/state/view.ts";

/** Limits of the heartbeat period. A timer cannot wait longer than 24.8 days. */
const MIN_PERIOD_MS = 1_000;
const MAX_PERIOD_MS = 24 * 3_600_000;

/** The cluster's heartbeat period (Docker's SwarmSpec.Dispatcher.HeartbeatPeriod) in ms. */
export function heartbeatPeriodMs(view: StateView): number {
  const [cluster] = view.table("cluster").all();
  assert(cluster !== undefined, "a leader has a cluster row");
  const askedMs = cluster.spec.Dispatcher.HeartbeatPeriod / NS_PER_MS;
  return Math.min(MAX_PERIOD_MS, Math.max(MIN_PERIOD_MS, askedMs));
}

/** Heartbeats of a node in one period. There are several, so that the loss of one is harmless. */
const BEATS_PER_PERIOD = 5;
/** The minimum in large clusters. A node counts as silent after two periods. */
const FEWEST_BEATS_PER_PERIOD = 1.25;

/**
 * The pace for one size of cluster. It begins above `above` nodes and ends below `below`, so that it does
 * not flap. `stretch` multiplies the time between heartbeats.
 */
interface Step {
  readonly above: number;
  readonly below: number;
  readonly stretch: number;
  /** Jitter for the nodes: about 3 ms for each node, which is what a handshake costs a manager. */
  readonly spreadMs: number;
}

const STEPS: readonly Step[] = [
  { above: 0, below: 0, stretch: 1, spreadMs: 0 },
  { above: 200, below: 150, stretch: 2, spreadMs: 1_000 },
  { above: 400, below: 300, stretch: 2.5, spreadMs: 2_000 },
  { above: 800, below: 600, stretch: 4, spreadMs: 4_000 },
];

/**
 * The time between heartbeats. Each heartbeat costs the leader two messages, so nodes in large
 * clusters send fewer. Most dead nodes are noticed earlier, because their connection closes.
 */
export class BeatPace {
  #step = 0;

  /** Updates the pace for this number of sessions. Returns whether it has changed. */
  changedBy(sessions: number): boolean {
    const before = this.#step;
    while (sessions > (STEPS[this.#step + 1]?.above ?? Number.POSITIVE_INFINITY)) this.#step += 1;
    while (sessions < (STEPS[this.#step]?.below ?? 0)) this.#step -= 1;
    return this.#step !== before;
  }

  /** Time between two heartbeats, for this heartbeat period of the cluster. */
  beatMs(periodMs: number): number {
    const stretch = STEPS[this.#step]?.stretch ?? 1;
    const wantedMs = (periodMs / BEATS_PER_PERIOD) * stretch;
    return Math.floor(Math.min(wantedMs, periodMs / FEWEST_BEATS_PER_PERIOD));
  }

  /** The jitter for actions that all nodes would otherwise take at the same moment. */
  get spreadMs(): number {
    return STEPS[this.#step]?.spreadMs ?? 0;
  }
}
