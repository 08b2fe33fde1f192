import { goFloat, goQuote } from "../../../base/go-text.ts";
import { show, typeName, type Value } from "./values.ts";

/** Go's `fmt.Sprintf`, for the function `printf` of templates. */

/** A directive such as `%-8.2f`: flags, width, precision and verb. `*` takes a number from the arguments. */
const VERB = /%([-+# 0]*)(\d+|\*)?(?:\.(\d+|\*)?)?(.|$)/gsu;
const HAS_PRECISION = /\./;
/** Go's limit. */
const MAX_WIDTH = 1_000_000;
/**
 * Limits memory: further directives print nothing. The template then fails anyway, because its limit is
 * lower.
 */
const MAX_LENGTH = 10_000_000;
const HEX = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, "0"));
const MAX_CODE_POINT = 0x10_ffff;
const RADIX: Readonly<Record<string, number>> = { b: 2, o: 8, O: 8, d: 10, x: 16, X: 16 };

interface Directive {
  readonly flags: string;
  readonly width: number;
  /** Null if the verb has none. */
  readonly precision: number | null;
  readonly verb: string;
}

/** `fmt.Sprintf`. As in Go, errors in the format appear in the result. */
export function sprintf(format: string, args: readonly Value[]): string {
  let next = 0;
  let length = 0;
  const text = format.replace(
    VERB,
    (all: string, flags: string, width, precision, verb: string) => {
      const numberOrArgument = (given: string | undefined): number =>
        given === "*" ? Number(args[next++]) : Number(given ?? 0);
      const directive = {
        flags,
        width: Math.min(numberOrArgument(width), MAX_WIDTH),
        precision: HAS_PRECISION.test(all.slice(0, -1)) ? numberOrArgument(precision) : null,
        verb,
      };
      if (verb === "%") return "%";
      if (verb === "") return "%!(NOVERB)";
      if (next >= args.length) return `%!${verb}(MISSING)`;
      if (length > MAX_LENGTH) return "";
      const printed = pad(directive, print(directive, args[next++]));
      length += printed.length;
      return printed;
    },
  );
  const extra = args.slice(next).map(arg => `${typeName(arg)}=${show(arg)}`);
  return extra.length === 0 ? text : `${text}%!(EXTRA ${extra.join(", ")})`;
}

function pad({ flags, width, verb }: Directive, text: string): string {
  if (flags.includes("-")) return text.padEnd(width);
  // The flag `0` pads with zeros after the sign, except for the verbs %s, %q, %v and %T.
  if (!flags.includes("0") || "sqvT".includes(verb)) return text.padStart(width);
  const sign = /^[+-]/.exec(text)?.[0] ?? "";
  return sign + text.slice(sign.length).padStart(width - sign.length, "0");
}

function print(directive: Directive, value: Value): string {
  const { verb } = directive;
  if (verb === "v") return show(value);
  if (verb === "T") return typeName(value);
  const text = printByType(directive, value);
  return text ?? `%!${verb}(${typeName(value)}=${show(value)})`;
}

/** Null if the verb does not fit the type of the value. */
function printByType(directive: Directive, value: Value): string | null {
  if (typeof value === "string") return printText(directive, value);
  if (typeof value === "number") return printNumber(directive, value);
  if (typeof value === "boolean" && directive.verb === "t") return String(value);
  return printParts(directive, value);
}

/** Prints the items of a list with the same verb. */
function printParts(directive: Directive, value: Value): string | null {
  if (!Array.isArray(value)) return null;
  return `[${value.map((item: Value) => print(directive, item)).join(" ")}]`;
}

function printText({ verb, precision, flags }: Directive, value: string): string | null {
  const text = precision === null ? value : beginningOf(value, precision);
  if (verb === "s") return text;
  if (verb === "q") return goQuote(text);
  if (verb !== "x" && verb !== "X") return null;
  const bytes = Array.from(new TextEncoder().encode(text), byte => HEX[byte]);
  const hex = bytes.join(flags.includes(" ") ? " " : "");
  return verb === "x" ? hex : hex.toUpperCase();
}

/** The first `count` code points. Each can take two UTF-16 units. */
function beginningOf(text: string, count: number): string {
  return [...text.slice(0, 2 * count)].slice(0, count).join("");
}

function printNumber({ verb, precision, flags }: Directive, value: number): string | null {
  const sign = signOf(value, flags);
  const size = Math.abs(value);
  const radix = RADIX[verb];
  if (radix !== undefined && Number.isInteger(value)) {
    const digits = size.toString(radix);
    const hexPrefix = flags.includes("#") && radix === 16 ? "0x" : "";
    const prefix = verb === "O" ? "0o" : hexPrefix;
    return sign + (verb === "X" ? (prefix + digits).toUpperCase() : prefix + digits);
  }
  if (verb === "c" && Number.isInteger(value)) return character(value);
  if (verb === "q" && Number.isInteger(value)) return `'${character(value)}'`;
  if (verb === "U" && Number.isInteger(value)) {
    return `U+${size.toString(16).toUpperCase().padStart(4, "0")}`;
  }
  // Whole numbers count as Go's int, for which the verbs of floats below are errors.
  if (Number.isInteger(value)) return null;
  if (verb === "f" || verb === "F") return sign + size.toFixed(precision ?? 6);
  if (verb === "g")
    return sign + (precision === null ? goFloat(size) : size.toPrecision(precision));
  // Go writes at least two digits in the exponent. `$10$2` is group 1, a zero, and group 2.
  if (verb === "e")
    return sign + size.toExponential(precision ?? 6).replace(/e([+-])(\d)$/, "e$10$2");
  return null;
}

function signOf(value: number, flags: string): string {
  if (value < 0) return "-";
  if (flags.includes("+")) return "+";
  return flags.includes(" ") ? " " : "";
}

function character(code: number): string {
  return code >= 0 && code <= MAX_CODE_POINT ? String.fromCodePoint(code) : "\ufffd";
}
