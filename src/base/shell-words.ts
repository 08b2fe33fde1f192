import { SwarmError } from "./errors.ts";

export interface ShellRules {
  /** Outside quotes, a backslash and a # are ordinary characters. */
  readonly onlyQuotes?: boolean;
}

/**
 * Splits a command like Google's shlex, which docker uses. Spaces separate words. Escapes work
 * inside "…" but not inside '…'. A # between words begins a comment.
 *
 * Throws invalid_argument if a quote is not closed or the text ends with a backslash.
 */
export function splitShell(text: string, rules: ShellRules = {}): string[] {
  const onlyQuotes = rules.onlyQuotes === true;
  const words: string[] = [];
  let at = 0;
  while (at < text.length) {
    const char = text[at] ?? "";
    if (isSpace(char)) at += 1;
    else if (char === "#" && !onlyQuotes) at = endOfLine(text, at);
    else {
      const [word, next] = wordAt(text, at, onlyQuotes);
      words.push(word);
      at = next;
    }
  }
  return words;
}

function isSpace(char: string): boolean {
  return char === " " || char === "\t" || char === "\r" || char === "\n";
}

function endOfLine(text: string, at: number): number {
  const end = text.indexOf("\n", at);
  return end < 0 ? text.length : end + 1;
}

/** Reads the word that begins at `start`. Returns it, and the position after it. */
function wordAt(text: string, start: number, onlyQuotes: boolean): [string, number] {
  let word = "";
  let at = start;
  while (at < text.length && !isSpace(text[at] ?? "")) {
    const char = text[at] ?? "";
    if (char === "'") {
      const end = text.indexOf("'", at + 1);
      if (end < 0) throw invalid("EOF found when expecting closing quote");
      word += text.slice(at + 1, end);
      at = end + 1;
    } else if (char === '"') {
      const [inner, next] = doubleQuoted(text, at + 1);
      word += inner;
      at = next;
    } else {
      const escaped = char === "\\" && !onlyQuotes;
      word += escaped ? escapedAt(text, at + 1) : char;
      at += escaped ? 2 : 1;
    }
  }
  return [word, at];
}

function doubleQuoted(text: string, start: number): [string, number] {
  let inner = "";
  for (let at = start; at < text.length; at += 1) {
    const char = text[at] ?? "";
    if (char === '"') return [inner, at + 1];
    if (char === "\\") {
      at += 1;
      inner += escapedAt(text, at);
    } else inner += char;
  }
  throw invalid("EOF found when expecting closing quote");
}

function escapedAt(text: string, at: number): string {
  const char = text[at];
  if (char === undefined) throw invalid("EOF found after escape character");
  return char;
}

function invalid(message: string): SwarmError {
  return new SwarmError("invalid_argument", message);
}
