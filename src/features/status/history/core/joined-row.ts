import {
  FIGURES,
  type Join,
  type SubjectKind,
  type Values,
} from "../../../../model/node/figures.ts";

/**
 * Combines rows into one: those of several minutes, or those of several hosts. `FIGURES` says for each
 * figure whether that takes the sum, the mean, the minimum or the maximum. It keeps no row, because a week
 * can have a million.
 */
export class JoinedRow {
  readonly #joins: readonly Join[];
  readonly #results: Float64Array;
  /** 0: no row had the figure. */
  readonly #weights: Float64Array;
  #isEmpty = true;

  constructor(kind: SubjectKind, over: "overTime" | "overHosts") {
    this.#joins = FIGURES[kind].map(figure => figure[over]);
    this.#results = new Float64Array(this.#joins.length);
    this.#weights = new Float64Array(this.#joins.length);
  }

  get isEmpty(): boolean {
    return this.#isEmpty;
  }

  /** The first element of a row is not a figure. */
  add(row: Values): void {
    this.#isEmpty = false;
    for (let i = 0; i < this.#joins.length; i += 1) {
      const value = row[i + 1];
      if (typeof value !== "number") continue;
      const join = this.#joins[i];
      const result = this.#results[i] ?? 0;
      const weights = this.#weights[i] ?? 0;
      // `traffic` is a mean that is weighted by the number of requests, which is a site's first figure.
      const weight = join === "traffic" ? row[1] || 1 : 1;
      if (join === "max") this.#results[i] = Math.max(result, value);
      else if (join === "min") this.#results[i] = weights === 0 ? value : Math.min(result, value);
      else this.#results[i] = result + weight * value;
      this.#weights[i] = weights + weight;
    }
  }

  /** Returns the figures, and begins the next row. */
  take(): Values {
    const values = this.#joins.map((join, i) => {
      const result = this.#results[i] ?? 0;
      const weights = this.#weights[i] ?? 0;
      const joined = join === "mean" || join === "traffic" ? result / weights : result;
      return weights === 0 ? null : Math.round(10 * joined) / 10;
    });
    this.#results.fill(0);
    this.#weights.fill(0);
    this.#isEmpty = true;
    return values;
  }
}
