import type { Figures } from "../cluster/report.ts";
import { Recorder } from "../cluster/samples.ts";

/** By the name of a side: swarmd, or what it is compared with. */
export type FiguresBySide = Readonly<Record<string, Figures>>;

export interface PartOptions {
  readonly rounds: number;
  /** The start of the names of folders. */
  readonly lab: string;
}

export type Part = (sides: Sides, options: PartOptions) => Promise<void>;

export class Sides {
  readonly #recorders = new Map<string, Recorder>();
  readonly #tell: (line: string) => void;

  constructor(tell: (line: string) => void) {
    this.#tell = tell;
  }

  of(name: string): Recorder {
    const tell = (line: string): void => this.#tell(`${name}: ${line}`);
    const recorder = this.#recorders.get(name) ?? new Recorder({ tell });
    this.#recorders.set(name, recorder);
    return recorder;
  }

  /** Replaces the rows that were measured again. */
  addedTo(earlier: FiguresBySide): FiguresBySide {
    const sides = [...this.#recorders].map(([name, recorder]) => [
      name,
      { ...earlier[name], ...recorder.result() },
    ]);
    return { ...earlier, ...Object.fromEntries(sides) };
  }
}

/**
 * Measures one after the other in each round, because the speed of a machine changes within minutes.
 * Each is the first in every other round, because the second finds warm caches.
 */
export async function inTurn<T>(
  rounds: number,
  all: readonly T[],
  measure: (one: T, round: number) => Promise<void>,
): Promise<void> {
  for (let round = 1; round <= rounds; round += 1) {
    for (const one of round % 2 === 1 ? all : [...all].reverse()) await measure(one, round);
  }
}
