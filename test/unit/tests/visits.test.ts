import t from "tap";
import { misdirected } from "../../support/edge/site-bursts.ts";
import { lostVisits, type Visit } from "../../support/edge/visitors.ts";

const GOOD = { kind: "request", addr: "a", task: "", startedMs: 10, endedMs: 20, why: "" } as const;
const outage = { addr: "b", fromMs: 15, goneMs: 16, toMs: 50 };

function isLost(visit: Partial<Visit>, tasks: readonly string[] = []): boolean {
  return lostVisits([{ ...GOOD, ...visit }], [outage], new Set(tasks)).length > 0;
}

t.test("only failures that a dead host or container explains are excused", async t => {
  const why = "status 503";
  t.equal(isLost({}), false);
  t.equal(isLost({ why, startedMs: 2_000, endedMs: 2_010 }), true);
  t.equal(isLost({ why, startedMs: 10 }), false, "the host that failed may have had the container");
  t.equal(isLost({ why, addr: "b", startedMs: 30 }), false, "it was asked while it was down");
  t.equal(isLost({ why, addr: "b", startedMs: 2_000, endedMs: 2_010 }), true);
  const long = { kind: "websocket", why: "closed", task: "t1" } as const;
  t.equal(isLost(long, ["t1"]), true);
  t.equal(isLost(long, ["t2"]), false, "its container has ended, too");
  t.equal(isLost({ ...long, addr: "b" }, ["t1"]), false);
});

t.test("an answer must come from a service that had the name at that time", async t => {
  const history = [{ name: "a", service: "shop", fromMs: 10, toMs: 20 }];
  const visit = { addr: "", name: "a", service: "shop", startedMs: 12, endedMs: 25 };
  const wrong = [
    { service: "blog" },
    { name: "b" },
    { startedMs: 21 },
    { startedMs: 1, endedMs: 9 },
  ];
  const visits = [{}, { service: "" }, ...wrong].map(fields => ({ ...visit, ...fields }));
  t.strictSame(misdirected(visits, history), visits.slice(2));
});
