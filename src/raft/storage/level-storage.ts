import { join } from "node:path";
import { ClassicLevel } from "classic-level";
import type { Clock } from "../../base/clock.ts";
import {
  assert,
  errnoOf,
  errorMessage,
  isDiskFull,
  isSwarmError,
  SwarmError,
} from "../../base/errors.ts";
import { withLevelCopy } from "../../system/files/level-scratch.ts";
import type { Entry, HardState, SnapshotMeta } from "../core/types.ts";
import { BlockLog } from "./block-log.ts";
import { type Files, nodeFiles } from "./files.ts";
import {
  entryKey,
  FIRST_ENTRY_KEY,
  IDENTITY_KEY,
  SNAPSHOT_KEY,
  TAIL_KEY,
  VERSION_KEY,
} from "./level-keys.ts";
import {
  type LogDb,
  type LogOperation,
  loadLog,
  type SnapshotRecord,
  STORAGE_VERSION,
  type TailRecord,
} from "./level-load.ts";
import { findDamagedTable } from "./level-tables.ts";
import {
  type AppendBatch,
  checkIdentity,
  damaged,
  type RaftStorage,
  type SnapshotWriter,
  type StorageIdentity,
  type StorageStats,
  type StoredState,
} from "./raft-storage.ts";
import { decodeBlock, encodeBlocks, encodeMeta } from "./record.ts";
import type { Sealer } from "./sealer.ts";
import { SnapshotFiles } from "./snapshot-files.ts";
import { Watermark } from "./watermark.ts";

/** The log is only read once, at the start, so a cache would waste memory. */
const CACHE_BYTES = 1 << 20;
const NO_HARD_STATE: HardState = { term: 0, vote: 0, commit: 0 };

export interface LevelStorageOptions {
  /** This folder contains `log/`, `snap/` and `watermark`. It is created if it does not exist. */
  readonly dir: string;
  /** Number of older snapshots to keep besides the current one. Default: none. */
  readonly keepOldSnapshots?: () => number;
  /** If set, `open` needs no space on the disk, and all writes fail with this error. */
  readonly readOnly?: SwarmError | null;
}

export interface LevelStorageDeps {
  readonly sealer: Sealer;
  readonly clock: Clock;
  /** Opens the database in a folder. Default: LevelDB. Simulations have their own. */
  readonly newDb?: (dir: string) => LogDb;
  /** Default: the real file system. Simulations have their own. */
  readonly files?: Files;
}

function newLevelDb(dir: string): LogDb {
  return new ClassicLevel<Uint8Array, Uint8Array>(dir, {
    keyEncoding: "view",
    valueEncoding: "view",
    compression: false,
    cacheSize: CACHE_BYTES,
  });
}

/**
 * `RaftStorage` with LevelDB for the log, and plain files for snapshots.
 *
 * LevelDB can lose records in silence, so two checks run at each start:
 * - Consecutive entries are stored together as a "block", and each block contains the checksum of the one
 *   before it. Such a checksum is called `chain`. A missing or outdated block breaks the chain.
 * - Each write has a number, `sequence`, and stores it in the "tail", the record of the log's end. A
 *   separate file, the "watermark", has a recent number too. If the tail's is lower, the last writes were
 *   lost.
 */
export class LevelRaftStorage implements RaftStorage {
  readonly #options: LevelStorageOptions;
  readonly #sealer: Sealer;
  readonly #clock: Clock;
  readonly #newDb: (dir: string) => LogDb;
  #opened: LogDb | null = null;
  readonly #fs: Files;
  readonly #snapshotFiles: SnapshotFiles;
  #watermark: Watermark | null = null;
  #blocks = new BlockLog();
  /** The format version on disk. The first write raises it to STORAGE_VERSION. */
  #version = STORAGE_VERSION;
  #snapshot: SnapshotRecord | null = null;
  #hardState: HardState = NO_HARD_STATE;
  #sequence = 0;
  /** The error with which every write fails: that of the first failed write, or `readOnly`. */
  #failure: SwarmError | null;
  /** The last write. The next one waits for it. */
  #lastWrite: Promise<void> = Promise.resolve();
  #appends = 0;
  #appendedEntries = 0;
  #appendedBytes = 0;
  #lastAppendMs = 0;
  #maxAppendMs = 0;

  constructor(options: LevelStorageOptions, deps: LevelStorageDeps) {
    this.#options = options;
    const { sealer, clock, newDb = newLevelDb, files = nodeFiles } = deps;
    this.#sealer = sealer;
    this.#clock = clock;
    this.#newDb = newDb;
    this.#failure = options.readOnly ?? null;
    this.#fs = files;
    this.#snapshotFiles = new SnapshotFiles({ dir: join(options.dir, "snap") }, { sealer, files });
  }

  get #db(): LogDb {
    assert(this.#opened !== null, "the storage is open");
    return this.#opened;
  }

  get #logDir(): string {
    return join(this.#options.dir, "log");
  }

  open(expected: StorageIdentity): Promise<StoredState | null> {
    if (!this.#options.readOnly) return this.#openAt(this.#logDir, expected);
    // LevelDB writes when it opens, so on a full disk the log is read from a temporary copy.
    return withLevelCopy(this.#logDir, copy =>
      this.#openAt(copy, expected).finally(() => this.close()),
    );
  }

  async #openAt(dbDir: string, expected: StorageIdentity): Promise<StoredState | null> {
    await this.#openDatabase(dbDir);
    try {
      return await this.#load(expected);
    } catch (error) {
      await this.close();
      throw isSwarmError(error) ? error : openError(this.#logDir, error);
    }
  }

  async #openDatabase(dbDir: string): Promise<void> {
    try {
      await this.#fs.ensureDir(this.#logDir);
      const damage = await findDamagedTable(this.#logDir, this.#fs);
      if (damage !== null) throw damaged(damage.path, damage.why);
      // Create the object only after the check, because it starts to open the database at once.
      this.#opened = this.#newDb(dbDir);
      await this.#opened.open();
      await this.#fs.syncDir(this.#options.dir);
    } catch (error) {
      throw isSwarmError(error) ? error : openError(this.#logDir, error);
    }
  }

  async #load(expected: StorageIdentity): Promise<StoredState | null> {
    await this.#snapshotFiles.prepare();
    const path = join(this.#options.dir, "watermark");
    const { watermark, sequence } = await Watermark.open(path, {
      files: this.#fs,
      clock: this.#clock,
    });
    this.#watermark = watermark;
    const log = await loadLog(this.#db, this.#sealer);
    const found = log?.tail.sequence ?? 0;
    if (found < sequence) {
      throw damaged(this.#logDir, `it ends with write ${found}, write ${sequence} was durable`);
    }
    if (log === null) return null;
    checkIdentity(log.identity, expected);
    this.#blocks = log.blocks;
    this.#version = log.version;
    this.#snapshot = log.snapshot;
    this.#hardState = withCommitOf(log.snapshot?.meta ?? null, log.tail.hardState);
    this.#sequence = log.tail.sequence;
    const meta = log.snapshot?.meta ?? null;
    if (!this.#options.readOnly) await this.#snapshotFiles.removeUnreferenced(meta);
    const { identity, entries } = log;
    return { identity, hardState: this.#hardState, snapshot: meta, entries };
  }

  async create(identity: StorageIdentity, first: AppendBatch): Promise<void> {
    assert(this.#sequence === 0, "only an empty storage is claimed");
    this.#blocks.reset(0, 0);
    await this.#serially(() =>
      this.#write(first, [
        { type: "put", key: VERSION_KEY, value: encodeMeta(STORAGE_VERSION) },
        { type: "put", key: IDENTITY_KEY, value: encodeMeta(identity) },
      ]),
    );
    await this.#fs.syncDir(this.#logDir);
  }

  append(batch: AppendBatch): Promise<void> {
    return this.#serially(() => this.#write(batch, []));
  }

  async compact(meta: SnapshotMeta, keepFrom: number): Promise<void> {
    await this.#serially(() => this.#adopt(meta));
    const current = this.#snapshot?.meta ?? meta;
    // Blocks are removed whole, so a block stays if it has an entry from `keepFrom` on, or after the
    // snapshot.
    this.#blocks.dropBefore(Math.min(keepFrom, current.index + 1));
    const range = { gte: FIRST_ENTRY_KEY, lt: entryKey(this.#blocks.firstIndex) };
    // A failure here must stop all later writes too: after a half-written record, LevelDB accepts more
    // records, but cannot read them back.
    await this.#serially(() => this.#db.clear(range));
    await this.#removeOldSnapshots(current);
  }

  newSnapshot(meta: SnapshotMeta): Promise<SnapshotWriter> {
    const { readOnly } = this.#options;
    return readOnly ? Promise.reject(readOnly) : this.#snapshotFiles.newWriter(meta);
  }

  readSnapshot(meta: SnapshotMeta): AsyncIterable<Uint8Array> {
    return this.#snapshotFiles.read(meta);
  }

  stats(): StorageStats {
    return {
      firstIndex: (this.#snapshot?.meta.index ?? 0) + 1,
      lastIndex: this.#blocks.lastIndex,
      appends: this.#appends,
      appendedEntries: this.#appendedEntries,
      appendedBytes: this.#appendedBytes,
      lastAppendMs: this.#lastAppendMs,
      maxAppendMs: this.#maxAppendMs,
    };
  }

  async close(): Promise<void> {
    await this.#lastWrite;
    await this.#watermark?.close();
    this.#watermark = null;
    await this.#opened?.close();
  }

  /** Runs writes one after another. After a failure, all later ones fail. */
  #serially(write: () => Promise<void>): Promise<void> {
    const run = this.#lastWrite.then(async () => {
      if (this.#failure !== null) throw this.#failure;
      try {
        await write();
      } catch (error) {
        this.#failure = writeError(this.#options.dir, error);
        throw this.#failure;
      }
    });
    this.#lastWrite = run.catch(() => undefined);
    return run;
  }

  /** Makes a locally taken snapshot the current one. `compact` then removes the entries that it covers. */
  async #adopt(meta: SnapshotMeta): Promise<void> {
    if (this.#snapshot !== null && this.#snapshot.meta.index >= meta.index) return;
    // The next start reads the log from this block on, and needs the checksum that the block continues.
    const next = this.#blocks.find(meta.index + 1);
    const record: SnapshotRecord = {
      meta,
      from: next?.first ?? meta.index + 1,
      chain: next?.previousChain ?? this.#blocks.lastChain,
    };
    await this.#commit([{ type: "put", key: SNAPSHOT_KEY, value: encodeMeta(record) }]);
    this.#snapshot = record;
  }

  async #write(batch: AppendBatch, more: readonly LogOperation[]): Promise<void> {
    const startMs = this.#clock.monoMs();
    const operations: LogOperation[] = [...more];
    if (batch.snapshot !== null) this.#replaceLog(batch.snapshot, operations);
    const bytes = await this.#putEntries(batch, operations);
    this.#hardState = withCommitOf(batch.snapshot, batch.hardState ?? this.#hardState);
    await this.#commit(operations);
    if (batch.snapshot !== null) await this.#removeOldSnapshots(batch.snapshot);
    this.#appends += 1;
    this.#appendedEntries += batch.entries.length;
    this.#appendedBytes += bytes;
    this.#lastAppendMs = this.#clock.monoMs() - startMs;
    this.#maxAppendMs = Math.max(this.#maxAppendMs, this.#lastAppendMs);
  }

  async #removeOldSnapshots(present: SnapshotMeta): Promise<void> {
    await this.#snapshotFiles.removeOld(present, this.#options.keepOldSnapshots?.() ?? 0);
  }

  /** Adds the operations that replace the whole log with a snapshot from the leader. */
  #replaceLog(meta: SnapshotMeta, operations: LogOperation[]): void {
    for (const { first } of this.#blocks.blocks) {
      operations.push({ type: "del", key: entryKey(first) });
    }
    this.#blocks.reset(meta.index, 0);
    this.#snapshot = { meta, from: meta.index + 1, chain: 0 };
    operations.push({ type: "put", key: SNAPSHOT_KEY, value: encodeMeta(this.#snapshot) });
  }

  /** Adds the operations that store the batch's entries. Returns the size of the new blocks. */
  async #putEntries(batch: AppendBatch, operations: LogOperation[]): Promise<number> {
    const first = batch.entries[0];
    if (first === undefined) return 0;
    assert(first.index > (this.#snapshot?.meta.index ?? 0), "a snapshot's entries are final");
    const kept = await this.#cut(first.index, operations);
    const entries = kept.length === 0 ? batch.entries : [...kept, ...batch.entries];
    let bytes = 0;
    for (const block of encodeBlocks(entries, this.#blocks.lastChain, this.#sealer)) {
      this.#blocks.append(block);
      operations.push({ type: "put", key: entryKey(block.first), value: block.bytes });
      bytes += block.bytes.length;
    }
    return bytes;
  }

  /**
   * Adds the operations that remove the entries from `index` on, which a new leader overwrites. Blocks are
   * removed whole, so it returns the entries before `index` in the same block, to be written again.
   */
  async #cut(index: number, operations: LogOperation[]): Promise<readonly Entry[]> {
    const containing = this.#blocks.find(index);
    if (containing === undefined) return [];
    const { first } = containing;
    let kept: readonly Entry[] = [];
    if (first < index) {
      const record = await this.#db.get(entryKey(first));
      if (record === undefined) throw damaged(`entry ${first}`, "it is missing");
      kept = decodeBlock(record, first, this.#sealer).entries.filter(entry => entry.index < index);
    }
    for (const block of this.#blocks.cut(first)) {
      operations.push({ type: "del", key: entryKey(block.first) });
    }
    return kept;
  }

  /** Writes and syncs the operations together with the record of the log's end. */
  async #commit(operations: LogOperation[]): Promise<void> {
    const sequence = this.#sequence + 1;
    const tail: TailRecord = {
      sequence,
      hardState: this.#hardState,
      lastIndex: this.#blocks.lastIndex,
      chain: this.#blocks.lastChain,
    };
    operations.push({ type: "put", key: TAIL_KEY, value: encodeMeta(tail) });
    if (this.#version !== STORAGE_VERSION) {
      operations.push({ type: "put", key: VERSION_KEY, value: encodeMeta(STORAGE_VERSION) });
      this.#version = STORAGE_VERSION;
    }
    // LevelDB's `batch()` builder takes half as long as passing an array, and the disk write waits for it.
    const batch = this.#db.batch();
    for (const operation of operations) {
      if (operation.type === "put") batch.put(operation.key, operation.value);
      else batch.del(operation.key);
    }
    await batch.write({ sync: true });
    this.#sequence = sequence;
    this.#watermark?.advance(sequence);
  }
}

/** Raises the commit index to the snapshot's index, because everything in a snapshot is committed. */
function withCommitOf(snapshot: SnapshotMeta | null, hardState: HardState): HardState {
  if (snapshot === null || snapshot.index <= hardState.commit) return hardState;
  return { ...hardState, commit: snapshot.index };
}

function causeOf(error: unknown): unknown {
  return error instanceof Error && error.cause !== undefined ? error.cause : error;
}

function openError(dir: string, error: unknown): SwarmError {
  const cause = causeOf(error);
  const code = errnoOf(cause);
  if (code === "LEVEL_LOCKED") {
    return new SwarmError(
      "failed_precondition",
      `another swarmd uses this data directory (${dir} is locked): stop it, or use another one`,
      { dir },
      error,
    );
  }
  const why = errorMessage(cause);
  if (code === "LEVEL_CORRUPTION" || /corruption/i.test(why)) return damaged(dir, why, error);
  return new SwarmError(
    "failed_precondition",
    `cannot open the data directory ${dir}: ${why}`,
    { dir },
    error,
  );
}

function writeError(dir: string, error: unknown): SwarmError {
  const why = errorMessage(causeOf(error));
  const full = isDiskFull(error);
  return new SwarmError(
    full ? "resource_exhausted" : "unavailable",
    `cannot write the Raft log in ${dir}: ${why}` +
      (full ? "" : ". Check the disk and start swarmd again"),
    { dir },
    error,
  );
}
