import { composeError } from "../errors.ts";

export interface CommandWords {
  readonly words: readonly string[];
  /** The text from the first operator of a shell on, such as `&& ls`. No shell runs, so it is lost. */
  readonly lost: string;
}

const OPERATORS = ";&|<>";
const SPACES = " \t\r\n";
const ESCAPED: Readonly<Record<string, string>> = { n: "\n", t: "\t" };

/** The marks that begin and end a part in which spaces and operators are text, by the innermost open one. */
const MARKS: Readonly<Record<string, string>> = {
  "": "'\"`()",
  "`": "'\"`",
  "(": "()",
  "'": "'",
  '"': '"',
};

/** The open marks behind `mark`. A parenthesis is allowed only in `$(…)`. */
function marked(open: string, mark: string, word: string): string {
  if (open.endsWith(mark === ")" ? "(" : mark) && mark !== "(") return open.slice(0, -1);
  if (mark === ")" || (mark === "(" && (open !== "" || !word.endsWith("$")))) {
    throw composeError("the command has a parenthesis outside quotes");
  }
  return open + mark;
}

/**
 * Splits `command` or `entrypoint` like `docker compose`. Unlike in a stack, `#` is an ordinary
 * character, and an operator ends the command. Backquotes and `$(…)` keep their text in one word.
 */
export function commandWords(text: string): CommandWords {
  const words: string[] = [];
  let word: string | null = null;
  let open = "";
  for (let at = 0; at < text.length; at += 1) {
    const char = text.charAt(at);
    if (char === "\\" && !open.endsWith("'")) {
      at += 1;
      if (at === text.length) throw composeError("the command ends with a backslash");
      const next = text.charAt(at);
      word = (word ?? "") + (/^[`(]/.test(open) ? char + next : (ESCAPED[next] ?? next));
    } else if (open === "" && OPERATORS.includes(char)) {
      const isDescriptor = char === ">" && /^\d+$/.test(word ?? "");
      if (word !== null && !isDescriptor) words.push(word);
      return { words, lost: text.slice(at) };
    } else if (open === "" && SPACES.includes(char)) {
      if (word !== null) words.push(word);
      word = null;
    } else if (MARKS[open.slice(-1)]?.includes(char)) {
      open = marked(open, char, word ?? "");
      word = (word ?? "") + (char === "'" || char === '"' ? "" : char);
    } else word = (word ?? "") + char;
  }
  if (open !== "")
    throw composeError(`the command has no closing ${open.slice(-1).replace("(", ")")}`);
  return { words: word === null ? words : [...words, word], lost: "" };
}
