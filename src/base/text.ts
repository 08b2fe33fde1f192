import { SwarmError } from "./errors.ts";

export interface TextRules {
  /** Accepts UTF-16 if the text begins with its byte order mark. */
  readonly utf16?: boolean;
}

/**
 * Decodes a file that a user wrote. `name` is the file's name in errors. Throws invalid_argument
 * for an unknown encoding, because the text would be damaged silently.
 */
export function decodeText(bytes: Uint8Array, name: string, rules: TextRules = {}): string {
  const utf16 = utf16Of(bytes);
  if (utf16 !== null) {
    if (rules.utf16 === true) return new TextDecoder(utf16).decode(bytes);
    throw new SwarmError("invalid_argument", `${name} is UTF-16 text: save it as UTF-8`);
  }
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(bytes);
  } catch {
    const line = lineOfFault(bytes);
    const message = `${name} is not UTF-8 text (line ${line}): save it as UTF-8`;
    throw new SwarmError("invalid_argument", message);
  }
}

/** The parts before and after the first `=`. Without `=`, the value is empty. */
export function keyValue(text: string): readonly [key: string, value: string] {
  const at = text.indexOf("=");
  return at < 0 ? [text, ""] : [text.slice(0, at), text.slice(at + 1)];
}

/** The text, or its beginning and "…" if it is longer than `max` characters. */
export function shortened(text: string, max: number): string {
  return text.length <= max ? text : `${text.slice(0, max)}…`;
}

/** The UTF-16 encoding that the byte order mark names. Null if the bytes do not begin with one. */
export function utf16Of([first, second]: Uint8Array): "utf-16le" | "utf-16be" | null {
  if (first === 0xff && second === 0xfe) return "utf-16le";
  return first === 0xfe && second === 0xff ? "utf-16be" : null;
}

/** The first line that decodes to a replacement character although its bytes do not contain one. */
function lineOfFault(bytes: Uint8Array): number {
  const lines = new TextDecoder().decode(bytes).split("\n");
  const encoder = new TextEncoder();
  let offset = 0;
  for (const [i, line] of lines.entries()) {
    const length = encoder.encode(line).length;
    const same = encoder.encode(line).every((byte, at) => byte === bytes[offset + at]);
    if (!same) return i + 1;
    offset += length + 1;
  }
  return lines.length;
}

/** The maximum number of items that a message lists, however large the cluster is. */
const LISTED_MAX = 3;

/** The first items, and how many more there are. */
export function listed(items: readonly string[]): string {
  const more = items.length - LISTED_MAX;
  const shown = items.slice(0, LISTED_MAX).join("; ");
  return more > 0 ? `${shown}; and ${more} more` : shown;
}

/** The order of Go's sort.Strings: by code unit, independent of the language. */
export function compareText(a = "", b = ""): number {
  if (a < b) return -1;
  return a > b ? 1 : 0;
}
