import type { SeenTraffic, SiteReport } from "../../../model/node/edge-traffic.ts";
import { HostRoutes } from "../../../model/service/host-routes.ts";
import type { Service } from "../../../model/state/rows.ts";
import { onChanges } from "../../../state/on-changes.ts";
import { askReports, joinTraffic } from "../../edge/core/site-traffic.ts";
import type { SitesDeps } from "./answers.ts";
import { isSuspicious } from "./core/lockout.ts";
import { ReleaseCounts } from "./core/release-counts.ts";
import type { ResponsesBySite } from "./lockout-check.ts";

const POLL_MS = 10_000;
/**
 * If open requests pile up, the replicas are checked at most this often. Such requests are often harmless,
 * such as WebSockets.
 */
const BACKLOG_CHECK_INTERVAL_MS = 20_000;

export interface TrafficWatchDeps extends SitesDeps {
  readonly checkReplicas: (service: Service) => void;
  readonly checkLockout: (service: Service, responses: ResponsesBySite) => void;
}

/** Counts the traffic of all hosts for releases, and starts checks of the sites that seem to fail. */
export class TrafficWatch {
  readonly #deps: TrafficWatchDeps;
  readonly #counts = new ReleaseCounts();
  /** The recent traffic, by service id. Null until a host has reported. */
  #traffic: ReadonlyMap<string, SeenTraffic> | null = null;
  #polledAtMs = 0;
  readonly #replicasCheckedAtMs = new Map<string, number>();

  constructor(deps: TrafficWatchDeps) {
    this.#deps = deps;
  }

  /** The recent requests to the service's sites. Null until a host has reported. */
  of(serviceId: string): SeenTraffic | null {
    if (this.#traffic === null) return null;
    const seen = this.#traffic.get(serviceId) ?? joinTraffic([]);
    const ageMs = this.#deps.clock.monoMs() - this.#polledAtMs;
    return {
      ...seen,
      failures: seen.failures.map(failure => ({ ...failure, agoMs: failure.agoMs + ageMs })),
    };
  }

  async run(signal: AbortSignal): Promise<void> {
    const { store } = this.#deps;
    const step = async (): Promise<number | null> => {
      if (store.view.table("edge").size === 0) return null;
      await this.#poll(signal);
      return POLL_MS;
    };
    await onChanges(
      { tables: ["edge"], failure: "cannot watch the traffic of sites", step },
      this.#deps,
      signal,
    );
  }

  async #poll(signal: AbortSignal): Promise<void> {
    const { store, carrier, clock } = this.#deps;
    const { view } = store;
    const reports = await askReports(view, carrier, signal);
    if (reports.size === 0) return;
    const routes = new HostRoutes(view);
    const ownerOf = (site: string): Service | undefined => routes.ownerOf(site);
    const before = this.#traffic;
    const byService = Map.groupBy(
      [...reports.values()].flat(),
      ({ site }) => ownerOf(site)?.id ?? "",
    );
    this.#traffic = new Map([...byService].map(([id, own]) => [id, joinTraffic(own)]));
    this.#polledAtMs = clock.monoMs();
    for (const [id, atMs] of this.#replicasCheckedAtMs)
      if (this.#polledAtMs - atMs >= BACKLOG_CHECK_INTERVAL_MS)
        this.#replicasCheckedAtMs.delete(id);
    // Check the replicas of each service whose count of errors has changed, or whose open requests pile up.
    for (const [id, { total, isPilingUp }] of this.#traffic) {
      const service = view.table("services").get(id);
      const hasErrors = total.errors !== (before?.get(id)?.total.errors ?? 0);
      const isBacklogCheckDue = isPilingUp && !this.#replicasCheckedAtMs.has(id);
      if (service === undefined || !(hasErrors || isBacklogCheckDue)) continue;
      this.#replicasCheckedAtMs.set(id, this.#polledAtMs);
      this.#deps.checkReplicas(service);
    }
    this.#checkLockouts([...reports.values()].flat(), routes);
    this.#counts.add(view, reports, ownerOf);
    const changes = this.#counts.take(view, clock.nowMs());
    if (changes.length > 0) await store.submit(changes, signal);
  }

  /**
   * Starts a check for a *lockout*, in which nearly all visitors of a site get 400 or an endless redirect.
   * Services with a recorded lockout are checked too, so that its end is noticed.
   */
  #checkLockouts(reports: readonly SiteReport[], routes: HostRoutes): void {
    const bySite = [...Map.groupBy(reports, ({ site }) => site)];
    const responses = new Map(bySite.map(([site, own]) => [site, own.map(({ last }) => last)]));
    const suspects = [...responses]
      .filter(([, hosts]) => isSuspicious(hosts))
      .flatMap(([site]) => routes.ownerOf(site) ?? []);
    const known = this.#deps.store.view
      .table("services")
      .unordered()
      .filter(({ lockout }) => lockout);
    for (const service of new Set([...suspects, ...known]))
      this.#deps.checkLockout(service, responses);
  }
}
