import { type Dict, dictOf, isDict, mapValues, textOf } from "../dict.ts";
import type { Path } from "../faults.ts";

/**
 * Merges files in their long forms like `docker compose`: mappings by key, lists by appending, and
 * for all else the later value wins. Paths below are those inside a service or other object.
 */
const REPLACED: readonly string[] = ["command", "entrypoint", "healthcheck.test"];
/** A name without a value replaces one with a value. */
const WITH_NULLS = /^(?:environment|labels|build\.args)\./;

type KeyOf = (item: unknown) => string;

const whole: KeyOf = item =>
  isDict(item) ? JSON.stringify(mapValues(item, textOf)) : textOf(item);

function fields(...keys: readonly string[]): KeyOf {
  return item => (isDict(item) ? keys.map(key => textOf(item[key])).join(" ") : whole(item));
}

function fileIn(directory: string): KeyOf {
  return item => {
    const { source, target = source } = dictOf(item);
    return textOf(target).startsWith("/") ? textOf(target) : `${directory}/${textOf(target)}`;
  };
}

/** Of several items with the same key, the last one wins. Other lists keep all their items. */
const KEYS: Readonly<Record<string, KeyOf>> = {
  ...Object.fromEntries(
    [
      "cap_add",
      "cap_drop",
      "dns",
      "dns_opt",
      "dns_search",
      "expose",
      "extra_hosts",
      "group_add",
      "links",
      "profiles",
      "security_opt",
      "tmpfs",
      "aliases",
    ].map(key => [key, whole]),
  ),
  configs: fileIn(""),
  devices: item => {
    if (isDict(item)) return textOf(item["target"] ?? item["source"] ?? JSON.stringify(item));
    const [source = "", target = source] = textOf(item).split(":");
    return target;
  },
  env_file: fields("path"),
  ports: fields("host_ip", "published", "target", "protocol"),
  secrets: fileIn("/run/secrets"),
  volumes: fields("target"),
};

/** The length of the path to a service or other object. */
const OBJECT_DEPTH = 2;

function isOtherDriver(base: Dict, over: Dict): boolean {
  return (
    [base, over].every(side => side["driver"] !== undefined) && base["driver"] !== over["driver"]
  );
}

function joined(base: unknown, over: unknown, path: Path): unknown {
  const place = path.slice(OBJECT_DEPTH).join(".");
  if (over === undefined) return base;
  if (REPLACED.includes(place) || WITH_NULLS.test(place)) return over;
  if (over === null) return base ?? null;
  if (Array.isArray(base) && Array.isArray(over)) {
    const all = [...base, ...over];
    return place === "ipam.config" ? lastWins(all, fields("subnet")) : all;
  }
  if (!isDict(base) || !isDict(over)) return over;
  if (place === "logging" && isOtherDriver(base, over)) return over;
  const held = new Map(Object.entries(base));
  return {
    ...base,
    ...mapValues(over, (item, key) => joined(held.get(key), item, [...path, key])),
  };
}

function lastWins(items: readonly unknown[], keyOf: KeyOf): readonly unknown[] {
  return [...new Map(items.map(item => [keyOf(item), item])).values()];
}

function withoutRepeats(value: unknown, key: string): unknown {
  if (isDict(value)) return mapValues(value, withoutRepeats);
  const keyOf = Object.hasOwn(KEYS, key) ? KEYS[key] : undefined;
  return Array.isArray(value) && keyOf !== undefined ? lastWins(value, keyOf) : value;
}

export function mergeProjects(base: Dict, over: Dict): Dict {
  const merged = dictOf(joined(base, over, []));
  const { services } = merged;
  return isDict(services) ? { ...merged, services: withoutRepeats(services, "") } : merged;
}
