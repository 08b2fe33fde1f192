import { errorMessage, SwarmError } from "../../base/errors.ts";
import type { Filters } from "../../control/views.ts";
import { jsonKind } from "../../model/validation/decode.ts";
import { parseJson } from "./json-body.ts";

const FALSE_WORDS = new Set(["", "0", "no", "false", "none"]);

/** Reads a boolean parameter as Docker does: all but a few words are true. */
export function boolParam(query: URLSearchParams, name: string): boolean {
  return !FALSE_WORDS.has((query.get(name) ?? "").trim().toLowerCase());
}

/** Returns the reader of a string parameter. */
export function textParam(otherwise = ""): (query: URLSearchParams, name: string) => string {
  return (query, name) => query.get(name) ?? otherwise;
}

/** Returns the reader of a number that is not negative, such as a time in milliseconds. */
export function countParam(otherwise: number): (query: URLSearchParams, name: string) => number {
  return (query, name) => {
    const text = query.get(name) || `${otherwise}`;
    if (/^\d{1,15}$/.test(text)) return Number(text);
    throw new SwarmError(
      "invalid_argument",
      `${name} must be a non-negative integer, not '${text}'`,
    );
  };
}

const TRUE_WORDS = new Set(["1", "t", "T", "TRUE", "true", "True"]);
const NOT_TRUE_WORDS = new Set(["0", "f", "F", "FALSE", "false", "False", ""]);

/** Reads a boolean parameter as Go does. `problem` returns Docker's error for an invalid value. */
export function strictBoolParam(
  query: URLSearchParams,
  name: string,
  problem = badBool(name),
): boolean {
  const raw = query.get(name) ?? "";
  if (TRUE_WORDS.has(raw)) return true;
  if (NOT_TRUE_WORDS.has(raw)) return false;
  throw new SwarmError("invalid_argument", problem(raw));
}

function badBool(name: string): (raw: string) => string {
  return raw =>
    `invalid value for ${name}: ${raw}: strconv.ParseBool: parsing ${JSON.stringify(raw)}: invalid syntax`;
}

const UINT64_END = 2n ** 64n;

/** The `version` parameter of an update. The error names the resource, as in Docker. */
export function versionParam(
  query: URLSearchParams,
  refusal: (raw: string, problem: string) => string,
): number {
  const raw = query.get("version") ?? "";
  const isNumber = /^\d{1,64}$/.test(raw);
  if (!isNumber || BigInt(raw) >= UINT64_END) {
    const problem = isNumber ? "value out of range" : "invalid syntax";
    throw new SwarmError("invalid_argument", refusal(raw, problem));
  }
  return Number(raw);
}

/** `invalid service version 'x': strconv.ParseUint: parsing "x": invalid syntax`. */
export function badVersion(noun: string): (raw: string, problem: string) => string {
  return (raw, problem) =>
    `invalid ${noun} version '${raw}': strconv.ParseUint: parsing ${JSON.stringify(raw)}: ${problem}`;
}

const MAX_FILTERS = 64;
/** The limit of values per filter, because each object is compared with each value. */
const MAX_VALUES = 1_000;
/** For most lists, Docker answers invalid filters with status 500. */
const STATUS_500 = { http: 500 } as const;

/**
 * Reads filters in both forms that Docker's clients send: `{"name":["a"]}` and
 * `{"name":{"a":true}}`. Errors have the status 500 as in moby, or 400 if `strict`.
 */
export function filtersParam(query: URLSearchParams, strict = false): Filters {
  const raw = query.get("filters") ?? "";
  if (raw === "") return {};
  const parsed = readFilters(raw, strict);
  const entries = Object.entries(parsed);
  if (entries.length > MAX_FILTERS) {
    throw new SwarmError("invalid_argument", `more than ${MAX_FILTERS} filters`);
  }
  const filters = entries.map(([name, values]) => {
    const distinct = [...new Set(valuesIn(values, strict))];
    if (distinct.length <= MAX_VALUES) return [name, distinct] as const;
    const text = `filter ${name} has ${distinct.length} values, at most ${MAX_VALUES} are allowed`;
    throw new SwarmError("invalid_argument", text);
  });
  return Object.fromEntries(filters);
}

function readFilters(raw: string, strict: boolean): object {
  let parsed: unknown;
  try {
    parsed = parseJson(raw);
  } catch (error) {
    throw malformed(errorMessage(error), strict);
  }
  if (parsed === null) return {};
  if (typeof parsed === "object" && !Array.isArray(parsed)) return parsed;
  throw malformed(unmarshalProblem(parsed, "map[string]map[string]bool"), strict);
}

function valuesIn(values: unknown, strict: boolean): readonly string[] {
  if (Array.isArray(values) && values.every(value => typeof value === "string")) return values;
  if (values === null) return [];
  if (typeof values !== "object" || Array.isArray(values)) {
    throw malformed(unmarshalProblem(values, "map[string]bool"), strict);
  }
  for (const value of Object.values(values)) {
    if (typeof value !== "boolean") throw malformed(unmarshalProblem(value, "bool"), strict);
  }
  return Object.keys(values);
}

function unmarshalProblem(value: unknown, type: string): string {
  return `json: cannot unmarshal ${jsonKind(value)} into Go value of type ${type}`;
}

function malformed(text: string, strict: boolean): SwarmError {
  return new SwarmError("invalid_argument", text, strict ? {} : STATUS_500);
}

/** The URL with other values for these parameters. */
export function withParams(url: string, params: Readonly<Record<string, string>>): string {
  const [path = "", query] = url.split("?");
  const all = new URLSearchParams(query);
  for (const [name, value] of Object.entries(params)) all.set(name, value);
  return `${path}?${all.toString()}`;
}
