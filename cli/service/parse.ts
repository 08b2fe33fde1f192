import { errorMessage } from "../../src/base/errors.ts";
import { splitShell } from "../../src/base/shell-words.ts";
import { keyValue } from "../../src/base/text.ts";
import type {
  ConfigReference,
  GenericResourceSpec,
  NetworkAttachmentConfig,
  PortConfig,
  Ulimit,
} from "../../src/model/api/service-spec.ts";
import type { AddressedPort } from "../../src/model/service/options/publish-address.ts";
import {
  type PortRange,
  parsePort,
  parsePortRange,
  parseProtocol,
  splitPortSpec,
} from "../../src/model/service/port-spec.ts";
import { csvPairs } from "../../src/model/text/csv-pairs.ts";
import { parseIp } from "../../src/model/text/ip.ts";
import * as quantities from "../../src/model/text/quantities.ts";
import { CliError, EXIT_USAGE } from "../errors.ts";

/** Converts the values of flags to those of the API. Each error names the flag and its value. */

export type Mutable<T> = T extends readonly (infer Item)[]
  ? Mutable<Item>[]
  : T extends object
    ? { -readonly [K in keyof T]: Mutable<T[K]> }
    : T;

export function usage(flag: string, value: string, reason: string): CliError {
  return new CliError(`invalid argument "${value}" for "--${flag}" flag: ${reason}`, EXIT_USAGE);
}

function read<T>(flag: string, text: string, parse: (text: string) => T): T {
  try {
    return parse(text);
  } catch (error) {
    throw usage(flag, text, errorMessage(error));
  }
}

/**
 * Reads a duration of Go (`1m30s`) in nanoseconds. As in docker, no flag accepts a negative one.
 */
export function parseDuration(flag: string, text: string): number {
  if (text.startsWith("-")) throw usage(flag, text, `time: invalid duration "${text}"`);
  return read(flag, text, quantities.parseDuration);
}

/**
 * Reads `64m` or `1.5GiB`. As in docker's flags for memory, all units are powers of 1,024. The
 * daemon decides which values may be negative.
 */
export function parseBytes(flag: string, text: string): number {
  const [sign, size] = text.startsWith("-") ? [-1, text.slice(1)] : [1, text];
  return sign * read(flag, size, quantities.parseSize);
}

/**
 * Reads `0.5` CPUs as 10^-9 CPUs. Docker refuses more than nine decimals. Scripts
 * may use them, because they were ignored from the beginning. So they still are.
 */
export function parseCpus(flag: string, text: string): number {
  const counted = text.replace(/(\.\d{9})\d+$/, "$1");
  return read(flag, counted, quantities.parseCpus);
}

export function parseCount(flag: string, text: string): number {
  const value = Number(text);
  if (!/^\d+$/.test(text) || !Number.isSafeInteger(value)) {
    throw usage(flag, text, "must be a non-negative integer");
  }
  return value;
}

export function parseInteger(flag: string, text: string): number {
  const value = Number(text);
  if (!/^-?\d+$/.test(text)) throw usage(flag, text, "must be an integer");
  return value;
}

export function parseRatio(flag: string, text: string): number {
  const value = Number(text);
  if (text.trim() === "" || Number.isNaN(value)) throw usage(flag, text, "must be a number");
  return value;
}

function port(flag: string, whole: string, text: string): number {
  const value = parsePort(text);
  if (value === null) throw usage(flag, whole, `invalid port '${text}'`);
  return value;
}

function protocolOf(flag: string, whole: string, text: string): "tcp" | "udp" | "sctp" {
  const protocol = parseProtocol(text);
  if (protocol === null) throw usage(flag, whole, `invalid protocol value '${text}'`);
  return protocol;
}

/** Reads an address of a host. IPv6 addresses may have brackets. */
function hostAddress(flag: string, whole: string, text: string): string {
  const address = /^\[(.*)\]$/.exec(text)?.[1] ?? text;
  if (parseIp(address) === null) throw usage(flag, whole, `invalid IP address: ${address}`);
  return address;
}

/**
 * `8080:80/tcp`, `127.0.0.1:8080:80`, `80`, `8000-8010:8000-8010`, or
 * `published=8080,target=80,mode=host,host_ip=127.0.0.1`.
 */
export function parsePublish(flag: string, text: string): AddressedPort[] {
  if (!text.includes("=")) return shortPublish(flag, text);
  const result: Mutable<PortConfig> = {
    Protocol: "tcp",
    PublishMode: "ingress",
  };
  let address = "";
  for (const [key, value] of csvPairs(text)) {
    if (key === "target") result.TargetPort = port(flag, text, value);
    else if (key === "published") result.PublishedPort = port(flag, text, value);
    else if (key === "protocol") result.Protocol = protocolOf(flag, text, value);
    else if (key === "host_ip") address = hostAddress(flag, text, value);
    else if (key === "mode" && (value === "ingress" || value === "host"))
      result.PublishMode = value;
    else if (key === "mode") {
      throw usage(
        flag,
        text,
        `invalid publish mode value (${value}): must be either 'ingress' or 'host'`,
      );
    } else throw usage(flag, text, `invalid field key ${key}`);
  }
  if (result.TargetPort === undefined) throw usage(flag, text, `missing mandatory field "target"`);
  return [{ port: result, address }];
}

const MAX_PORT_RANGE = 1_000;

function range(flag: string, whole: string, text: string): PortRange {
  const ports = parsePortRange(text);
  if (ports !== null && ports[1] - ports[0] < MAX_PORT_RANGE) return ports;
  throw usage(flag, whole, `invalid ${text.includes("-") ? "range" : "port"} '${text}'`);
}

function shortPublish(flag: string, text: string): AddressedPort[] {
  const { published, target, protocol, ...said } = splitPortSpec(text);
  const address = said.address === "" ? "" : hostAddress(flag, text, said.address);
  const [first, last] = range(flag, text, target);
  const outside = published === "" ? null : range(flag, text, published);
  if (outside !== null && outside[1] - outside[0] !== last - first) {
    throw usage(flag, text, "published and target ranges differ in length");
  }
  return Array.from({ length: last - first + 1 }, (_, i) => ({
    address,
    port: {
      Protocol: protocolOf(flag, text, protocol),
      PublishMode: "ingress" as const,
      TargetPort: first + i,
      ...(outside === null ? {} : { PublishedPort: outside[0] + i }),
    },
  }));
}

export interface FileReference {
  readonly source: string;
  readonly file: NonNullable<ConfigReference["File"]>;
}

const DEFAULT_FILE_MODE = 0o444;

/** Reads an octal number such as `0444`. `whole` is the value of the flag. */
export function parseFileMode(flag: string, whole: string, text: string): number {
  if (!/^[0-7]{1,5}$/.test(text)) throw usage(flag, whole, `invalid mode specified: ${text}`);
  return Number.parseInt(text, 8);
}

/** `--secret` and `--config`: a name, or `source=…,target=…,uid=…,gid=…,mode=0444`. */
export function parseFileReference(flag: string, text: string): FileReference {
  const pairs: readonly (readonly [string, string])[] = text.includes("=")
    ? csvPairs(text)
    : [["source", text]];
  let source = "";
  const file: Mutable<FileReference["file"]> = { UID: "0", GID: "0", Mode: DEFAULT_FILE_MODE };
  for (const [key, value] of pairs) {
    if (key === "source" || key === "src") source = value;
    else if (key === "target") file.Name = value;
    else if (key === "uid") file.UID = value;
    else if (key === "gid") file.GID = value;
    else if (key === "mode") {
      file.Mode = parseFileMode(flag, text, value);
    } else throw usage(flag, text, `invalid field in ${flag} request: ${key}`);
  }
  if (source === "") throw usage(flag, text, "source is required");
  return {
    source,
    file: { ...file, Name: file.Name ?? (flag === "config" ? `/${source}` : source) },
  };
}

/** `--network`: a name, or `name=…,alias=…,driver-opt=key=value`. */
export function parseNetwork(flag: string, text: string): Mutable<NetworkAttachmentConfig> {
  if (!text.includes("=")) return { Target: text };
  let target = "";
  const aliases: string[] = [];
  const options: Record<string, string> = {};
  for (const [key, value] of csvPairs(text)) {
    if (key === "name") target = value;
    else if (key === "alias") aliases.push(value);
    else if (key === "driver-opt") {
      const [name, option] = keyValue(value);
      options[name] = option;
    } else throw usage(flag, text, `invalid field key ${key}`);
  }
  return {
    Target: target,
    ...(aliases.length > 0 ? { Aliases: aliases } : {}),
    ...(Object.keys(options).length > 0 ? { DriverOpts: options } : {}),
  };
}

/** `nofile=1024:2048`. */
export function parseUlimit(flag: string, text: string): Ulimit {
  const match = /^(\w+)=(-?\d+)(?::(-?\d+))?$/.exec(text);
  if (match?.[1] === undefined) throw usage(flag, text, `invalid ulimit argument: ${text}`);
  const soft = Number(match[2]);
  return { Name: match[1], Soft: soft, Hard: match[3] === undefined ? soft : Number(match[3]) };
}

/** `gpu=2` (a number of them) or `gpu=id1,gpu=id2` (named ones). */
export function parseGenericResources(flag: string, text: string): GenericResourceSpec[] {
  return csvPairs(text).map(([kind, value]) => {
    if (kind === "" || value === "") {
      throw usage(flag, text, `incorrect term ${text}, missing '=' or malformed expression`);
    }
    return /^\d+$/.test(value)
      ? { DiscreteResourceSpec: { Kind: kind, Value: Number(value) } }
      : { NamedResourceSpec: { Kind: kind, Value: value } };
  });
}

/** `spread=node.labels.zone`. */
export function parsePreference(
  flag: string,
  text: string,
): { Spread: { SpreadDescriptor: string } } {
  const [strategy, descriptor] = keyValue(text);
  if (strategy !== "spread") {
    throw usage(
      flag,
      text,
      `unsupported placement preference "${strategy}" (only spread is supported)`,
    );
  }
  return { Spread: { SpreadDescriptor: descriptor } };
}

/** `config://NAME`, `file://NAME` or `registry://NAME`. */
export function parseCredentialSpec(
  flag: string,
  text: string,
): { Config?: string; File?: string; Registry?: string } {
  const [, kind, name = ""] = /^(config|file|registry):\/\/(.+)$/.exec(text) ?? [];
  if (kind === "config") return { Config: name };
  if (kind === "file") return { File: name };
  if (kind === "registry") return { Registry: name };
  throw usage(flag, text, "use config://NAME, file://NAME or registry://NAME");
}

/** The words of a command, split at spaces outside quotes. */
export function splitCommand(text: string): string[] {
  return splitShell(text, { onlyQuotes: true });
}

export function parseCommand(flag: string, text: string): string[] {
  return read(flag, text, splitCommand);
}
