import { compareText } from "../../../base/text.ts";
import { sprintf } from "./printf.ts";
import { type GoMap, isList, isMap, isTrue, show, typeName, type Value } from "./values.ts";

/** A function for templates. Throws a FunctionFault. */
export type TemplateFunction = (args: readonly Value[]) => Value;

/** The error of a function. The message is for the author of the template. */
export class FunctionFault extends Error {}

const HTML: Readonly<Record<string, string>> = {
  "&": "&amp;",
  "<": "&lt;",
  ">": "&gt;",
  '"': "&#34;",
  "'": "&#39;",
};

/**
 * The functions of every Go template. execute.ts implements `and` and `or` itself, because they do not
 * evaluate all arguments.
 */
export const BUILTINS: ReadonlyMap<string, TemplateFunction> = new Map<string, TemplateFunction>([
  ["not", ([value]) => !isTrue(value)],
  ["len", ([value]) => lengthOf(value)],
  ["index", ([value, ...keys]) => keys.reduce(itemOf, value)],
  ["slice", ([value, from = 0, to = lengthOf(value)]) => sliceOf(value, from, to)],
  ["print", args => printed(args)],
  ["println", args => `${args.map(show).join(" ")}\n`],
  ["printf", ([format, ...args]) => sprintf(textOf(format), args)],
  ["html", args => printed(args).replace(/[&<>"']/g, char => HTML[char] ?? char)],
  [
    "js",
    args =>
      JSON.stringify(printed(args))
        .slice(1, -1)
        .replace(/[<>&=']/g, jsEscape),
  ],
  ["urlquery", args => new URLSearchParams([["", printed(args)]]).toString().slice(1)],
  ["eq", equalsAny],
  ["ne", ([a, b]) => compare(a, b) !== 0],
  ["lt", ([a, b]) => ordered(a, b) < 0],
  ["le", ([a, b]) => ordered(a, b) <= 0],
  ["gt", ([a, b]) => ordered(a, b) > 0],
  ["ge", ([a, b]) => ordered(a, b) >= 0],
]);

/** The smallest and largest number of arguments. Functions that are not listed take any number. */
export const ARGUMENTS: ReadonlyMap<string, readonly [number, number]> = new Map([
  ["not", [1, 1]],
  ["len", [1, 1]],
  ["index", [1, Number.POSITIVE_INFINITY]],
  ["slice", [1, 4]],
  ["printf", [1, Number.POSITIVE_INFINITY]],
  ["eq", [1, Number.POSITIVE_INFINITY]],
  ["ne", [2, 2]],
  ["lt", [2, 2]],
  ["le", [2, 2]],
  ["gt", [2, 2]],
  ["ge", [2, 2]],
]);

function jsEscape(char: string): string {
  return char === "'" ? "\\'" : `\\u00${char.charCodeAt(0).toString(16).toUpperCase()}`;
}

function textOf(value: Value): string {
  if (typeof value === "string") return value;
  throw new FunctionFault(`expected string; found ${show(value)}`);
}

/** `fmt.Sprint`: adds a space between two arguments if neither is a string. */
function printed(args: readonly Value[]): string {
  return args
    .map((arg, i) => {
      const before = args[i - 1];
      const gap = i > 0 && typeof before !== "string" && typeof arg !== "string";
      return (gap ? " " : "") + show(arg);
    })
    .join("");
}

function lengthOf(value: Value): number {
  if (typeof value === "string") return new TextEncoder().encode(value).length;
  if (isList(value)) return value.length;
  if (isMap(value)) return Object.keys(value).length;
  throw new FunctionFault(`len of type ${typeName(value)}`);
}

function itemOf(value: Value, key: Value): Value {
  // Go counts the bytes of a string, not its characters.
  if (typeof value === "string") {
    const bytes = new TextEncoder().encode(value);
    const byte = typeof key === "number" ? bytes[key] : undefined;
    // The key is invalid. Looking it up in an empty list always throws, with the error that Go has for it.
    return byte ?? itemOf([], key);
  }
  if (isList(value)) {
    if (typeof key !== "number") {
      throw new FunctionFault(`cannot index slice/array with type ${typeName(key)}`);
    }
    if (key >= 0 && key < value.length) return value[key];
    throw new FunctionFault(`index out of range: ${show(key)}`);
  }
  if (isMap(value)) {
    if (typeof key !== "string") {
      throw new FunctionFault(`value has type ${typeName(key)}; should be string`);
    }
    return Object.hasOwn(value, key) ? value[key] : zeroOf(value);
  }
  if (value === null || value === undefined) throw new FunctionFault("index of untyped nil");
  throw new FunctionFault(`can't index item of type ${typeName(value)}`);
}

/** The value for a missing key of a map: the empty string if its values are strings. */
export function zeroOf(map: GoMap): Value {
  return typeName(map) === "map[string]string" ? "" : null;
}

function sliceOf(value: Value, from: Value, to: Value): Value {
  if (typeof value !== "string" && !isList(value)) {
    throw new FunctionFault(`can't slice item of type ${typeName(value)}`);
  }
  const start = Number(from);
  const end = Number(to);
  const length = lengthOf(value);
  if (!(start >= 0 && end <= length)) {
    throw new FunctionFault(`index out of range: ${start >= 0 ? end : start}`);
  }
  if (start > end) throw new FunctionFault(`invalid slice index: ${start} > ${end}`);
  if (isList(value)) return value.slice(start, end);
  return new TextDecoder().decode(new TextEncoder().encode(value).slice(start, end));
}

/** Whether the first argument equals one of the others. */
function equalsAny([first, ...others]: readonly Value[]): boolean {
  if (others.length === 0) throw new FunctionFault("missing argument for comparison");
  return others.some(other => compare(first, other) === 0);
}

/** 0 if the values are equal, else 1. */
function compare(a: Value, b: Value): number {
  const isNilA = a === null || a === undefined;
  const isNilB = b === null || b === undefined;
  if (isNilA || isNilB) return isNilA && isNilB ? 0 : 1;
  if (typeof a === "object" || typeof b === "object") {
    throw new FunctionFault(`non-comparable type ${typeName(typeof a === "object" ? a : b)}`);
  }
  if (typeof a !== typeof b) throw new FunctionFault("incompatible types for comparison");
  return a === b ? 0 : 1;
}

/**
 * Negative if `a` is less than `b`, 0 if they are equal, else positive. Only numbers and strings have an
 * order.
 */
function ordered(a: Value, b: Value): number {
  if (typeof a === "number" && typeof b === "number") return a - b;
  if (typeof a === "string" && typeof b === "string") return compareText(a, b);
  throw new FunctionFault(
    typeof a === typeof b ? "invalid type for comparison" : "incompatible types for comparison",
  );
}
