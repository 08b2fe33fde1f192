import { readFileSync } from "node:fs";
import { isIP } from "node:net";
import { isAbsolute } from "node:path";
import { errnoOf, errorMessage, SwarmError } from "../base/errors.ts";
import { decodeText } from "../base/text.ts";
import { PORT_MAX } from "../base/units.ts";
import { isLoopback, parseHttpAddress } from "../metrics/core/address.ts";
import type { GenericResourceSpec } from "../model/api/service-spec.ts";
import { DEFAULT_API_PORT } from "../model/state/api-port.ts";
import { canonicalIp, cidrText, masked, parseCidr } from "../model/text/ip.ts";
import { readOwnResources } from "./node/own-resources.ts";

/** The daemon's settings. Precedence, highest first: flag, SWARMD_… variable, file, default. */
export interface DaemonConfig {
  readonly dataDir: string;
  readonly socket: string;
  /** Path of the Engine's socket. */
  readonly engineSocket: string;
  /** Socket of the network plugin; empty without overlay networks. */
  readonly pluginSocket: string;
  readonly logLevel: "debug" | "info" | "warn" | "error";
  /** Address or interface, optionally with a port. The default for `init` and `join`. */
  readonly listenAddr: string;
  /** The default for `init` and `join`. If empty, the address is detected from the host's interfaces. */
  readonly advertiseAddr: string;
  /** Addresses and networks, other than the nodes', from which overlay packets are accepted. */
  readonly dataPathSources: readonly string[];
  /** ADDRESS:PORT of the API for remote users; empty for none. */
  readonly apiAddr: string;
  /** Length of a Raft tick in ms. An election takes 10 to 20 ticks. */
  readonly raftTickMs: number;
  /** ADDRESS:PORT for metrics and health checks; empty for none. */
  readonly httpAddr: string;
  /** Paths of PEM files: all three, or none. */
  readonly httpCert: string;
  readonly httpKey: string;
  readonly httpClientCa: string;
  /** This node's resources for `--generic-resource`, in addition to those that the Engine reports. */
  readonly genericResources: readonly GenericResourceSpec[];
}

/** A value as a flag, a variable or the YAML file gives it, before it is parsed. */
type Raw = string | number | boolean | readonly string[];

interface Setting<T> {
  readonly flag: string;
  readonly help: string;
  readonly fallback: T;
  /** Returns the value, or throws an Error that says what is accepted. */
  readonly parse: (raw: Raw) => T;
}

const LOG_LEVELS = ["debug", "info", "warn", "error"] as const;
const TICK_MS = { min: 10, max: 5_000 };

function text(raw: Raw): string {
  if (typeof raw === "string" || typeof raw === "number") return String(raw);
  throw new Error("must be a single value");
}

function path(raw: Raw): string {
  const value = text(raw).replace(/^unix:\/\//, "");
  if (!isAbsolute(value)) throw new Error(`must be an absolute path, not '${value}'`);
  return value;
}

function logLevel(raw: Raw): DaemonConfig["logLevel"] {
  const value = text(raw);
  for (const level of LOG_LEVELS) if (level === value) return level;
  throw new Error(`must be one of ${LOG_LEVELS.join(", ")}, not '${value}'`);
}

function tickMs(raw: Raw): number {
  const value = Number(text(raw));
  if (Number.isInteger(value) && value >= TICK_MS.min && value <= TICK_MS.max) return value;
  throw new Error(`must be an integer from ${TICK_MS.min} to ${TICK_MS.max}`);
}

/** Parses an address or interface. Checks the syntax only: the interface may appear after the start. */
function address(raw: Raw): string {
  const value = text(raw);
  if (value === "" || isIP(value) !== 0) return value;
  // The forms are `[IPV6]:PORT` and `HOST:PORT`, where HOST is an IPv4 address or an interface.
  const [, v6, host = "", port = ""] = /^(?:\[([^\]]+)\]|([^:[\]]*))(?::(.*))?$/.exec(value) ?? [];
  const isMalformedIPv4 = /^[\d.]+$/.test(host) && isIP(host) !== 4;
  const isHost = v6 === undefined ? !isMalformedIPv4 : isIP(v6) === 6;
  const isPort = !value.endsWith(":") && (port === "" || isPortNumber(port));
  const hasAnyPart = v6 !== undefined || host !== "" || port !== "";
  if (isHost && isPort && hasAnyPart) return value;
  throw new Error(
    `must be an IP address or network interface, with or without :port, not '${value}'`,
  );
}

function isPortNumber(port: string): boolean {
  return /^\d{1,5}$/.test(port) && Number(port) >= 1 && Number(port) <= PORT_MAX;
}

function pathOrNone(raw: Raw): string {
  return text(raw) === "" ? "" : path(raw);
}

function httpAddress(raw: Raw): string {
  const value = text(raw);
  if (value === "" || parseHttpAddress(value) !== null) return value;
  throw new Error(`must be ADDRESS:PORT, for example 127.0.0.1:9323, not '${value}'`);
}

function apiAddress(raw: Raw): string {
  const value = text(raw);
  if (value === "" || parseHttpAddress(value) !== null) return value;
  throw new Error(`must be ADDRESS:PORT, for example 0.0.0.0:${DEFAULT_API_PORT}, not '${value}'`);
}

/**
 * Returns what is wrong with the `http-…` settings, or null. Metrics reveal the names of services and
 * nodes, so any address other than loopback requires mutual TLS.
 */
function httpSettingsProblem(config: DaemonConfig): string | null {
  const { httpAddr, httpCert, httpKey, httpClientCa } = config;
  const address = parseHttpAddress(httpAddr);
  const filesGiven = [httpCert, httpKey, httpClientCa].filter(file => file !== "").length;
  if (filesGiven !== 0 && filesGiven !== 3) {
    return "--http-cert, --http-key and --http-client-ca must be used together";
  }
  if (address === null || isLoopback(address.host) || filesGiven === 3) return null;
  return (
    `--http-addr ${httpAddr} can be reached from other hosts: set up mutual TLS (--http-cert, ` +
    "--http-key and --http-client-ca), or use 127.0.0.1"
  );
}

function list(raw: Raw): readonly string[] {
  if (typeof raw === "string") return raw === "" ? [] : raw.split(",").map(item => item.trim());
  if (Array.isArray(raw)) return raw.map(item => text(item as Raw));
  throw new Error("must be a list");
}

function networks(raw: Raw): readonly string[] {
  return list(raw).map(item => {
    const network = parseCidr(item);
    const canonical = network === null ? canonicalIp(item) : cidrText(masked(network));
    if (canonical !== null) return canonical;
    throw new Error(`must be IP addresses or networks such as 192.0.2.0/24, not '${item}'`);
  });
}

type Settings = { readonly [K in keyof DaemonConfig]: Setting<DaemonConfig[K]> };

/**
 * All settings. With `flag: "data-dir"`, the flag is `--data-dir`, the variable is SWARMD_DATA_DIR, and the
 * key in the file is `data-dir`.
 */
export const SETTINGS: Settings = {
  dataDir: {
    flag: "data-dir",
    help: "where the daemon keeps its state",
    fallback: "/var/lib/swarmd",
    parse: path,
  },
  socket: {
    flag: "socket",
    help: "the API socket",
    fallback: "/run/swarmd/swarmd.sock",
    parse: path,
  },
  engineSocket: {
    flag: "docker-host",
    help: "the local Docker Engine's socket",
    fallback: "/var/run/docker.sock",
    parse: path,
  },
  pluginSocket: {
    flag: "network-plugin",
    help: "socket of the network plugin; none turns overlay networks off",
    fallback: "/run/docker/plugins/swarmd.sock",
    parse: raw => (text(raw) === "none" ? "" : path(raw)),
  },
  logLevel: {
    flag: "log-level",
    help: "debug, info, warn or error",
    fallback: "info",
    parse: logLevel,
  },
  listenAddr: {
    flag: "listen-addr",
    help: "address of the cluster port",
    fallback: "0.0.0.0:2377",
    parse: address,
  },
  advertiseAddr: {
    flag: "advertise-addr",
    help: "address at which other nodes reach this one",
    fallback: "",
    parse: address,
  },
  dataPathSources: {
    flag: "data-path-sources",
    help: "addresses or networks besides the nodes that may send overlay packets, comma-separated",
    fallback: [],
    parse: networks,
  },
  apiAddr: {
    flag: "api-addr",
    help: "ADDRESS:PORT where managers accept remote users, with TLS; usually 0.0.0.0:2376",
    fallback: "",
    parse: apiAddress,
  },
  raftTickMs: {
    flag: "raft-tick-ms",
    help: "length of a Raft tick in milliseconds; the same on all managers",
    fallback: 100,
    parse: tickMs,
  },
  httpAddr: {
    flag: "http-addr",
    help:
      "ADDRESS:PORT of /metrics, /livez, /healthz and /readyz; other addresses than loopback need " +
      "the next three settings",
    fallback: "",
    parse: httpAddress,
  },
  httpCert: {
    flag: "http-cert",
    help: "certificate of --http-addr, PEM",
    fallback: "",
    parse: pathOrNone,
  },
  httpKey: {
    flag: "http-key",
    help: "private key of --http-cert, PEM",
    fallback: "",
    parse: pathOrNone,
  },
  httpClientCa: {
    flag: "http-client-ca",
    help: "CAs that sign client certificates, PEM",
    fallback: "",
    parse: pathOrNone,
  },
  genericResources: {
    flag: "node-generic-resource",
    help: "generic resources of this node, KIND=N or KIND=ID, comma-separated",
    fallback: [],
    parse: raw => readOwnResources(list(raw)),
  },
};

/** The environment variable of a setting. */
export function variableOf(flag: string): string {
  return `SWARMD_${flag.toUpperCase().replaceAll("-", "_")}`;
}

export const DEFAULT_CONFIG_FILE = "/etc/swarmd/swarmd.yaml";

export interface ConfigSources {
  /** Values from the command line, by flag. */
  readonly flags: Readonly<Record<string, Raw | undefined>>;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** The configuration file. It must exist if the user named it; the default file is optional. */
  readonly file: { readonly path: string; readonly required: boolean };
}

/** Reads and checks all settings. Throws invalid_argument with all faults at once. */
export async function loadConfig(sources: ConfigSources): Promise<DaemonConfig> {
  const faults: string[] = [];
  const file = await readConfigFile(sources.file, faults);
  const known = new Set(Object.values(SETTINGS).map(setting => setting.flag));
  for (const key of Object.keys(file)) {
    if (!known.has(key)) faults.push(`${sources.file.path}: unknown setting '${key}'`);
  }
  const get = <K extends keyof DaemonConfig>(key: K): DaemonConfig[K] =>
    resolve(SETTINGS[key], sources, file, faults);
  const config: DaemonConfig = {
    dataDir: get("dataDir"),
    socket: get("socket"),
    engineSocket: get("engineSocket"),
    pluginSocket: get("pluginSocket"),
    logLevel: get("logLevel"),
    listenAddr: get("listenAddr"),
    advertiseAddr: get("advertiseAddr"),
    dataPathSources: get("dataPathSources"),
    apiAddr: get("apiAddr"),
    raftTickMs: get("raftTickMs"),
    httpAddr: get("httpAddr"),
    httpCert: get("httpCert"),
    httpKey: get("httpKey"),
    httpClientCa: get("httpClientCa"),
    genericResources: get("genericResources"),
  };
  const unsafe = httpSettingsProblem(config);
  if (unsafe !== null) faults.push(unsafe);
  if (faults.length > 0) {
    throw new SwarmError("invalid_argument", `invalid configuration:\n  ${faults.join("\n  ")}`);
  }
  return config;
}

/** The value from the first source that has the setting. If it is invalid, adds that to `faults`. */
function resolve<T>(
  setting: Setting<T>,
  sources: ConfigSources,
  file: Readonly<Record<string, Raw>>,
  faults: string[],
): T {
  const variable = variableOf(setting.flag);
  const candidates: readonly (readonly [string, Raw | undefined])[] = [
    [`--${setting.flag}`, sources.flags[setting.flag]],
    [variable, sources.env[variable]],
    [`${sources.file.path}: ${setting.flag}`, file[setting.flag]],
  ];
  for (const [origin, raw] of candidates) {
    if (raw === undefined) continue;
    try {
      return setting.parse(raw);
    } catch (error) {
      faults.push(`${origin} ${errorMessage(error)}`);
      return setting.fallback;
    }
  }
  return setting.fallback;
}

async function readConfigFile(
  file: ConfigSources["file"],
  faults: string[],
): Promise<Readonly<Record<string, Raw>>> {
  try {
    const text = decodeText(readFileSync(file.path), "it", { utf16: true });
    // The packaged file has only comments. Do not load the YAML parser for it, which would stay in memory.
    if (!/^[ \t]*[^#\s]/m.test(text)) return {};
    const { default: yaml } = await import("yaml");
    const content: unknown = yaml.parse(text);
    if (content === null || content === undefined) return {};
    if (typeof content === "object" && !Array.isArray(content)) {
      return { ...content } as Readonly<Record<string, Raw>>;
    }
    faults.push(`${file.path}: must be a mapping of settings`);
  } catch (error) {
    const missing = errnoOf(error) === "ENOENT";
    if (!missing || file.required) faults.push(`${file.path}: ${errorMessage(error)}`);
  }
  return {};
}
