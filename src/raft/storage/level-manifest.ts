/*
 * Reads LevelDB's MANIFEST, a log of changes that says which *tables*, LevelDB's data files, belong to the
 * database (doc/log_format.md and doc/impl.md in LevelDB).
 *
 * The file consists of blocks of 32 KiB. A record is split into pieces so that none crosses the end of a
 * block. A piece has a crc (u32), a length (u16), a type (u8) and its bytes. A record is a list of fields,
 * each beginning with a numeric tag.
 */
const BLOCK_BYTES = 32 << 10;
const PIECE_HEAD_BYTES = 7;
const LENGTH_AT = 4;
const TYPE_AT = 6;
/** The types of piece that end a record: its only piece, or the last of several. */
const FULL = 1;
const LAST = 4;
const MAX_VARINT_BYTES = 8;

export class Cursor {
  readonly #bytes: Buffer;
  #at = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  get atEnd(): boolean {
    return this.#at >= this.#bytes.length;
  }

  skip(count: number): void {
    this.#at += count;
  }

  /** Reads a varint. Returns null if it is truncated or too long. */
  varint(): number | null {
    let value = 0;
    for (let i = 0; i < MAX_VARINT_BYTES; i += 1) {
      const byte = this.#bytes[this.#at];
      if (byte === undefined) return null;
      this.#at += 1;
      value += (byte & 0x7f) * 2 ** (7 * i);
      if (byte < 0x80) return value;
    }
    return null;
  }

  /** Skips a length-prefixed field. Returns false if the length is missing. */
  skipBytes(): boolean {
    const length = this.varint();
    this.skip(length ?? 0);
    return length !== null;
  }
}

/** Reads one field at the cursor, and updates `live`, the numbers of the tables in use. */
type ReadField = (cursor: Cursor, live: Set<number>) => boolean;

const skipNumber: ReadField = cursor => cursor.varint() !== null;

/** The reader for each field, by tag. A reader returns false if its field is malformed. */
const FIELDS: ReadonlyMap<number, ReadField> = new Map<number, ReadField>([
  [1, cursor => cursor.skipBytes()], // The comparator's name.
  [2, skipNumber], // The log's number.
  [3, skipNumber], // The next file number.
  [4, skipNumber], // The last sequence number.
  [5, cursor => cursor.varint() !== null && cursor.skipBytes()], // A level and its compaction key.
  [6, tableDeleted],
  [7, tableAdded],
  [9, skipNumber], // The previous log's number.
]);

function tableDeleted(cursor: Cursor, live: Set<number>): boolean {
  const [level, table] = [cursor.varint(), cursor.varint()];
  if (level === null || table === null) return false;
  live.delete(table);
  return true;
}

function tableAdded(cursor: Cursor, live: Set<number>): boolean {
  const [level, table, size] = [cursor.varint(), cursor.varint(), cursor.varint()];
  if (level === null || table === null || size === null) return false;
  live.add(table);
  // The table's smallest and largest key.
  return cursor.skipBytes() && cursor.skipBytes();
}

/** The numbers of the tables in use. Returns null if the manifest cannot be understood. */
export function liveTables(manifest: Buffer): readonly number[] | null {
  const live = new Set<number>();
  for (const record of recordsOf(manifest)) {
    const cursor = new Cursor(record);
    while (!cursor.atEnd) {
      const tag = cursor.varint();
      const read = tag === null ? undefined : FIELDS.get(tag);
      if (read?.(cursor, live) !== true) return null;
    }
  }
  return [...live];
}

function* recordsOf(log: Buffer): Generator<Buffer> {
  let pieces: Buffer[] = [];
  for (let at = 0; at + PIECE_HEAD_BYTES <= log.length;) {
    const left = BLOCK_BYTES - (at % BLOCK_BYTES);
    // The end of a block is padding if it is too short for the head of a piece.
    if (left < PIECE_HEAD_BYTES) {
      at += left;
      continue;
    }
    const length = log.readUInt16LE(at + LENGTH_AT);
    const type = log.readUInt8(at + TYPE_AT);
    const end = at + PIECE_HEAD_BYTES + length;
    // Type 0 is unwritten space. The rest of the file was cut by a crash, or is still being written.
    if (type === 0 || end > log.length) return;
    pieces.push(log.subarray(at + PIECE_HEAD_BYTES, end));
    if (type === FULL || type === LAST) {
      yield Buffer.concat(pieces);
      pieces = [];
    }
    at = end;
  }
}
