import { SwarmError } from "../../base/errors.ts";
import type { Shape, ShapeOf } from "../api/shape.ts";
import { badRequest } from "../api/validate-errors.ts";

/**
 * Decodes a client's JSON by a *shape*, the description of a Go type in Docker's API (api/shape.ts). It has
 * the rules and errors of Go's encoding/json: names of fields ignore case, unknown fields are dropped, and
 * null means absent.
 */

/** Limit of entries in one JSON object or array. */
export const JSON_ENTRIES_MAX = 10_000;

/** Where a value is, for error messages: the innermost Go struct, and the fields from the root. */
interface Place {
  readonly struct: string;
  readonly path: readonly string[];
}

/**
 * Reads parsed JSON according to the shape. Throws invalid_argument for the first value that does
 * not fit. The result contains only its own data properties, also for keys such as `__proto__`, and
 * shares nothing with the input.
 */
export function decodeJson<T>(shape: Shape<T>, value: unknown): T | undefined {
  // The decoders below create exactly this type.
  return decode(shape, value, { struct: "", path: [] }) as T | undefined;
}

/**
 * Returns the paths of fields without effect: those that the shape does not contain or marks as
 * unused. Empty fields are left out.
 */
export function unusedFields(shape: Shape, value: unknown): readonly string[] {
  const unused = new Set<string>();
  collectUnused(shape, value, "", unused);
  return [...unused].sort();
}

function collectUnused(shape: Shape, value: unknown, path: string, unused: Set<string>): void {
  if (isEmpty(value)) return;
  if (shape.kind === "list" && Array.isArray(value)) {
    for (const item of value) collectUnused(shape.item, item, path, unused);
  }
  if (shape.kind !== "struct" || typeof value !== "object" || value === null) return;
  if (shape.unused === true) {
    unused.add(path);
    return;
  }
  for (const [key, item] of Object.entries(value)) {
    const field = shape.fields.get(key.toLowerCase());
    const inner = `${path}${path === "" ? "" : "."}${field?.name ?? key}`;
    if (field !== undefined) collectUnused(field.shape, item, inner, unused);
    else if (!isEmpty(item)) unused.add(inner);
  }
}

function isEmpty(value: unknown): boolean {
  if (typeof value !== "object" || value === null) return !value;
  return Object.keys(value).length === 0;
}

type Decoder<K extends Shape["kind"]> = (
  shape: ShapeOf<K>,
  value: unknown,
  place: Place,
) => unknown;

function decode(shape: Shape, value: unknown, place: Place): unknown {
  if (value === null || value === undefined) return undefined;
  switch (shape.kind) {
    case "string":
    case "bool":
    case "float":
      return decodePlain(shape, value, place);
    case "integer":
      return decodeInteger(shape, value, place);
    case "bytes":
      return decodeBytes(shape, value, place);
    case "map":
      return decodeMap(shape, value, place);
    case "list":
      return decodeList(shape, value, place);
    case "struct":
      return decodeStruct(shape, value, place);
  }
}

const JS_TYPES = { string: "string", bool: "boolean", float: "number" } as const;

function decodePlain(
  shape: ShapeOf<"string" | "bool" | "float">,
  value: unknown,
  place: Place,
): unknown {
  if (typeof value !== JS_TYPES[shape.kind]) throw mismatch(shape, jsonKind(value), place);
  if (typeof value === "number" && !Number.isFinite(value)) {
    throw mismatch(shape, `number ${value}`, place);
  }
  return value;
}

const decodeInteger: Decoder<"integer"> = (shape, value, place) => {
  if (typeof value !== "number") throw mismatch(shape, jsonKind(value), place);
  if (!Number.isInteger(value) || value < shape.min || value > shape.max) {
    throw mismatch(shape, `number ${value}`, place);
  }
  return value;
};

const decodeBytes: Decoder<"bytes"> = (shape, value, place) => {
  if (typeof value !== "string") throw mismatch(shape, jsonKind(value), place);
  const text = value.replace(/[\r\n]/g, "");
  // `Uint8Array.fromBase64` skips spaces, so it would accept a passphrase that was not encoded.
  if (text.length % 4 !== 0 || !/^[A-Za-z0-9+/]*={0,2}$/.test(text)) {
    throw badRequest(`invalid base64 data in ${place.path.join(".")}`);
  }
  return text;
};

const decodeMap: Decoder<"map"> = (shape, value, place) => {
  const entries = entriesOf(shape, value, place);
  return Object.fromEntries(
    entries.map(([key, item]) => [key, decode(shape.value, item, place) ?? zeroOf(shape.value)]),
  );
};

const decodeList: Decoder<"list"> = (shape, value, place) => {
  if (!Array.isArray(value)) throw mismatch(shape, jsonKind(value), place);
  checkCount(value.length, shape, place);
  return value.map((item: unknown) => decode(shape.item, item, place) ?? zeroOf(shape.item));
};

/** The value that Go uses for null in a slice or a map. */
function zeroOf(shape: Shape): unknown {
  if (shape.kind === "string" || shape.kind === "bytes") return "";
  if (shape.kind === "bool") return false;
  if (shape.kind === "integer" || shape.kind === "float") return 0;
  return shape.kind === "list" ? [] : {};
}

const decodeStruct: Decoder<"struct"> = (shape, value, place) => {
  const fields: [string, unknown][] = [];
  for (const [key, item] of entriesOf(shape, value, place)) {
    const field = shape.fields.get(key.toLowerCase());
    if (field === undefined) continue;
    const inner = { struct: shape.name, path: [...place.path, field.name] };
    const decoded = decode(field.shape, item, inner);
    if (decoded !== undefined) fields.push([field.name, decoded]);
  }
  return Object.fromEntries(fields);
};

function entriesOf(shape: Shape, value: unknown, place: Place): readonly [string, unknown][] {
  if (typeof value !== "object" || value === null || Array.isArray(value)) {
    throw mismatch(shape, jsonKind(value), place);
  }
  const entries = Object.entries(value);
  checkCount(entries.length, shape, place);
  return entries;
}

function checkCount(count: number, shape: Shape, place: Place): void {
  if (count <= JSON_ENTRIES_MAX) return;
  const what = place.path.length === 0 ? shape.go : place.path.join(".");
  throw badRequest(`${what} has ${count} entries, at most ${JSON_ENTRIES_MAX} are allowed`);
}

export function jsonKind(value: unknown): string {
  if (Array.isArray(value)) return "array";
  return typeof value === "boolean" ? "bool" : typeof value;
}

/** Go's json.UnmarshalTypeError. */
function mismatch(shape: Shape, found: string, { struct: owner, path }: Place): SwarmError {
  const target = path.length === 0 ? "Go value" : `Go struct field ${owner}.${path.join(".")}`;
  const { code, message, details } = badRequest(
    `json: cannot unmarshal ${found} into ${target} of type ${shape.go}`,
  );
  return new SwarmError(code, message, { ...details, field: path.join("."), expected: shape.kind });
}
