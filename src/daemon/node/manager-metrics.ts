import { bucketView } from "../../features/backups/core/bucket-view.ts";
import { bucketFamilies } from "../../features/backups/core/metric-families.ts";
import { standbyFamilies } from "../../features/standby/core/metric-families.ts";
import type { Family } from "../../metrics/core/exposition.ts";
import { raftFamilies } from "../../metrics/core/raft-families.ts";
import { siteFamily, stateFamilies } from "../../metrics/core/state-families.ts";
import type { StateView } from "../../model/state/view.ts";
import { newDueTimesReader } from "../../orchestrator/due-times.ts";
import type { RaftDriver } from "../../raft/driver.ts";
import type { ReplicatedStore } from "../../state/store.ts";
import type { ManagerCounters } from "./manager-counters.ts";

/** Caches the metrics of the state until the state changes. */
export class StateCounts {
  #last: {
    /** Part of the cache key, because another cluster may reach the same index. */
    readonly view: StateView;
    readonly index: number;
    readonly families: readonly Family[];
  } | null = null;

  of(view: StateView): readonly Family[] {
    const { index } = view;
    if (this.#last?.view !== view || this.#last.index !== index) {
      this.#last = { view, index, families: stateFamilies(view) };
    }
    return this.#last.families;
  }
}

interface MeasuredParts {
  readonly raft: RaftDriver;
  readonly store: ReplicatedStore;
  readonly record: ManagerCounters;
  readonly sessions: number | null;
}

/** All metrics of a manager. A family is a Prometheus metric with its samples. */
export function managerFamilies(
  { raft, store, record, sessions }: MeasuredParts,
  counts: StateCounts,
  nowMs: number,
): readonly Family[] {
  const names = new Map(store.members().map(member => [member.raftId, member.nodeId]));
  return [
    ...raftFamilies({
      status: raft.status(),
      counts: raft.stats(),
      leaderChanges: record.leaderChanges,
      names,
      reachable: id => raft.reachable(id),
    }),
    ...record.families(sessions),
    ...counts.of(store.view),
    siteFamily(store.view, nowMs),
    ...standbyFamilies(store.view),
    ...bucketFamilies(bucketView(store.view, nowMs, newDueTimesReader())),
  ];
}
