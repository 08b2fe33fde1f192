import { createPublicKey } from "node:crypto";
import t from "tap";
import type { Clock } from "../../../../src/base/clock.ts";
import { silentLogger } from "../../../../src/base/logger.ts";
import { AccountKey } from "../../../../src/features/edge/acme/account.ts";
import { certificateId } from "../../../../src/features/edge/acme/certificate-id.ts";
import { CertificateOrders } from "../../../../src/features/edge/acme/certificate-orders.ts";
import { renewalIn } from "../../../../src/features/edge/core/orders.ts";
import { EDGE_ID } from "../../../../src/model/state/edge.ts";
import { newKeyPairSync } from "../../../../src/pki/keys.ts";
import { realClock } from "../../../../src/system/real.ts";
import { StrictAuthority } from "../../../support/edge/strict-authority.ts";
import { eventually } from "../../../support/eventually.ts";
import { MemoryStore } from "../../../support/memory-store.ts";
import { aService, createService } from "../../../support/rows.ts";

const HOST = "shop.example.com";
const HOUR_MS = 3_600_000;

/** The example in appendix A of RFC 9773. */
const EXAMPLE = `-----BEGIN CERTIFICATE-----
MIIBQzCB66ADAgECAgUAh2VDITAKBggqhkjOPQQDAjAVMRMwEQYDVQQDEwpFeGFt
cGxlIENBMCIYDzAwMDEwMTAxMDAwMDAwWhgPMDAwMTAxMDEwMDAwMDBaMBYxFDAS
BgNVBAMTC2V4YW1wbGUuY29tMFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEeBZu
7cbpAYNXZLbbh8rNIzuOoqOOtmxA1v7cRm//AwyMwWxyHz4zfwmBhcSrf47NUAFf
qzLQ2PPQxdTXREYEnKMjMCEwHwYDVR0jBBgwFoAUaYhba4dGQEHhs3uEe6CuLN4B
yNQwCgYIKoZIzj0EAwIDRwAwRAIge09+S5TZAlw5tgtiVvuERV6cT4mfutXIlwTb
+FYN/8oCIClDsqBklhB9KAelFiYt9+6FDj3z4KGVelYM5MdsO3pK
-----END CERTIFICATE-----
`;

/** Runs the leader's work for one host name until the condition holds. */
async function runUntil(
  store: MemoryStore,
  isDone: () => boolean,
  what: string,
  { aheadMs = 0, problem = "" } = {},
): Promise<void> {
  const ending = new AbortController();
  const clock: Clock = {
    ...realClock,
    nowMs: () => realClock.nowMs() + aheadMs,
    // The authority's answers are asked for often.
    setTimer: (name, ms, fn) => realClock.setTimer(name, name === "sleep" ? 10 : ms, fn),
  };
  const deps = { store, clock, logger: silentLogger, selfCheck: async () => problem || null };
  const running = new CertificateOrders(deps).run(ending.signal).catch(() => undefined);
  await eventually(isDone, { what });
  ending.abort();
  await running;
}

async function storeWith(authority: string): Promise<MemoryStore> {
  const store = new MemoryStore(realClock);
  const { pem: accountKeyPem, thumbprint } = await AccountKey.create();
  const settings = { authority, authorityRootPem: "", email: "", constraints: [], accountUrl: "" };
  const row = { id: EDGE_ID, ...settings, accountKeyPem, thumbprint };
  store.put({ op: "create", table: "edge", row });
  const spec = { Name: "shop", Labels: { "swarmd.host": HOST } };
  store.put(...createService(aService({ id: "shop", spec })));
  return store;
}

t.test("a certificate has the name that authorities know", async t => {
  t.equal(certificateId(EXAMPLE), "aYhba4dGQEHhs3uEe6CuLN4ByNQ.AIdlQyE");
});

t.test("the time of a renewal", async t => {
  const window = { startMs: 100, endMs: 200 };
  t.equal(renewalIn(window, 150, 0.5), 150, "it stays while it is inside the window");
  t.equal(renewalIn(window, 250, 0.25), 125);
  t.equal(renewalIn(window, 50, 0.25), 125);
});

t.test("a certificate is renewed when its authority wants it, and once", async t => {
  const authority = await StrictAuthority.start(t);
  const nowMs = realClock.nowMs();
  const later = [nowMs + 5 * HOUR_MS, nowMs + 6 * HOUR_MS] as const;
  // The first certificate has to be replaced at once, for example because it will be revoked.
  authority.window = issued => (issued === 1 ? [nowMs - HOUR_MS, nowMs - 1] : later);
  const store = await storeWith(authority.directory);
  const row = () => store.view.table("certificates").get(HOST);
  const isPlanned = (): boolean => {
    const { orderAtMs = 0 } = row() ?? {};
    return authority.issued > 1 && orderAtMs >= later[0] && orderAtMs <= later[1];
  };
  await runUntil(store, isPlanned, "the second certificate has its time");
  const identifiers = [{ type: "dns", value: HOST }];
  const [first, question, second, ...rest] = authority.asked;
  t.strictSame(first, { identifiers });
  t.type(question, "string");
  t.strictSame(second, { identifiers, replaces: question });
  t.equal(rest.length, 1, "the time of the second certificate");

  const planned = row()?.orderAtMs;
  const asked = authority.asked.length;
  await runUntil(store, () => authority.asked.length > asked, "another leader asks, too");
  t.equal(row()?.orderAtMs, planned);
  t.equal(authority.issued, 2, "it orders nothing");
});

t.test("an authority may not know the certificate that is replaced", async t => {
  const authority = await StrictAuthority.start(t);
  authority.refusal = "alreadyReplaced";
  const nowMs = realClock.nowMs();
  authority.window = issued => [nowMs - 2 * HOUR_MS, nowMs + (issued > 1 ? 9_000 : -1) * HOUR_MS];
  const store = await storeWith(authority.directory);
  await runUntil(store, () => authority.issued === 2, "the renewal");
  const orders = authority.asked.filter(asked => typeof asked !== "string");
  t.strictSame(
    orders.map(order => "replaces" in order),
    [false, true, false],
  );
});

t.test("a certificate that a user stores during an order stays", async t => {
  const authority = await StrictAuthority.start(t);
  const store = await storeWith(authority.directory);
  const imported = { imported: true, certificatePem: "OWN", keyPem: "OWN", order: null } as const;
  authority.trouble = path => {
    if (path === "/cert") {
      store.put({ op: "patch", table: "certificates", id: HOST, fields: imported });
    }
    return null;
  };
  const other = "other.example.com";
  const spec = { Name: "other", Labels: { "swarmd.host": other } };
  const isNext = (): boolean => {
    if (authority.issued === 0) return false;
    if (store.view.table("services").get("other") === undefined) {
      authority.trouble = () => null;
      store.put(...createService(aService({ id: "other", spec })));
    }
    return (store.view.table("certificates").get(other)?.certificatePem ?? "") !== "";
  };
  await runUntil(store, isNext, "the leader has gone on");
  t.match(store.view.table("certificates").get(HOST), { imported: true, certificatePem: "OWN" });
});

t.test("an order goes on after the authority was out of order", async t => {
  const authority = await StrictAuthority.start(t);
  authority.trouble = path => (path === "/cert" ? { status: 503 } : null);
  const store = await storeWith(authority.directory);
  const row = () => store.view.table("certificates").get(HOST);
  await runUntil(store, () => row()?.failures === 1, "the first try has failed");
  t.match(row()?.problem, /status 503/);
  authority.trouble = () => null;
  await runUntil(store, () => row()?.failures === 0, "the second try", { aheadMs: HOUR_MS });
  const orders = authority.asked.filter(asked => typeof asked !== "string");
  t.equal(orders.length, 1, "nothing is ordered twice");
});

t.test("a user can order for a name that the leader does not reach", async t => {
  const authority = await StrictAuthority.start(t);
  const store = await storeWith(authority.directory);
  const row = () => store.view.table("certificates").get(HOST);
  const fields = { orderAtMs: 0 };
  const isIssued = (): boolean => {
    if (row()?.problem === "no answer" && row()?.orderAtMs !== 0) {
      t.equal(authority.asked.length, 0, "nothing is ordered before");
      store.put({ op: "patch", table: "certificates", id: HOST, fields });
    }
    return authority.issued === 1;
  };
  await runUntil(store, isIssued, "the order", { problem: "no answer" });
});

t.test("a certificate for another key does not replace the present one", async t => {
  const authority = await StrictAuthority.start(t);
  authority.otherKey = createPublicKey(newKeyPairSync().publicKeyPem);
  const store = await storeWith(authority.directory);
  const row = () => store.view.table("certificates").get(HOST);
  await runUntil(store, () => row()?.failures === 1, "the certificate is refused");
  t.match(row(), { certificatePem: "", problem: /for another key/ });
});

t.test("an authority that has lost its accounts gets a new one", async t => {
  const authority = await StrictAuthority.start(t);
  const type = "urn:ietf:params:acme:error:accountDoesNotExist";
  authority.trouble = path => (path === "/order" ? { status: 400, body: { type } } : null);
  const store = await storeWith(authority.directory);
  await runUntil(
    store,
    () => store.view.table("certificates").get(HOST)?.failures === 1,
    "the order is refused",
  );
  t.equal(store.view.table("edge").get(EDGE_ID)?.accountUrl, "");
});

t.test("a leader whose clock is years ahead does not order without end", async t => {
  const authority = await StrictAuthority.start(t);
  const store = await storeWith(authority.directory);
  const row = () => store.view.table("certificates").get(HOST);
  await runUntil(store, () => row()?.failures === 1, "the clock is noticed", {
    aheadMs: 90_000 * HOUR_MS,
  });
  t.equal(authority.issued, 1);
  t.match(row(), { problem: /the leader's clock shows/, certificatePem: /BEGIN/ });
  await runUntil(store, () => row()?.failures === 0, "a leader with the right time goes on");
});

function addNames(store: MemoryStore, count: number): void {
  for (let i = 0; i < count; i += 1) {
    const spec = { Name: `s${i}`, Labels: { "swarmd.host": `s${i}.example.com` } };
    store.put(...createService(aService({ id: `s${i}`, spec })));
  }
}

t.test("orders at the same time register one account", async t => {
  const authority = await StrictAuthority.start(t);
  const store = await storeWith(authority.directory);
  addNames(store, 9);
  await runUntil(store, () => authority.issued === 10, "all are issued");
  t.equal(authority.count("/account"), 1);
});

t.test("names that do not point to the cluster share their writes", async t => {
  const authority = await StrictAuthority.start(t);
  const store = await storeWith(authority.directory);
  addNames(store, 319);
  let writes = 0;
  store.onCommit(() => {
    writes += 1;
  });
  const rows = () => [...store.view.table("certificates").all()];
  const isDone = () => rows().filter(({ problem }) => problem !== "").length === 320;
  await runUntil(store, isDone, "all names have their reason", { problem: "no address" });
  t.equal(writes, 20, "32 names are created and postponed at a time");
});

t.test("a certificate of an authority that was replaced during its order is dropped", async t => {
  const [staging, real] = [await StrictAuthority.start(t), await StrictAuthority.start(t)];
  const store = await storeWith(staging.directory);
  const { pem: accountKeyPem, thumbprint } = await AccountKey.create();
  staging.trouble = path => {
    if (path !== "/cert") return null;
    const fields = { authority: real.directory, accountKeyPem, thumbprint, accountUrl: "" };
    store.put({ op: "patch", table: "edge", id: EDGE_ID, fields });
    store.put({ op: "patch", table: "certificates", id: HOST, fields: { order: null } });
    return null;
  };
  const row = () => store.view.table("certificates").get(HOST);
  await runUntil(store, () => Boolean(row()?.certificatePem), "a certificate is stored");
  t.equal(row()?.authority, real.directory);
});
