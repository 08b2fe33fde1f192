import { errorMessage } from "../../../src/base/errors.ts";
import { splitShell } from "../../../src/base/shell-words.ts";
import { parseDuration, parseSize, shortFloat32 } from "../../../src/model/text/quantities.ts";
import { readDependsOn } from "./depends-on.ts";
import { byText, type Dict, dictOf, isDict, textOf } from "./dict.ts";
import { composeError } from "./errors.ts";
import { expandPorts, parseAddress } from "./ports.ts";
import { type Kind, type Leaf, PORT_SHAPE, type Shape } from "./shapes.ts";
import { parseVolume } from "./volume-spec.ts";

/**
 * Converts short and long forms into one form. The file was validated before. `name` has the fields
 * from the service to the value, for errors: "deploy.resources".
 */
type LeafDecoder = (value: unknown, name: string) => unknown;

const LEAVES: Readonly<Record<Leaf, LeafDecoder>> = {
  text: textLeaf,
  boolean: value => value === true,
  integer: value => (typeof value === "number" ? Math.trunc(value) : 0),
  count: (value, name) => countLeaf(value, name),
  float32: value => (typeof value === "number" ? shortFloat32(value) : 0),
  duration: (value, name) => named(name, () => parseDuration(textOf(value))),
  bytes: (value, name) =>
    typeof value === "number" ? value : named(name, () => parseSize(textOf(value))),
  swap: (value, name) =>
    textOf(value) === "-1" ? -1 : named(name, () => parseSize(textOf(value))),
  command: (value, name) =>
    typeof value === "string" ? named(name, () => splitShell(value)) : value,
  "text-or-list": value => (typeof value === "string" ? [value] : value),
  texts: value => value,
  "number-texts": value => (Array.isArray(value) ? value.map(textOf) : []),
  "health-test": value => (typeof value === "string" ? ["CMD-SHELL", value] : value),
  "text-map": value => textMap(dictOf(value)),
  labels: value => pairs(value, ""),
  environment: value => pairs(value, null),
  hosts: hostsLeaf,
  ulimit: value => value,
  external: value => (isDict(value) ? { external: true, name: value["name"] ?? "" } : value),
  dependencies: readDependsOn,
  ports: (value, name) => named(name, () => portsLeaf(value)),
};

const NUMBERS: ReadonlySet<Leaf> = new Set(["integer", "count", "float32", "bytes"]);

/** Only shm_size may be a number here, as in docker. */
function textLeaf(value: unknown, name: string): string {
  if (typeof value === "string") return value;
  const type = typeof value === "bigint" || Number.isInteger(value) ? "int" : "float64";
  throw composeError(
    `decoding failed due to the following error(s):\n\n'${name}' expected type 'string', ` +
      `got unconvertible type '${type}', value: '${textOf(value)}'`,
  );
}

function named<T>(name: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    const why = errorMessage(error);
    throw composeError(
      `decoding failed due to the following error(s):\n\nerror decoding '${name}': ${why}`,
    );
  }
}

function countLeaf(value: unknown, name: string): number {
  const count = typeof value === "number" ? Math.trunc(value) : 0;
  if (count >= 0) return count;
  const shown = Number.isInteger(value) ? String(value) : Number(value).toFixed(6);
  throw composeError(
    "decoding failed due to the following error(s):\n\n" +
      `cannot parse '${name}', ${shown} overflows uint`,
  );
}

function textMap(dict: Dict): Record<string, string> {
  const entries = Object.entries(dict).map(([key, value]): [string, string] => [
    key,
    value === null ? "" : textOf(value),
  ]);
  return Object.fromEntries(entries);
}

/** `missing` is the value of a name without a value. */
function pairs(value: unknown, missing: "" | null): Record<string, string | null> {
  if (isDict(value)) {
    const entries = Object.entries(value).map(([key, item]): [string, string | null] => [
      key,
      item === null ? missing : textOf(item),
    ]);
    return Object.fromEntries(entries);
  }
  const result: Record<string, string | null> = {};
  for (const word of Array.isArray(value) ? value.map(textOf) : []) {
    const at = word.indexOf("=");
    result[at < 0 ? word : word.slice(0, at)] = at < 0 ? missing : word.slice(at + 1);
  }
  return result;
}

/**
 * Reads HOST:ADDRESS entries, or a mapping in the order of its text. Removes the brackets of an
 * address.
 */
function hostsLeaf(value: unknown): string[] {
  const words = isDict(value)
    ? Object.entries(value)
        .filter(([, address]) => address !== null)
        .map(([host, address]) => `${host}:${textOf(address)}`)
        .sort(byText)
    : (Array.isArray(value) ? value : []).map(textOf).flatMap(hostPair);
  return words.map(word => word.replace(/^([^:]*):\[(.+)\]$/, "$1:$2"));
}

function hostPair(word: string): string[] {
  const at = word.includes("=") ? word.indexOf("=") : word.indexOf(":");
  return at < 0 ? [] : [`${word.slice(0, at)}:${word.slice(at + 1)}`];
}

function portsLeaf(value: unknown): unknown {
  const entries = Array.isArray(value) ? value : [];
  return entries.flatMap((entry): readonly unknown[] =>
    isDict(entry)
      ? [withAddress(decodeStruct(PORT_SHAPE, entry, "ports"))]
      : expandPorts(textOf(entry)),
  );
}

function withAddress(port: Dict): Dict {
  const { host_ip: address } = port;
  return typeof address === "string" ? { ...port, host_ip: parseAddress(address) } : port;
}

/** Docker's structures have explicit names for these keys, although they are one word. */
const TAGGED: ReadonlySet<string> = new Set(["cpus", "memory", "pids", "tty", "nocopy", "subpath"]);

/** The name of a key in errors of docker's decoder. */
function goName(key: string): string {
  if (key === "healthcheck") return "HealthCheck";
  if (key.includes("_") || TAGGED.has(key)) return key;
  return key.slice(0, 1).toUpperCase() + key.slice(1);
}

function decodeStruct(shape: Shape, value: unknown, place: string): Dict {
  if (shape.shortVolume === true && typeof value === "string") {
    return named(place, () => ({ ...parseVolume(value) }));
  }
  const isShort = shape.short !== undefined && typeof value === "string";
  const dict = isShort ? { [shape.short]: value } : dictOf(value);
  const result: Record<string, unknown> = {};
  for (const [key, kind] of shape.fields) {
    const field = dict[key];
    if (field === undefined || field === null) continue;
    const own = goName(key);
    const name = place === "" ? own : `${place}.${own}`;
    result[key] = decode(kind, field, name);
  }
  return result;
}

function decodeMap(kind: Kind & { is: "map" }, value: unknown, place: string): Dict {
  const dict = Array.isArray(value)
    ? Object.fromEntries(value.map(name => [textOf(name), null]))
    : dictOf(value);
  const entries = Object.entries(dict).map(([key, item]): [string, unknown] => [
    key,
    item === null ? null : decode(kind.of, item, `${place}[${key}]`),
  ]);
  return Object.fromEntries(entries);
}

function decode(kind: Kind, value: unknown, place: string): unknown {
  if (kind.is === "struct") return decodeStruct(kind, value, place);
  if (kind.is === "map") return decodeMap(kind, value, place);
  if (kind.is === "list") {
    const items = Array.isArray(value) ? value : [];
    return items.map((item, i) => decode(kind.of, item, `${place}[${i}]`));
  }
  // Only in texts, a number can have more digits than JavaScript supports.
  const isNumber = typeof value === "bigint" && NUMBERS.has(kind.is);
  return LEAVES[kind.is](isNumber ? Number(value) : value, place);
}

/** The user's own keys, which begin with x-. */
export function extrasOf(dict: Dict): Record<string, unknown> {
  return Object.fromEntries(Object.entries(dict).filter(([key]) => key.startsWith("x-")));
}

/** Throws if a value has the right form but an invalid content, such as an invalid size or port. */
export function decodeShape(shape: Shape, value: unknown): Dict {
  return decodeStruct(shape, value, "");
}
