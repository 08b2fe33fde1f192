/**
 * A small schema language for the objects of Docker's API, which api-shapes.ts describes with it. A shape
 * gives a field's TypeScript type, how its JSON is checked, the API version that introduced it, and what a
 * zero value means. `go` is the name of the type in Docker's Go code, which error messages quote.
 */

/** The kind of a JSON value, with the limits or parts of that kind. */
type Form =
  | { readonly kind: "string"; readonly go: string; readonly values?: readonly string[] }
  | { readonly kind: "bool"; readonly go: string }
  | { readonly kind: "float"; readonly go: string }
  | { readonly kind: "integer"; readonly go: string; readonly min: number; readonly max: number }
  /** Base64 text (Go's []byte). */
  | { readonly kind: "bytes"; readonly go: string }
  | { readonly kind: "map"; readonly go: string; readonly value: Shape }
  | { readonly kind: "list"; readonly go: string; readonly item: Shape }
  | {
      readonly kind: "struct";
      readonly go: string;
      readonly name: string;
      /** The keys are in lower case, because Go ignores case. */
      readonly fields: ReadonlyMap<string, FieldShape>;
    };

interface FieldShape {
  readonly name: string;
  readonly shape: Shape;
}

interface Annotations {
  /** The minor version of the API that introduced the field. From older clients it is ignored. */
  readonly since?: number;
  /**
   * How the field treats Go's zero values (0, false and the empty string):
   * - `value`: zero differs from a missing field (a pointer in Go).
   * - `shown`: zero means the same as a missing field, and answers contain it (no `omitempty` in Go).
   * - absent: zero means the same as a missing field, and answers leave it out.
   */
  readonly zero?: "value" | "shown";
  /** The default value, which means the same as an absent field. */
  readonly usual?: string;
  /** The field is checked, has no effect, and is not in answers. */
  readonly unused?: boolean;
}

/** A phantom property that carries the type. It does not exist at run time. */
declare const TYPE: unique symbol;

/** A description of JSON that is read as `T`, with the names that Go gives it. */
export type Shape<T = unknown> = Form & Annotations & { readonly [TYPE]?: T };

export type ShapeOf<K extends Shape["kind"]> = Extract<Shape, { kind: K }>;

/** The type of the JSON that this shape describes. */
export type TypeOf<S> = S extends { readonly [TYPE]?: infer T } ? T : never;

export const STRING: Shape<string> = { kind: "string", go: "string" };
export const BOOL: Shape<boolean> = { kind: "bool", go: "bool" };
export const FLOAT32: Shape<number> = { kind: "float", go: "float32" };
export const BYTES: Shape<string> = { kind: "bytes", go: "[]uint8" };
export const INT64 = integer("int64", -(2 ** 63), 2 ** 63);
export const UINT64 = integer("uint64", 0, 2 ** 64);
export const UINT32 = integer("uint32", 0, 2 ** 32 - 1);
export const INT = integer("int", -(2 ** 63), 2 ** 63);
export const DURATION = integer("time.Duration", -(2 ** 63), 2 ** 63);
export const FILE_MODE = integer("fs.FileMode", 0, 2 ** 32 - 1);
export const STRINGS = list(STRING);
export const STRING_MAP = map(STRING);

/**
 * An integer with inclusive bounds. The 64-bit bounds are one more than Go's, because JSON.parse rounds
 * up the largest values, which clients send for "no limit".
 */
export function integer(go: string, min: number, max: number): Shape<number> {
  return { kind: "integer", go, min, max };
}

/** A string type with a name of its own, such as swarm.NodeRole. */
export function named(go: string): Shape<string> {
  return { kind: "string", go };
}

/** The allowed values of a string field. */
export interface Words<T extends string = string> {
  readonly values: readonly T[];
}

/**
 * A string field with a fixed set of values. Other values are refused later, by validation, with
 * Docker's error.
 */
export function oneOf<const T extends string>(
  go: string,
  values: readonly T[],
): Shape<T> & Words<T> {
  return { kind: "string", go, values };
}

/** Whether the string is one of the allowed values, or empty. */
export function isOneOf({ values }: Words, text: string): boolean {
  return text === "" || values.includes(text);
}

export function map<T>(value: Shape<T>): Shape<Readonly<Record<string, T>>> {
  return { kind: "map", go: `map[string]${value.go}`, value };
}

export function list<T>(item: Shape<T>, go = `[]${item.go}`): Shape<readonly T[]> {
  return { kind: "list", go, item };
}

type Fields = Readonly<Record<string, Shape>>;
type StructOf<F extends Fields> = { readonly [K in keyof F]?: TypeOf<F[K]> };

/** `go` is the package-qualified type name: "swarm.ServiceSpec". */
export function struct<F extends Fields>(go: string, fields: F): Shape<StructOf<F>> {
  const name = go.slice(go.lastIndexOf(".") + 1);
  const entries = Object.entries(fields).map(
    ([field, shape]) => [field.toLowerCase(), { name: field, shape }] as const,
  );
  return { kind: "struct", go, name, fields: new Map(entries) };
}

/** A field that came with this minor version of the API. */
export function since<T>(minor: number, shape: Shape<T>): Shape<T> {
  return { ...shape, since: minor };
}

/** A field whose zero differs from an absent field. */
export function pointer<T>(shape: Shape<T>): Shape<T> {
  return { ...shape, zero: "value" };
}

/** A field that answers contain even if it is zero. */
export function shown<T>(shape: Shape<T>): Shape<T> {
  return { ...shape, zero: "shown" };
}

/** A field whose default value `usual` means the same as an absent field. */
export function usually<T extends string>(usual: T, shape: Shape<T>): Shape<T> {
  return { ...shape, usual };
}

/** A field that is checked but has no effect. */
export function unused<T>(shape: Shape<T>): Shape<T> {
  return { ...shape, unused: true };
}

/** The shape of a field. Undefined if the object has no such field. */
export function fieldShape(shape: Shape | undefined, name: string): Shape | undefined {
  return shape?.kind === "struct" ? shape.fields.get(name.toLowerCase())?.shape : undefined;
}
