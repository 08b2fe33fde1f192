import { composeError, quoted } from "../errors.ts";
import { type LookUp, substitute, type Variables } from "../interpolate.ts";

/** The grammar of `docker compose` for `.env`, `env_file` and `label_file`. */

/** Spaces, empty lines and comments between assignments. */
const GAP = /\s+|#.*/y;
const NAME = /(?:export[^\S\n]+)?([^=:\n]*)(?:([=:])[^\S\n]*)?/y;
const VALID_NAME = /^[\p{L}\p{N}_.[\]-]+$/u;
const ESCAPE = /\\(?:[abfnrtv$"\\]|0[0-3][0-7]{2})/g;
const ESCAPED: Readonly<Record<string, string>> = {
  a: "\u0007",
  b: "\b",
  f: "\f",
  n: "\n",
  r: "\r",
  t: "\t",
  v: "\v",
  // Variables are replaced afterwards.
  $: "$$",
};

function unescaped(text: string): string {
  return text.replace(ESCAPE, sequence => {
    const rest = sequence.slice(1);
    return rest.length > 1
      ? String.fromCodePoint(Number.parseInt(rest, 8))
      : (ESCAPED[rest] ?? rest);
  });
}

interface Value {
  readonly text: string;
  readonly hasVariables: boolean;
  /** The position behind it. */
  readonly end: number;
}

/** Null if the quote is not closed. */
function quotedValue(text: string, start: number): Value | null {
  const quote = text[start];
  let inner = "";
  for (let at = start + 1; at < text.length; at += 1) {
    const char = text[at];
    if (char === quote) {
      const hasVariables = quote === '"';
      return { text: hasVariables ? unescaped(inner) : inner, hasVariables, end: at + 1 };
    }
    if (char === "\\") {
      at += 1;
      inner += text[at] === quote ? quote : char + text.charAt(at);
    } else inner += char;
  }
  return null;
}

function valueAt(text: string, start: number): Value | null {
  if (text[start] === '"' || text[start] === "'") return quotedValue(text, start);
  const lineEnd = text.indexOf("\n", start);
  const end = lineEnd < 0 ? text.length : lineEnd;
  const [bare = ""] = text.slice(start, end).split(" #", 1);
  return { text: bare.trimEnd(), hasVariables: true, end };
}

function matchAt(pattern: RegExp, text: string, at: number): RegExpExecArray | null {
  pattern.lastIndex = at;
  return pattern.exec(text);
}

/**
 * Adds the assignments of a file to `values`. Variables in it come from `variables`, else from
 * `values`. Errors have the file and the line, but never a value.
 */
export function readDotenv(
  file: { readonly name: string; readonly text: string },
  values: Map<string, string>,
  variables: Variables,
): void {
  const text = file.text.replaceAll(/\r\n?/g, "\n");
  const lookUp: LookUp = name => variables.lookUp(name) ?? values.get(name);
  let at = 0;
  let line = 1;
  const moveTo = (end: number): void => {
    for (; at < end; at += 1) if (text[at] === "\n") line += 1;
  };
  while (at < text.length) {
    const gap = matchAt(GAP, text, at);
    if (gap !== null) {
      moveTo(at + gap[0].length);
      continue;
    }
    const place = `${file.name}: line ${line}`;
    const [head = "", written = "", separator] = matchAt(NAME, text, at) ?? [];
    const name = written.trimEnd();
    if (!VALID_NAME.test(name)) throw invalidName(place, name, separator !== undefined);
    moveTo(at + head.length);
    if (separator === undefined) {
      const inherited = lookUp(name);
      if (inherited !== undefined) values.set(name, inherited);
      continue;
    }
    const value = valueAt(text, at);
    if (value === null) throw composeError(`${place}: the value of ${name} has no closing quote`);
    const filling = { ...variables, lookUp, isCompose: true, hidesValues: true };
    values.set(name, value.hasVariables ? substitute(value.text, place, filling) : value.text);
    moveTo(value.end);
  }
}

/** A line without an assignment may be part of a password. */
function invalidName(place: string, name: string, isAssigned: boolean): Error {
  const what = isAssigned ? `${quoted(name)} is not a valid variable name` : "invalid line";
  return composeError(`${place}: ${what}. Write NAME=VALUE, and put several lines in quotes`);
}
