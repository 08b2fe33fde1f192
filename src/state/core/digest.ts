import { asStored } from "../../model/service/stored-stops.ts";
import type { RowMeta } from "../../model/state/row-meta.ts";
import { TABLE_NAMES, type TableName } from "../../model/state/rows.ts";
import { canonicalJson } from "./canonical.ts";
import type { StateTables } from "./tables.ts";

const FNV_PRIME = 0x01000193;
const FNV_OFFSET = 0x811c9dc5;
const MIX = 0x85ebca6b;

/** A 64-bit hash that consists of two 32-bit hashes: FNV-1a, and a multiply-rotate with another constant. */
class Hash64 {
  #a = FNV_OFFSET;
  #b = MIX;

  add(text: string): void {
    let a = this.#a;
    let b = this.#b;
    for (let i = 0; i < text.length; i++) {
      const code = text.charCodeAt(i);
      a = Math.imul(a ^ code, FNV_PRIME);
      b = Math.imul((b << 5) ^ (b >>> 27) ^ code, MIX);
    }
    this.#a = a;
    this.#b = b;
  }

  hex(): string {
    const lane = (value: number): string => (value >>> 0).toString(16).padStart(8, "0");
    return lane(this.#a) + lane(this.#b);
  }
}

/**
 * Computes a hash of the whole state. Managers that have applied the same log get the same hash, even
 * after restoring a snapshot. The hash is not cryptographic. Hashes of rows are cached, so a later
 * digest hashes only the rows that have changed.
 */
export class Digester {
  readonly #rowHashes = new WeakMap<RowMeta, string>();

  digest(state: StateTables): string {
    const whole = new Hash64();
    for (const table of TABLE_NAMES) {
      const { size } = state.table(table);
      // A manager of the previous release must get the same hash, and does not know the newest table.
      if (table === "forks" && size === 0) continue;
      whole.add(`${table}:${size};`);
      for (const row of state.rows(table).all()) whole.add(this.#rowHash(table, row));
    }
    return whole.hex();
  }

  #rowHash(table: TableName, row: RowMeta): string {
    return this.#rowHashes.getOrInsertComputed(row, () => {
      const hash = new Hash64();
      hash.add(table);
      hash.add(canonicalJson(asStored(row)));
      return hash.hex();
    });
  }
}
