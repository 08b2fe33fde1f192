import * as fc from "fast-check";
import t from "tap";
import { sleep } from "../../../src/base/clock.ts";
import { realClock, toFullSecond } from "../../../src/system/real.ts";
import { assertProperty } from "../../support/properties.ts";

const NOON_MS = Date.UTC(2026, 0, 1, 12);

t.test("a routine delay ends on the last full second", async t => {
  t.equal(toFullSecond(1_000, NOON_MS + 300), 700);
  t.equal(toFullSecond(3_000, NOON_MS + 2), 2_998);
  t.equal(toFullSecond(1_000, NOON_MS - 1), 1_001, "a timer that was early does not fire twice");
  t.equal(toFullSecond(250, NOON_MS + 300), 250, "a delay within one second stays");
});

t.test("it is hardly longer, at most a second shorter, and no busy loop", async t => {
  const holds = (delayMs: number, sinceNoonMs: number): boolean => {
    const ms = toFullSecond(delayMs, NOON_MS + sinceNoonMs);
    return ms <= delayMs + 5 && ms > delayMs - 1_000 && ms >= Math.min(delayMs, 5);
  };
  await t.resolves(assertProperty(fc.property(fc.nat(10_000), fc.nat(2_000), holds)));
});

t.test("the real clock shortens only routine timers", async t => {
  t.intercept(Date, "now", { value: () => NOON_MS + 900 });
  const fired: string[] = [];
  const routine = sleep(realClock, 1_000, undefined, "routine").then(() => fired.push("routine"));
  const exact = sleep(realClock, 200).then(() => fired.push("exact"));
  await Promise.all([routine, exact]);
  t.strictSame(fired, ["routine", "exact"]);
});
