import { joinDependsOn } from "./depends-on.ts";
import { byText, type Dict, dictOf, isDict, listOf } from "./dict.ts";
import type { ComposeFile } from "./model.ts";
import { type Kind, SERVICE_SHAPE, type Shape } from "./shapes.ts";

/**
 * Merges a service of a later file over the same service of an earlier one, as docker does. An
 * empty value (false, 0, "") replaces nothing, unless zero is a value of its own (`deploy.replicas:
 * 0`).
 */
type Join = (base: unknown, over: unknown, kind: Kind) => unknown;

const LEAF_JOINS: Readonly<Partial<Record<Kind["is"], Join>>> = {
  count: (base, over, kind) => (kind.withZero === true || over !== 0 ? over : base),
  command: (base, over) => (listOf(over).length > 0 ? over : base),
  "text-or-list": appended,
  texts: appended,
  "number-texts": appended,
  hosts: appended,
  "health-test": appended,
  "text-map": (base, over) => ({ ...dictOf(base), ...dictOf(over) }),
  labels: (base, over) => ({ ...dictOf(base), ...dictOf(over) }),
  environment: joinEnvironment,
  dependencies: joinDependsOn,
};

function isZero(value: unknown): boolean {
  return value === "" || value === 0 || value === false || value === null;
}

function appended(base: unknown, over: unknown): unknown {
  return [...listOf(base), ...listOf(over)];
}

/** An empty value of a variable does not replace an earlier value, as if it were absent. */
function joinEnvironment(base: unknown, over: unknown): unknown {
  const result: Record<string, unknown> = { ...dictOf(base) };
  for (const [name, value] of Object.entries(dictOf(over))) {
    const held = result[name];
    if (held === undefined || held === null || held === "") result[name] = value;
    else if (!isZero(value)) result[name] = value;
  }
  return result;
}

/**
 * Items of the later file replace those of the earlier one with the same key. All items of one file
 * stay, such as a secret that becomes two files.
 */
function joinKeyed<T>(base: unknown, over: unknown, keyOf: (item: Dict) => T): readonly Dict[] {
  const [held, added] = [listOf(base).map(dictOf), listOf(over).map(dictOf)];
  const replaced = new Set(added.map(keyOf));
  return [...held.filter(item => !replaced.has(keyOf(item))), ...added];
}

/** The result is in order of the keys. */
function joinItems(base: unknown, over: unknown, key: string): readonly Dict[] {
  const keyOf = (item: Dict): string => String(item[key] ?? "");
  return [...joinKeyed(base, over, keyOf)].sort((a, b) => byText(keyOf(a), keyOf(b)));
}

/** A port is known by its published number, or by its target if the cluster chooses the number. */
function joinPorts(base: unknown, over: unknown): readonly Dict[] {
  const published = (port: Dict): number => Number(port["published"] ?? 0);
  const joined = joinKeyed(base, over, port => {
    const number = published(port) === 0 ? `:${port["target"]}` : published(port);
    return `${number}/${port["protocol"] ?? "tcp"}`;
  });
  return [...joined].sort((a, b) => published(a) - published(b));
}

function joinNetworks(base: Dict, over: Dict): Dict {
  const result: Record<string, unknown> = { ...base };
  for (const [name, value] of Object.entries(over)) {
    const held = base[name];
    if (!isDict(held)) result[name] = value;
    else if (isDict(value)) {
      const { aliases: _replaced, ...kept } = held;
      const { aliases, ipv4_address: ipv4, ipv6_address: ipv6, mac_address: mac } = value;
      result[name] = {
        ...kept,
        ...(aliases === undefined ? {} : { aliases }),
        ...(isZero(ipv4 ?? "") ? {} : { ipv4_address: ipv4 }),
        ...(isZero(ipv6 ?? "") ? {} : { ipv6_address: ipv6 }),
        ...(isZero(mac ?? "") ? {} : { mac_address: mac }),
      };
    }
  }
  return result;
}

/** Another driver replaces everything. Options are only merged if the earlier file has some. */
function joinLogging(base: Dict, over: Dict): Dict {
  const [held = "", wanted = ""] = [base["driver"], over["driver"]].map(name => String(name ?? ""));
  if (held !== wanted && held !== "" && wanted !== "") return over;
  const options =
    base["options"] === undefined
      ? {}
      : { options: { ...dictOf(base["options"]), ...dictOf(over["options"]) } };
  const driver = held === "" ? wanted : held;
  return { ...(driver === "" ? {} : { driver }), ...options };
}

function join(kind: Kind, base: unknown, over: unknown): unknown {
  if (kind.is === "list" && kind.key !== undefined && base !== undefined) {
    return joinItems(base, over, kind.key);
  }
  if (kind.is === "ports" && base !== undefined) return joinPorts(base, over);
  if (over === undefined || over === null) return base;
  if (base === undefined || base === null) return over;
  if (kind.is === "struct") {
    const [held, wanted] = [dictOf(base), dictOf(over)];
    return kind.logging === true ? joinLogging(held, wanted) : joinStruct(kind, held, wanted);
  }
  if (kind.is === "list") return appended(base, over);
  if (kind.is === "map") {
    const [held, wanted] = [dictOf(base), dictOf(over)];
    return kind.join === "networks" ? joinNetworks(held, wanted) : { ...held, ...wanted };
  }
  const own = LEAF_JOINS[kind.is];
  if (own !== undefined) return own(base, over, kind);
  return isZero(over) ? base : over;
}

function joinStruct(shape: Shape, base: Dict, over: Dict): Dict {
  const result: Record<string, unknown> = {};
  for (const [key, kind] of shape.fields) {
    const value = join(kind, base[key], over[key]);
    if (value !== undefined) result[key] = value;
  }
  return result;
}

function joinExtras(base: Dict, over: Dict): Dict {
  const result: Record<string, unknown> = { ...base };
  for (const [key, value] of Object.entries(over)) {
    const held = result[key];
    if (isDict(held) && isDict(value)) result[key] = joinExtras(held, value);
    else if (Array.isArray(held) && Array.isArray(value)) result[key] = [...held, ...value];
    else result[key] = value;
  }
  return result;
}

function joinTwo(base: ComposeFile, over: ComposeFile): ComposeFile {
  const services: Record<string, Dict> = { ...base.services };
  for (const [name, service] of Object.entries(over.services)) {
    const held = services[name];
    services[name] =
      held === undefined
        ? service
        : {
            ...joinStruct(SERVICE_SHAPE, held, service),
            extras: joinExtras(dictOf(held["extras"]), dictOf(service["extras"])),
          };
  }
  return {
    ...base,
    services,
    networks: { ...base.networks, ...over.networks },
    volumes: { ...base.volumes, ...over.volumes },
    secrets: { ...base.secrets, ...over.secrets },
    configs: { ...base.configs, ...over.configs },
  };
}

const OBJECTS = ["networks", "volumes", "secrets", "configs"] as const;

/**
 * Names what is lost because a later file has an object again, maybe without any keys: it replaces
 * the whole object.
 */
export function lostKeys(files: readonly ComposeFile[]): readonly string[] {
  const lost = new Set<string>();
  for (const section of OBJECTS) {
    const last: Dict = Object.assign({}, ...files.map(file => file[section]));
    for (const [name, object] of files.flatMap(file => Object.entries(file[section]))) {
      const kept = dictOf(last[name]);
      if (object["external"] === true || kept["external"] === true) continue;
      for (const [key, value] of Object.entries(object)) {
        const isLost = key !== "extras" && !isZero(value) && kept[key] === undefined;
        if (isLost) lost.add(`${section}.${name}.${key}`);
      }
    }
  }
  return [...lost];
}

/** Merges several files, each over the previous ones. */
export function mergeFiles(first: ComposeFile, rest: readonly ComposeFile[]): ComposeFile {
  return rest.reduce(joinTwo, first);
}
