import { setMaxListeners } from "node:events";
import { mkdir } from "node:fs/promises";
import { Agent } from "node:http";
import { dirname, join } from "node:path";
import { OwnApiCredentials } from "../api/access/credentials.ts";
import { AuditLog } from "../api/audit/audit-log.ts";
import { ApiServer } from "../api/server.ts";
import { errorMessage } from "../base/errors.ts";
import { firstOf } from "../base/first-of.ts";
import type { Logger } from "../base/logger.ts";
import { PRODUCT_VERSION } from "../base/version.ts";
import { EngineClient } from "../engine/engine-client.ts";
import { parseHttpAddress } from "../metrics/core/address.ts";
import { MetricsServer } from "../metrics/server.ts";
import { CLUSTER_SOCKET_NAME } from "../model/node/container-requests.ts";
import type { EarlySocket } from "../overlay/early-socket.ts";
import { HostProbe } from "../overlay/host-probe.ts";
import { protectFromOomKiller } from "../system/files/oom-score.ts";
import { HostCommands } from "../system/host-commands.ts";
import { isHostStopping } from "../system/host-stopping.ts";
import { KernelRng, newIdSource } from "../system/kernel-rng.ts";
import type { LogOutput } from "../system/log-output.ts";
import { newLogger } from "../system/logger.ts";
import { LoopMonitor } from "../system/loop-monitor.ts";
import { MemoryTrimmer } from "../system/memory-trimmer.ts";
import { maxOpenFiles } from "../system/open-files.ts";
import type { PassedSockets } from "../system/passed-sockets.ts";
import { processReport } from "../system/process-report.ts";
import { realClock } from "../system/real.ts";
import { Watchdog } from "../system/watchdog.ts";
import type { DaemonConfig } from "./config.ts";
import { migrateThisHost } from "./host-migration.ts";
import { Lifecycle } from "./lifecycle.ts";
import { DaemonMetrics } from "./metrics.ts";
import { SwarmEventRelay } from "./node/event-relay.ts";
import { API_ROUTES } from "./routes.ts";
import type { RunningSettings } from "./running-settings.ts";

/** Creates the server for metrics and health checks; null without --http-addr. */
function newMetricsServer(
  config: DaemonConfig,
  lifecycle: Lifecycle,
  loop: LoopMonitor,
  logger: Logger,
): MetricsServer | null {
  const address = parseHttpAddress(config.httpAddr);
  if (address === null) return null;
  const { httpCert: cert, httpKey: key, httpClientCa: clientCa } = config;
  const agent = new Agent();
  const engine = new EngineClient({ socketPath: config.engineSocket, agent }, realClock);
  const metrics = new DaemonMetrics({
    lifecycle,
    loopHealth: () => loop.health(),
    engineAnswers: () => engine.answers(),
    version: PRODUCT_VERSION,
  });
  return new MetricsServer(
    { address, tls: cert === "" ? null : { cert, key, clientCa } },
    {
      families: () => metrics.families(),
      health: () => metrics.health(),
      clock: realClock,
      logger,
    },
  );
}

/** What the process has opened before this module was loaded. */
interface Opened {
  readonly sockets: PassedSockets;
  readonly earlySocket: EarlySocket | null;
  readonly log: LogOutput;
}

/** Runs the daemon on its locked data directory until a signal. Rejects if it cannot start or continue. */
export async function serve(
  settings: RunningSettings,
  { sockets, earlySocket, log }: Opened,
): Promise<void> {
  const config = settings.current;
  const logger = newLogger({ level: () => settings.current.logLevel }, log);
  // Many calls listen to the same abort signals, so a large number of listeners is not a leak.
  setMaxListeners(0);
  const stopped = Promise.withResolvers<string>();
  for (const signal of ["SIGTERM", "SIGINT"] as const) {
    process.on(signal, () => stopped.resolve(signal));
  }
  process.on("SIGUSR1", () => logger.info("process report", processReport()));
  let reloaded = Promise.resolve();
  process.on("SIGHUP", () => {
    reloaded = reloaded.then(() => settings.reload(logger));
  });
  if (!protectFromOomKiller("self")) logger.debug("this daemon may not lower its OOM score");
  const runDir = dirname(config.socket);
  await mkdir(runDir, { recursive: true, mode: 0o755 });
  const commands = new HostCommands({ clock: realClock });
  const probe = new HostProbe({ commands });
  // Examine the host for overlay networks now, so that the result is there when the node joins a cluster.
  if (config.pluginSocket !== "") void probe.facts();
  const shared = { clock: realClock, rng: new KernelRng(), ids: newIdSource(), logger };
  logger.info("starting", { version: PRODUCT_VERSION, dataDir: config.dataDir, pid: process.pid });
  try {
    const { dataDir } = config;
    await migrateThisHost({ ...config, runDir }, { commands, logger });
    const ownResources = (): DaemonConfig["genericResources"] => settings.current.genericResources;
    const requests = new AuditLog({ dataDir }, shared);
    const events = new SwarmEventRelay();
    const credentials = new OwnApiCredentials(shared);
    const deps = { ...shared, commands, probe, requests, events, credentials, ownResources };
    const lifecycle = await Lifecycle.open({ config, runDir }, { ...deps, earlySocket });
    // A locked manager serves no plugin, so the Engine must not wait for it.
    if (lifecycle.node === null) earlySocket?.close();
    // Runs after the first SIGHUP handler, and tells the leader about the reloaded generic resources.
    process.on("SIGHUP", () => void reloaded.then(() => lifecycle.describeNow()));
    const counters = (): Readonly<Record<string, number>> => lifecycle.counters();
    const loop = new LoopMonitor({ clock: realClock, logger, counters });
    const api = new ApiServer(
      {
        socketPath: config.socket,
        clusterSocketPath: join(runDir, CLUSTER_SOCKET_NAME),
        passedSockets: sockets.take(),
        engineSocketPath: config.engineSocket,
        apiAddr: config.apiAddr,
        maxOpenFiles: maxOpenFiles(),
        productVersion: PRODUCT_VERSION,
      },
      {
        ...shared,
        lifecycle,
        routes: API_ROUTES,
        manager: () => lifecycle.node?.manager ?? null,
        worker: () => lifecycle.node?.worker ?? null,
        events,
        credentials,
        requests,
        loopHealth: () => loop.health(),
      },
    );
    const metrics = newMetricsServer(config, lifecycle, loop, logger);
    const trimmer = new MemoryTrimmer(shared);
    const watchdog = new Watchdog({ ...shared, locksAtRestart: () => lifecycle.locksAtRestart });
    try {
      loop.start();
      await lifecycle.resumed();
      await api.start();
      await metrics?.start();
      logger.info("ready", { socket: config.socket });
      await trimmer.start();
      await watchdog.start(process.env, process.pid);
      const signal = await firstOf([stopped.promise, lifecycle.failed]);
      logger.info("stopping", { signal });
    } finally {
      // Stop the node before the API, so that the API still answers while leadership is transferred.
      await lifecycle.close((await isHostStopping(commands)) ? "shutdown" : "restart");
      await api.close();
      await requests.flushed();
      await metrics?.close();
      loop.stop();
      trimmer.stop();
      watchdog.stop();
    }
  } catch (error) {
    logger.error("the daemon exits", { error: errorMessage(error) });
    throw error;
  }
}
