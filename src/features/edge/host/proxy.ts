import { existsSync } from "node:fs";
import { join } from "node:path";
import { sleep, type Timer } from "../../../base/clock.ts";
import { deepEqual } from "../../../base/deep-equal.ts";
import { errnoOf, errorMessage, isSwarmError } from "../../../base/errors.ts";
import { MS_PER_S } from "../../../base/units.ts";
import type { EdgeRequest, EdgeRequestsQuestion } from "../../../model/node/edge-requests.ts";
import type { SiteReport, SiteTraffic, TrafficQuestion } from "../../../model/node/edge-traffic.ts";
import type { Measured } from "../../../model/node/figures.ts";
import { mostSpecific } from "../../../model/service/host-routes.ts";
import {
  type Destination,
  destinationOf,
  EDGE_ID,
  type EdgeChange,
  type EdgeSettings,
  type Site,
  wildcardOf,
} from "../../../model/state/edge.ts";
import type { SiteFault } from "../../../model/state/rows.ts";
import { startProblem } from "../core/haproxy-errors.ts";
import { Isolation } from "../core/isolation.ts";
import { readRequests } from "../core/request-log.ts";
import { readTraffic } from "../core/traffic.ts";
import { Haproxy, type HaproxyDeps } from "./haproxy.ts";
import { PortCheck, reachesAny, requestOwnProxy } from "./port-check.ts";
import { TrafficMeter } from "./traffic-meter.ts";

/** How often to check that the proxy runs, that its program is unchanged, and that containers answer. */
const CHECK_MS = 10_000;
/**
 * Load balancers poll a URL of the proxy, the *health path*. The daemon regularly *vouches* for this host,
 * and HAProxy then answers 200 for this long. After that, as when the daemon has stopped, it answers 200
 * only if it can connect to a service (core/health-path.ts).
 */
const VOUCH_MS = 25_000;
/** The daemon also vouches this long after new assignments, by when the kernel forwards to their tasks. */
const VOUCH_DELAY_MS = 500;
/** A proxy hangs if it has answered no command for this long after one has timed out. */
const HUNG_MS = 9_000;

export interface EdgeProxyDeps extends HaproxyDeps {
  /** Called when `problem`, `siteFaults` or `lacksHttp2` has changed. */
  readonly onProblem: () => void;
  /** Whether this node has a session with a leader, which keeps its sites and tasks up to date. */
  readonly isConnected: () => boolean;
  /** Whether this host knows tasks behind that port of the edge. */
  readonly hasTasks: (port: number) => boolean;
}

/**
 * Serves the host names of services on this host. It gets the sites from the leader's assignments, keeps
 * HAProxy configured for them, and reports what does not work. HAProxy carries the connections, and keeps
 * running while swarmd is stopped.
 */
export class EdgeProxy {
  readonly #haproxy: Haproxy;
  readonly #deps: EdgeProxyDeps;
  readonly #sites = new Map<string, Site>();
  /** Null while this host is not to serve host names. */
  #settings: EdgeSettings | null = null;
  /** Derived from `#sites` on demand; null after a change. */
  #targets: readonly Target[] | null = null;
  #syncing: Promise<void> = Promise.resolve();
  /** Whether a run of `#sync` is queued. That run will see all changes made so far. */
  #isQueued = false;
  /** Whether the last `#sync` failed, so that the next check repeats it. */
  #isBehind = false;
  #problem = "";
  /** Since when commands to the proxy time out; null while it answers. */
  #silentSinceMs: number | null = null;
  #isHung = false;
  #vouchTimer: Timer | null = null;
  readonly #ports: PortCheck;
  readonly #meter: TrafficMeter;
  readonly #isolation = new Isolation();
  /**
   * Whether all sites fail while this host has no leader. The health path then fails, as on a drained host.
   */
  #failsVisitors = false;
  #siteFaults: Readonly<Record<string, SiteFault>> = {};

  constructor(
    options: { readonly dir: string; readonly maxOpenFiles: number },
    deps: EdgeProxyDeps,
  ) {
    this.#haproxy = new Haproxy(
      { ...options, hasIpv6: existsSync("/proc/net/if_inet6") },
      deps,
      () =>
        this.#meter
          .followLoad()
          .catch((error: unknown) =>
            deps.logger.warn("cannot count requests", { error: errorMessage(error) }),
          ),
    );
    this.#deps = deps;
    this.#ports = new PortCheck(deps.clock);
    const siteAt = (host: string, path: string): string | null => {
      const site = this.#sites.get(host) ?? this.#sites.get(wildcardOf(host));
      const route = mostSpecific(site?.routes ?? [], path);
      return site && route ? site.id + route.path : null;
    };
    this.#meter = new TrafficMeter({
      proxy: this.#haproxy,
      siteAt,
      handoverFile: join(options.dir, "counts.json"),
      clock: deps.clock,
    });
  }

  /** Why this host cannot serve names. Empty if it can, as far as is known. */
  get problem(): string {
    return this.#problem;
  }

  /** The sites that do not work, as in `NodeDescription`. */
  get siteFaults(): Readonly<Record<string, SiteFault>> {
    return this.#siteFaults;
  }

  get lacksHttp2(): boolean {
    return this.#haproxy.lacksHttp2;
  }

  /** Applies assignment changes. With `isComplete`, they replace all that this host serves. */
  apply(changes: readonly EdgeChange[], isComplete: boolean): void {
    const before = this.#settings;
    if (isComplete) {
      this.#sites.clear();
      this.#settings = null;
    }
    for (const change of changes) {
      if (change.kind === "edge") this.#settings = change.action === "update" ? change.item : null;
      else if (change.action === "update") this.#sites.set(change.item.id, change.item);
      else this.#sites.delete(change.id);
    }
    if (changes.length > 0 || isComplete) this.#targets = null;
    if (changes.length > 0 || before !== this.#settings) this.#sync();
    if (this.#settings === null) return;
    // Vouch again soon, even if no site has changed. Other assignments may have added a site's first task
    // or removed its last, which changes the services that HAProxy should try.
    this.#vouchTimer ??= this.#deps.clock.setTimer("edge health", VOUCH_DELAY_MS, () => {
      this.#vouchTimer = null;
      void this.#vouch();
    });
  }

  /** Keeps the proxy running until the signal aborts. HAProxy is not stopped then. */
  async run(signal: AbortSignal): Promise<void> {
    await this.#checkInstalled();
    while (!signal.aborted) {
      await sleep(this.#deps.clock, CHECK_MS, signal).catch(() => undefined);
      if (signal.aborted) break;
      if (this.#settings === null) await this.#checkInstalled();
      else await this.#keepCurrent();
      await this.#findFaults();
      await this.#checkIsolation();
      await this.#vouch();
    }
    this.#vouchTimer?.cancel();
    await this.#syncing;
  }

  /** The proxy's health probe. Rejects or hangs if this host should serve visitors but does not. */
  async probe(signal: AbortSignal): Promise<void> {
    if (this.#settings === null) return;
    if (this.#problem !== "") throw new Error(this.#problem);
    await requestOwnProxy(signal);
  }

  /** The newest requests to a host name that this host's proxy has logged. */
  async requests(
    question: EdgeRequestsQuestion,
  ): Promise<{ readonly requests: readonly EdgeRequest[] }> {
    return { requests: readRequests(await this.#haproxy.log(), question) };
  }

  async recentTraffic(
    question: TrafficQuestion = {},
  ): Promise<{ readonly sites: readonly SiteReport[] }> {
    return { sites: await this.#meter.recent(question) };
  }

  /** For the history: the figures since the last call. */
  async takeFigures(): Promise<readonly Measured[]> {
    const minute = this.#settings && (await this.#meter.takeMinute());
    if (minute === null) return [];
    const sites = minute.map(([name, figures]): Measured => {
      const [host = ""] = name.split("/", 1);
      const route = this.#sites.get(host)?.routes.find(({ path }) => host + path === name);
      return { kind: "site", name, owner: route?.owner ?? "", ...figures };
    });
    return [{ kind: "proxy", name: "", owner: "", values: [] }, ...sites];
  }

  /** The counts of the present sites since HAProxy's last reload. None if it does not answer. */
  async totalTraffic(): Promise<readonly SiteTraffic[]> {
    if (this.#settings === null) return [];
    try {
      const all = readTraffic((await this.#haproxy.traffic()).table);
      return all.filter(({ site }) => this.#sites.has(site.split("/", 1)[0] ?? ""));
    } catch (error) {
      this.#deps.logger.warn("cannot count requests", { error: errorMessage(error) });
      return [];
    }
  }

  /** Ends the proxy, because the node leaves the cluster. */
  async clear(): Promise<void> {
    const isComplete = true;
    this.apply([{ action: "remove", kind: "edge", id: EDGE_ID }], isComplete);
    await this.#syncing;
  }

  /** Queues an update of HAProxy to the present settings and sites. Updates run one at a time. */
  #sync(): void {
    if (this.#isQueued) return;
    this.#isQueued = true;
    this.#syncing = this.#syncing.then(async () => {
      this.#isQueued = false;
      this.#isBehind = false;
      const { lacksHttp2 } = this;
      try {
        if (this.#isHung) await this.#killHung();
        if (this.#settings === null) await this.#haproxy.stop();
        else {
          const settings = {
            ...this.#settings,
            ...(this.#failsVisitors && { isDrained: true as const }),
          };
          await this.#haproxy.serve(settings, [...this.#sites.values()]);
        }
        this.#silentSinceMs = null;
        this.#setProblem("");
        if (this.lacksHttp2 !== lacksHttp2) this.#deps.onProblem();
      } catch (error) {
        this.#noteSilence(error);
        this.#isBehind = true;
        this.#setProblem((await this.#installProblem()) ?? startProblem(errorMessage(error)));
      }
    });
  }

  async #keepCurrent(): Promise<void> {
    try {
      if (this.#isBehind || !(await this.#haproxy.isCurrent())) this.#sync();
      else this.#silentSinceMs = null;
    } catch (error) {
      this.#noteSilence(error);
      // `#sync` meets the same error, and reports it.
      this.#sync();
    }
  }

  /**
   * Tracks how long commands have timed out, and replaces a hung proxy. The admin socket has its own
   * connection limit, so a proxy that is merely busy still answers there.
   */
  #noteSilence(error: unknown): void {
    // EAGAIN: unanswered connections have filled the socket's queue.
    if (!isSwarmError(error, "deadline_exceeded") && errnoOf(error) !== "EAGAIN") return;
    const nowMs = this.#deps.clock.monoMs();
    this.#silentSinceMs ??= nowMs;
    this.#isHung = nowMs - this.#silentSinceMs >= HUNG_MS;
    if (this.#isHung) this.#sync();
  }

  async #killHung(): Promise<void> {
    this.#deps.logger.error("HAProxy does not answer, and is replaced");
    this.#isHung = false;
    this.#silentSinceMs = null;
    await this.#haproxy.kill();
  }

  /**
   * Vouches for this host, and tells HAProxy which services to try once that has expired. Without a leader,
   * the host may be cut off, so it vouches only if it can connect to a service. A single service is enough:
   * the other hosts may all be down, and then a partly working host is better than none.
   */
  async #vouch(): Promise<void> {
    const { isConnected, clock, logger } = this.#deps;
    if (this.#settings === null || this.#silentSinceMs !== null) return;
    // Leaves out services whose port refuses connections. All sites that lead to one port have that fault
    // together, so it is enough to look at the first.
    const served = this.#targetsWithTasks()
      .filter(({ sites: [site = ""] }) => this.#siteFaults[site] !== "port")
      .map(({ address, port }) => ({ address, port }));
    if (!isConnected() && !(await reachesAny(served))) return;
    this.#syncing = this.#syncing.then(async () => {
      if (this.#silentSinceMs !== null) return;
      try {
        await this.#haproxy.vouch(Math.round((clock.nowMs() + VOUCH_MS) / MS_PER_S), served);
      } catch (error) {
        this.#noteSilence(error);
        logger.info("cannot renew the proxy's health path", { error: errorMessage(error) });
      }
    });
  }

  async #checkIsolation(): Promise<void> {
    const { isConnected, clock, logger } = this.#deps;
    if (this.#settings === null || this.#silentSinceMs !== null) return;
    try {
      const reports = isConnected() ? null : await this.#meter.recent();
      const failsVisitors = this.#isolation.failsVisitors(reports, clock.monoMs());
      if (failsVisitors === this.#failsVisitors) return;
      if (failsVisitors)
        logger.warn("all sites fail without a leader, so the health path fails too");
      this.#failsVisitors = failsVisitors;
      this.#sync();
    } catch (error) {
      logger.warn("cannot count requests", { error: errorMessage(error) });
    }
  }

  #targetsWithTasks(): readonly Target[] {
    this.#targets ??= targetsOf(this.#sites.values());
    return this.#targets.filter(({ port }) => this.#deps.hasTasks(port));
  }

  async #checkInstalled(): Promise<void> {
    this.#setProblem((await this.#installProblem()) ?? "");
  }

  async #installProblem(): Promise<string | null> {
    return (await this.#haproxy.isInstalled())
      ? null
      : "haproxy is missing: apt-get install haproxy";
  }

  async #findFaults(): Promise<void> {
    const refusing = await this.#ports.refusing(this.#targetsWithTasks());
    const faults = Object.fromEntries([
      ...refusing.flatMap(({ sites }) => sites).map(site => [site, "port"] as const),
      ...this.#haproxy.refusedIn(this.#sites).map(host => [host, "certificate"] as const),
    ]);
    if (deepEqual(faults, this.#siteFaults)) return;
    this.#siteFaults = faults;
    this.#deps.onProblem();
  }

  #setProblem(problem: string): void {
    if (problem === this.#problem) return;
    this.#problem = problem;
    if (problem !== "" && this.#settings !== null) {
      this.#deps.logger.error("this host cannot serve host names", { problem });
    }
    this.#deps.onProblem();
  }
}

/** A port of a service, with the names and paths that lead to it. */
type Target = Destination & { readonly sites: string[] };

function targetsOf(sites: Iterable<Site>): readonly Target[] {
  const byPort = new Map<number, Target>();
  for (const { id, routes } of sites) {
    for (const route of routes) {
      const target = byPort.getOrInsertComputed(
        route.port,
        (): Target => ({ ...destinationOf(route), sites: [] }),
      );
      target.sites.push(id + route.path);
    }
  }
  return [...byPort.values()];
}
