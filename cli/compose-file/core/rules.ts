/** Rules for the values of a compose file. The terms are those of JSON Schema, which docker uses. */
export type TypeName = "string" | "number" | "integer" | "boolean" | "null" | "object" | "array";

export interface Rule {
  readonly types?: readonly TypeName[];
  readonly properties?: Readonly<Record<string, Rule>>;
  /** Rules for keys that match a pattern. */
  readonly patterns?: readonly (readonly [RegExp, Rule])[];
  /** Refuses keys that neither `properties` nor `patterns` have. */
  readonly closed?: boolean;
  readonly required?: readonly string[];
  readonly items?: Rule;
  readonly unique?: boolean;
  readonly oneOf?: readonly Rule[];
  readonly allowed?: readonly string[];
  readonly least?: number;
  readonly format?: "ports" | "duration";
}

export const ANYTHING: Rule = {};
export const STRING: Rule = { types: ["string"] };
export const BOOLEAN: Rule = { types: ["boolean"] };
export const INTEGER: Rule = { types: ["integer"] };
export const NUMBER: Rule = { types: ["number"] };
export const NOTHING: Rule = { types: ["null"] };
export const DURATION: Rule = { types: ["string"], format: "duration" };
export const STRINGS = arrayOf(STRING);
export const UNIQUE_STRINGS = arrayOf(STRING, true);

export function arrayOf(items: Rule, unique = false): Rule {
  return { types: ["array"], items, unique };
}

export function either(...oneOf: readonly Rule[]): Rule {
  return { oneOf };
}

/** A mapping with any keys. Its values have one of these types. */
export function mappingTo(...types: readonly TypeName[]): Rule {
  return { types: ["object"], patterns: [[/^.+$/, { types }]] };
}
