import type { LoopHealth } from "../base/loop-health.ts";
import { MS_PER_S, US_PER_S } from "../base/units.ts";
import { trafficFamilies } from "../features/edge/core/metric-families.ts";
import type { Family } from "../metrics/core/exposition.ts";
import { type Health, healthOf } from "../metrics/core/health.ts";
import { minuteFamilies } from "../metrics/core/minute-families.ts";
import { nodeFamilies, type ProcessFacts } from "../metrics/core/node-families.ts";
import type { Lifecycle } from "./lifecycle.ts";

export interface DaemonMetricsDeps {
  readonly lifecycle: Lifecycle;
  readonly loopHealth: () => LoopHealth;
  /** Pings the local Engine. Resolves with false, after a short time-out, if it does not answer. */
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

/** Collects the metrics of all parts of the daemon at each scrape. */
export class DaemonMetrics {
  readonly #deps: DaemonMetricsDeps;

  constructor(deps: DaemonMetricsDeps) {
    this.#deps = deps;
  }

  async families(): Promise<readonly Family[]> {
    const { lifecycle, loopHealth, engineAnswers, version } = this.#deps;
    const hasEngine = await engineAnswers();
    const traffic = (await lifecycle.node?.worker?.siteTraffic()) ?? [];
    const { node } = lifecycle;
    const { nodeId, isManager } = lifecycle.state();
    const own = nodeFamilies({
      version,
      nodeId,
      clusterId: lifecycle.clusterId ?? "",
      isManager,
      isServed: node?.worker?.isConnected === true,
      hasEngine,
      overlay: node?.worker?.overlayFacts ?? null,
      loop: loopHealth(),
      process: processFacts(),
    });
    return [
      ...own,
      ...trafficFamilies(traffic),
      ...minuteFamilies(node?.worker?.lastMinute ?? []),
      ...(node?.manager?.metrics() ?? []),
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
      isServed: node?.worker?.isConnected === true,
      hasEngine,
      failedProbes: node?.worker?.failedProbes ?? {},
      isDiverted: node?.worker?.isDiverted === true,
    });
  }
}
