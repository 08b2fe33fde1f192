import { existsSync } from "node:fs";
import { parseArgs } from "node:util";
import { errorMessage, isSwarmError, SwarmError } from "../base/errors.ts";
import { EarlySocket } from "../overlay/early-socket.ts";
import { type LogOutput, standardError } from "../system/log-output.ts";
import { PassedSockets } from "../system/passed-sockets.ts";
import { realClock } from "../system/real.ts";
import { type DaemonConfig, DEFAULT_CONFIG_FILE, loadConfig, SETTINGS } from "./config.ts";
import { lockDataDir } from "./disk/data-dir.ts";
import { nodeFileOf } from "./disk/folders.ts";
import { RunningSettings } from "./running-settings.ts";

/** Exit codes of the daemon (docs/reference/daemon.md). */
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
    await lockAndServe(settings, sockets, log).finally(() => log.flushed());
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

/** The rest of the daemon takes longer to load than a booting Engine takes to look for its network plugin. */
async function lockAndServe(
  settings: RunningSettings,
  sockets: PassedSockets,
  log: LogOutput,
): Promise<void> {
  const { dataDir, pluginSocket } = settings.current;
  const lock = await lockDataDir(dataDir);
  try {
    const hasPlugin = pluginSocket !== "" && existsSync(nodeFileOf(dataDir));
    using earlySocket = hasPlugin ? await EarlySocket.afterBoot(pluginSocket, realClock) : null;
    const { serve } = await import("./serve.ts");
    await serve(settings, { sockets, earlySocket, log });
  } finally {
    await lock.release();
  }
}
