import type { CliContext } from "../context.ts";

/**
 * A "byte string" has one character for each byte. Unlike UTF-8 text, it keeps any bytes, also those of a
 * character that the parts of a long line divide.
 */
export function byteString({ buffer, byteOffset, length }: Uint8Array): string {
  return Buffer.from(buffer, byteOffset, length).toString("latin1");
}

/** Prints log lines. Neighbours of the same stream share one write. */
export class LogOutput {
  readonly #context: CliContext;
  readonly #isOneStream: boolean;
  #stream: "stdout" | "stderr" = "stdout";
  #pending = "";

  constructor(context: CliContext, flags: { readonly isOneStream?: boolean }) {
    this.#context = context;
    this.#isOneStream = flags.isOneStream === true;
  }

  /** Takes a byte string, which appears with the next `flush` at the latest. */
  add(line: string, isStderr: boolean): void {
    const stream = isStderr && !this.#isOneStream ? "stderr" : "stdout";
    if (stream !== this.#stream) this.#write();
    this.#stream = stream;
    this.#pending += line;
  }

  /** Prints the lines so far, and waits for a slow reader such as `less`. */
  async flush(): Promise<void> {
    this.#write();
    const { stdout, stderr } = this.#context.streams;
    for (const stream of [stdout, stderr]) {
      // Unlike `drain`, the callback also comes if the reader closes the pipe.
      if (stream.writableNeedDrain) await new Promise(resolve => stream.write("", resolve));
    }
  }

  #write(): void {
    if (this.#pending === "") return;
    this.#context.raw(Buffer.from(this.#pending, "latin1"), this.#stream);
    this.#pending = "";
  }
}
