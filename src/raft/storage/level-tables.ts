import { join } from "node:path";
import { crc32c } from "node:zlib";
import type { Files } from "./files.ts";
import { Cursor, liveTables } from "./level-manifest.ts";

/*
 * LevelDB does not check the checksums of its tables. If their content is invalid, it ends the
 * process with an assertion. So swarmd checks each table before it opens the database.
 *
 * A table (LevelDB's doc/table_format.md) has blocks, each followed by its type (u8) and masked
 * crc32c (u32). The footer contains the handles (offset and size as varints) of two blocks, padding
 * and a magic number.
 */
const TABLE_NAMES = [".ldb", ".sst"] as const;
const NUMBER_DIGITS = 6;
const FOOTER_BYTES = 48;
const MAGIC = Buffer.from("57fb808b247547db", "hex");
const TRAILER_BYTES = 5;
const CRC_MASK_DELTA = 0xa282ead8;

export interface TableDamage {
  readonly path: string;
  readonly why: string;
}

/**
 * Returns the first damaged table of the database in `dir`, or null if none is found. It only
 * reads, because another process may have the database open. It does not look for missing tables:
 * LevelDB reports these itself.
 */
export async function findDamagedTable(dir: string, files: Files): Promise<TableDamage | null> {
  const names = new Set(await files.list(dir));
  if (!names.has("CURRENT")) return null;
  const manifest = (await readAll(join(dir, "CURRENT"), files)).toString().trimEnd();
  if (!names.has(manifest)) return null;
  // CURRENT names the manifest, and the manifest lists the numbers of the tables that are in use.
  const live = liveTables(await readAll(join(dir, manifest), files)) ?? [];
  for (const number of live) {
    const stem = String(number).padStart(NUMBER_DIGITS, "0");
    for (const name of TABLE_NAMES.map(ending => stem + ending)) {
      if (!names.has(name)) continue;
      const why = tableDamage(await readAll(join(dir, name), files));
      if (why !== null) return { path: join(dir, name), why };
    }
  }
  return null;
}

/** Reads a whole file. Returns fewer bytes than its size if the file is truncated meanwhile. */
async function readAll(path: string, files: Files): Promise<Buffer> {
  const file = await files.open(path, "read");
  try {
    const { size } = await file.stat();
    const bytes = Buffer.alloc(size);
    let filled = 0;
    while (filled < size) {
      const { bytesRead } = await file.read(bytes, filled, size - filled, filled);
      if (bytesRead === 0) break;
      filled += bytesRead;
    }
    return bytes.subarray(0, filled);
  } finally {
    await file.close();
  }
}

/** The position of a block in its table. `size` excludes the type and checksum after the block. */
interface Handle {
  readonly offset: number;
  readonly size: number;
}

/** Describes the damage of a table; null if there is none. */
function tableDamage(table: Buffer): string | null {
  if (table.length < FOOTER_BYTES) return "it is truncated";
  const footer = new Cursor(table.subarray(table.length - FOOTER_BYTES));
  if (!table.subarray(table.length - MAGIC.length).equals(MAGIC)) return "its end is wrong";
  const metaindex = handleAt(footer);
  const index = handleAt(footer);
  if (metaindex === null || index === null) return "its footer is wrong";
  if (blockAt(table, metaindex) === null) return "the checksum of its meta index is wrong";
  const entries = blockAt(table, index);
  if (entries === null) return "the checksum of its index is wrong";
  const handles = dataHandles(entries);
  if (handles === null) return "its index is wrong";
  const broken = handles.find(handle => blockAt(table, handle) === null);
  return broken === undefined ? null : `the checksum of the block at ${broken.offset} is wrong`;
}

/** Returns the content of a block; null if its checksum is wrong. */
function blockAt(table: Buffer, { offset, size }: Handle): Buffer | null {
  const end = offset + size;
  if (end + TRAILER_BYTES > table.length - FOOTER_BYTES) return null;
  // The checksum covers the type byte too. LevelDB stores it masked: rotated, plus a constant.
  const crc = crc32c(table.subarray(offset, end + 1));
  const masked = (((crc >>> 15) | (crc << 17)) + CRC_MASK_DELTA) >>> 0;
  return masked === table.readUInt32LE(end + 1) ? table.subarray(offset, end) : null;
}

/**
 * Returns the positions of the data blocks that an index block lists; null if it is malformed. Each entry
 * has three lengths (the part of the key shared with the previous entry, the rest of the key, the value),
 * then that rest, and a handle as its value. The block ends with LevelDB's "restart points" and their
 * number, 4 bytes each. They only speed up searches, and are skipped.
 */
function dataHandles(block: Buffer): readonly Handle[] | null {
  if (block.length < 4) return null;
  const restarts = block.readUInt32LE(block.length - 4);
  const end = block.length - 4 * (restarts + 1);
  if (end < 0) return null;
  const cursor = new Cursor(block.subarray(0, end));
  const handles: Handle[] = [];
  while (!cursor.atEnd) {
    const [shared, unshared, length] = [cursor.varint(), cursor.varint(), cursor.varint()];
    if (shared === null || unshared === null || length === null) return null;
    cursor.skip(unshared);
    const handle = handleAt(cursor);
    if (handle === null) return null;
    handles.push(handle);
  }
  return handles;
}

function handleAt(cursor: Cursor): Handle | null {
  const offset = cursor.varint();
  const size = cursor.varint();
  return offset === null || size === null ? null : { offset, size };
}
