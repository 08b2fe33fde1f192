import { closeSync, openSync, readSync } from "node:fs";
import { basename } from "node:path";
import { databaseOfJournal } from "../../src/model/volumes/fill-plan.ts";

/** A copy of a database that may be running is damaged, and production must not get test data. */

/** By a name in its directory. */
const SERVERS: ReadonlyMap<string, string> = new Map([
  ["PG_VERSION", "PostgreSQL"],
  ["ibdata1", "MySQL or MariaDB"],
  ["aria_log_control", "MariaDB"],
  ["WiredTiger", "MongoDB"],
  ["appendonlydir", "Redis"],
  ["node.lock", "Elasticsearch"],
  ["influxd.bolt", "InfluxDB"],
]);
/** Redis, DuckDB, H2 and LMDB. */
const FILE_NAME = /\.(?:rdb|aof|duckdb|mv\.db)$|^(?:data|lock)\.mdb$/;
/** The first bytes of SQLite and bbolt, in hexadecimal. Their files consist of whole pages. */
const FILE_START = /^53514c69746520666f726d6174203300|^.{32}edda0ced/;
const START_BYTES = 20;
const PAGE_BYTES = 512;

/** The server whose database is in a directory with these entries. */
export function serverOf(names: readonly string[]): string | undefined {
  return names.map(name => SERVERS.get(name)).find(Boolean);
}

/** LevelDB or RocksDB. */
export function isStore(names: readonly string[]): boolean {
  return names.includes("CURRENT") && names.some(name => /^MANIFEST-\d+$/.test(name));
}

export function isDatabaseFile(path: string, bytes: number): boolean {
  if (FILE_NAME.test(basename(path)) || databaseOfJournal(path) !== null) return true;
  if (bytes === 0 || (bytes % PAGE_BYTES !== 0 && !hasDatabaseName(path))) return false;
  const start = Buffer.alloc(START_BYTES);
  const file = openSync(path, "r");
  try {
    readSync(file, start);
  } finally {
    closeSync(file);
  }
  return FILE_START.test(start.toString("hex"));
}

export function hasDatabaseName(path: string): boolean {
  return /\.(?:db3?|sqlite3?)$/.test(path);
}

export function journalsOf(database: string): readonly string[] {
  return ["-wal", "-shm", "-journal"].map(ending => `${database}${ending}`);
}
