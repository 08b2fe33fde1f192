import { MS_PER_S } from "../../src/base/units.ts";
import { formatTable } from "../format/table.ts";
import type { Finding } from "../outcome/core/operation.ts";

interface Step {
  readonly fromMs: number;
  toMs?: number;
  hasFailed?: boolean;
}

/** How long each step of a rehearsal has taken, as far as the command's polls can tell. */
export class StepTimes {
  readonly #nowMs: () => number;
  readonly #steps = new Map<string, Step>();

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /** Only the first call for a step counts, as with `end`. */
  begin(title: string): void {
    this.#steps.getOrInsert(title, { fromMs: this.#nowMs() });
  }

  end(title: string): void {
    const step = this.#steps.get(title);
    if (step !== undefined) step.toMs ??= this.#nowMs();
  }

  fail(title: string): void {
    this.end(title);
    const step = this.#steps.get(title);
    if (step !== undefined) step.hasFailed = true;
  }

  drop(title: string): void {
    this.#steps.delete(title);
  }

  /** Takes back what was observed at or after this time. */
  forgetSince(atMs: number): void {
    for (const [title, { fromMs, toMs = 0, hasFailed }] of this.#steps) {
      if (fromMs >= atMs) this.#steps.delete(title);
      else if (toMs >= atMs && !hasFailed) this.#steps.set(title, { fromMs });
    }
  }

  /** A service's step begins when its dependencies let it start. Returns whether it has ended. */
  observe(title: string, { state, code }: Pick<Finding, "state" | "code">): boolean {
    if (code !== "awaiting-dependency" && code !== "dependency-failed") this.begin(title);
    const isDone = state === "succeeded" || code === "monitoring";
    if (isDone) this.end(title);
    return isDone;
  }

  /** A step that has not ended is where the rehearsal has stopped. */
  text(): string {
    const rows = [...this.#steps].map(([title, { fromMs, toMs, hasFailed }]) => {
      const seconds = (((toMs ?? this.#nowMs()) - fromMs) / MS_PER_S).toFixed(1);
      return [title, `${seconds} s${hasFailed || toMs === undefined ? ", not completed" : ""}`];
    });
    return rows.length === 0 ? "" : formatTable(["STEP", "TIME"], rows);
  }
}
