/** The figures of a row in order. */
export interface Samples {
  readonly unit: "ms" | "µs" | "MB" | "kB" | "%" | "/s" | "Gbit/s";
  readonly values: readonly number[];
}

/**
 * Returns the smallest value that is not exceeded by at least the share `q` of the values (nearest
 * rank).
 */
export function quantile(values: readonly number[], q: number): number {
  const sorted = [...values].sort((a, b) => a - b);
  const rank = Math.max(1, Math.ceil(q * sorted.length));
  return sorted[rank - 1] ?? Number.NaN;
}

/** Of an even number of values, the mean of the two in the middle. */
export function median(values: readonly number[]): number {
  const negated = values.map(value => -value);
  return (quantile(values, 0.5) - quantile(negated, 0.5)) / 2;
}

/** With fewer values, even the lowest and the highest often lie on the same side of the median. */
const LEAST_FOR_INTERVAL = 5;

/**
 * Returns the range that holds the true median in about 95 % of all runs, for any distribution. The
 * number of values below that median is binomial, so two standard deviations of it are √n.
 */
export function medianInterval(values: readonly number[]): readonly [number, number] | null {
  const count = values.length;
  if (count < LEAST_FOR_INTERVAL) return null;
  const outside = Math.max(0, Math.round(count / 2 - Math.sqrt(count)) - 1);
  const inside = [...values].sort((a, b) => a - b).slice(outside, count - outside);
  return [Math.min(...inside), Math.max(...inside)];
}

/** All measurements of a system, by row id. */
export class Recorder {
  readonly #rows = new Map<string, { unit: Samples["unit"]; values: number[] }>();
  readonly #tell: (line: string) => void;

  constructor(deps: { readonly tell: (line: string) => void }) {
    this.#tell = deps.tell;
  }

  add(row: string, unit: Samples["unit"], value: number): void {
    const rounded = Math.round(value * 100) / 100;
    const samples = this.#rows.get(row) ?? { unit, values: [] };
    this.#rows.set(row, samples);
    samples.values.push(rounded);
    this.#tell(`${row.padEnd(34)} ${rounded} ${unit}`);
  }

  /** Measures the time of `act` and returns its result. */
  async timed<T>(row: string, act: () => Promise<T>): Promise<T> {
    const sinceMs = performance.now();
    const result = await act();
    this.add(row, "ms", performance.now() - sinceMs);
    return result;
  }

  result(): Readonly<Record<string, Samples>> {
    return Object.fromEntries(this.#rows);
  }
}
