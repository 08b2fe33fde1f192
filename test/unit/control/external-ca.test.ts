import { X509Certificate } from "node:crypto";
import t, { type Test } from "tap";
import { silentLogger } from "../../../src/base/logger.ts";
import { externalCaUrls, normalizePem } from "../../../src/model/state/external-ca.ts";
import type { NodeRole } from "../../../src/model/state/rows.ts";
import { nextRoot, type RootCa } from "../../../src/pki/ca.ts";
import { nodeNameOfCertificate } from "../../../src/pki/certificate.ts";
import { makeCsr, publicKeyOfCsr } from "../../../src/pki/csr.ts";
import { newKeyPair } from "../../../src/pki/keys.ts";
import { CAService } from "../../../src/rpc/gen/swarmd/v1/ca.ts";
import { RpcServer } from "../../../src/rpc/server.ts";
import { realClock } from "../../../src/system/real.ts";
import { CA_ACCESS, CaServer, caHandlers } from "../../../src/tls/ca-service.ts";
import { certificateOfAnswer } from "../../../src/tls/core/sign-request.ts";
import { ExternalCa } from "../../../src/tls/external-ca.ts";
import { joinRequest } from "../../../src/tls/join.ts";
import type { CaBackend, NewNode } from "../../../src/tls/ports.ts";
import { CfsslStandIn } from "../../support/cfssl.ts";
import { exactly } from "../../support/exactly.ts";
import { TestCa, TestIdentitySource, testIds, testRng } from "../../support/test-ca.ts";

const { signal } = new AbortController();
const logger = silentLogger;

async function standIn(t: Test, root: RootCa): Promise<CfsslStandIn> {
  const server = await CfsslStandIn.start(root);
  t.teardown(() => server.close());
  return server;
}

async function asking(ca: TestCa): Promise<ExternalCa> {
  const own = await ca.identity("manager");
  return new ExternalCa({ own: () => own, clock: realClock, logger });
}

async function request(ca: TestCa, role: NodeRole) {
  const { privateKey } = await newKeyPair();
  const csrPem = makeCsr(privateKey);
  const name = { nodeId: testIds.newId(), role, clusterId: ca.clusterId };
  return { csrPem, publicKey: publicKeyOfCsr(csrPem), name };
}

t.test("an external CA signs for the requested node and role", async t => {
  const ca = await TestCa.create();
  const server = await standIn(t, ca.root);
  const external = await asking(ca);
  const at = { urls: ["https://127.0.0.1:1/", server.url], caPem: ca.root.certPem };
  for (const role of ["worker", "manager"] as const) {
    const asked = await request(ca, role);
    const certPem = await external.signNode(asked, ca.root.certPem, at, signal);
    const cert = new X509Certificate(certPem);
    t.strictSame(nodeNameOfCertificate(cert), asked.name);
    t.ok(
      cert.verify(new X509Certificate(ca.root.certPem).publicKey),
      "the certificate is signed by the cluster's root",
    );
    const hosts = [`swarm-${role}`, asked.name.nodeId];
    t.match(server.requests.at(-1), {
      hosts: role === "manager" ? exactly([...hosts, "swarm-ca"]) : exactly(hosts),
      certificate_request: asked.csrPem,
      subject: {
        CN: asked.name.nodeId,
        names: exactly([{ OU: `swarm-${role}`, O: ca.clusterId }]),
      },
      profile: "",
    });
  }
  t.match(
    server.clients.at(-1),
    /swarm-manager/,
    "the manager authenticates to the external CA with its certificate",
  );
});

t.test("wrong answers of an external CA are refused", async t => {
  const ca = await TestCa.create();
  const server = await standIn(t, ca.root);
  const external = await asking(ca);
  const sign = async (): Promise<string> => {
    const at = { urls: [server.url], caPem: ca.root.certPem };
    return external.signNode(await request(ca, "worker"), ca.root.certPem, at, signal);
  };
  server.subject = `/O=${ca.clusterId}/OU=swarm-manager/CN=${testIds.newId()}`;
  await t.rejects(sign(), { code: "failed_precondition", message: /names another node, role/ });
  server.subject = null;
  server.answer = { status: 503, body: "busy" };
  await t.rejects(sign(), { code: "unavailable", message: /status 503: busy/ });
  server.answer = { status: 200, body: "<html>" };
  await t.rejects(sign(), { code: "unavailable", message: /not valid JSON/ });
  server.answer = { status: 200, body: '{"success":false,"errors":[{"message":"policy"}]}' };
  await t.rejects(sign(), { code: "failed_precondition", message: /refused: .*policy/ });
  const foreign = await TestCa.create();
  const { certPem: certificate } = await foreign.identity("worker");
  server.answer = { status: 200, body: JSON.stringify({ success: true, result: { certificate } }) };
  await t.rejects(sign(), { message: /not signed by the cluster's root/ });
  const { certPem: other } = await ca.identity("worker");
  const result = { certificate: other };
  server.answer = { status: 200, body: JSON.stringify({ success: true, result }) };
  await t.rejects(sign(), { message: /is for another key/ });
  server.answer = { status: 200, body: "x".repeat(300 * 1024) };
  await t.rejects(sign(), { code: "unavailable", message: /too large/ });
  const outside = await standIn(t, foreign.root);
  const at = { urls: [outside.url], caPem: ca.root.certPem };
  await t.rejects(external.signNode(await request(ca, "worker"), ca.root.certPem, at, signal), {
    code: "unavailable",
  });
  t.equal(outside.requests.length, 0, "a server with another root gets no request");
  const plain = { urls: ["http://127.0.0.1:1/"], caPem: ca.root.certPem };
  await t.rejects(external.signNode(await request(ca, "worker"), ca.root.certPem, plain, signal), {
    message: /invalid HTTP scheme/,
  });
  t.equal(await external.reaches([server.url], ca.root.certPem, signal), true);
  t.equal(await external.reaches([outside.url], ca.root.certPem, signal), false);
  t.equal(await external.reaches([], ca.root.certPem, signal), false);
});

t.test("an external CA signs the next root certificate", async t => {
  const ca = await TestCa.create();
  const server = await standIn(t, ca.root);
  const external = await asking(ca);
  const keyless = { certPem: ca.root.certPem, keyPem: "" };
  const next = await nextRoot(keyless, null, {
    clock: realClock,
    rng: testRng,
    crossSign: next => external.crossSign(next, ca.root.certPem, [server.url], signal),
  });
  const cross = new X509Certificate(next.crossSignedPem);
  t.ok(cross.ca);
  t.ok(cross.verify(new X509Certificate(ca.root.certPem).publicKey));
  t.ok(cross.publicKey.equals(new X509Certificate(next.certPem).publicKey));
  t.match(server.requests.at(-1), {
    profile: "CA",
    subject: { CN: "swarm-ca" },
    extensions: exactly([{ id: "2.5.29.19", critical: true, value: "30030101ff" }]),
  });
});

class KeylessCluster implements CaBackend {
  readonly nodes: NewNode[] = [];
  readonly clusterId: string;
  urls: readonly string[] = [];
  #generation = 0;
  readonly #ca: TestCa;
  readonly #keyPem: string;

  constructor(ca: TestCa, keyPem = "") {
    this.#ca = ca;
    this.#keyPem = keyPem;
    this.clusterId = ca.clusterId;
  }
  trustedRoots(): string {
    return this.#ca.root.certPem;
  }
  signingRoot(): RootCa {
    return { certPem: this.#ca.root.certPem, keyPem: this.#keyPem };
  }
  rootGeneration(): number {
    return this.#generation;
  }
  externalCas(): readonly string[] {
    // The root certificate changes while the external CA signs.
    this.#generation = 1;
    return this.urls;
  }
  intermediates(): string {
    return "";
  }
  joinTokens(): { worker: string; manager: string } {
    return this.#ca.tokens;
  }
  certExpiryMs(): number {
    return 86_400_000;
  }
  nodeRole(nodeId: string): NodeRole | null {
    return this.nodes.find(node => node.nodeId === nodeId)?.role ?? null;
  }
  assertLeader(): void {
    // This manager leads.
  }
  isOnTrial(): boolean {
    return false;
  }
  async registerNode(node: NewNode): Promise<void> {
    this.nodes.push(node);
  }
  async recordCertificate(): Promise<void> {
    // Does nothing.
  }
}

t.test("nodes join only through the external CA if there is one", async t => {
  const ca = await TestCa.create();
  const server = await standIn(t, ca.root);
  for (const keyPem of ["", ca.root.keyPem]) {
    const cluster = new KeylessCluster(ca, keyPem);
    const identity = new TestIdentitySource(await ca.identity("manager"));
    const rpc = new RpcServer(
      { listenAddr: { host: "127.0.0.1", port: 0 } },
      { identity, clock: realClock, logger, isRemoved: () => false },
    );
    const external = new ExternalCa({ own: () => identity.current(), clock: realClock, logger });
    const deps = {
      backend: cluster,
      external,
      clock: realClock,
      slowestClockMs: realClock.nowMs,
      rng: testRng,
      logger,
    };
    rpc.addService(CAService, caHandlers(new CaServer({}, deps)), CA_ACCESS);
    const { port } = await rpc.start();
    t.teardown(() => rpc.close(0));
    const join = () =>
      joinRequest(
        { addr: `127.0.0.1:${port}`, token: ca.tokens.worker, signal },
        { clock: realClock, rng: testRng, logger },
      );
    cluster.urls = [server.url];
    server.answer = null;
    const before = server.requests.length;
    const joined = await join();
    t.equal(joined.identity.role, "worker");
    t.equal(server.requests.length, before + 1, "the external CA was asked");
    t.match(
      cluster.nodes,
      exactly([{ rootGeneration: 0 }]),
      "the node has the generation of its root",
    );
    t.equal(cluster.nodes.length, 1);
    server.answer = { status: 200, body: '{"success":false,"errors":["no"]}' };
    await t.rejects(join(), { message: /external CA at .* issued no certificate: it refused/ });
    t.equal(cluster.nodes.length, 1, "without the external CA, no node joins");
  }
});

t.test("each root certificate has its own URLs", async t => {
  const { root: present } = await TestCa.create();
  const { root: next } = await TestCa.create();
  const list = [
    { Protocol: "cfssl", URL: "https://a" },
    {
      Protocol: "cfssl",
      URL: "https://b",
      CACert: `\n${present.certPem.replaceAll("\n", "\r\n")}`,
    },
    { Protocol: "cfssl", URL: "https://c", CACert: next.certPem },
  ];
  t.strictSame(externalCaUrls(list, present.certPem, present.certPem), ["https://a", "https://b"]);
  t.strictSame(externalCaUrls(list, next.certPem, present.certPem), ["https://c"]);
  t.strictSame(externalCaUrls(undefined, next.certPem, present.certPem), []);
  t.equal(normalizePem("bogus"), "");
  t.equal(normalizePem(present.certPem), present.certPem);
  const answer = '{"success":true,"result":{"certificate":"x"}}';
  t.equal(certificateOfAnswer(200, answer), "x");
});
