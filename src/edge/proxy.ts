import { existsSync } from "node:fs";
import { sleep } from "../base/clock.ts";
import { deepEqual } from "../base/deep-equal.ts";
import { errorMessage } from "../base/errors.ts";
import type { EdgeRequest, EdgeRequestsQuestion } from "../model/node/edge-requests.ts";
import type { SiteTraffic } from "../model/node/edge-traffic.ts";
import {
  destinationOf,
  EDGE_ID,
  type EdgeChange,
  type EdgeSettings,
  type Site,
} from "../model/state/edge.ts";
import type { SiteFault } from "../model/state/rows.ts";
import { startProblem } from "./core/haproxy-errors.ts";
import { readRequests } from "./core/request-log.ts";
import { readTraffic, recentTraffic } from "./core/traffic.ts";
import { Haproxy, type HaproxyDeps } from "./haproxy.ts";
import { PortCheck } from "./port-check.ts";

/**
 * How often this host is examined: whether the proxy runs, whether its program was updated, and whether
 * containers answer.
 */
const CHECK_MS = 10_000;

export interface EdgeProxyDeps extends HaproxyDeps {
  /** `problem` or `siteFaults` has changed. */
  readonly onProblem: () => void;
}

/**
 * Serves the host names of services on this host. HAProxy carries the connections, and keeps running
 * while swarmd is stopped.
 */
export class EdgeProxy {
  readonly #haproxy: Haproxy;
  readonly #deps: EdgeProxyDeps;
  readonly #sites = new Map<string, Site>();
  #settings: EdgeSettings | null = null;
  #syncing: Promise<void> = Promise.resolve();
  /** Whether a run of `#sync` waits. It will see all changes so far. */
  #isQueued = false;
  /** Whether the proxy lacks changes, because they failed. They are tried again. */
  #isBehind = false;
  #problem = "";
  readonly #ports: PortCheck;
  #siteFaults: Readonly<Record<string, SiteFault>> = {};

  constructor(
    options: { readonly dir: string; readonly maxOpenFiles: number },
    deps: EdgeProxyDeps,
  ) {
    this.#haproxy = new Haproxy({ ...options, hasIpv6: existsSync("/proc/net/if_inet6") }, deps);
    this.#deps = deps;
    this.#ports = new PortCheck(deps.clock);
  }

  /** Why this host cannot serve names. Empty if it can, as far as is known. */
  get problem(): string {
    return this.#problem;
  }

  /** The sites that do not work, as in `NodeDescription`. */
  get siteFaults(): Readonly<Record<string, SiteFault>> {
    return this.#siteFaults;
  }

  /** `isComplete`: the changes are everything that this host serves. */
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
    if (changes.length > 0 || before !== this.#settings) this.#sync();
  }

  /** Keeps the proxy running until the signal aborts. The proxy goes on afterwards. */
  async run(signal: AbortSignal): Promise<void> {
    await this.#inspect();
    while (!signal.aborted) {
      await sleep(this.#deps.clock, CHECK_MS, signal).catch(() => undefined);
      if (signal.aborted) break;
      if (this.#settings === null) await this.#inspect();
      // A proxy that does not answer is not current, and the change reports why.
      else if (this.#isBehind || !(await this.#haproxy.isCurrent().catch(() => false)))
        this.#sync();
      await this.#findFaults();
    }
    await this.#syncing;
  }

  /** The newest requests to a host name by way of this host. */
  async requests(
    question: EdgeRequestsQuestion,
  ): Promise<{ readonly requests: readonly EdgeRequest[] }> {
    return { requests: readRequests(await this.#haproxy.log(), question) };
  }

  async recentTraffic(): Promise<{ readonly sites: readonly SiteTraffic[] }> {
    return { sites: recentTraffic(await this.#haproxy.traffic()) };
  }

  /** The counts of the present sites since HAProxy's last reload. None if it does not answer. */
  async totalTraffic(): Promise<readonly SiteTraffic[]> {
    if (this.#settings === null) return [];
    try {
      const all = readTraffic(await this.#haproxy.traffic(), "cnt");
      return all.filter(({ site }) => this.#sites.has(site.split("/", 1)[0] ?? ""));
    } catch (error) {
      this.#deps.logger.warn("cannot count requests", { error: errorMessage(error) });
      return [];
    }
  }

  /** Ends the proxy, because the node leaves the cluster. */
  async clear(): Promise<void> {
    this.apply([{ action: "remove", kind: "edge", id: EDGE_ID }], true);
    await this.#syncing;
  }

  #sync(): void {
    if (this.#isQueued) return;
    this.#isQueued = true;
    this.#syncing = this.#syncing.then(async () => {
      this.#isQueued = false;
      this.#isBehind = false;
      try {
        if (this.#settings === null) await this.#haproxy.stop();
        else await this.#haproxy.serve(this.#settings, [...this.#sites.values()]);
        this.#say("");
      } catch (error) {
        this.#isBehind = true;
        this.#say((await this.#missing()) || startProblem(errorMessage(error)));
      }
    });
  }

  async #inspect(): Promise<void> {
    this.#say(await this.#missing());
  }

  async #missing(): Promise<string> {
    return (await this.#haproxy.isInstalled()) ? "" : "haproxy is missing: apt-get install haproxy";
  }

  async #findFaults(): Promise<void> {
    const sites = [...this.#sites.values()];
    const routes = sites.flatMap(({ id, routes: some }) =>
      some.map(route => ({ site: `${id}${route.path}`, ...destinationOf(route) })),
    );
    const faults = Object.fromEntries([
      ...(await this.#ports.refusing(routes)).map(({ site }) => [site, "port"] as const),
      ...this.#haproxy.refusedIn(sites).map(host => [host, "certificate"] as const),
    ]);
    if (deepEqual(faults, this.#siteFaults)) return;
    this.#siteFaults = faults;
    this.#deps.onProblem();
  }

  #say(problem: string): void {
    if (problem === this.#problem) return;
    this.#problem = problem;
    if (problem !== "" && this.#settings !== null) {
      this.#deps.logger.error("this host cannot serve host names", { problem });
    }
    this.#deps.onProblem();
  }
}
