import type { LoopHealth } from "../base/loop-health.ts";
import { MS_PER_S, US_PER_S } from "../base/units.ts";
import { bucketView } from "../bucket/core/bucket-view.ts";
import { bucketFamilies } from "../metrics/core/bucket-families.ts";
import type { Family } from "../metrics/core/exposition.ts";
import { type Health, healthOf } from "../metrics/core/health.ts";
import { minuteFamilies } from "../metrics/core/minute-families.ts";
import { nodeFamilies, type ProcessFacts } from "../metrics/core/node-families.ts";
import { raftFamilies } from "../metrics/core/raft-families.ts";
import { standbyFamilies } from "../metrics/core/standby-families.ts";
import { siteFamily, stateFamilies } from "../metrics/core/state-families.ts";
import { trafficFamilies } from "../metrics/core/traffic-families.ts";
import type { StateView } from "../model/state/view.ts";
import { newDueTimesReader } from "../orchestrator/due-times.ts";
import type { Lifecycle } from "./lifecycle.ts";
import type { Manager } from "./node/manager.ts";

export interface DaemonMetricsDeps {
  readonly lifecycle: Lifecycle;
  readonly loopHealth: () => LoopHealth;
  /** Asks the local Engine. Resolves soon with false if it does not answer. */
  readonly engineAnswers: () => Promise<boolean>;
  readonly version: string;
}

function processFacts(): ProcessFacts {
  const { rss, heapUsed } = process.memoryUsage();
  const { user, system } = process.cpuUsage();
  return {
    residentBytes: rss,
    heapUsedBytes: heapUsed,
    cpuSeconds: (user + system) / US_PER_S,
    startedAtSeconds: Math.round(Date.now() / MS_PER_S - process.uptime()),
  };
}

/** Metrics of the state, kept for as long as the state does not change. */
export class StateCounts {
  #last: {
    /** Another cluster has another view, and may have the same index. */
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

/** Collects the metrics of all parts of the daemon at each scrape. */
export class DaemonMetrics {
  readonly #deps: DaemonMetricsDeps;
  readonly #counts = new StateCounts();

  constructor(deps: DaemonMetricsDeps) {
    this.#deps = deps;
  }

  async families(): Promise<readonly Family[]> {
    const { lifecycle, loopHealth, engineAnswers, version } = this.#deps;
    const hasEngine = await engineAnswers();
    const traffic = (await lifecycle.node?.worker?.siteTraffic()) ?? [];
    const { node } = lifecycle;
    const { nodeId, isManager } = lifecycle.state();
    const manager = node?.manager ?? null;
    const own = nodeFamilies({
      version,
      nodeId,
      clusterId: lifecycle.clusterId,
      isManager,
      isServed: (node?.worker?.manager ?? "") !== "",
      hasEngine,
      overlay: node?.worker?.overlayFacts ?? null,
      loop: loopHealth(),
      process: processFacts(),
    });
    return [
      ...own,
      ...trafficFamilies(traffic),
      ...minuteFamilies(node?.worker?.lastMinute ?? []),
      ...(manager === null ? [] : this.#ofManager(manager)),
    ];
  }

  async health(): Promise<Health> {
    const { lifecycle, engineAnswers } = this.#deps;
    const hasEngine = await engineAnswers();
    const { node } = lifecycle;
    const { localNodeState: state, isManager, error } = lifecycle.state();
    return healthOf({
      state,
      problem: [error, node?.worker?.problem ?? ""].filter(why => why !== "").join("; "),
      isManager: isManager && node !== null,
      hasLeader: (node?.manager?.raft.status().leaderId ?? 0) !== 0,
      isServed: (node?.worker?.manager ?? "") !== "",
      hasEngine,
      failedProbes: node?.worker?.failedProbes ?? {},
      isDiverted: node?.worker?.isDiverted === true,
    });
  }

  #ofManager(manager: Manager): Family[] {
    const { raft, store, record, sessions } = manager;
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
      ...this.#counts.of(store.view),
      siteFamily(store.view, Date.now()),
      ...standbyFamilies(store.view),
      ...bucketFamilies(bucketView(store.view, Date.now(), newDueTimesReader())),
    ];
  }
}
