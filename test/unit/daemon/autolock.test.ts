import { readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import t from "tap";
import { silentLogger } from "../../../src/base/logger.ts";
import { KeyGuard } from "../../../src/daemon/disk/autolock.ts";
import { loadDek, wrapDek } from "../../../src/daemon/disk/dek-file.ts";
import { removeLeftContainers } from "../../../src/daemon/membership/left-containers.ts";
import { AesGcmSealer } from "../../../src/raft/storage/sealer.ts";
import { realClock } from "../../../src/system/real.ts";
import { IdentityStore } from "../../../src/tls/identity-store.ts";
import { newUnlockKey, parseUnlockKey, unlockKeyBytes } from "../../../src/tls/unlock-key.ts";
import { eventually } from "../../support/eventually.ts";
import { FakeEngine } from "../../support/fake-engine.ts";
import { MemoryStore } from "../../support/memory-store.ts";
import { aCluster } from "../../support/rows.ts";
import { TestCa } from "../../support/test-ca.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const deps = { logger: silentLogger };
const WRONG = {
  code: "unauthenticated",
  message: "swarm could not be unlocked: invalid key provided",
};

const raft = { readBarrier: () => Promise.resolve() };

t.test("an unlock key can be printed and read again", async t => {
  const key = newUnlockKey();
  t.match(key, /^SWMKEY-1-[A-Za-z0-9+/]{43}$/);
  t.equal(parseUnlockKey(` ${key}\n`), key);
  t.equal(unlockKeyBytes(key).length, 32);
  t.not(newUnlockKey(), key);
  for (const bad of [
    "",
    "x",
    key.slice(0, -1),
    `${key}a`,
    key.slice(9),
    `SWMKEY-2-${key.slice(9)}`,
  ]) {
    t.throws(() => parseUnlockKey(bad), {
      code: "invalid_argument",
      message: "invalid key string",
    });
  }
});

t.test("the node's key stays encrypted after a renewal", async t => {
  const dataDir = t.testdir();
  const ca = await TestCa.create();
  const store = await IdentityStore.open({ dataDir }, deps);
  await store.replace(await ca.identity("manager"));
  const first = store.current();
  const unlockKey = newUnlockKey();
  await store.protect(unlockKey);
  t.equal(store.current().keyPem, first.keyPem, "the running node keeps its private key");
  const keyFile = join(dataDir, "certificates", "node.key");
  t.match(readFileSync(keyFile, "utf8"), /^-----BEGIN ENCRYPTED PRIVATE KEY-----/);

  const locked = await IdentityStore.open({ dataDir }, deps);
  t.ok(locked.locked && locked.present);
  const { nodeId, clusterId } = first;
  t.match(
    locked.lockedName,
    { nodeId, clusterId },
    "the node and the cluster are known without the key",
  );
  t.throws(() => locked.current());
  t.throws(() => locked.unlock(newUnlockKey()), WRONG);
  t.ok(locked.locked);
  locked.unlock(unlockKey);
  t.notOk(locked.locked);
  t.strictSame(locked.current(), first);
  await locked.replace(await ca.identity("manager"));
  t.match(readFileSync(keyFile, "utf8"), /^-----BEGIN ENCRYPTED/, "the renewed key is encrypted");
  await locked.protect(null);
  t.notOk((await IdentityStore.open({ dataDir }, deps)).locked);
});

t.test("the log's key can be decrypted with the key that encrypted it", async t => {
  const dir = join(t.testdir(), "raft");
  const dek = await loadDek(dir, null);
  t.equal(dek.length, 32);
  t.equal(statSync(join(dir, "dek")).mode & 0o077, 0);
  t.strictSame(await loadDek(dir, null), dek);
  const [one, two] = [newUnlockKey(), newUnlockKey()];
  await wrapDek(dir, dek, [one]);
  t.notOk(readFileSync(join(dir, "dek"), "utf8").includes(Buffer.from(dek).toString("base64")));
  t.strictSame(await loadDek(dir, one), dek);
  await t.rejects(loadDek(dir, two), WRONG);
  await t.rejects(loadDek(dir, null), WRONG);
  await wrapDek(dir, dek, [one, two]);
  t.strictSame(await loadDek(dir, one), dek, "after a crash during the change, the old key works");
  t.strictSame(await loadDek(dir, two), dek, "after a crash during the change, the new key works");
  writeFileSync(join(dir, "dek"), dek);
  t.strictSame(
    await loadDek(dir, null),
    dek,
    "an unencrypted key of an earlier release can be read",
  );
  writeFileSync(join(dir, "dek"), '{"format":1,"wraps":[{}]}');
  await t.rejects(loadDek(dir, one), { code: "data_loss" });
});

t.test("a manager follows the cluster's unlock key", async t => {
  const dataDir = t.testdir();
  const raftDir = join(dataDir, "raft");
  const ca = await TestCa.create();
  const identity = await IdentityStore.open({ dataDir }, deps);
  await identity.replace(await ca.identity("manager"));
  const dek = await loadDek(raftDir, null);
  const clock = new VirtualClock();
  const store = new MemoryStore(clock);
  const sealer = new AesGcmSealer({ dek });
  const place = Buffer.from("entry 1");
  const seal = (text: string): Uint8Array => sealer.seal(Buffer.from(text), place);
  const opensWith = (key: Uint8Array, sealed: Uint8Array): boolean => {
    try {
      return new AesGcmSealer({ dek: key }).open(sealed, place).length > 0;
    } catch {
      return false;
    }
  };
  const before = seal("old");
  const guard = new KeyGuard(
    { raftDir },
    { raft, store, identity, sealer, clock, logger: silentLogger },
  );
  const stop = new AbortController();
  const running = guard.run(stop.signal).catch(() => undefined);
  t.teardown(async () => {
    stop.abort();
    await running;
  });
  const cluster = aCluster();
  store.put({ op: "create", table: "cluster", row: cluster });
  const become = async (unlockKey: string): Promise<void> => {
    store.put({ op: "patch", table: "cluster", id: cluster.id, fields: { unlockKey } });
    const wanted = unlockKey === "" ? null : unlockKey;
    const settled = async (): Promise<boolean> =>
      identity.unlockKey === wanted &&
      (await loadDek(raftDir, wanted).then(
        key => opensWith(key, before) && opensWith(key, seal("now")),
        () => false,
      )) &&
      JSON.parse(readFileSync(join(raftDir, "dek"), "utf8")).wraps.length === 1;
    await eventually(settled, { what: "the keys to be sealed anew" });
  };
  const key = newUnlockKey();
  await become(key);
  await t.rejects(
    loadDek(raftDir, null),
    WRONG,
    "the log's key is no longer readable without the unlock key",
  );
  t.ok(opensWith(dek, before));
  // The guard writes the new key before the log uses it.
  const isUseless = (copy: Uint8Array) => (): boolean => !opensWith(copy, seal("new"));
  await eventually(isUseless(dek), { what: "an older copy of the disk to open nothing new" });
  const copy = await loadDek(raftDir, key);
  await become(newUnlockKey());
  await eventually(isUseless(copy), { what: "one of before the unlock key changed, too" });
  await t.rejects(
    loadDek(raftDir, key),
    WRONG,
    "the log's key is no longer readable with the old unlock key",
  );
  await become("");
  t.notOk((await IdentityStore.open({ dataDir }, deps)).locked);
});

t.test("a manager that was away learns the unlock key from a snapshot", async t => {
  const dataDir = t.testdir();
  const raftDir = join(dataDir, "raft");
  const identity = await IdentityStore.open({ dataDir }, deps);
  await identity.replace(await (await TestCa.create()).identity("manager"));
  const sealer = new AesGcmSealer({ dek: await loadDek(raftDir, null) });
  const clock = realClock;
  const [store, leader] = [new MemoryStore(clock), new MemoryStore(clock)];
  const unlockKey = newUnlockKey();
  store.put({ op: "create", table: "cluster", row: aCluster() });
  leader.put({ op: "create", table: "cluster", row: { ...aCluster(), unlockKey } });
  const guard = new KeyGuard(
    { raftDir },
    { raft, store, identity, sealer, clock, logger: silentLogger },
  );
  const stop = new AbortController();
  const running = guard.run(stop.signal).catch(() => undefined);
  await store.restore(leader);
  await eventually(() => identity.unlockKey === unlockKey, { what: "the new unlock key" });
  stop.abort();
  await running;
  await loadDek(raftDir, unlockKey);
});

t.test("after a crash during a change of the unlock key, the log gets a new key", async t => {
  const dataDir = t.testdir();
  const raftDir = join(dataDir, "raft");
  const identity = await IdentityStore.open({ dataDir }, deps);
  await identity.replace(await (await TestCa.create()).identity("manager"));
  const dek = await loadDek(raftDir, null);
  const unlockKey = newUnlockKey();
  await wrapDek(raftDir, dek, [null, unlockKey]);
  await identity.protect(unlockKey);
  const clock = new VirtualClock();
  const store = new MemoryStore(clock);
  store.put({ op: "create", table: "cluster", row: { ...aCluster(), unlockKey } });
  const keys: Uint8Array[] = [];
  const sealer = { rekey: (key: Uint8Array): void => void keys.push(key) };
  const guard = new KeyGuard(
    { raftDir },
    { raft, store, identity, sealer, clock, logger: silentLogger },
  );
  const stop = new AbortController();
  const running = guard.run(stop.signal).catch(() => undefined);
  await eventually(() => keys.length === 1, { what: "a new key" });
  stop.abort();
  await running;
  const now = await loadDek(raftDir, unlockKey);
  t.strictSame(keys, [now]);
  t.strictSame(
    now.subarray(dek.length),
    dek,
    "the new key contains the old one, which older entries need",
  );
});

t.test("a locked manager that leaves removes its containers", async t => {
  const engine = new FakeEngine();
  await engine.start();
  t.teardown(() => engine.close());
  const asked: string[] = [];
  engine.on("GET /containers/json", (request, response) => {
    asked.push(decodeURIComponent(request.url ?? ""));
    response.writeHead(200, { "Content-Type": "application/json" });
    response.end('[{"Id":"c1"},{"Id":"gone"}]');
  });
  engine.on("DELETE /containers/c1", (_request, response) => response.writeHead(204).end());
  const node = { nodeId: "n1", clusterId: "k1" };
  const never = new AbortController().signal;
  const parts = { clock: realClock, logger: silentLogger };
  await removeLeftContainers(node, engine.socketPath, never, parts);
  t.match(asked[0], /swarmd\.cluster\.id=k1.*com\.docker\.swarm\.node\.id=n1/);
  const removed = engine.requests.filter(request => request.startsWith("DELETE"));
  t.strictSame(removed.sort(), ["DELETE /containers/c1", "DELETE /containers/gone"]);
  await removeLeftContainers(node, "/nonexistent.sock", never, parts);
  t.pass("a node can leave without an Engine");
});

t.test("a state from before the lock does not decrypt the keys", async t => {
  const dataDir = t.testdir();
  const raftDir = join(dataDir, "raft");
  const identity = await IdentityStore.open({ dataDir }, deps);
  await identity.replace(await (await TestCa.create()).identity("manager"));
  const [clock, unlockKey] = [realClock, newUnlockKey()];
  const sealer = new AesGcmSealer({ dek: await loadDek(raftDir, unlockKey) });
  await identity.protect(unlockKey);
  const [store, cluster] = [new MemoryStore(clock), aCluster()];
  store.put({ op: "create", table: "cluster", row: cluster });
  const readBarrier = async () => {
    store.put({ op: "patch", table: "cluster", id: cluster.id, fields: { unlockKey } });
  };
  const protections = t.capture(identity, "protect", identity.protect);
  const guard = new KeyGuard(
    { raftDir },
    { raft: { readBarrier }, store, identity, sealer, clock, logger: silentLogger },
  );
  const stop = new AbortController();
  const running = guard.run(stop.signal);
  const first = await eventually(() => protections()[0], { what: "the guard's first step" });
  stop.abort();
  await running;
  t.strictSame(first.args, [unlockKey]);
});
