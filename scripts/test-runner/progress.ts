import { performance } from "node:perf_hooks";
import { MS_PER_S } from "../../src/base/units.ts";
import type { Outcome } from "./outcome.ts";
import type { Result, Step } from "./stages.ts";

const CLEAR_LINE = "\r\x1b[K";

/** Prints a line for each finished command and test file. A terminal also shows the steps that run now. */
export class Progress {
  readonly #startedMs = performance.now();
  /** The number of commands and test files. */
  readonly #all: number;
  readonly #out: NodeJS.WriteStream;
  readonly #running = new Set<string>();
  #done = 0;

  constructor(steps: readonly Step[], out: NodeJS.WriteStream) {
    this.#all = steps.reduce((sum, { files }) => sum + Math.max(1, files.length), 0);
    this.#out = out;
  }

  started(name: string): void {
    this.#running.add(name);
    this.#showRunning();
  }

  ended(step: string, results: readonly Result[]): void {
    this.#running.delete(step);
    for (const { name, outcome, finished } of results) {
      this.#done += 1;
      const width = String(this.#all).length;
      const place = `[${String(this.#done).padStart(width)}/${this.#all}]`;
      const seconds = `${(finished.ms / MS_PER_S).toFixed(1)} s`;
      const counts = outcome.passed > 0 ? `${outcome.passed} passed` : "";
      this.print([place, verdict(outcome), name, counts, seconds].filter(Boolean).join("  "));
    }
  }

  print(text: string): void {
    if (this.#out.isTTY) this.#out.write(CLEAR_LINE);
    this.#out.write(`${text}\n`);
    this.#showRunning();
  }

  #showRunning(): void {
    if (!this.#out.isTTY || this.#running.size === 0) return;
    const seconds = Math.round((performance.now() - this.#startedMs) / MS_PER_S);
    const left = this.#all - this.#done;
    const text = `${left} left after ${seconds} s, running: ${[...this.#running].join(", ")}`;
    this.#out.write(`${CLEAR_LINE}${text.slice(0, this.#out.columns - 1)}`);
  }
}

function verdict({ passed, failed, leftOut }: Outcome): string {
  if (failed > 0) return "FAIL";
  return passed === 0 && leftOut.length > 0 ? "skip" : "ok  ";
}
