import { addTo } from "../../base/lookups.ts";

/** Finds the rows of a table by their keys. A row can have several keys, and a key several rows. */
export class RowIndex<Row> {
  readonly #keysOf: (row: Row) => readonly string[];
  /** The rows as they were indexed, by id. */
  readonly #rows = new Map<string, Row>();
  readonly #byKey = new Map<string, Row[]>();

  constructor(keysOf: (row: Row) => readonly string[]) {
    this.#keysOf = keysOf;
  }

  /** Reindexes the rows that have changed. Rows are compared by identity. */
  update(table: ReadonlyMap<string, Row>): void {
    for (const [id, row] of table) {
      const known = this.#rows.get(id);
      if (known === row) continue;
      if (known !== undefined) this.#remove(known);
      this.#rows.set(id, row);
      for (const key of this.#keysOf(row)) addTo(this.#byKey, key, row);
    }
    // All rows of the table are indexed now, so equal sizes mean that none was removed.
    if (this.#rows.size === table.size) return;
    for (const [id, row] of this.#rows) {
      if (table.has(id)) continue;
      this.#rows.delete(id);
      this.#remove(row);
    }
  }

  get(key: string): readonly Row[] {
    return this.#byKey.get(key) ?? [];
  }

  #remove(row: Row): void {
    for (const key of this.#keysOf(row)) {
      const left = this.get(key).filter(other => other !== row);
      if (left.length > 0) this.#byKey.set(key, left);
      else this.#byKey.delete(key);
    }
  }
}
