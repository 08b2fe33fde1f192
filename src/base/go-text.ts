/** Values as the Go programs of Docker read and print them. */

const ESCAPES: ReadonlyMap<string, string> = new Map([
  ['"', '\\"'],
  ["\\", "\\\\"],
  ["\x07", "\\a"],
  ["\b", "\\b"],
  ["\f", "\\f"],
  ["\n", "\\n"],
  ["\r", "\\r"],
  ["\t", "\\t"],
  ["\v", "\\v"],
]);

/** Quotes a string like Go's %q. */
export function goQuote(text: string): string {
  const quoted = text.replace(/["\\]|[\p{C}\u2028\u2029]/gu, char => {
    const code = char.codePointAt(0) ?? 0;
    const hex = code.toString(16);
    if (code < 0x80) return ESCAPES.get(char) ?? `\\x${hex.padStart(2, "0")}`;
    return code > 0xffff ? `\\U${hex.padStart(8, "0")}` : `\\u${hex.padStart(4, "0")}`;
  });
  return `"${quoted}"`;
}

const SIMPLE_ESCAPES: ReadonlyMap<string, string> = new Map([
  ...[...ESCAPES].map(([char, escaped]): [string, string] => [escaped.slice(1), char]),
  ["'", "'"],
]);
const ESCAPE =
  /\\(?:([abfnrtv\\"'])|x([\da-fA-F]{2})|u([\da-fA-F]{4})|U([\da-fA-F]{8})|([0-7]{3})|.?)/gs;
const MAX_CODE_POINT = 0x10_ffff;

/** Returns the text of a Go literal with any of Go's three quotes. Null for an invalid escape. */
export function goUnquote(literal: string): string | null {
  const inner = literal.slice(1, -1);
  if (literal.startsWith("`")) return inner.replaceAll("\r", "");
  let valid = true;
  const text = inner.replace(ESCAPE, (_all, simple, byte, short, long, octal) => {
    if (simple !== undefined) return SIMPLE_ESCAPES.get(simple) ?? "";
    const hex = byte ?? short ?? long;
    const code = hex === undefined ? Number.parseInt(octal, 8) : Number.parseInt(hex, 16);
    if (code <= MAX_CODE_POINT) return String.fromCodePoint(code);
    valid = false;
    return "";
  });
  return valid ? text : null;
}

const EXPONENT_MIN = -4;
const EXPONENT_END = 6;

/** Prints a number like Go's %g for a float64: with an exponent below 1e-4 and from 1e6 on. */
export function goFloat(value: number): string {
  const [digits = "", power = "0"] = value.toExponential().split("e");
  const exponent = Number(power);
  if (exponent >= EXPONENT_MIN && exponent < EXPONENT_END) return String(value);
  const sign = exponent < 0 ? "-" : "+";
  return `${digits}e${sign}${String(Math.abs(exponent)).padStart(2, "0")}`;
}
