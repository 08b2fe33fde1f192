import { goUnquote } from "../../../base/go-text.ts";

export type TokenKind =
  | "text"
  | "open"
  | "close"
  | "field"
  | "variable"
  | "word"
  | "string"
  | "number"
  | "dot"
  | "symbol"
  | "space"
  | "end of file";

export interface Token {
  readonly kind: TokenKind;
  readonly text: string;
  readonly at: number;
  /** The value of a string or number. */
  readonly value?: string | number;
}

/** A syntax error and its place. */
export class SyntaxFault extends Error {
  readonly at: number;

  constructor(message: string, at: number) {
    super(message);
    this.at = at;
  }
}

const OPEN = "{{";
const CLOSE = "}}";
/** `{{- ` removes the white space before an action, and ` -}}` that after it. */
const TRIM_OPEN = /^-(?=\s)/;
const TRIM_CLOSE = /\s+-(?=}})/y;
const COMMENT_END = /\*\/(?:\s+-)?}}/g;

/** The tokens of an action. The first pattern that matches wins. */
const PIECES: readonly (readonly [TokenKind, RegExp])[] = [
  ["space", /\s+/y],
  [
    "number",
    /[+-]?(?:0[xX][\da-fA-F_]+|0[bB][01_]+|0[oO][0-7_]+|(?:\d[\d_]*)?\.?\d+(?:[eE][+-]?\d+)?)/y,
  ],
  ["string", /"(?:[^"\\\n]|\\.)*"|`[^`]*`|'(?:[^'\\\n]|\\.[^']*)'/y],
  ["field", /\.[\p{L}_][\p{L}\p{Nd}_]*/uy],
  ["variable", /\$[\p{L}\p{Nd}_]*/uy],
  ["word", /[\p{L}_][\p{L}\p{Nd}_]*/uy],
  ["dot", /\./y],
  ["symbol", /:=|[=|(),]/y],
];

/**
 * Splits a template into plain texts and the tokens of its *actions*, the parts in `{{ }}`. Throws
 * SyntaxFault.
 */
export function tokenize(source: string): readonly Token[] {
  const tokens: Token[] = [];
  let position = 0;
  let trims = false;
  while (position < source.length) {
    const open = source.indexOf(OPEN, position);
    const end = open < 0 ? source.length : open;
    let text = source.slice(position, end);
    if (trims) text = text.trimStart();
    if (open >= 0 && TRIM_OPEN.test(source.slice(open + 2, open + 4))) text = text.trimEnd();
    if (text !== "") tokens.push({ kind: "text", text, at: position });
    if (open < 0) break;
    ({ position, trims } = readAction(source, open, tokens));
  }
  tokens.push({ kind: "end of file", text: "EOF", at: source.length });
  return tokens;
}

interface ActionEnd {
  readonly position: number;
  /** Whether to remove the white space after the action. */
  readonly trims: boolean;
}

/** Appends the tokens of the action (`{{ … }}`) that begins at `open`. A comment has no tokens. */
function readAction(source: string, open: number, tokens: Token[]): ActionEnd {
  const trimmed = TRIM_OPEN.test(source.slice(open + 2, open + 4));
  let position = open + OPEN.length + (trimmed ? 1 : 0);
  // A comment begins right after `{{`, or after `{{-` and one white space.
  const afterSpace = position + source.slice(position, position + 2).search(/\S|$/);
  if (source.startsWith("/*", trimmed ? afterSpace : position))
    return readComment(source, position);
  tokens.push({ kind: "open", text: OPEN, at: open });
  for (;;) {
    TRIM_CLOSE.lastIndex = position;
    const trims = TRIM_CLOSE.test(source);
    const close = trims ? TRIM_CLOSE.lastIndex : position;
    if (source.startsWith(CLOSE, close)) {
      tokens.push({ kind: "close", text: CLOSE, at: close });
      return { position: close + CLOSE.length, trims };
    }
    const token = readToken(source, position);
    tokens.push(token);
    position += token.text.length;
  }
}

function readComment(source: string, from: number): ActionEnd {
  COMMENT_END.lastIndex = from;
  const end = COMMENT_END.exec(source);
  if (end === null) throw new SyntaxFault("unclosed comment", from);
  return { position: COMMENT_END.lastIndex, trims: /\s-}}$/.test(end[0]) };
}

function readToken(source: string, at: number): Token {
  if (at >= source.length) throw new SyntaxFault("unclosed action", at);
  for (const [kind, pattern] of PIECES) {
    pattern.lastIndex = at;
    const text = pattern.exec(source)?.[0];
    if (text === undefined) continue;
    if (kind === "string") return { kind, text, at, ...literalOf(text, at) };
    if (kind === "number") return { kind, text, at, value: numberOf(text, at) };
    return { kind, text, at };
  }
  const char = source[at] ?? "";
  if (char === '"' || char === "'") throw new SyntaxFault("unterminated quoted string", at);
  if (char === "`") throw new SyntaxFault("unterminated raw quoted string", at);
  const code = (source.codePointAt(at) ?? 0).toString(16).toUpperCase().padStart(4, "0");
  throw new SyntaxFault(`bad character U+${code} '${char}'`, at);
}

function literalOf(text: string, at: number): { readonly value: string | number } {
  const value = goUnquote(text);
  if (value === null) throw new SyntaxFault("invalid syntax", at);
  // The value of a character constant is its code point.
  return { value: text.startsWith("'") ? (value.codePointAt(0) ?? 0) : value };
}

function numberOf(text: string, at: number): number {
  const sign = text.startsWith("-") ? -1 : 1;
  const value = sign * Number(text.replace(/^[+-]/, "").replaceAll("_", ""));
  if (Number.isNaN(value)) throw new SyntaxFault(`bad number syntax: ${JSON.stringify(text)}`, at);
  if (!/[.eE]/.test(text) && !Number.isSafeInteger(value)) {
    throw new SyntaxFault(`integer overflow: ${text}`, at);
  }
  return value;
}
