import { setMaxListeners } from "node:events";
import { mkdir } from "node:fs/promises";
import { Agent } from "node:http";
import { dirname, join } from "node:path";
import { parseArgs } from "node:util";
import { OwnApiCredentials } from "../api/access/credentials.ts";
import { AuditLog } from "../api/audit/audit-log.ts";
import { ApiServer } from "../api/server.ts";
import { errorMessage, isSwarmError, SwarmError } from "../base/errors.ts";
import { firstOf } from "../base/first-of.ts";
import type { Logger } from "../base/logger.ts";
import { PRODUCT_VERSION } from "../base/version.ts";
import { EngineClient } from "../engine/engine-client.ts";
import { parseHttpAddress } from "../metrics/core/address.ts";
import { MetricsServer } from "../metrics/server.ts";
import { CLUSTER_SOCKET_NAME } from "../model/node/container-requests.ts";
import { HostProbe } from "../overlay/host-probe.ts";
import { protectFromOomKiller } from "../system/files/oom-score.ts";
import { HostCommands } from "../system/host-commands.ts";
import { isHostStopping } from "../system/host-stopping.ts";
import { KernelRng, newIdSource } from "../system/kernel-rng.ts";
import type { LogOutput } from "../system/log-output.ts";
import { newLogger, standardError } from "../system/logger.ts";
import { LoopMonitor } from "../system/loop-monitor.ts";
import { MemoryTrimmer } from "../system/memory-trimmer.ts";
import { maxOpenFiles } from "../system/open-files.ts";
import { PassedSockets } from "../system/passed-sockets.ts";
import { processReport } from "../system/process-report.ts";
import { realClock } from "../system/real.ts";
import { Watchdog } from "../system/watchdog.ts";
import { type DaemonConfig, DEFAULT_CONFIG_FILE, loadConfig, SETTINGS } from "./config.ts";
import { lockDataDir } from "./disk/data-dir.ts";
import { migrateThisHost } from "./host-migration.ts";
import { Lifecycle } from "./lifecycle.ts";
import { DaemonMetrics } from "./metrics.ts";
import { SwarmEventRelay } from "./node/event-relay.ts";
import { API_ROUTES } from "./routes.ts";
import { RunningSettings } from "./running-settings.ts";

/** Exit codes of the daemon (docs/operate/operations.md). */
const EXIT = {
  /** Stopped by SIGTERM or SIGINT. */
  ok: 0,
  /** The daemon cannot continue, for example without its disk or its socket. */
  failure: 1,
  /** The configuration is invalid. Nothing was started. */
  usage: 2,
  /** The data directory is in use or unreadable, or belongs to another node. */
  dataDir: 3,
  /** Stored data is damaged. */
  dataLoss: 4,
} as const;

/** After these codes, systemd does not start the daemon again (packaging/swarmd.service). */
const CODES_WITHOUT_RESTART: ReadonlySet<number> = new Set([EXIT.usage, EXIT.dataLoss]);

function exitCodeOf(error: unknown): number {
  if (isSwarmError(error, "invalid_argument")) return EXIT.usage;
  if (isSwarmError(error, "failed_precondition")) return EXIT.dataDir;
  if (isSwarmError(error, "data_loss")) return EXIT.dataLoss;
  return EXIT.failure;
}

function help(): string {
  const lines = Object.values(SETTINGS).map(setting => {
    const fallback = String(setting.fallback);
    return `  --${setting.flag.padEnd(24)}${setting.help}${fallback === "" ? "" : ` (${fallback})`}`;
  });
  return [
    "Usage: swarmd daemon [flags]",
    "",
    "Run the daemon in the foreground. A flag overrides its SWARMD_… variable, which overrides the file.",
    "",
    `  --${"config".padEnd(24)}configuration file, YAML (${DEFAULT_CONFIG_FILE})`,
    ...lines,
    "",
  ].join("\n");
}

/** Parses the flags, and returns a function that loads the settings from flags, environment and file. */
function settingsReader(argv: readonly string[]): (() => Promise<DaemonConfig>) | "help" {
  const options = Object.fromEntries(
    [...Object.values(SETTINGS).map(setting => setting.flag), "config"].map(flag => [
      flag,
      { type: "string" as const },
    ]),
  );
  let values: Record<string, string | boolean | undefined>;
  try {
    const all = { ...options, help: { type: "boolean" as const, short: "h" } };
    ({ values } = parseArgs({ args: [...argv], options: all, strict: true }));
  } catch (error) {
    throw new SwarmError("invalid_argument", `${errorMessage(error)} (see swarmd daemon --help)`);
  }
  if (values["help"] === true) return "help";
  const { config, help: _help, ...flags } = values;
  const file = typeof config === "string" ? config : DEFAULT_CONFIG_FILE;
  const sources = { flags, env: process.env, file: { path: file, required: config !== undefined } };
  return () => loadConfig(sources);
}

/** Runs the daemon until a signal ends it. Returns the exit code. */
export async function runDaemon(argv: readonly string[]): Promise<number> {
  let sockets: PassedSockets | null = null;
  try {
    const read = settingsReader(argv);
    if (read === "help") {
      process.stdout.write(help());
      return EXIT.ok;
    }
    sockets = await PassedSockets.find(process.env, process.pid);
    const log = standardError();
    process.on("uncaughtExceptionMonitor", () => log.flushNow());
    const settings = new RunningSettings(await read(), read);
    await serve(settings, sockets, log).finally(() => log.flushed());
    return EXIT.ok;
  } catch (error) {
    const reason = errorMessage(error);
    process.stderr.write(`swarmd: ${reason}\n`);
    const code = exitCodeOf(error);
    // systemd keeps the API's sockets open, so clients would wait forever. They get the reason instead.
    if (CODES_WITHOUT_RESTART.has(code)) await sockets?.refuseAll(`swarmd has exited: ${reason}`);
    return code;
  }
}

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

/** Runs until a signal. Rejects if the daemon cannot start or continue. */
async function serve(
  settings: RunningSettings,
  sockets: PassedSockets,
  log: LogOutput,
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
  const lock = await lockDataDir(config.dataDir);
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
    const lifecycle = await Lifecycle.open({ config, runDir }, deps);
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
  } finally {
    await lock.release();
  }
}
