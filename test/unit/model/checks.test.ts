import * as fc from "fast-check";
import t from "tap";
import { SeededRng } from "../../../src/base/rng.ts";
import { validateServiceLabels } from "../../../src/model/service/labels.ts";
import { CHECK_KINDS, checksOf } from "../../../src/model/service/options/checks.ts";
import { sameTasks } from "../../../src/model/service/spec-equality.ts";
import {
  checkStatusOf,
  dueKinds,
  NO_ANSWERS,
  type Tallies,
  type Tally,
  tally,
} from "../../../src/worker/core/check-tally.ts";
import { parseLocalAddresses } from "../../../src/worker/core/local-addresses.ts";
import { TaskChecks } from "../../../src/worker/task-checks.ts";
import { assertProperty } from "../../support/properties.ts";
import { refusalOf } from "../../support/refusal.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";
import { settle } from "../../support/virtual-run.ts";

const READY = { "swarmd.ready": "http://:8080/healthz?full=1" };

t.test("checks by labels have the defaults of Kubernetes", async t => {
  const labels = {
    ...READY,
    "swarmd.ready.headers.Host": "example.org",
    "swarmd.live": "tcp://:5432",
    "swarmd.live.interval": "30s",
    "swarmd.live.failures": "5",
  };
  validateServiceLabels(labels);
  const usual = { intervalMs: 10_000, timeoutMs: 1_000, failures: 3, successes: 1, delayMs: 0 };
  t.strictSame(checksOf(labels), {
    ready: {
      scheme: "http",
      port: 8080,
      path: "/healthz?full=1",
      headers: { Host: "example.org" },
      ...usual,
    },
    live: {
      scheme: "tcp",
      port: 5432,
      path: "",
      headers: {},
      ...usual,
      intervalMs: 30_000,
      failures: 5,
    },
  });
  t.strictSame(checksOf({ other: "1" }), {});
  t.notOk(sameTasks({ Labels: READY }, { Labels: labels }), "a changed check replaces the tasks");
  t.ok(sameTasks({ Labels: READY }, { Labels: { ...READY, other: "1" } }));
});

t.test("invalid labels of checks are refused", async t => {
  const cases: readonly (readonly [Record<string, string>, RegExp])[] = [
    [{ "swarmd.ready": "http://example.org:80/" }, /must be http:\/\/:PORT\/PATH, .*no host/],
    [{ "swarmd.ready": "tcp://:0" }, /invalid value 'tcp:\/\/:0'/],
    [{ "swarmd.ready": "tcp://:65536" }, /invalid value/],
    [{ "swarmd.ready": "tcp://:80/a" }, /invalid value/],
    [{ "swarmd.ready": "http://:80/a b" }, /invalid value/],
    [{ ...READY, "swarmd.ready.interval": "10" }, /a duration from 1000ms to 1h/],
    [{ ...READY, "swarmd.ready.interval": "0s" }, /a duration/],
    [{ ...READY, "swarmd.ready.failures": "0" }, /an integer from 1 to 1000/],
    [{ ...READY, "swarmd.ready.headers.A": "b\r\nC: d" }, /printable/],
    [{ ...READY, "swarmd.ready.tries": "3" }, /unknown label swarmd.ready.tries: .*\.failures/],
    [{ "swarmd.live.interval": "5s" }, /swarmd.live.interval has no effect without swarmd.live/],
    [{ "swarmd.live": "tcp://:1", "swarmd.live.headers.A": "b" }, /no effect on a TCP check/],
    [{ "swarmd.redy": "tcp://:1" }, /unknown label swarmd.redy: did you mean swarmd.ready\?/],
  ];
  for (const [labels, expected] of cases) {
    t.match(
      refusalOf(() => validateServiceLabels(labels)),
      expected,
      JSON.stringify(labels),
    );
  }
});

const answers = fc.array(fc.constantFrom(null, "refused"), { maxLength: 30 });
const limits = fc.record({
  successes: fc.integer({ min: 1, max: 4 }),
  failures: fc.integer({ min: 1, max: 4 }),
});

t.test("a check changes its result only after enough equal answers in a row", async t => {
  await assertProperty(
    fc.property(answers, limits, (given, check) => {
      let now: Tally = NO_ANSWERS;
      given.forEach((error, i) => {
        const before = now.isGood;
        now = tally(now, error, check);
        const needed = error === null ? check.successes : check.failures;
        const last = given.slice(Math.max(0, i + 1 - needed), i + 1);
        const isEnough = last.length === needed && last.every(one => one === error);
        const expected = isEnough ? error === null : before;
        if (now.isGood !== expected) throw new Error(`${given} at ${i}: ${now.isGood}`);
      });
    }),
  );
  t.pass();
});

t.test("the startup check comes first, and a failed check is named", async t => {
  const labels = { ...READY, "swarmd.startup": "tcp://:1", "swarmd.live": "tcp://:2" };
  const checks = checksOf(labels);
  const good: Tally = { isGood: true, inRow: 1, error: null };
  const bad: Tally = { isGood: false, inRow: 3, error: "refused" };
  const none: Tallies = { startup: NO_ANSWERS, ready: NO_ANSWERS, live: NO_ANSWERS };
  t.strictSame(dueKinds(checks, none), ["startup"]);
  t.strictSame(checkStatusOf(checks, none), { isReady: false, isLive: true, why: null });
  const started = { ...none, startup: good };
  t.strictSame(dueKinds(checks, started), ["ready", "live"]);
  t.strictSame(checkStatusOf(checks, { ...started, ready: good }), {
    isReady: true,
    isLive: true,
    why: null,
  });
  const targets = { startup: "tcp://:1", ready: "http://:8080", live: "tcp://:2" };
  for (const kind of CHECK_KINDS) {
    const { isLive, why } = checkStatusOf(checks, { ...started, ready: good, [kind]: bad });
    t.equal(isLive, kind === "ready");
    t.equal(
      why,
      `swarmd.${kind} ${targets[kind]}: refused`,
      "the error does not contain the path and the query of the check",
    );
  }
});

t.test("the addresses of a namespace are read from the kernel", async t => {
  const trie = `Main:
  +-- 0.0.0.0/0 3 0 5
     |-- 10.9.9.9
        /32 host LOCAL
     |-- 10.9.9.0
        /24 link UNICAST
        |-- 127.0.0.1
           /32 host LOCAL
        |-- 127.255.255.255
           /32 link BROADCAST
Local:
     |-- 10.9.9.9
        /32 host LOCAL
`;
  const v6 = `00000000000000000000000000000001 01 80 10 80       lo
fe800000000000000042acfffe110002 02 40 20 80     eth0
fd000000000000000000000000000005 02 40 00 80     eth0
`;
  t.strictSame(parseLocalAddresses(trie, v6), [
    "127.0.0.1",
    "0000:0000:0000:0000:0000:0000:0000:0001",
    "10.9.9.9",
    "fd00:0000:0000:0000:0000:0000:0000:0005",
  ]);
});

t.test("a check is repeated if this process itself was late", async t => {
  const clock = new VirtualClock();
  const answers: PromiseWithResolvers<void>[] = [];
  const checks = new TaskChecks(
    checksOf({ "swarmd.live": "tcp://:1", "swarmd.live.failures": "1" }),
    {
      ask: () => {
        const answer = Promise.withResolvers<void>();
        answers.push(answer);
        return answer.promise;
      },
      onChange: () => undefined,
      clock,
      rng: new SeededRng(1),
    },
  );
  checks.follow(7);
  const fail = async (afterMs: number): Promise<void> => {
    clock.advance(afterMs);
    answers.at(-1)?.reject(new Error("no answer"));
    await settle();
  };
  clock.advance(0);
  await fail(5_000);
  t.equal(checks.status.isLive, true);
  clock.advance(1_000);
  t.equal(answers.length, 2);
  await fail(1_000);
  t.equal(checks.status.isLive, false);
  checks.follow(0);
  t.equal(clock.pending, 0);
});
