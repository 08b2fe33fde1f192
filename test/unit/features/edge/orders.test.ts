import t from "tap";
import {
  limitedRetryMs,
  planOrders,
  renewalMs,
  retryMs,
} from "../../../../src/features/edge/core/orders.ts";
import { certificateFor } from "../../../../src/model/state/edge.ts";
import type { SiteCertificate } from "../../../../src/model/state/rows.ts";
import { MemoryStore } from "../../../support/memory-store.ts";
import { aService, createService } from "../../../support/rows.ts";
import { VirtualClock } from "../../../support/virtual-clock.ts";

const DAY_MS = 86_400_000;
const NOW = 1_000;

type Row = Omit<SiteCertificate, "version" | "createdAtMs" | "updatedAtMs">;

function certificate(id: string, fields: Partial<Row> = {}): Row {
  return {
    id,
    certificatePem: "PEM",
    keyPem: "KEY",
    expiresAtMs: 9_000,
    orderAtMs: 6_000,
    order: null,
    failures: 0,
    problem: "",
    ...fields,
  };
}

function world(names: string, ...certificates: readonly Row[]): MemoryStore {
  const store = new MemoryStore(new VirtualClock());
  const spec = { Name: "web", Labels: { "swarmd.host": names } };
  store.put(...createService(aService({ id: "web", spec })));
  for (const row of certificates) store.put({ op: "create", table: "certificates", row });
  return store;
}

t.test("missing certificates and renewals are due", async t => {
  const store = world(
    "old.example.com,good.example.com,new.example.com,failed.example.com",
    certificate("good.example.com"),
    certificate("old.example.com", { orderAtMs: NOW }),
    certificate("failed.example.com", { certificatePem: "", orderAtMs: 2_000, failures: 1 }),
  );
  const { due, nextMs } = planOrders(store.view, NOW);
  t.strictSame(due, ["new.example.com", "old.example.com"], "what waits longest is first");
  t.equal(nextMs, 2_000, "the failed order is repeated");
});

t.test("nothing is ordered for names with a certificate of the user", async t => {
  const imported = { imported: true, orderAtMs: 0 } as const;
  const store = world(
    "a.example.com,b.example.org",
    certificate("*.example.com", imported),
    certificate("b.example.org", imported),
  );
  t.strictSame(planOrders(store.view, NOW), { due: [], obsolete: [], nextMs: null });
});

t.test("a certificate of the user helps names whose order has failed", async t => {
  const failed = { certificatePem: "", expiresAtMs: 0, orderAtMs: 0, failures: 1 };
  const store = world(
    "a.example.com,b.example.com",
    certificate("*.example.com", { imported: true, orderAtMs: 0, expiresAtMs: 8_000 }),
    certificate("a.example.com", failed),
    certificate("b.example.com"),
  );
  const certificates = store.view.table("certificates");
  t.equal(certificateFor(certificates, "a.example.com")?.id, "*.example.com");
  t.equal(certificateFor(certificates, "b.example.com")?.id, "b.example.com", "it lasts longer");
  t.strictSame(planOrders(store.view, NOW).due, []);
});

t.test("a try that a wrong clock has planned years ahead begins now", async t => {
  const atMs = NOW + 1_000 * DAY_MS;
  const store = world(
    "failed.example.com,good.example.com",
    certificate("failed.example.com", { orderAtMs: atMs, failures: 1 }),
    certificate("good.example.com", { orderAtMs: atMs }),
  );
  t.strictSame(planOrders(store.view, NOW).due, ["failed.example.com"]);
});

t.test("certificates that nothing uses are kept until they end", async t => {
  const store = world(
    "a.example.com",
    certificate("fresh.example.com"),
    certificate("late.example.com", { orderAtMs: NOW }),
    certificate("stale.example.com", { expiresAtMs: NOW }),
    certificate("never.example.com", { certificatePem: "", expiresAtMs: 0 }),
    certificate("own.example.com", { imported: true, orderAtMs: 0 }),
  );
  t.strictSame(planOrders(store.view, NOW).obsolete, ["never.example.com", "stale.example.com"]);
});

t.test("renewals and repetitions", async t => {
  t.equal(renewalMs({ notBeforeMs: 0, notAfterMs: 90 * DAY_MS }), 60 * DAY_MS);
  t.equal(renewalMs({ notBeforeMs: 0, notAfterMs: 6 * DAY_MS }), 3 * DAY_MS);
  t.strictSame(
    [1, 2, 3, 4, 9].map(failures => retryMs(failures)),
    [60_000, 600_000, 6_000_000, DAY_MS, DAY_MS],
  );
  t.equal(retryMs(1, 3_600_000), 3_600_000, "the authority asks for an hour");
  t.strictSame(
    [5_000, DAY_MS].map(askedMs => limitedRetryMs(9, askedMs)),
    [1_200_000, DAY_MS],
  );
  t.equal(retryMs(1, 1e12), 2 * DAY_MS);
});

t.test("a short certificate does not expire during a pause", async t => {
  const HOUR_MS = DAY_MS / 24;
  // It lives for a day, and its authority is away from hour 12 on.
  const tries = [12 * HOUR_MS];
  for (let atMs = 12 * HOUR_MS; atMs < 30 * DAY_MS; tries.push(atMs)) {
    atMs += retryMs(tries.length, 0, DAY_MS - atMs);
  }
  for (let backMs = 13 * HOUR_MS; backMs <= 23 * HOUR_MS; backMs += HOUR_MS) {
    t.ok(
      tries.some(atMs => atMs >= backMs && atMs < DAY_MS),
      `it is back at ${backMs}`,
    );
  }
  t.ok(
    tries.slice(5).every((atMs, i) => atMs - (tries[i] ?? 0) > HOUR_MS),
    "5 in an hour",
  );
  t.equal((tries.at(-1) ?? 0) - (tries.at(-2) ?? 0), DAY_MS, "a lost name is tried daily");
});
