import { boundedText, countOf, fieldsOf, itemsOf, textMapOf, timeOf } from "./untrusted.ts";

/**
 * Builds decoders of untrusted JSON from declarations, which also give the types:
 *
 *     export interface Point extends json.Decoded<typeof decodePoint> {}
 *     export const decodePoint = json.object({ name: json.text(), isNew: json.flag });
 *
 * Like the functions of untrusted.ts, these never throw: they cut what is too long, and replace what is
 * invalid. The shapes of shape.ts are for requests of clients, which are refused instead.
 */

/** Any function of this type can be part of a declaration. It returns undefined for "leave this out". */
export type Decoder<T> = (value: unknown) => T;

/** The type of a decoder's valid results. An interface that extends it gives it a name in errors. */
export type Decoded<D extends Decoder<unknown>> = NonNullable<ReturnType<D>>;

/** Tests a value as it was sent, before it is decoded. */
type IsPresent = (value: unknown) => boolean;

const isDefined: IsPresent = value => value !== undefined;
export const isString: IsPresent = value => typeof value === "string";

export function text(maxBytes?: number): Decoder<string> {
  return value => boundedText(value, maxBytes);
}

/** An integer from 0 to `max`. Other values become 0. */
export function count(max?: number): Decoder<number> {
  return value => countOf(value, max);
}

export const time: Decoder<number> = timeOf;

/** Everything but `true` becomes false. */
export const boolean: Decoder<boolean> = value => value === true;

/** A field that is `true` or absent. */
export const flag: Decoder<true | undefined> = oneOf([true]);

/** Leaves out what is neither `true` nor `false`. */
export const strictBoolean: Decoder<boolean | undefined> = oneOf([true, false]);

/** Other values become `fallback`. Without one, they are left out. */
export function oneOf<const T, const Fallback = undefined>(
  values: readonly T[],
  fallback?: Fallback,
): Decoder<NoInfer<T | Fallback>> {
  return value => values.find(known => known === value) ?? (fallback as Fallback);
}

/** Reads the first `max` items, and leaves out those that are decoded as null or undefined. */
export function list<T>(max: number, item: Decoder<T>): Decoder<readonly NonNullable<T>[]> {
  return value => itemsOf(value, max, sent => item(sent) ?? null);
}

/** A list of strings, without the empty ones. */
export function names(max: number): Decoder<readonly string[]> {
  return list(max, nonEmpty(text()));
}

export function textMap(max: number): Decoder<Readonly<Record<string, string>>> {
  return value => textMapOf(value, max);
}

/** Leaves out a result that fails the test. */
export function where<T>(decode: Decoder<T>, test: (result: T) => boolean): Decoder<T | undefined> {
  return value => {
    const result = decode(value);
    return test(result) ? result : undefined;
  };
}

/** Leaves out an empty string or list. */
export function nonEmpty<T extends { readonly length: number }>(
  decode: Decoder<T>,
): Decoder<T | undefined> {
  return where(decode, ({ length }) => length > 0);
}

/** A field that is absent if it was not sent, or is decoded as null. */
export function optional<T>(
  decode: Decoder<T>,
  isPresent = isDefined,
): Decoder<NonNullable<T> | undefined> {
  return value => (isPresent(value) ? (decode(value) ?? undefined) : undefined);
}

/** A field that is null if it was not sent, or was sent as null. */
export function nullable<T>(
  decode: Decoder<T>,
  isPresent: IsPresent = value => value !== undefined && value !== null,
): Decoder<T | null> {
  return value => (isPresent(value) ? decode(value) : null);
}

interface RequiredField<T> {
  readonly required: Decoder<T | undefined>;
}

/** A field without which its object is null: it must be sent, and `decode` must not leave it out. */
export function required<T>(
  decode: Decoder<T | undefined>,
  isPresent = isDefined,
): RequiredField<T> {
  return { required: value => (isPresent(value) ? decode(value) : undefined) };
}

type Field<T = unknown> = Decoder<T> | RequiredField<T>;
type Fields = Readonly<Record<string, Field>>;

/** For `satisfies`, where a type is declared by hand: the compiler then asks for each of its fields. */
export type FieldsOf<T> = { readonly [K in keyof Required<T>]: Field<T[K]> };

type ValueOf<F> = F extends Field<infer T> ? Exclude<T, undefined> : never;
type OptionalKeys<F> = {
  [K in keyof F]: F[K] extends Decoder<infer T> ? (undefined extends T ? K : never) : never;
}[keyof F];
type Values<F> = { readonly [K in keyof F]: ValueOf<F[K]> };
/** Makes editors and error messages show one plain object, with the comments of its fields. */
type Plain<T> = { [K in keyof T]: T[K] } & {};
/** The type of an object with these fields, for a group of fields that several objects share. */
export type ObjectOf<F> = Plain<
  Omit<Values<F>, OptionalKeys<F>> & Partial<Pick<Values<F>, OptionalKeys<F>>>
>;
type NullIfRequired<F> = F extends RequiredField<unknown> ? null : never;

/** An object with only these fields. One that is left out is absent, never a key with undefined. */
export function object<F extends Fields>(
  fields: F,
): Decoder<ObjectOf<F> | NullIfRequired<F[keyof F]>>;
export function object(fields: Fields): Decoder<object | null> {
  const entries = Object.entries(fields);
  return value => {
    const sent = fieldsOf(value);
    const result: Record<string, unknown> = {};
    for (const [key, field] of entries) {
      const isRequired = typeof field !== "function";
      const decoded = isRequired ? field.required(sent[key]) : field(sent[key]);
      if (decoded !== undefined) result[key] = decoded;
      else if (isRequired) return null;
    }
    return result;
  };
}
