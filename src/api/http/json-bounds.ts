import { SwarmError } from "../../base/errors.ts";

/** The limit of nesting. No document of Docker's API is this deep. */
export const MAX_JSON_DEPTH = 64;
/**
 * Limit of values in one document. The largest service has a tenth of them in each of its lists.
 * Parsing and checking a million takes a second.
 */
export const MAX_JSON_VALUES = 100_000;

const QUOTE = 0x22;
const COMMA = 0x2c;
const OPEN_BRACKET = 0x5b;
const BACKSLASH = 0x5c;
const CLOSE_BRACKET = 0x5d;
const OPEN_BRACE = 0x7b;
const CLOSE_BRACE = 0x7d;

/**
 * Refuses a document that would block the event loop, before it is parsed. It reads the text once,
 * skips strings and allocates nothing. Throws invalid_argument.
 */
export function checkJsonBounds(text: string): void {
  let depth = 0;
  let values = 0;
  for (let at = 0; at < text.length; at += 1) {
    const char = text.charCodeAt(at);
    if (char === QUOTE) at = endOfString(text, at);
    else if (char === COMMA) values += 1;
    else if (char === OPEN_BRACE || char === OPEN_BRACKET) {
      depth += 1;
      values += 1;
      if (depth > MAX_JSON_DEPTH) {
        throw new SwarmError("invalid_argument", "exceeded max depth of JSON document");
      }
    } else if (char === CLOSE_BRACE || char === CLOSE_BRACKET) depth -= 1;
    if (values > MAX_JSON_VALUES) {
      const limit = `at most ${MAX_JSON_VALUES} are allowed`;
      throw new SwarmError("invalid_argument", `the JSON document has too many values: ${limit}`);
    }
  }
}

/** Returns the position of the closing quote. */
function endOfString(text: string, start: number): number {
  for (let from = start + 1; ;) {
    const quote = text.indexOf('"', from);
    if (quote < 0) return text.length;
    let escapes = 0;
    while (text.charCodeAt(quote - 1 - escapes) === BACKSLASH) escapes += 1;
    if (escapes % 2 === 0) return quote;
    from = quote + 1;
  }
}
