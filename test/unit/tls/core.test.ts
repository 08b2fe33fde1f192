import * as fc from "fast-check";
import t from "tap";
import { SwarmError } from "../../../src/base/errors.ts";
import { RngIdSource } from "../../../src/base/ids.ts";
import { SeededRng } from "../../../src/base/rng.ts";
import {
  CERT_BACKDATE_MS,
  MIN_CERT_EXPIRY_MS,
  planNodeCertificate,
} from "../../../src/pki/core/csr-policy.ts";
import {
  formatJoinToken,
  parseJoinToken,
  roleOfToken,
  sameSecret,
} from "../../../src/pki/core/join-token.ts";
import { nodeNameOf, roleOfUnit } from "../../../src/pki/core/names.ts";
import { RateLimiter } from "../../../src/tls/core/rate-limit.ts";
import { planRenewal } from "../../../src/tls/core/renewal.ts";
import { assertProperty } from "../../support/properties.ts";

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const NOW_MS = 1_700_000_000_000;
const ids = new RngIdSource(new SeededRng(7));

const digests = fc
  .uint8Array({ minLength: 32, maxLength: 32 })
  .map(bytes => Buffer.from(bytes).toString("hex"));
const secrets = fc.integer().map(seed => new RngIdSource(new SeededRng(seed)).newId());
const tokens = fc.record({ rootDigestHex: digests, secret: secrets });

t.test("a join token can be printed and read again", async t => {
  await assertProperty(
    fc.property(tokens, token => {
      const text = formatJoinToken(token);
      t.match(text, /^SWMTKN-1-[0-9a-z]{50}-[0-9a-z]{25}$/);
      t.strictSame(parseJoinToken(` ${text}\n`), { ...token });
    }),
    { numRuns: 50 },
  );
  const zeros = { rootDigestHex: "0".repeat(64), secret: "0".repeat(25) };
  t.strictSame(parseJoinToken(formatJoinToken(zeros)), zeros);
  const top = { rootDigestHex: "f".repeat(64), secret: "z".repeat(25) };
  t.strictSame(parseJoinToken(formatJoinToken(top)), top);
});

t.test("a changed token is refused, and errors do not quote it", async t => {
  const edit = fc.record({
    at: fc.nat(86),
    text: fc.string({ maxLength: 3 }),
    drop: fc.nat(3),
  });
  await assertProperty(
    fc.property(tokens, edit, (token, { at, text, drop }) => {
      const original = formatJoinToken(token);
      const changed = original.slice(0, at) + text + original.slice(at + drop);
      const pair = {
        worker: original,
        manager: formatJoinToken({ ...token, secret: ids.newId() }),
      };
      if (changed === original) return;
      t.equal(roleOfToken(changed, pair), null);
      // Spaces around the token, for example from a pasted line, do not matter.
      if (changed.trim() === original) {
        t.strictSame(parseJoinToken(changed), token);
        return;
      }
      try {
        t.not(formatJoinToken(parseJoinToken(changed)), original);
      } catch (error) {
        t.ok(error instanceof SwarmError && error.code === "invalid_argument");
        t.notOk(String(error).includes(token.secret.slice(0, 12)));
      }
    }),
    {
      numRuns: 200,
      examples: [
        [
          { rootDigestHex: "0".repeat(64), secret: "0".repeat(25) },
          { at: 85, text: " ", drop: 0 },
        ],
      ],
    },
  );
});

t.test("the error for an invalid token names the fault", async t => {
  const good = formatJoinToken({ rootDigestHex: "ab".repeat(32), secret: "x".repeat(25) });
  const cases: readonly [string, RegExp][] = [
    ["", /does not begin with SWMTKN-/],
    ["hello", /does not begin with SWMTKN-/],
    [good.replace("-1-", "-3-"), /only version 1/],
    ["SWMTKN-1", /four parts/],
    [`${good}-x`, /four parts/],
    [good.slice(0, -1), /last part is not 25/],
    [good.toUpperCase(), /third part is not 50/],
    [`SWMTKN-1-${"z".repeat(50)}-${"x".repeat(25)}`, /is not a digest/],
  ];
  for (const [text, why] of cases) {
    const expected = { code: "invalid_argument", message: "invalid join token", details: { why } };
    t.throws(() => parseJoinToken(text), expected, text);
  }
});

t.test("secrets are compared completely", async t => {
  await assertProperty(
    fc.property(fc.string(), fc.string(), (a, b) => t.equal(sameSecret(a, b), a === b)),
    { numRuns: 100 },
  );
  const pair = { worker: "w".repeat(85), manager: "m".repeat(85) };
  t.equal(roleOfToken(pair.worker, pair), "worker");
  t.equal(roleOfToken(pair.manager, pair), "manager");
  t.equal(roleOfToken("", pair), null);
  t.equal(roleOfToken("w".repeat(84), pair), null);
});

t.test("only a complete subject names a node", async t => {
  const subject = { CN: ids.newId(), OU: "swarm-worker", O: ids.newId() };
  t.strictSame(nodeNameOf(subject), { nodeId: subject.CN, role: "worker", clusterId: subject.O });
  for (const change of [
    { OU: "swarm-ca" },
    { OU: ["swarm-worker", "swarm-manager"] },
    { OU: "swarm-manager\nOU=x" },
    { CN: undefined },
    { CN: "../../etc" },
    { CN: [subject.CN] },
    { O: "" },
  ]) {
    t.equal(nodeNameOf({ ...subject, ...change }), null, JSON.stringify(change));
  }
  t.equal(roleOfUnit("manager"), null);
});

t.test("the dates of a certificate have limits", async t => {
  const name = { nodeId: ids.newId(), role: "manager", clusterId: ids.newId() } as const;
  const plan = (expiryMs: number, rootNotAfterMs = NOW_MS + 1e12): { from: number; to: number } => {
    const clocks = { nowMs: NOW_MS, slowestClockMs: NOW_MS };
    const made = planNodeCertificate({ name, ...clocks, expiryMs, rootNotAfterMs });
    t.strictSame(made.dnsNames, ["swarm-manager", name.nodeId]);
    return { from: made.notBeforeMs, to: made.notAfterMs };
  };
  const from = NOW_MS - CERT_BACKDATE_MS;
  t.strictSame(plan(90 * DAY_MS), { from, to: NOW_MS + 90 * DAY_MS });
  t.strictSame(plan(5), { from, to: NOW_MS + MIN_CERT_EXPIRY_MS });
  t.strictSame(plan(90 * DAY_MS, NOW_MS + DAY_MS), { from, to: NOW_MS + DAY_MS });
  t.throws(() => plan(DAY_MS, NOW_MS), { code: "failed_precondition" });
});

t.test("a certificate is valid on hosts whose clocks are far behind the leader's", async t => {
  const name = { nodeId: ids.newId(), role: "worker", clusterId: ids.newId() } as const;
  const backdate = (behindMs: number, expiryMs = 90 * DAY_MS): number => {
    const clocks = { nowMs: NOW_MS, slowestClockMs: NOW_MS - behindMs };
    const dates = { expiryMs, rootNotAfterMs: NOW_MS + 1e12 };
    return (NOW_MS - planNodeCertificate({ name, ...clocks, ...dates }).notBeforeMs) / HOUR_MS;
  };
  t.equal(
    backdate(0.9 * HOUR_MS),
    1,
    "certificates begin an hour earlier, for nodes whose clocks are slow",
  );
  t.ok(backdate(2 * HOUR_MS) > 2);
  t.equal(
    backdate(1_000 * HOUR_MS),
    25,
    "certificates begin at most a day earlier than the slowest clock needs",
  );
  t.ok(
    backdate(1_000 * HOUR_MS, HOUR_MS) < 1.1,
    "a short certificate begins at most a little earlier",
  );
});

t.test("a renewal happens between half and four fifths of the lifetime", async t => {
  await assertProperty(
    fc.property(fc.integer(), fc.integer({ min: HOUR_MS, max: 900 * DAY_MS }), (seed, lifeMs) => {
      const cert = { notBeforeMs: NOW_MS - CERT_BACKDATE_MS, notAfterMs: NOW_MS + lifeMs };
      const afterMs = planRenewal(cert, new SeededRng(seed)) - NOW_MS;
      t.ok(
        afterMs >= Math.floor(lifeMs * 0.5) && afterMs <= lifeMs * 0.8,
        `the renewal is due after half to 80 % of the certificate's life: ${afterMs}`,
      );
    }),
    { numRuns: 100 },
  );
  const rng = new SeededRng(1);
  const cert = { notBeforeMs: NOW_MS, notAfterMs: NOW_MS + 90 * DAY_MS };
  const days = new Set(
    Array.from({ length: 50 }, () => Math.floor((planRenewal(cert, rng) - NOW_MS) / DAY_MS)),
  );
  t.ok(days.size > 10, `50 nodes renew their certificates on different days: ${days.size}`);
  const brief = { notBeforeMs: NOW_MS, notAfterMs: NOW_MS + HOUR_MS };
  const leftMs = brief.notAfterMs - planRenewal(brief, rng);
  t.ok(leftMs >= 0.1 * HOUR_MS, `an external CA's certificate for an hour has ${leftMs} ms left`);
});

t.test("rate limits apply for each key and for all together, with little memory", async t => {
  const options = {
    perKey: { burst: 3, perSecond: 1 },
    global: { burst: 100, perSecond: 10 },
    maxKeys: 10,
  };
  const limiter = new RateLimiter(options);
  const takes = (key: string, nowMs: number, n: number): number =>
    Array.from({ length: n }, () => limiter.take(key, nowMs)).filter(Boolean).length;
  t.equal(takes("a", 0, 10), 3);
  t.equal(takes("b", 0, 10), 3, "each client has a limit of its own");
  t.equal(takes("a", 999, 5), 0);
  t.equal(takes("a", 1_000, 5), 1);
  t.equal(takes("a", 3_600_000, 50), 3, "an idle client can save up one burst");
  let flood = 0;
  for (let i = 0; i < 500; i += 1) flood += takes(`ip-${i}`, 3_600_000, 3);
  t.equal(flood, 97, "all clients share the rest of the common burst");
  t.equal(limiter.size, 10);
  t.equal(takes("c", 3_600_000, 1), 0);
  t.equal(takes("c", 3_600_100, 1), 1);
});
