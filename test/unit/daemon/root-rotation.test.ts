import { createPrivateKey, createPublicKey, X509Certificate } from "node:crypto";
import type { AddressInfo } from "node:net";
import { connect, createServer, type TLSSocket } from "node:tls";
import t from "tap";
import { RngIdSource } from "../../../src/base/ids.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { SeededRng } from "../../../src/base/rng.ts";
import { CertificateAudit, RootRotation } from "../../../src/daemon/leader/root-rotation.ts";
import { Dispatcher } from "../../../src/dispatcher/dispatcher.ts";
import { RENEWAL_TURN_MS, Renewals } from "../../../src/dispatcher/renewals.ts";
import type { Cluster } from "../../../src/model/state/rows.ts";
import { nextRoot, type RootCa, signNodeCertificate } from "../../../src/pki/ca.ts";
import { checkBundle } from "../../../src/pki/certificate.ts";
import { newKeyPair } from "../../../src/pki/keys.ts";
import type { ManagerMessage } from "../../../src/rpc/gen/swarmd/v1/dispatcher.ts";
import { realClock } from "../../../src/system/real.ts";
import { eventually } from "../../support/eventually.ts";
import { MemoryStore } from "../../support/memory-store.ts";
import { aCluster, aNode } from "../../support/rows.ts";
import { DESCRIPTION } from "../../support/sim-node.ts";
import { TestCa, testRng } from "../../support/test-ca.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const deps = { clock: realClock, rng: testRng };

type Issued = { readonly certPem: string; readonly keyPem: string };

async function issue(root: RootCa, clusterId: string, intermediates = ""): Promise<Issued> {
  const pair = await newKeyPair();
  const name = {
    nodeId: new RngIdSource(new SeededRng(realClock.nowMs())).newId(),
    role: "manager" as const,
    clusterId,
  };
  const publicKey = createPublicKey(pair.privateKey);
  const request = { publicKey, name, expiryMs: 86_400_000, nowMs: realClock.nowMs() };
  const certPem = signNodeCertificate(request, root, testRng) + intermediates;
  return { certPem, keyPem: pair.keyPem };
}

/** Whether a client that trusts `clientCa` and a server that trusts `serverCa` can connect. */
async function meet(
  server: Issued & { readonly ca: string },
  client: Issued & { readonly ca: string },
): Promise<string> {
  const tls = createServer({
    cert: server.certPem,
    key: server.keyPem,
    ca: server.ca,
    requestCert: true,
    rejectUnauthorized: true,
  });
  await new Promise<void>(resolve => tls.listen(0, "127.0.0.1", resolve));
  const { port } = tls.address() as AddressInfo;
  try {
    return await new Promise<string>(resolve => {
      tls.on("secureConnection", (socket: TLSSocket) => socket.end("hello"));
      tls.on("tlsClientError", error => resolve(`server: ${error.message}`));
      const { certPem: cert, keyPem: key, ca } = client;
      const socket = connect({ port, host: "127.0.0.1", cert, key, ca, checkServerIdentity });
      socket.on("error", error => resolve(`client: ${error.message}`));
      socket.on("data", data => resolve(String(data)));
    });
  } finally {
    tls.close();
  }
}

const checkServerIdentity = (): undefined => undefined;

t.test("during a rotation, nodes with the old and the new root can connect", async t => {
  const ca = await TestCa.create();
  const next = await nextRoot(ca.root, null, deps);
  const cross = new X509Certificate(next.crossSignedPem);
  t.ok(
    cross.verify(new X509Certificate(ca.root.certPem).publicKey),
    "the new root is signed by the present one",
  );
  t.ok(cross.publicKey.equals(new X509Certificate(next.certPem).publicKey));
  const old = { ...(await issue(ca.root, ca.clusterId)), ca: ca.root.certPem };
  const both = ca.root.certPem + next.certPem;
  const renewed = { ...(await issue(next, ca.clusterId, next.crossSignedPem)), ca: both };
  const bundle = { certPem: renewed.certPem, caPem: both };
  const parts = { cert: "cert", key: "key", ca: "ca" };
  t.equal(
    checkBundle(bundle, createPrivateKey(renewed.keyPem), parts).name.clusterId,
    ca.clusterId,
  );
  t.equal(await meet(old, renewed), "hello");
  t.equal(await meet(renewed, old), "hello");
  t.equal(await meet(renewed, renewed), "hello");
  const done = { ...(await issue(next, ca.clusterId)), ca: next.certPem };
  t.equal(await meet(done, renewed), "hello");
  t.equal(await meet(renewed, done), "hello");
  t.not(await meet(done, old), "hello", "after the rotation the old root is not trusted");
});

t.test("a rotation to a root of the user", async t => {
  const [ca, other] = [await TestCa.create(), await TestCa.create()];
  const given = await nextRoot(ca.root, other.root, deps);
  t.equal(given.certPem, other.root.certPem);
  const mixed = { certPem: other.root.certPem, keyPem: ca.root.keyPem };
  await t.rejects(nextRoot(ca.root, mixed, deps), {
    code: "invalid_argument",
    message: /its key does not match its certificate/,
  });
  const leaf = await issue(ca.root, ca.clusterId);
  await t.rejects(nextRoot(ca.root, leaf, deps), { message: /not a CA certificate/ });
  await t.rejects(nextRoot(ca.root, { certPem: "x", keyPem: "y" }, deps), {
    code: "invalid_argument",
  });
});

t.test("nodes renew in small groups, and the root changes after the last one", async t => {
  const ca = await TestCa.create();
  const next = await nextRoot(ca.root, null, deps);
  const before = await issue(ca.root, ca.clusterId);
  const after = await issue(next, ca.clusterId, next.crossSignedPem);
  const clock = new VirtualClock(realClock.nowMs() + 60_000);
  const store = new MemoryStore(clock);
  const ids = new RngIdSource(new SeededRng(1));
  const logger = silentLogger;
  const row = aCluster({ rootCa: ca.root });
  store.put({ op: "create", table: "cluster", row });
  const names = Array.from({ length: 32 }, (_, i) => `n${String(i).padStart(2, "0")}`);
  for (const id of names) {
    const node = aNode({ id, certificatePem: before.certPem });
    store.put({ op: "create", table: "nodes", row: node });
  }
  const audit = new CertificateAudit();
  const needsRenewal = audit.needsRenewal.bind(audit);
  const dispatcher = new Dispatcher({ nodeId: "m" }, { store, clock, ids, logger, needsRenewal });
  const stop = new AbortController();
  const rotation = new RootRotation({ store, clock, ids, logger }, audit);
  const running = [dispatcher.run(stop.signal), rotation.run(stop.signal).catch(() => undefined)];
  t.teardown(async () => {
    stop.abort();
    await Promise.all(running);
  });
  const asked = new Set<string>();
  for (const nodeId of names) {
    const hear = ({ body }: ManagerMessage): void => {
      if (body?.$case === "managers" && body.value.renew) asked.add(nodeId);
    };
    const connection = { nodeId, send: hear, remoteIp: "", backlog: 0, close: () => undefined };
    const description = JSON.stringify(aNode({ id: nodeId }).description);
    const value = { descriptionJson: description, addr: "", process: "" };
    dispatcher.open(connection).onMessage({ body: { $case: "hello", value } });
  }
  await eventually(() => dispatcher.sessionCount === names.length, { what: "every session" });
  t.equal(asked.size, 0, "no certificate has to be renewed");

  const cluster = (): Cluster | undefined => [...store.view.table("cluster").all()][0];
  const rotate = { nextRoot: next, rootRotationInProgress: true };
  store.put({ op: "patch", table: "cluster", id: row.id, fields: rotate });
  t.equal(asked.size, 30);
  const renew = (id: string, certificatePem = after.certPem, rootGeneration = 0): void => {
    const fields = { certificatePem, rootGeneration };
    store.put({ op: "patch", table: "nodes", id, fields });
  };
  for (const id of names.slice(0, 31)) renew(id);
  t.equal(asked.size, 32, "each renewed certificate lets the next node begin");
  t.ok(cluster()?.rootRotationInProgress);
  asked.clear();
  renew("n31");
  await eventually(() => cluster()?.rootRotationInProgress === false, { what: "the end" });
  t.equal(cluster()?.rootCa.certPem, next.certPem);
  t.equal(cluster()?.nextRoot, null);
  t.strictNotSame(cluster()?.joinTokens, row.joinTokens);
  await eventually(() => asked.size === 30, { what: "once more, to forget the old root" });

  asked.clear();
  const again = await issue(next, ca.clusterId);
  renew("n00", again.certPem, 0);
  t.strictSame([...asked], ["n00"], "a certificate of an older rotation does not count as renewed");
  const third = await nextRoot(next, null, deps);
  for (const id of names) renew(id, again.certPem, 1);
  asked.clear();
  store.put({ op: "patch", table: "cluster", id: row.id, fields: { nextRoot: third } });
  t.equal(asked.size, 30, "the next rotation asks the first 30 nodes at once");
});

t.test(
  "a rotation waits until each node has stored its certificate, and no node for another",
  async t => {
    const ca = await TestCa.create();
    const next = await nextRoot(ca.root, null, deps);
    const [old, renewed] = [await issue(ca.root, ca.clusterId), await issue(next, ca.clusterId)];
    const clock = new VirtualClock(realClock.nowMs());
    const store = new MemoryStore(clock);
    store.put({
      op: "create",
      table: "cluster",
      row: aCluster({ rootCa: ca.root, nextRoot: next }),
    });
    const holding = (certificatePem: string) => ({
      description: { ...DESCRIPTION, certificatePem },
    });
    const names = Array.from({ length: 31 }, (_, i) => `n${String(i).padStart(2, "0")}`);
    for (const id of names) {
      // The leader has answered, but the node has crashed or cannot write.
      const row = aNode({ id, certificatePem: renewed.certPem, ...holding(old.certPem) });
      store.put({ op: "create", table: "nodes", row });
    }
    const audit = new CertificateAudit();
    const asked: string[] = [];
    const renewals = new Renewals({
      clock,
      needsRenewal: (node, cluster) => audit.needsRenewal(node, cluster),
      sessions: new Map(names.map(id => [id, {}])),
      ask: id => asked.push(id),
    });
    renewals.review(store.view);
    t.strictSame(asked, names.slice(0, 30));
    clock.advance(RENEWAL_TURN_MS);
    renewals.tick(store.view);
    t.strictSame(asked, names, "the last node gets its turn, and nobody is asked twice");

    const waitsFor = (): readonly string[] => {
      const [cluster] = store.view.table("cluster").all();
      const nodes = [...store.view.table("nodes").all()];
      return nodes.filter(node => cluster && audit.needsRenewal(node, cluster)).map(({ id }) => id);
    };
    for (const id of names.slice(1))
      store.put({ op: "patch", table: "nodes", id, fields: holding(renewed.certPem) });
    t.strictSame(waitsFor(), ["n00"]);
  },
);
