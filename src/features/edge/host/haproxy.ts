import { basename, join } from "node:path";
import type { Clock } from "../../../base/clock.ts";
import type { Commands } from "../../../base/commands.ts";
import { deepEqual } from "../../../base/deep-equal.ts";
import { errnoOf, errorMessage } from "../../../base/errors.ts";
import type { Logger } from "../../../base/logger.ts";
import type { Destination, EdgeSettings, Site } from "../../../model/state/edge.ts";
import {
  ADMIN_SOCKET,
  CONFIG_FILE,
  configText,
  HTTP2_SINCE,
  type ProxyHost,
} from "../core/haproxy.ts";
import { refusedCertificate } from "../core/haproxy-errors.ts";
import { HEALTH_MAP, healthLines, VOUCHED_UNTIL } from "../core/health-path.ts";
import { replaceMap } from "../core/map-commands.ts";
import { LOG_NAME, SAMPLE_NAME } from "../core/request-log.ts";
import {
  needsReload,
  planSites,
  type SitePlan,
  siteCommands,
  siteFiles,
  usableCertificates,
} from "../core/site-plan.ts";
import { TRAFFIC_TABLE } from "../core/traffic.ts";
import { AdminSocket } from "./admin-socket.ts";
import { ProxyFiles } from "./proxy-files.ts";
import { ProxyProcess } from "./proxy-process.ts";

export interface HaproxyDeps {
  readonly commands: Commands;
  /** Makes the folder for keys. Its files must never reach a disk. */
  readonly ensureDir: () => Promise<void>;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * What a worker of HAProxy serves. The *worker* is the process that has the connections; each reload starts
 * a new one. `installedMs` is the modification time of the program that it runs.
 */
interface Loaded {
  readonly pid: number;
  readonly installedMs: number;
  readonly config: string;
  readonly plan: SitePlan;
}

/**
 * Makes this host's HAProxy serve the given sites, and reads its log and counters. `EdgeProxy` decides
 * when. Only the methods that read may be called concurrently.
 */
export class Haproxy {
  readonly #host: ProxyHost;
  readonly #logger: Logger;
  readonly #socket: AdminSocket;
  readonly #process: ProxyProcess;
  readonly #files: ProxyFiles;
  /** Called before and during a reload, to read the old worker's counters before they are lost. */
  readonly #followLoad: () => Promise<void>;
  /** What the running worker serves. Null if that is not known. */
  #loaded: Loaded | null = null;
  /** The destinations of the last `vouch`, and the worker that was given them. */
  #ring: { readonly pid: number; readonly destinations: readonly Destination[] } | null = null;
  /** By host name: the PEM text of a certificate that HAProxy has refused. */
  readonly #refused = new Map<string, string>();
  #lacksHttp2 = false;

  constructor(
    host: ProxyHost,
    { commands, ensureDir, clock, logger }: HaproxyDeps,
    followLoad: () => Promise<void>,
  ) {
    this.#followLoad = followLoad;
    this.#host = host;
    this.#logger = logger;
    this.#socket = new AdminSocket(join(host.dir, ADMIN_SOCKET), clock);
    this.#process = new ProxyProcess(host.dir, { socket: this.#socket, commands, clock });
    this.#files = new ProxyFiles(host.dir, ensureDir);
  }

  async isInstalled(): Promise<boolean> {
    return (await this.#process.installedMs()) !== 0;
  }

  /** The names that have a certificate which HAProxy refuses. */
  refusedIn(sites: ReadonlyMap<string, Site>): readonly string[] {
    const suspects = [...this.#refused.keys()].flatMap(id => sites.get(id) ?? []);
    const certificates = usableCertificates(suspects, this.#refused);
    return suspects
      .filter(({ id, pem }) => pem !== "" && !certificates.has(id))
      .map(({ id }) => id);
  }

  /** Whether the worker that was last loaded still runs, and the haproxy binary has not changed since. */
  async isCurrent(): Promise<boolean> {
    const loaded = this.#loaded;
    return (
      loaded !== null &&
      loaded.pid === (await this.#socket.workerPid()) &&
      loaded.installedMs === (await this.#process.installedMs())
    );
  }

  /** Whether the running proxy offers HTTP/2 only for gRPC. */
  get lacksHttp2(): boolean {
    return this.#lacksHttp2;
  }

  /** Changes the running proxy by commands. It is reloaded or started only if that is not enough. */
  async serve(settings: EdgeSettings, sites: readonly Site[]): Promise<void> {
    const loaded = (await this.isCurrent()) ? this.#loaded : null;
    this.#loaded = null;
    const plan = planSites(settings, sites, this.#refused);
    // Sends the commands even before a reload, so that the old process's connections get the new rules.
    const isApplied = loaded !== null && (await this.#change(loaded.plan, plan));
    if (
      !isApplied ||
      needsReload(loaded.plan, plan) ||
      loaded.config !== configText(this.#host, settings)
    ) {
      await this.#load(settings, sites);
      return;
    }
    this.#loaded = { ...loaded, plan };
    await this.#files.update(siteFiles(this.#host.dir, plan));
  }

  /**
   * Tells HAProxy how to answer the health checks of load balancers: with 200 until `untilS`, and after
   * that only if it can connect to these services. So the answer stays true if the daemon stops
   * (core/health-path.ts).
   */
  async vouch(untilS: number, destinations: readonly Destination[]): Promise<void> {
    if (this.#loaded === null) return;
    const file = join(this.#host.dir, HEALTH_MAP);
    const ring = { pid: this.#loaded.pid, destinations };
    if (deepEqual(ring, this.#ring))
      await this.#socket.ask(`set map ${file} ${VOUCHED_UNTIL} ${untilS}`);
    else await this.#socket.run(replaceMap(file, healthLines(destinations, untilS)));
    this.#ring = ring;
  }

  /** Ends a proxy that hangs, with its connections. The next `serve` starts another one. */
  async kill(): Promise<void> {
    this.#loaded = null;
    await this.#process.kill();
  }

  async stop(): Promise<void> {
    this.#loaded = null;
    this.#lacksHttp2 = false;
    await this.#process.stop();
    await this.#files.clear();
  }

  /** The log of requests; empty if the proxy does not run. */
  log(): Promise<string> {
    return this.#show(`events ${LOG_NAME}`);
  }

  /** The short copy of that log, with only the newest requests. */
  sample(): Promise<string> {
    return this.#show(`events ${SAMPLE_NAME}`);
  }

  /**
   * HAProxy's table of request counts for each site, as text, and the pid of its worker. Empty and 0 if no
   * worker accepts visitors.
   */
  async traffic(): Promise<{ readonly pid: number; readonly table: string }> {
    const table = await this.#show(`table ${TRAFFIC_TABLE}; show info`);
    // A worker that stops empties its table.
    if (!/^Stopping: 0$/m.test(table)) return { pid: 0, table: "" };
    return { pid: Number(/^Pid: (\d+)$/m.exec(table)?.[1]), table };
  }

  async #show(what: string): Promise<string> {
    return this.#socket.ask(`show ${what}`).catch((error: unknown) => {
      if (["ENOENT", "ECONNREFUSED"].includes(errnoOf(error))) return "";
      throw error;
    });
  }

  /** Changes the running proxy by commands. Returns false if one of them has failed. */
  async #change(before: SitePlan, after: SitePlan): Promise<boolean> {
    try {
      await this.#socket.run(siteCommands(this.#host.dir, before, after));
      return true;
    } catch (error) {
      this.#logger.warn("HAProxy is reloaded after a failed command", {
        error: errorMessage(error),
      });
      return false;
    }
  }

  /**
   * Writes all files, and starts or reloads HAProxy. A certificate that HAProxy refuses is left out, so
   * that only its own host name fails.
   */
  async #load(settings: EdgeSettings, sites: readonly Site[]): Promise<void> {
    const installedMs = await this.#process.installedMs();
    this.#refused.clear();
    for (;;) {
      const plan = planSites(settings, sites, this.#refused);
      const config = configText(this.#host, settings);
      await this.#files.writeAll(
        new Map([...siteFiles(this.#host.dir, plan), [CONFIG_FILE, config]]),
      );
      try {
        await this.#process.check();
      } catch (error) {
        const host = basename(refusedCertificate(errorMessage(error)) ?? "", ".pem");
        const pem = plan.certificates.get(host);
        if (pem === undefined) throw error;
        this.#refused.set(host, pem);
        continue;
      }
      const pid = await this.#process.load(this.#followLoad);
      this.#loaded = { pid, installedMs, config, plan };
      const [, major] = /^Version: (\d+)\./m.exec(await this.#show("info")) ?? [];
      this.#lacksHttp2 = Number(major) < HTTP2_SINCE;
      this.#logger.info("the edge serves host names", { names: sites.length });
      return;
    }
  }
}
