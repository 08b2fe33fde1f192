import { type Dict, dictOf, isDict, mapValues, textOf } from "./dict.ts";
import { booleanOf } from "./interpolate.ts";
import { type Kind, type Leaf, PORT_SHAPE } from "./shapes.ts";

/**
 * `docker compose` accepts booleans and numbers in quotes, booleans in mappings of texts
 * (`environment: {DEBUG: true}`), sizes as numbers, and the user's own keys (x-…) in all mappings.
 * Version 3 of the format does not. This converts such values to the type that it has for their
 * place. All others stay, and are checked later.
 */
type Convert = (value: unknown) => unknown;

function numberOf(pattern: RegExp): Convert {
  return value => (typeof value === "string" && pattern.test(value) ? Number(value) : value);
}

const wholeNumber = numberOf(/^[+-]?\d+$/);

function truth(value: unknown): unknown {
  return typeof value === "string" ? (booleanOf(value) ?? value) : value;
}

function size(value: unknown): unknown {
  return typeof value === "number" ? textOf(value) : value;
}

function valuesOf(value: unknown, change: Convert): unknown {
  return isDict(value) ? mapValues(value, change) : value;
}

function texts(value: unknown): unknown {
  return valuesOf(value, item => (typeof item === "boolean" ? String(item) : item));
}

const CONVERTED: Readonly<Partial<Record<Leaf, Convert>>> = {
  boolean: truth,
  external: truth,
  integer: wholeNumber,
  count: wholeNumber,
  float32: numberOf(/^[+-]?(\d+\.?\d*|\.\d+)$/),
  bytes: size,
  swap: size,
  labels: texts,
  environment: texts,
  // A host can have a list of addresses.
  hosts: value => (Object.values(dictOf(value)).some(Array.isArray) ? hosts(value) : value),
  ulimit: value => (isDict(value) ? valuesOf(value, wholeNumber) : wholeNumber(value)),
  ports: value =>
    Array.isArray(value)
      ? value.map(port => (isDict(port) ? withValueTypes(PORT_SHAPE, port) : port))
      : value,
};

export function withValueTypes(kind: Kind, value: unknown): unknown {
  if (kind.is === "list") {
    return Array.isArray(value) ? value.map(item => withValueTypes(kind.of, item)) : value;
  }
  if (kind.is === "map") return valuesOf(value, item => withValueTypes(kind.of, item));
  if (kind.is !== "struct") return CONVERTED[kind.is]?.(value) ?? value;
  if (!isDict(value)) return value;
  const kinds = new Map(kind.fields);
  const entries = Object.entries(value).flatMap(([key, item]): [string, unknown][] => {
    const field = kinds.get(key);
    if (field !== undefined) return [[key, withValueTypes(field, item)]];
    return kind.extras !== true && key.startsWith("x-") ? [] : [[key, item]];
  });
  return Object.fromEntries(entries) satisfies Dict;
}

/** A mapping becomes HOST=ADDRESS items. */
export function hosts(value: unknown): unknown {
  if (!isDict(value)) return value;
  return Object.entries(value).flatMap(([host, addresses]) =>
    [addresses].flat().map(address => `${host}=${textOf(address)}`),
  );
}
