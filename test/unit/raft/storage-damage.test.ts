import {
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { basename, join } from "node:path";
import { crc32c } from "node:zlib";
import { ClassicLevel } from "classic-level";
import t from "tap";
import { SwarmError } from "../../../src/base/errors.ts";
import type { Entry, SnapshotMeta } from "../../../src/raft/core/types.ts";
import { nodeFiles } from "../../../src/raft/storage/files.ts";
import {
  entryKey,
  IDENTITY_KEY,
  SNAPSHOT_KEY,
  TAIL_KEY,
  VERSION_KEY,
} from "../../../src/raft/storage/level-keys.ts";
import { liveTables } from "../../../src/raft/storage/level-manifest.ts";
import { LevelRaftStorage } from "../../../src/raft/storage/level-storage.ts";
import { findDamagedTable } from "../../../src/raft/storage/level-tables.ts";
import { EMPTY_BATCH, type StoredState } from "../../../src/raft/storage/raft-storage.ts";
import { encodeMeta } from "../../../src/raft/storage/record.ts";
import { AesGcmSealer, plainSealer, type Sealer } from "../../../src/raft/storage/sealer.ts";
import { Watermark } from "../../../src/raft/storage/watermark.ts";
import { realClock } from "../../../src/system/real.ts";
import { eventually } from "../../support/eventually.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const IDENTITY = { raftId: 1, clusterId: "c1" };
const CONF = { voters: [1], learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false };
const META: SnapshotMeta = { index: 3, term: 1, conf: CONF };

function entry(index: number): Entry {
  return { index, term: 1, kind: "normal", data: Buffer.from(`entry number ${index}`) };
}

function storageIn(dir: string, sealer: Sealer = plainSealer): LevelRaftStorage {
  return new LevelRaftStorage({ dir }, { sealer, clock: realClock });
}

/** Writes a small log with several writes and a snapshot, and closes it. */
async function writeSample(dir: string, sealer?: Sealer): Promise<void> {
  const storage = storageIn(dir, sealer);
  await storage.open(IDENTITY);
  await storage.create(IDENTITY, EMPTY_BATCH);
  for (let index = 1; index <= 8; index += 1) {
    const hardState = { term: 1, vote: 1, commit: Math.max(0, index - 1) };
    await storage.append({ snapshot: null, hardState, entries: [entry(index)] });
  }
  const writer = await storage.newSnapshot(META);
  await writer.write(Buffer.from("first chunk of the state"));
  await writer.write(Buffer.from("second chunk of the state"));
  await writer.commit();
  await storage.compact(META, 2);
  await storage.append({ ...EMPTY_BATCH, entries: [entry(9)] });
  await storage.close();
}

async function load(dir: string, sealer?: Sealer): Promise<StoredState | null> {
  const storage = storageIn(dir, sealer);
  try {
    const state = await storage.open(IDENTITY);
    for await (const chunk of storage.readSnapshot(META)) Buffer.from(chunk);
    return state;
  } finally {
    await storage.close();
  }
}

function readable(state: StoredState | null): string {
  return JSON.stringify(state, (_, value) =>
    value instanceof Uint8Array ? Buffer.from(value).toString("hex") : value,
  );
}

t.test("crc32c has Castagnoli's results, also in parts", async t => {
  t.equal(crc32c(Buffer.from("123456789")), 0xe3069283);
  t.equal(crc32c(new Uint8Array(32)), 0x8a9136aa, "the checksum is that of RFC 3720 B.4");
  const bytes = Buffer.from("the quick brown fox jumps over the lazy dog");
  for (let cut = 0; cut <= bytes.length; cut += 1) {
    t.equal(crc32c(bytes.subarray(cut), crc32c(bytes.subarray(0, cut))), crc32c(bytes));
  }
});

t.test("an encrypted record can be read only with its key and at its place", async t => {
  const sealer = new AesGcmSealer({ dek: Buffer.alloc(32, 1) });
  const place = Buffer.from("here");
  const sealed = sealer.seal(Buffer.from("secret"), place);
  t.notOk(Buffer.from(sealed).includes("secret"));
  t.equal(Buffer.from(sealer.open(sealed, place)).toString(), "secret");
  t.throws(() => sealer.open(sealed, Buffer.from("there")), { code: "data_loss" });
  const other = new AesGcmSealer({ dek: Buffer.alloc(32, 2) });
  t.throws(() => other.open(sealed, place), { code: "data_loss" });
  t.strictNotSame(
    sealer.seal(Buffer.from("secret"), place),
    sealed,
    "sealing the same text twice gives different bytes",
  );
});

t.test("entries and snapshots are encrypted on disk", async t => {
  const dir = join(t.testdir(), "raft");
  const sealer = new AesGcmSealer({ dek: Buffer.alloc(32, 3) });
  await writeSample(dir, sealer);
  for (const folder of ["log", "snap"]) {
    for (const name of readdirSync(join(dir, folder))) {
      const bytes = readFileSync(join(dir, folder, name));
      t.notOk(bytes.includes("entry number") || bytes.includes("chunk of the state"), name);
    }
  }
  t.equal((await load(dir, sealer))?.entries.length, 6);
  const wrong = new AesGcmSealer({ dek: Buffer.alloc(32, 4) });
  await t.rejects(load(dir, wrong), { code: "data_loss", message: /cannot be decrypted/ });
});

/**
 * Copies the sample, damages one file and loads the copy. Returns the stored data or the refusal.
 */
async function afterDamage(
  sample: string,
  file: string,
  { damage, sealer }: { damage: (path: string) => void; sealer?: Sealer },
): Promise<string> {
  const copy = `${sample}-copy`;
  cpSync(sample, copy, { recursive: true, force: true });
  damage(join(copy, file));
  try {
    return readable(await load(copy, sealer));
  } catch (error) {
    const { code, message } = error as { code: string; message: string };
    return ["data_loss", "failed_precondition"].includes(code) && message !== "" ? "refused" : code;
  }
}

/**
 * Each byte of small files is changed. In larger ones, about so many bytes are changed at even
 * distances.
 */
const FLIPS = 80;
/** Each change opens a database again, with its syncs. */
const FLIPS_TIMEOUT_MS = 300_000;

/**
 * Two forms have all kinds of files: the log after a killed process (entries in LevelDB's log), and
 * after another start (entries in a sorted table with index and filter).
 */
for (const form of ["killed", "started again"]) {
  t.test(`a changed byte at any place is found or harmless: ${form}`, async t => {
    t.setTimeout(FLIPS_TIMEOUT_MS);
    const sample = join(t.testdir(), "raft");
    const sealer = new AesGcmSealer({ dek: Buffer.alloc(32, 6) });
    await writeSample(sample, sealer);
    const reference = `${sample}-reference`;
    cpSync(sample, reference, { recursive: true });
    const expected = readable(await load(reference, sealer));
    if (form === "started again") await load(sample, sealer);
    const files = readdirSync(sample, { recursive: true })
      .map(name => String(name))
      .filter(name => statSync(join(sample, name)).isFile() && !/^LOG|^LOCK/.test(basename(name)));
    const kinds = new Set(files.map(name => basename(name).replace(/[0-9-]+/g, "#")));
    const data = form === "killed" ? "#.log" : "#.ldb";
    for (const kind of [data, "CURRENT", "MANIFEST#", "#.snap", "watermark"]) {
      t.ok(kinds.has(kind), `the sample has a file of the kind ${kind}: ${[...kinds].join(" ")}`);
    }
    const refusals = new Map<string, number>();
    for (const file of files) {
      const { size } = statSync(join(sample, file));
      const step = Math.max(1, Math.floor(size / FLIPS));
      for (let at = 0; at < size; at += step) {
        const damage = (path: string): void => {
          const bytes = readFileSync(path);
          bytes.writeUInt8((bytes[at] ?? 0) ^ 0x41, at);
          writeFileSync(path, bytes);
        };
        const outcome = await afterDamage(sample, file, { damage, sealer });
        if (outcome === "refused") refusals.set(file, (refusals.get(file) ?? 0) + 1);
        else if (outcome !== expected)
          t.equal(outcome, expected, `the result after a change of byte ${at} in ${file}`);
      }
    }
    for (const name of files.filter(file => /\.(snap|log|ldb)$/.test(file))) {
      if (statSync(join(sample, name)).size === 0) continue;
      t.ok(
        (refusals.get(name) ?? 0) > 20,
        `most changes of ${name} are noticed: ${refusals.get(name)}`,
      );
    }
  });
}

t.test("a half-written table after a crash is harmless", async t => {
  const dir = join(t.testdir(), "raft");
  await writeSample(dir);
  const expected = readable(await load(dir));
  const table = readdirSync(join(dir, "log")).find(name => name.endsWith(".ldb")) ?? "";
  const half = readFileSync(join(dir, "log", table)).subarray(0, 100);
  writeFileSync(join(dir, "log", "000999.ldb"), half);
  t.equal(readable(await load(dir)), expected);
  t.notOk(
    readdirSync(join(dir, "log")).some(name => name.startsWith("000999")),
    "the incomplete table, which is not in use, is removed",
  );
  truncateSync(join(dir, "log", table), 100);
  await t.rejects(load(dir), { code: "data_loss", message: new RegExp(`${table}: its .*join it`) });
  t.ok(readdirSync(join(dir, "log")).includes(table), "the damaged table is kept");
});

t.test("the tables in use are complete", async t => {
  const dir = join(t.testdir(), "db");
  const db = new ClassicLevel<string, Uint8Array>(dir, {
    valueEncoding: "view",
    compression: false,
    writeBufferSize: 256 << 10,
  });
  for (let round = 0; round < 6; round += 1) {
    for (let i = 0; i < 40; i += 1) await db.put(`key ${i}`, Buffer.alloc(20_000, round + i));
    await db.compactRange("key", "kez");
  }
  await db.close();
  const manifest = readdirSync(dir).find(name => name.startsWith("MANIFEST")) ?? "";
  const live = liveTables(readFileSync(join(dir, manifest))) ?? [];
  const tables = readdirSync(dir).filter(name => name.endsWith(".ldb"));
  t.strictSame(
    live.map(number => `${String(number).padStart(6, "0")}.ldb`).sort(),
    tables.sort(),
    "the manifest lists exactly the tables that exist",
  );
  t.equal(await findDamagedTable(dir, nodeFiles), null);
  const [table = ""] = tables;
  const bytes = readFileSync(join(dir, table));
  bytes.writeUInt8((bytes[5_000] ?? 0) ^ 1, 5_000);
  writeFileSync(join(dir, table), bytes);
  t.match(await findDamagedTable(dir, nodeFiles), { path: join(dir, table), why: /checksum/ });
  const unknownField = Buffer.from([0, 0, 0, 0, 1, 0, 1, 8]);
  t.equal(liveTables(unknownField), null, "a manifest with an unknown field is left to LevelDB");
});

t.test("a log that lost synced entries is refused", async t => {
  const sample = join(t.testdir(), "raft");
  await writeSample(sample);
  const log = readdirSync(join(sample, "log")).find(name => name.endsWith(".log")) ?? "";
  const { size } = statSync(join(sample, "log", log));
  for (const cut of [1, 50, 120, size]) {
    const damage = (path: string): void => truncateSync(path, size - cut);
    const outcome = await afterDamage(sample, join("log", log), { damage });
    t.equal(outcome, "refused", `a log that lacks ${cut} bytes is refused`);
  }
});

t.test("the error names the place and a solution", async t => {
  const dir = join(t.testdir(), "raft");
  await writeSample(dir);
  const name = readdirSync(join(dir, "snap"))[0] ?? "";
  truncateSync(join(dir, "snap", name), 100);
  await t.rejects(load(dir), { code: "data_loss", message: new RegExp(`${name}.*join it again`) });
});

t.test("the watermark is written once a second", async t => {
  const path = join(t.testdir(), "watermark");
  const clock = new VirtualClock();
  const stored = async (): Promise<number> => {
    const { watermark, sequence } = await Watermark.open(path, { files: nodeFiles, clock });
    await watermark.close();
    return sequence;
  };
  const { watermark } = await Watermark.open(path, { files: nodeFiles, clock });
  watermark.advance(1);
  watermark.advance(2);
  t.equal(await stored(), 0);
  clock.advance(1_000);
  await eventually(async () => (await stored()) === 2, { what: "the last number is stored" });
  watermark.advance(3);
  await watermark.close();
  t.equal(await stored(), 3, "closing stores the last number");
  t.equal(watermark.error, null);
});

t.test("an unfinished last write that was not acknowledged is dropped", async t => {
  const dir = join(t.testdir(), "raft");
  await writeSample(dir);
  const before = readable(await load(dir));
  const storage = storageIn(dir);
  await storage.open(IDENTITY);
  await storage.append({ ...EMPTY_BATCH, entries: [entry(10)] });
  await storage.close();
  const log = readdirSync(join(dir, "log")).find(name => name.endsWith(".log")) ?? "";
  truncateSync(join(dir, "log", log), statSync(join(dir, "log", log)).size - 3);
  await t.rejects(
    load(dir),
    { code: "data_loss" },
    "a lost entry is noticed, because the watermark says that it was synced",
  );
  writeFileSync(join(dir, "watermark"), "");
  t.equal(readable(await load(dir)), before);
});

/** An entry in the format of version 1. */
function recordOfVersion1(index: number, previousChain: number, sealer: Sealer): Buffer {
  const place = Buffer.alloc(16);
  place.writeBigUInt64LE(BigInt(index), 0);
  place.writeBigUInt64LE(1n, 8);
  const payload = sealer.seal(entry(index).data, place);
  const record = Buffer.alloc(32 + payload.length);
  record.writeUInt8(1, 0);
  record.writeUInt32LE(previousChain, 8);
  record.writeUInt32LE(payload.length, 12);
  record.writeBigUInt64LE(BigInt(index), 16);
  record.writeBigUInt64LE(1n, 24);
  record.set(payload, 32);
  record.writeUInt32LE(crc32c(record.subarray(8), crc32c(record.subarray(0, 4))), 4);
  return record;
}

t.test("a log of version 1 can be read, and gets version 2 with the first write", async t => {
  const dir = join(t.testdir(), "raft");
  const sealer = new AesGcmSealer({ dek: Buffer.alloc(32, 5) });
  mkdirSync(dir);
  const db = new ClassicLevel<Uint8Array, Uint8Array>(join(dir, "log"), {
    keyEncoding: "view",
    valueEncoding: "view",
  });
  let chain = 0;
  const chains = [chain];
  for (let index = 1; index <= 6; index += 1) {
    const record = recordOfVersion1(index, chain, sealer);
    chain = record.readUInt32LE(4);
    chains.push(chain);
    await db.put(entryKey(index), record);
  }
  const hardState = { term: 1, vote: 1, commit: 4 };
  await db.put(VERSION_KEY, encodeMeta(1));
  await db.put(IDENTITY_KEY, encodeMeta(IDENTITY));
  await db.put(SNAPSHOT_KEY, encodeMeta({ meta: META, chain: chains[META.index] }));
  await db.put(TAIL_KEY, encodeMeta({ sequence: 6, hardState, lastIndex: 6, chain }));
  await db.close();
  const storage = storageIn(dir, sealer);
  const state = await storage.open(IDENTITY);
  t.strictSame(
    state?.entries.map(one => Buffer.from(one.data).toString()),
    ["entry number 4", "entry number 5", "entry number 6"],
  );
  await storage.append({ ...EMPTY_BATCH, entries: [entry(6), entry(7)] });
  await storage.close();
  const again = storageIn(dir, sealer);
  t.strictSame(
    (await again.open(IDENTITY))?.entries.map(one => one.index),
    [4, 5, 6, 7],
  );
  await again.close();
  await db.open();
  t.strictSame(
    await db.get(VERSION_KEY),
    encodeMeta(2),
    "the new version is stored, so an older program refuses the data",
  );
  await db.put(VERSION_KEY, encodeMeta(3));
  await db.close();
  await t.rejects(storageIn(dir, sealer).open(IDENTITY), { message: /it is 3, .* reads up to 2/ });
});

t.test("after a failed write, all later ones are refused", async t => {
  const dir = join(t.testdir(), "raft");
  const storage = storageIn(dir);
  await storage.open(IDENTITY);
  await storage.create(IDENTITY, EMPTY_BATCH);
  const broken: Sealer = {
    seal: () => {
      throw Object.assign(new Error("ENOSPC: no space left on device"), { code: "ENOSPC" });
    },
    open: bytes => bytes,
  };
  await storage.close();
  const failing = storageIn(dir, broken);
  await failing.open(IDENTITY);
  const expected = {
    code: "resource_exhausted",
    message: /cannot write the Raft log .* no space left/,
  };
  await t.rejects(failing.append({ ...EMPTY_BATCH, entries: [entry(1)] }), expected);
  await t.rejects(failing.append(EMPTY_BATCH), expected);
  await failing.close();
});

t.test("a failed removal of old entries counts as a failed write", async t => {
  const dir = join(t.testdir(), "raft");
  await writeSample(dir);
  const newDb = (at: string) =>
    Object.assign(
      new ClassicLevel<Uint8Array, Uint8Array>(at, { keyEncoding: "view", valueEncoding: "view" }),
      {
        clear: () => Promise.reject(new Error("No space left on device")),
      },
    );
  const storage = new LevelRaftStorage({ dir }, { sealer: plainSealer, clock: realClock, newDb });
  await storage.open(IDENTITY);
  await t.rejects(storage.compact(META, META.index));
  await t.rejects(storage.append(EMPTY_BATCH), { code: "resource_exhausted" });
  await storage.close();
});

t.test("a read-only storage reads the log, and leaves its files alone", async t => {
  const dir = join(t.testdir(), "raft");
  await writeSample(dir);
  const files = readdirSync(dir, { recursive: true });
  const readOnly = new SwarmError("resource_exhausted", "full");
  const reader = new LevelRaftStorage({ dir, readOnly }, { sealer: plainSealer, clock: realClock });
  const state = await reader.open(IDENTITY);
  await t.rejects(reader.append(EMPTY_BATCH), readOnly);
  await t.rejects(reader.newSnapshot(META), readOnly);
  await reader.close();
  t.strictSame(readdirSync(dir, { recursive: true }), files);
  const writer = storageIn(dir);
  t.strictSame(await writer.open(IDENTITY), state);
  await writer.close();
});
