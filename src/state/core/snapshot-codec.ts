import { SwarmError } from "../../base/errors.ts";
import { asStored } from "../../model/service/stored-stops.ts";
import type { RowMeta } from "../../model/state/row-meta.ts";
import { type Cluster, TABLE_NAMES, type TableName } from "../../model/state/rows.ts";
import { deepFreeze } from "./freeze.ts";
import { checkRequirements, requirementsOf } from "./requirements.ts";
import { sortInSlices } from "./sort-in-slices.ts";
import { StateTables, type StateTablesOptions } from "./tables.ts";

/** Encodes the whole state as a Raft snapshot, and decodes it. The format is lines of JSON; see `lines`. */

/** The format of a state that requires nothing of its reader. */
const PLAIN_FORMAT = 1;
/** The format of a state whose header lists its requirements (requirements.ts). */
const FEATURES_FORMAT = 2;
/** Size of a chunk, for transport and storage. */
export const MAX_SNAPSHOT_CHUNK_BYTES = 256 * 1024;
/** A longer line means that the snapshot is damaged. */
const MAX_LINE_BYTES = 16 * 1024 * 1024;
const NEWLINE = 0x0a;
const NO_BYTES = new Uint8Array();

const TABLES: ReadonlySet<unknown> = new Set(TABLE_NAMES);

/** The state at one moment. Rows are immutable, so the image only holds references to them. */
export interface StateImage {
  readonly index: number;
  readonly nowMs: number;
  /** Rows in any order. */
  readonly tables: readonly (readonly [TableName, readonly RowMeta[]])[];
}

export function stateImageOf(state: StateTables): StateImage {
  const tables = TABLE_NAMES.map(name => [name, state.rows(name).unordered()] as const);
  return { index: state.index, nowMs: state.nowMs, tables };
}

/** What the state requires of its reader. */
function featuresOf({ tables }: StateImage): readonly string[] {
  const rows = tables.find(([name]) => name === "cluster")?.[1] ?? [];
  return (rows as readonly Cluster[]).flatMap(requirementsOf);
}

/**
 * Yields the image as lines of JSON: a header, `[table, row]` for each row in order of id, and a trailer
 * with the number of rows, which shows whether the snapshot is complete. While it sorts a large table, it
 * yields null now and then, so that the caller can let the event loop run.
 */
function* lines(image: StateImage): Generator<string | null> {
  let rows = 0;
  const { index, nowMs } = image;
  const features = featuresOf(image);
  const head = features.length === 0 ? { v: PLAIN_FORMAT } : { v: FEATURES_FORMAT, features };
  yield JSON.stringify({ ...head, index, nowMs });
  for (const [table, list] of image.tables) {
    for (const row of yield* sortInSlices(list)) {
      rows += 1;
      yield JSON.stringify([table, asStored(row)]);
    }
  }
  yield JSON.stringify({ rows });
}

/** Encodes the image lazily, in chunks. Some chunks are empty, to let the caller yield to the event loop. */
export function* encodeImage(image: StateImage): Generator<Uint8Array> {
  const encoder = new TextEncoder();
  let chunk = new Uint8Array(MAX_SNAPSHOT_CHUNK_BYTES);
  let used = 0;
  for (const line of lines(image)) {
    if (line === null) {
      yield NO_BYTES;
      continue;
    }
    let rest: Uint8Array = encoder.encode(`${line}\n`);
    while (rest.length > 0) {
      const part = rest.subarray(0, chunk.length - used);
      chunk.set(part, used);
      used += part.length;
      rest = rest.subarray(part.length);
      if (used === chunk.length) {
        yield chunk;
        chunk = new Uint8Array(MAX_SNAPSHOT_CHUNK_BYTES);
        used = 0;
      }
    }
  }
  if (used > 0) yield chunk.subarray(0, used);
}

function damaged(what: string): SwarmError {
  return new SwarmError("data_loss", `the state snapshot is damaged: ${what}`);
}

/**
 * Decodes a state from chunks of any size. Throws data_loss for damage, and failed_precondition for
 * the state of a later release.
 */
export class ImageDecoder {
  readonly #state: StateTables;
  readonly #decoder = new TextDecoder("utf-8", { fatal: true });
  /** The bytes of the current line, whose newline has not arrived yet. */
  #partial: Uint8Array[] = [];
  #partialBytes = 0;
  #rows = 0;
  #phase: "header" | "rows" | "done" = "header";

  constructor(options: StateTablesOptions = {}) {
    this.#state = new StateTables(options);
  }

  push(chunk: Uint8Array): void {
    let start = 0;
    for (;;) {
      const end = chunk.indexOf(NEWLINE, start);
      if (end < 0) break;
      this.#keep(chunk.subarray(start, end));
      this.#takeLine();
      start = end + 1;
    }
    this.#keep(chunk.subarray(start));
  }

  /** Returns the state. Call it once, after the last chunk. */
  finish(): StateTables {
    if (this.#phase !== "done" || this.#partialBytes > 0) throw damaged("its end is missing");
    return this.#state;
  }

  #keep(part: Uint8Array): void {
    this.#partialBytes += part.length;
    if (this.#partialBytes > MAX_LINE_BYTES) throw damaged("a row is too long");
    if (part.length > 0) this.#partial.push(part.slice());
  }

  #takeLine(): void {
    const line = new Uint8Array(this.#partialBytes);
    let at = 0;
    for (const part of this.#partial) {
      line.set(part, at);
      at += part.length;
    }
    this.#partial = [];
    this.#partialBytes = 0;
    this.#take(this.#parse(line));
  }

  #parse(line: Uint8Array): unknown {
    try {
      return JSON.parse(this.#decoder.decode(line));
    } catch (error) {
      throw new SwarmError("data_loss", "the state snapshot is damaged: not JSON", {}, error);
    }
  }

  #take(value: unknown): void {
    if (this.#phase === "done") throw damaged("there is data after its end");
    if (this.#phase === "header") this.#takeHeader(value);
    else if (Array.isArray(value)) this.#takeRow(value[0], value[1]);
    else this.#takeTrailer(value);
  }

  #takeHeader(value: unknown): void {
    const { v, index, nowMs, features = [] } = (value ?? {}) as Record<string, unknown>;
    if (v !== PLAIN_FORMAT && v !== FEATURES_FORMAT) {
      throw damaged(`its format is ${String(v)}, this swarmd reads up to ${FEATURES_FORMAT}`);
    }
    checkRequirements(features, "the state snapshot");
    if (typeof index !== "number" || typeof nowMs !== "number") throw damaged("bad header");
    this.#state.index = index;
    this.#state.nowMs = nowMs;
    this.#phase = "rows";
  }

  #takeRow(table: unknown, row: unknown): void {
    if (!TABLES.has(table) || typeof row !== "object" || row === null || !("id" in row)) {
      throw damaged("a row of no table");
    }
    const rows = this.#state.rows(table as TableName);
    const value = row as RowMeta;
    if (!rows.admits(value)) throw damaged(`a malformed row in ${String(table)}`);
    rows.put(value.id, this.#state.freezesRows ? deepFreeze(value) : value);
    this.#rows += 1;
  }

  #takeTrailer(value: unknown): void {
    const { rows } = (value ?? {}) as Record<string, unknown>;
    if (rows !== this.#rows) throw damaged(`${this.#rows} rows, ${String(rows)} expected`);
    this.#phase = "done";
  }
}
