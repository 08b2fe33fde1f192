import { createPublicKey, X509Certificate } from "node:crypto";
import * as fs from "node:fs/promises";
import { join } from "node:path";
import * as fc from "fast-check";
import t from "tap";
import { isSwarmError, SwarmError } from "../../../src/base/errors.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { SeededRng } from "../../../src/base/rng.ts";
import { decodePem, encodePem } from "../../../src/pki/asn1.ts";
import { createRootCa, signNodeCertificate } from "../../../src/pki/ca.ts";
import { rootDigestHex, subjectDer, validityOf } from "../../../src/pki/certificate.ts";
import { makeCsr, publicKeyOfCsr } from "../../../src/pki/csr.ts";
import { newKeyPair, spkiDer } from "../../../src/pki/keys.ts";
import type { Credentials } from "../../../src/rpc/ports.ts";
import { IdentityStore } from "../../../src/tls/identity-store.ts";
import { Renewer } from "../../../src/tls/renewer.ts";
import { eventually } from "../../support/eventually.ts";
import { assertProperty } from "../../support/properties.ts";
import { TestCa, testIds, testRng } from "../../support/test-ca.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const HOUR_MS = 3_600_000;
const DAY_MS = 86_400_000;
const deps = { logger: silentLogger };

const RSA_CSR = `-----BEGIN CERTIFICATE REQUEST-----
MIIBSzCBtQIBADAMMQowCAYDVQQDDAF4MIGfMA0GCSqGSIb3DQEBAQUAA4GNADCB
iQKBgQDIdM79nZ0/fzv2lJOwVEkKLA3F7H6oXcV/3o7xuCGRnJmrmwjWaB6Bsx56
ykTStBmxEobIWNv2OC7dLyaW/rt0rIre5PlR+phbOk6MSxg3PKMPlnhzbo2MpvhB
4R2evxYNEk0eGPpuWa0WGeF+XJUBK8qSezA4Wwjj6/3e66exvwIDAQABoAAwDQYJ
KoZIhvcNAQELBQADgYEARVX4Ne5FXCASs7dziRkdqHuWJ+OX+oco6W70eLxNflZ6
LGO+OyMtk664p07QF1v9SxFXa9ESGn6auC9F71iMxsRKyrxt3I9t1fdaxf8VginF
H8UCT61S/geF0wSDrdwqNvWOD5J46Y48ymnOMdGeChYmGJSyvZG6AM3nNTBuXic=
-----END CERTIFICATE REQUEST-----
`;

const P384_CSR = `-----BEGIN CERTIFICATE REQUEST-----
MIIBBTCBiwIBADAMMQowCAYDVQQDDAF4MHYwEAYHKoZIzj0CAQYFK4EEACIDYgAE
ltihZq9WkR43HVwsaTYyOOp6PWiOvWG5cWJEsULI/Uff/NTh+2RBeLxsnSWV52Qj
Q/dwGp3U8ZbouKVAwKayh4oegCIIEm9/0+MW/KoHSAhMV50GMWFN+x2CZQz5r74+
oAAwCgYIKoZIzj0EAwIDaQAwZgIxAI7fq95xv1OuZic7MRWuxh2wG81hJbkl+frO
SEdfoItzZBQ4ZWn1nqwgf5MUQlQWyQIxAMTjhew2X5nhC3hWpQeW6iflRCpb64uW
OVIN/gLlCpIMYzuCt6GG34oNp5e6iduaPw==
-----END CERTIFICATE REQUEST-----
`;

t.test("a root certificate signs certificates of nodes", async t => {
  const ca = await TestCa.create();
  const root = new X509Certificate(ca.root.certPem);
  t.ok(root.ca && root.verify(root.publicKey));
  t.equal(root.subject, "CN=swarm-ca");
  const years = (validityOf(root).notAfterMs - validityOf(root).notBeforeMs) / (365 * DAY_MS);
  t.equal(Math.round(years), 20);
  const identity = await ca.identity("worker");
  const leaf = new X509Certificate(identity.certPem);
  t.ok(leaf.verify(root.publicKey) && leaf.checkIssued(root) && !leaf.ca);
  t.equal(leaf.subject, `O=${ca.clusterId}\nOU=swarm-worker\nCN=${identity.nodeId}`);
  t.equal(leaf.subjectAltName, `DNS:swarm-worker, DNS:${identity.nodeId}`);
  t.equal(subjectDer(root).toString("base64"), "MBMxETAPBgNVBAMMCHN3YXJtLWNh");
  t.equal(rootDigestHex(ca.root.certPem), root.fingerprint256.replaceAll(":", "").toLowerCase());
});

t.test("dates after 2049 have the right format", async t => {
  const ca = await TestCa.create();
  const { privateKey } = await newKeyPair();
  for (const iso of ["2049-12-31T23:59:59Z", "2050-01-01T00:00:00Z", "2099-02-03T04:05:06Z"]) {
    const nowMs = Date.parse(iso) - 20 * 365 * DAY_MS;
    const root = await createRootCa({ nowMs, rng: testRng });
    t.equal(validityOf(new X509Certificate(root.certPem)).notAfterMs, Date.parse(iso), iso);
  }
  const name = { nodeId: testIds.newId(), role: "worker", clusterId: ca.clusterId } as const;
  const request = { publicKey: createPublicKey(privateKey), name, expiryMs: DAY_MS };
  const late = Date.now() + 21 * 365 * DAY_MS;
  t.throws(() => signNodeCertificate({ ...request, nowMs: late }, ca.root, testRng), {
    code: "failed_precondition",
    message: /root certificate has expired/,
  });
});

t.test("a signing request determines only the key", async t => {
  const { privateKey } = await newKeyPair();
  const csr = makeCsr(privateKey);
  t.ok(spkiDer(publicKeyOfCsr(csr)).equals(spkiDer(createPublicKey(privateKey))));
  const bytes = decodePem("CERTIFICATE REQUEST", csr, "request");
  const refused = (text: string, what: string): void => {
    try {
      publicKeyOfCsr(text);
      t.fail(what);
    } catch (error) {
      t.ok(isSwarmError(error, "invalid_argument"), `${what} is refused: ${error}`);
    }
  };
  refused("", "empty");
  refused(csr.replaceAll("CERTIFICATE REQUEST", "CERTIFICATE"), "another kind of PEM");
  refused(encodePem("CERTIFICATE REQUEST", Buffer.concat([bytes, Buffer.of(0)])), "a byte more");
  refused(encodePem("CERTIFICATE REQUEST", Buffer.alloc(13_000, 0x30)), "deep nesting");
  refused(encodePem("CERTIFICATE REQUEST", Buffer.alloc(20_000)), "too large");
  refused(RSA_CSR, "an RSA key");
  refused(P384_CSR, "another curve");
  const flips = fc.record({ at: fc.nat(bytes.length - 1), bit: fc.nat(7) });
  await assertProperty(
    fc.property(flips, ({ at, bit }) => {
      const changed = Buffer.from(bytes);
      changed.writeUInt8(changed.readUInt8(at) ^ (1 << bit), at);
      refused(encodePem("CERTIFICATE REQUEST", changed), `bit ${bit} of byte ${at}`);
    }),
    { numRuns: 150 },
  );
  const noise = fc.uint8Array({ maxLength: 300 });
  await assertProperty(
    fc.property(noise, junk => refused(encodePem("CERTIFICATE REQUEST", junk), "noise")),
    { numRuns: 100 },
  );
});

async function credentials(ca: TestCa, nodeId?: string): Promise<Credentials & { nodeId: string }> {
  return ca.identity("worker", nodeId === undefined ? {} : { nodeId });
}

t.test("an identity can be stored, replaced and removed", async t => {
  const dataDir = t.testdir();
  const ca = await TestCa.create();
  const empty = await IdentityStore.open({ dataDir }, deps);
  t.notOk(empty.present);
  t.throws(() => empty.current(), { code: "failed_precondition", message: /not part of a swarm/ });
  const first = await credentials(ca);
  const heard: string[] = [];
  const stop = empty.onChange(identity => heard.push(identity.nodeId));
  await empty.replace(first);
  const second = await credentials(ca);
  await Promise.all([empty.replace(second), empty.replace(first)]);
  stop();
  await empty.replace(second);
  t.strictSame(heard, [first.nodeId, second.nodeId, first.nodeId]);
  const again = await IdentityStore.open({ dataDir }, deps);
  t.match(again.current(), { ...second, role: "worker", clusterId: ca.clusterId });
  const dir = join(dataDir, "certificates");
  t.equal((await fs.stat(dir)).mode & 0o777, 0o700);
  t.equal((await fs.stat(join(dir, "node.key"))).mode & 0o777, 0o600);
  t.equal(await fs.readFile(join(dir, "node.crt"), "utf8"), second.certPem);
  t.equal((await fs.readdir(dir)).filter(name => name.startsWith("generation-")).length, 1);
  await again.clear();
  t.notOk((await IdentityStore.open({ dataDir }, deps)).present);
});

t.test("an inconsistent bundle changes nothing", async t => {
  const dataDir = t.testdir();
  const [ca, other] = await Promise.all([TestCa.create(), TestCa.create()]);
  const good = await credentials(ca);
  const store = await IdentityStore.open({ dataDir }, deps);
  await store.replace(good);
  const { keyPem } = await credentials(ca);
  const bad: readonly [Partial<Credentials>, RegExp][] = [
    [{ keyPem }, /is not the key of/],
    [{ caPem: other.root.certPem }, /is not signed by a root of/],
    [{ certPem: ca.root.certPem, keyPem: ca.root.keyPem }, /not the certificate of a node/],
    [{ certPem: "x" }, /no valid certificate/],
    [{ keyPem: "x" }, /no valid private key/],
  ];
  for (const [change, message] of bad) {
    await t.rejects(store.replace({ ...good, ...change }), { code: "data_loss", message });
  }
  t.equal(store.current().nodeId, good.nodeId);
  t.equal((await IdentityStore.open({ dataDir }, deps)).current().nodeId, good.nodeId);
});

/** Makes a store with one identity, and its directory. */
async function oneGeneration(dataDir: string): Promise<{ dir: string; ca: TestCa; old: string }> {
  const ca = await TestCa.create();
  const store = await IdentityStore.open({ dataDir }, deps);
  const first = await credentials(ca);
  await store.replace(first);
  return { dir: join(dataDir, "certificates"), ca, old: first.nodeId };
}

async function writeGeneration(dir: string, name: string, parts: Credentials): Promise<void> {
  await fs.mkdir(join(dir, name), { mode: 0o700 });
  const files = { "node.crt": parts.certPem, "node.key": parts.keyPem, "ca.crt": parts.caPem };
  for (const [file, text] of Object.entries(files)) {
    await fs.writeFile(join(dir, name, file), text, { mode: 0o600 });
  }
}

t.test("after a crash at any step, the old or the new identity is complete", async t => {
  const { dir, ca, old } = await oneGeneration(t.testdir());
  const dataDir = join(dir, "..");
  const open = async (): Promise<IdentityStore> => IdentityStore.open({ dataDir }, deps);
  const next = await credentials(ca);
  await fs.mkdir(join(dir, "generation-2"), { mode: 0o700 });
  t.equal((await open()).current().nodeId, old, "an empty new generation is ignored");
  await fs.rm(join(dir, "generation-2"), { recursive: true });
  await writeGeneration(dir, "generation-2", next);
  await fs.rm(join(dir, "generation-2", "node.key"));
  t.equal((await open()).current().nodeId, old, "a new generation without a key is ignored");
  await fs.rm(join(dir, "generation-2"), { recursive: true });
  await writeGeneration(dir, "generation-2", next);
  await fs.symlink("generation-2", join(dir, "current.tmp"));
  t.equal(
    (await open()).current().nodeId,
    old,
    "before the link is changed, the old identity counts",
  );
  await fs.rename(join(dir, "current.tmp"), join(dir, "current"));
  await fs.rm(join(dir, "node.crt"));
  t.equal(
    (await open()).current().nodeId,
    next.nodeId,
    "after the link is changed, the new identity counts",
  );
  await fs.symlink("generation-1", join(dir, "current.tmp"));
  const last = await credentials(ca);
  await (await open()).replace(last);
  t.equal(
    (await open()).current().nodeId,
    last.nodeId,
    "a link that a crash has left does not hinder the next change",
  );
  const names = (await fs.readdir(dir)).sort();
  t.strictSame(names, ["ca.crt", "current", "generation-3", "node.crt", "node.key"]);
});

t.test("files that other users could have changed are refused", async t => {
  const cases: readonly [string, (dir: string) => Promise<void>, string, RegExp][] = [
    [
      "directory open to the group",
      dir => fs.chmod(dir, 0o750),
      "failed_precondition",
      /others have access to it \(mode 0750\): set it to 0700/,
    ],
    [
      "key open to the world",
      dir => fs.chmod(join(dir, "generation-1", "node.key"), 0o604),
      "failed_precondition",
      /node.key cannot be trusted: others have access to it \(mode 0604\): set it to 0600/,
    ],
    [
      "key behind a link",
      async dir => {
        await fs.rename(join(dir, "generation-1", "node.key"), join(dir, "..", "elsewhere"));
        await fs.symlink(join(dir, "..", "elsewhere"), join(dir, "generation-1", "node.key"));
      },
      "failed_precondition",
      /node.key: ELOOP/,
    ],
    [
      "current leading out of the directory",
      async dir => {
        await fs.rm(join(dir, "current"));
        await fs.symlink("../elsewhere", join(dir, "current"));
      },
      "data_loss",
      /does not lead to a generation/,
    ],
    [
      "certificate gone",
      dir => fs.rm(join(dir, "generation-1", "node.crt")),
      "data_loss",
      /node.crt is missing/,
    ],
    [
      "certificate cut short",
      dir => fs.truncate(join(dir, "generation-1", "node.crt"), 100),
      "data_loss",
      /node.crt contains no valid certificate/,
    ],
    [
      "a file in place of the directory",
      async dir => {
        await fs.rm(dir, { recursive: true });
        await fs.writeFile(dir, "");
      },
      "failed_precondition",
      /it is not a directory/,
    ],
  ];
  for (const [what, damage, code, message] of cases) {
    const dataDir = t.testdir();
    const { dir } = await oneGeneration(dataDir);
    await damage(dir);
    await t.rejects(IdentityStore.open({ dataDir }, deps), { code, message }, what);
  }
});

interface RenewingManager {
  role: "worker" | "manager";
  nodeId: string;
  down: boolean;
  clockAheadMs: number;
}

/** A renewer with a real store, a virtual clock and a manager whose answers the test sets. */
async function renewing(dataDir: string): Promise<{
  readonly clock: VirtualClock;
  readonly store: IdentityStore;
  readonly renewer: Renewer;
  readonly asked: string[];
  readonly manager: RenewingManager;
}> {
  const ca = await TestCa.create();
  const clock = new VirtualClock();
  const issue = { issuedMs: clock.nowMs(), expiryMs: 90 * DAY_MS };
  const first = await ca.identity("worker", issue);
  const store = await IdentityStore.open({ dataDir }, deps);
  await store.replace(first);
  const manager: RenewingManager = {
    role: "worker",
    nodeId: first.nodeId,
    down: false,
    clockAheadMs: 0,
  };
  const asked: string[] = [];
  const renew = async (csrPem: string): Promise<{ certPem: string; caPem: string }> => {
    asked.push(new Date(clock.nowMs()).toISOString());
    if (manager.down) throw new SwarmError("unavailable", "no manager answers");
    const { nodeId, role, clockAheadMs } = manager;
    const nowMs = clock.nowMs() + clockAheadMs;
    const certPem = signNodeCertificate(
      {
        publicKey: publicKeyOfCsr(csrPem),
        name: { nodeId, role, clusterId: ca.clusterId },
        expiryMs: 90 * DAY_MS,
        nowMs,
        slowestClockMs: nowMs,
      },
      ca.root,
      testRng,
    );
    return { certPem, caPem: ca.root.certPem };
  };
  const rng = new SeededRng(3);
  const renewer = new Renewer({ store, renew, clock, rng, logger: silentLogger });
  return { clock, store, renewer, asked, manager };
}

/** Advances the time in steps. Before each step, the renewer has reached its next timer. */
async function pass(clock: VirtualClock, ms: number, done: () => boolean): Promise<void> {
  const endMs = clock.monoMs() + ms;
  while (!done() && clock.monoMs() < endMs) {
    await eventually(() => done() || clock.pending > 0, { what: "the next timer", everyMs: 1 });
    const nextMs = clock.nextAtMs();
    if (nextMs !== null && !done()) clock.advance(nextMs - clock.monoMs());
  }
}

t.test("a certificate is renewed in time, repeatedly", async t => {
  const { clock, store, renewer, asked } = await renewing(t.testdir());
  const controller = new AbortController();
  const running = renewer.run(controller.signal);
  const before = store.current();
  const startMs = clock.nowMs();
  await pass(clock, 200 * DAY_MS, () => asked.length >= 1);
  const days = (clock.nowMs() - startMs) / DAY_MS;
  t.ok(days >= 45 && days <= 72.1, `the certificate is renewed after ${days} of 90 days`);
  await eventually(() => store.current().certPem !== before.certPem, { what: "stored" });
  t.not(store.current().keyPem, before.keyPem, "the new certificate has a new key");
  t.equal(store.current().nodeId, before.nodeId);
  await pass(clock, 200 * DAY_MS, () => asked.length >= 2);
  t.equal(asked.length, 2);
  controller.abort();
  await running;
});

t.test("a changed role leads to a renewal at once, also after failures", async t => {
  const { clock, store, renewer, asked, manager } = await renewing(t.testdir());
  const controller = new AbortController();
  const running = renewer.run(controller.signal);
  renewer.roleIs("worker");
  await eventually(() => clock.pending > 0, { what: "asleep" });
  t.equal(asked.length, 0);
  manager.down = true;
  renewer.roleIs("manager");
  await eventually(() => asked.length === 1, { what: "asked at once" });
  manager.down = false;
  await pass(clock, DAY_MS, () => asked.length >= 2);
  await eventually(() => clock.pending > 0, { what: "waiting: it still got a worker's" });
  t.equal(store.current().role, "worker");
  manager.role = "manager";
  await pass(clock, DAY_MS, () => store.current().role === "manager");
  t.equal(store.current().role, "manager");
  t.ok(asked.length < 6, `a renewer that fails asks rarely: ${asked.length} times`);
  controller.abort();
  await running;
});

t.test("the certificate follows soon after a long outage of the managers", async t => {
  const { clock, store, renewer, asked, manager } = await renewing(t.testdir());
  const controller = new AbortController();
  const running = renewer.run(controller.signal);
  const outageMs = 1_800_000;
  manager.down = true;
  renewer.roleIs("manager");
  await pass(clock, outageMs, () => false);
  t.match(renewer.problem, /no manager answers/);
  renewer.roleIs("worker");
  await pass(clock, 60_000, () => renewer.problem === null);
  t.equal(renewer.problem, null, "the renewal succeeds when the node is to be a worker");
  await pass(clock, 90 * DAY_MS, () => renewer.problem !== null);
  await pass(clock, outageMs, () => false);
  manager.down = false;
  const before = store.current().certPem;
  await pass(clock, 60_000, () => store.current().certPem !== before);
  t.not(store.current().certPem, before, "a certificate of an hour is renewed soon");
  manager.down = true;
  renewer.roleIs("manager");
  await pass(clock, outageMs, () => false);
  manager.down = false;
  manager.role = "manager";
  const tries = asked.length;
  renewer.roleIs("manager");
  await eventually(() => asked.length > tries, { what: "a request before the pause ends" });
  await eventually(() => store.current().role === "manager", { what: "the new role" });
  controller.abort();
  await running;
});

t.test("a certificate from a clock that was ahead is renewed", async t => {
  const { clock, store, renewer, asked, manager } = await renewing(t.testdir());
  const controller = new AbortController();
  const running = renewer.run(controller.signal);
  await eventually(() => clock.pending > 0, { what: "asleep" });
  clock.correct(-3 * HOUR_MS);
  await pass(clock, HOUR_MS, () => asked.length > 0);
  t.ok(clock.monoMs() <= 60_000, "soon after the clock was corrected");
  await eventually(() => store.validity().notBeforeMs <= clock.nowMs(), { what: "a valid one" });
  manager.clockAheadMs = 5 * HOUR_MS;
  clock.correct(-2 * HOUR_MS);
  await pass(clock, 3 * HOUR_MS, () => false);
  t.ok(asked.length > 2 && asked.length < 25, `asked ${asked.length} times in 3 hours`);
  controller.abort();
  await running;
});

t.test("a host whose clock is months ahead renews rarely", async t => {
  const { clock, renewer, asked, manager } = await renewing(t.testdir());
  manager.clockAheadMs = -80 * DAY_MS;
  clock.correct(80 * DAY_MS);
  const controller = new AbortController();
  const running = renewer.run(controller.signal);
  await pass(clock, HOUR_MS, () => asked.length > 20);
  t.ok(asked.length > 0 && asked.length < 10, `asked ${asked.length} times in an hour`);
  controller.abort();
  await running;
});

t.test("of two renewals at the same time, the later one stays", async t => {
  const { clock, store, manager } = await renewing(t.testdir());
  const answers: (() => void)[] = [];
  const ca = await TestCa.create();
  const { nodeId } = store.current();
  const renew = async (csrPem: string): Promise<{ certPem: string; caPem: string }> => {
    const name = { nodeId, role: manager.role, clusterId: store.current().clusterId };
    const publicKey = publicKeyOfCsr(csrPem);
    await new Promise<void>(resolve => void answers.push(resolve));
    const request = { publicKey, name, expiryMs: DAY_MS, nowMs: clock.nowMs() };
    return { certPem: signNodeCertificate(request, ca.root, testRng), caPem: ca.root.certPem };
  };
  const renewer = new Renewer({ store, renew, clock, rng: testRng, logger: silentLogger });
  const { signal } = new AbortController();
  manager.role = "manager";
  const both = [renewer.renewNow(signal), renewer.renewNow(signal)];
  await eventually(() => answers.length > 0, { what: "the first request" });
  manager.role = "worker";
  const settled = Promise.all(both).then(() => true);
  const answerLast = async (): Promise<boolean> => {
    answers.pop()?.();
    return Promise.race([settled, Promise.resolve(false)]);
  };
  await eventually(answerLast, { what: "both answers" });
  t.equal(store.current().role, "worker");
});

t.test("the certificate of another node is refused", async t => {
  const { store, renewer, manager } = await renewing(t.testdir());
  const before = store.current().certPem;
  manager.nodeId = testIds.newId();
  const never = new AbortController().signal;
  await t.rejects(renewer.renewNow(never), { code: "data_loss", message: /another node's/ });
  t.equal(store.current().certPem, before);
});
