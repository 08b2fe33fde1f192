/**
 * Describes invalid JSON as Go's encoding/json does (scanner.go): the first wrong character and its
 * place. Null if the text ends too early.
 */
export function goSyntaxProblem(text: string): string | null {
  return new Scanner(text).problem();
}

/** Go's description for characters after a complete value. */
export const AFTER_TOP_LEVEL = "after top-level value";

const BEGIN_VALUE = "looking for beginning of value";
const BEGIN_KEY = "looking for beginning of object key string";
const HEX = /^[0-9a-fA-F]$/;
const DIGIT = /^[0-9]$/;
/** These sticky patterns skip a whole run of characters at once. */
const SPACES = /[ \t\r\n]*/y;
const DIGITS = /[0-9]*/y;
/** All characters except the quote, the backslash and control characters. */
const PLAIN_CHARACTERS = /[ !#-[\]-\uffff]*/y;
const ESCAPES = 'bfnrt\\/"';
const HEX_DIGITS = 4;
const CONTROL_END = 0x20;

/** Reads JSON recursively. `checkJsonBounds` has limited its depth, so the stack cannot overflow. */
class Scanner {
  readonly #text: string;
  #at = 0;

  constructor(text: string) {
    this.#text = text;
  }

  problem(): string | null {
    try {
      this.#value();
      this.#space();
      if (this.#at < this.#text.length) throw this.#unexpected(AFTER_TOP_LEVEL);
      return null;
    } catch (error) {
      if (error instanceof Problem) return error.text;
      throw error;
    }
  }

  #peek(): string {
    const char = this.#text[this.#at];
    if (char === undefined) throw new Problem(null);
    return char;
  }

  #unexpected(where: string): Problem {
    return new Problem(`invalid character ${quoted(this.#peek())} ${where}`);
  }

  /** Skips the text that the sticky pattern matches here. */
  #skip(pattern: RegExp): void {
    pattern.lastIndex = this.#at;
    if (pattern.test(this.#text)) this.#at = pattern.lastIndex;
  }

  #space(): void {
    this.#skip(SPACES);
  }

  #value(): void {
    this.#space();
    const char = this.#peek();
    if (char === "{") this.#object();
    else if (char === "[") this.#array();
    else if (char === '"') this.#string();
    else if (char === "-" || DIGIT.test(char)) this.#number();
    else this.#word(char);
  }

  #word(char: string): void {
    const literal = ["true", "false", "null"].find(word => word.startsWith(char));
    if (literal === undefined) throw this.#unexpected(BEGIN_VALUE);
    this.#literal(literal);
  }

  #literal(word: string): void {
    for (const expected of word) {
      if (this.#peek() !== expected) {
        throw this.#unexpected(`in literal ${word} (expecting ${quoted(expected)})`);
      }
      this.#at += 1;
    }
  }

  #object(): void {
    this.#at += 1;
    this.#space();
    if (this.#peek() === "}") {
      this.#at += 1;
      return;
    }
    for (;;) {
      this.#space();
      if (this.#peek() !== '"') throw this.#unexpected(BEGIN_KEY);
      this.#string();
      this.#space();
      if (this.#peek() !== ":") throw this.#unexpected("after object key");
      this.#at += 1;
      this.#value();
      if (!this.#hasNextItem("}", "after object key:value pair")) return;
    }
  }

  #array(): void {
    this.#at += 1;
    this.#space();
    if (this.#peek() === "]") {
      this.#at += 1;
      return;
    }
    do this.#value();
    while (this.#hasNextItem("]", "after array element"));
  }

  /** Skips a comma or the end of the list. Returns whether the list continues. */
  #hasNextItem(end: string, where: string): boolean {
    this.#space();
    const char = this.#peek();
    if (char !== "," && char !== end) throw this.#unexpected(where);
    this.#at += 1;
    return char === ",";
  }

  #string(): void {
    this.#at += 1;
    for (;;) {
      this.#skip(PLAIN_CHARACTERS);
      const char = this.#peek();
      if (char.charCodeAt(0) < CONTROL_END) throw this.#unexpected("in string literal");
      this.#at += 1;
      if (char === '"') return;
      if (char === "\\") this.#escape();
    }
  }

  #escape(): void {
    const char = this.#peek();
    if (char !== "u" && !ESCAPES.includes(char)) throw this.#unexpected("in string escape code");
    this.#at += 1;
    for (let i = 0; char === "u" && i < HEX_DIGITS; i++) {
      if (!HEX.test(this.#peek())) throw this.#unexpected("in \\u hexadecimal character escape");
      this.#at += 1;
    }
  }

  #number(): void {
    if (this.#peek() === "-") this.#at += 1;
    if (this.#peek() === "0") this.#at += 1;
    else this.#digits("in numeric literal");
    if (this.#text[this.#at] === ".") {
      this.#at += 1;
      this.#digits("after decimal point in numeric literal");
    }
    if (!/^[eE]$/.test(this.#text[this.#at] ?? "")) return;
    this.#at += 1;
    if (/^[+-]$/.test(this.#peek())) this.#at += 1;
    this.#digits("in exponent of numeric literal");
  }

  #digits(where: string): void {
    if (!DIGIT.test(this.#peek())) throw this.#unexpected(where);
    this.#skip(DIGITS);
  }
}

class Problem extends Error {
  /** Null if the text ended too early, so that there is no wrong character. */
  readonly text: string | null;

  constructor(text: string | null) {
    super(text ?? "");
    this.text = text;
  }
}

/** Go reads bytes, so it reports only the first byte of a longer character. */
function quoted(char: string): string {
  if (char === "'") return "'\\''";
  if (char === '"') return "'\"'";
  const [byte = 0] = Buffer.from(char);
  return `'${JSON.stringify(String.fromCharCode(byte)).slice(1, -1)}'`;
}
