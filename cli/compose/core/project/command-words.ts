import { composeError } from "../errors.ts";

export interface CommandWords {
  readonly words: readonly string[];
  /** The text from the first operator of a shell on, such as `&& ls`. No shell runs, so it is lost. */
  readonly lost: string;
}

const OPERATORS = ";&|<>";
const SPACES = " \t\r\n";
const QUOTES = "'\"`";

/**
 * Splits `command` or `entrypoint` like `docker compose`. Unlike in a stack, `#` is an ordinary
 * character, and an operator ends the command. Backquotes and `$(…)` keep their text in one word.
 */
export function commandWords(text: string): CommandWords {
  const words: string[] = [];
  let word: string | null = null;
  let closing = "";
  for (let at = 0; at < text.length; at += 1) {
    const char = text.charAt(at);
    const isBare = closing === "";
    if (char === "\\" && closing !== "'") {
      at += 1;
      if (at === text.length) throw composeError("the command ends with a backslash");
      word = (word ?? "") + text.charAt(at);
    } else if (isBare && OPERATORS.includes(char)) {
      const isDescriptor = char === ">" && /^\d/.test(word ?? "");
      if (word !== null && !isDescriptor) words.push(word);
      return { words, lost: text.slice(at) };
    } else if (isBare && SPACES.includes(char)) {
      if (word !== null) words.push(word);
      word = null;
    } else if (char === closing || (isBare && (QUOTES.includes(char) || char === "("))) {
      closing = isBare ? char.replace("(", ")") : "";
      word = (word ?? "") + (char === "'" || char === '"' ? "" : char);
    } else word = (word ?? "") + char;
  }
  if (closing !== "") throw composeError(`the command has no closing ${closing}`);
  return { words: word === null ? words : [...words, word], lost: "" };
}
