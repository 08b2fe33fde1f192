import { goFloat } from "../../../base/go-text.ts";
import { compareText } from "../../../base/text.ts";

/** The values in templates: JSON, Go structs, and undefined for "no value". */
export type Value =
  | string
  | number
  | boolean
  | null
  | undefined
  | readonly Value[]
  | GoStruct
  | { readonly [key: string]: Value };

/** An object with fixed fields. The error for a missing field names its Go type. */
export class GoStruct {
  readonly type: string;
  readonly fields: Readonly<Record<string, Value>>;

  constructor(type: string, fields: Readonly<Record<string, Value>>) {
    this.type = type;
    this.fields = fields;
  }
}

export type GoMap = { readonly [key: string]: Value };

export function isList(value: Value): value is readonly Value[] {
  return Array.isArray(value);
}

export function isMap(value: Value): value is GoMap {
  return typeof value === "object" && value !== null && !isList(value) && !isStruct(value);
}

export function isStruct(value: Value): value is GoStruct {
  return value instanceof GoStruct;
}

/** The entries of a map in Go's order for printing and loops. */
export function sortedEntries(map: GoMap): readonly (readonly [string, Value])[] {
  return Object.entries(map).sort(([a], [b]) => compareText(a, b));
}

/** Whether Go considers the value non-empty. `if`, `and`, `or` and `not` use this. */
export function isTrue(value: Value): boolean {
  if (isList(value)) return value.length > 0;
  if (isMap(value)) return Object.keys(value).length > 0;
  return Boolean(value);
}

export function typeName(value: Value): string {
  if (value === null || value === undefined) return "<nil>";
  if (isStruct(value)) return value.type;
  if (isList(value)) return "[]interface {}";
  if (typeof value === "number") return Number.isInteger(value) ? "int" : "float64";
  if (typeof value === "boolean") return "bool";
  if (typeof value === "string") return "string";
  const texts = Object.values(value).every(item => typeof item === "string");
  return texts ? "map[string]string" : "map[string]interface {}";
}

/** Prints a value like Go's `%v`. */
export function show(value: Value): string {
  if (value === null || value === undefined) return "<nil>";
  if (typeof value === "number" && !Number.isInteger(value)) return goFloat(value);
  if (typeof value !== "object") return String(value);
  if (isList(value)) return `[${value.map(show).join(" ")}]`;
  if (isStruct(value)) return `{${Object.values(value.fields).map(show).join(" ")}}`;
  return `map[${sortedEntries(value)
    .map(([key, item]) => `${key}:${show(item)}`)
    .join(" ")}]`;
}
