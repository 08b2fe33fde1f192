import { SwarmError } from "./errors.ts";

/** Splits a stream of UTF-8 into lines. A chunk may end inside a line or a character. */
export class LineSplitter {
  readonly #decoder = new TextDecoder();
  readonly #maxChars: number;
  #rest = "";

  /** `maxChars` limits what is kept of a line whose end has not arrived. */
  constructor(maxChars = Number.POSITIVE_INFINITY) {
    this.#maxChars = maxChars;
  }

  /** Returns the lines that the chunk completes, without their newlines. */
  push(chunk: Uint8Array): string[] {
    const lines = this.#decoder.decode(chunk, { stream: true }).split("\n");
    lines[0] = this.#rest + lines[0];
    this.#rest = lines.pop() ?? "";
    if (this.#rest.length > this.#maxChars) {
      throw new SwarmError("internal", `a line is longer than ${this.#maxChars} characters`);
    }
    return lines;
  }

  /** Returns the text after the last newline. Call it after the last chunk. */
  finish(): string {
    return this.#rest + this.#decoder.decode();
  }
}

/** Yields the lines that are not blank. The last one needs no newline. */
export async function* readLines(
  source: AsyncIterable<Uint8Array>,
  maxChars?: number,
): AsyncGenerator<string, void> {
  const splitter = new LineSplitter(maxChars);
  for await (const chunk of source) yield* splitter.push(chunk).filter(hasText);
  yield* [splitter.finish()].filter(hasText);
}

function hasText(line: string): boolean {
  return line.trim() !== "";
}
