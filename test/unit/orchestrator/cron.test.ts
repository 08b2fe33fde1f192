import * as fc from "fast-check";
import t from "tap";
import { RngIdSource } from "../../../src/base/ids.ts";
import { SeededRng } from "../../../src/base/rng.ts";
import { nextScheduleState } from "../../../src/model/service/schedule-state.ts";
import { newCronPlanner } from "../../../src/orchestrator/core/cron-planner.ts";
import { newDueTimesReader, readDueTimes } from "../../../src/orchestrator/due-times.ts";
import { MemoryStore } from "../../support/memory-store.ts";
import { assertProperty } from "../../support/properties.ts";
import { aService, createService } from "../../support/rows.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;
const START_MS = Date.UTC(2026, 0, 1, 0, 0, 30);
const iso = (ms: number): string => new Date(ms).toISOString();

/** A service on a schedule. Several leaders with different clocks plan its due times. */
class Scheduled {
  readonly store = new MemoryStore(new VirtualClock(START_MS));
  readonly ids = new RngIdSource(new SeededRng(1));
  /** The due times that were started, in order. */
  readonly started: number[] = [];

  constructor(expression: string, timezone = "UTC", startMs = START_MS) {
    const spec = {
      Name: "job",
      Mode: { ReplicatedJob: {} },
      Labels: {
        "swarmd.cron": expression,
        "swarmd.cron.timezone": timezone,
        "swarmd.cron.overlap": "replace",
      },
    };
    const schedule = nextScheduleState(this.store.view, null, { spec }, startMs);
    this.store.put(...createService(aService({ id: "job", spec, schedule })));
  }

  /** Plans as a new leader, which knows only the state. Returns the time of the next plan. */
  plan(nowMs: number): number {
    const { view } = this.store;
    const before = view.table("services").get("job")?.jobIteration;
    const planner = newCronPlanner(readDueTimes);
    const plan = planner.plan(view, "job", { nowMs, ids: this.ids });
    this.store.put(...plan.changes);
    const service = view.table("services").get("job");
    if (service?.jobIteration !== before) this.started.push(service?.schedule?.runs[0]?.dueMs ?? 0);
    return plan.wakeAtMs ?? Number.POSITIVE_INFINITY;
  }
}

/** Plans at the times that the planner requests. */
function run(scheduled: Scheduled, days: number, startMs = START_MS): readonly number[] {
  const untilMs = startMs + days * DAY_MS;
  for (let nowMs = startMs; nowMs < untilMs;) nowMs = scheduled.plan(nowMs);
  return scheduled.started;
}

t.test("a daily schedule has a run on each day of two years, also when clocks change", t => {
  const started = run(new Scheduled("30 2 * * *", "Europe/Berlin"), 730);
  const dayOf = new Intl.DateTimeFormat("en-CA", { timeZone: "Europe/Berlin" });
  const days = started.map(ms => dayOf.format(ms));
  t.equal(days.length, 730);
  t.equal(new Set(days).size, 730, "no day has two runs");
  const times = started.map(iso);
  t.ok(
    times.includes("2026-03-29T01:00:00.000Z"),
    "on the day without 02:30, the job starts right after the gap",
  );
  t.ok(
    times.includes("2026-10-25T00:30:00.000Z"),
    "on the day with two times 02:30, the job starts at the first one",
  );
  t.end();
});

t.test("an hourly schedule follows a change of clocks at once", t => {
  for (const startMs of [Date.UTC(2026, 2, 6), Date.UTC(2026, 9, 30)]) {
    const scheduled = new Scheduled("0 * * * *", "America/New_York", startMs);
    const started = run(scheduled, 4, startMs);
    t.equal(started.length, 4 * 24 - 1);
    t.ok(started.every((ms, i) => i === 0 || ms - (started[i - 1] ?? 0) === HOUR_MS));
  }
  t.end();
});

t.test("each due time has one run, also after changes of the leader and its clock", async t => {
  const period = 5 * MINUTE_MS;
  const leader = fc.record({
    /** The time that it leads, and the time without a leader before it. */
    forMs: fc.integer({ min: 1, max: HOUR_MS }),
    afterMs: fc.oneof(fc.constant(0), fc.integer({ min: 0, max: HOUR_MS })),
    /** The lead of its clock. */
    aheadMs: fc.oneof(fc.constant(0), fc.integer({ min: -HOUR_MS, max: HOUR_MS })),
  });
  const property = fc.property(fc.array(leader, { minLength: 1, maxLength: 8 }), leaders => {
    const scheduled = new Scheduled("*/5 * * * *");
    const met = new Set<number>();
    let nowMs = START_MS;
    for (const { forMs, afterMs, aheadMs } of leaders) {
      nowMs += afterMs;
      const endMs = nowMs + forMs;
      while (nowMs < endMs) {
        const clockMs = nowMs + aheadMs;
        const dueMs = Math.floor(clockMs / period) * period;
        if (dueMs > START_MS) met.add(dueMs);
        nowMs = scheduled.plan(clockMs) - aheadMs;
      }
      nowMs = endMs;
    }
    const { started } = scheduled;
    t.equal(new Set(started).size, started.length, "no due time has two runs");
    t.strictSame(
      [...started].sort(),
      [...met].sort(),
      "each due time that a leader has met has a run",
    );
  });
  await assertProperty(property, { numRuns: 60 });
});

t.test("the last due time and the next one are consistent", async t => {
  const expressions = ["30 2 * * *", "*/7 1-3 * * *", "0 0 L * *", "15 30 2 * * SUN", "@every 90m"];
  const zone = fc.constantFrom("UTC", "Europe/Berlin", "Australia/Lord_Howe", "America/St_Johns");
  const day = fc.integer({ min: 0, max: 800 * DAY_MS });
  const property = fc.property(fc.constantFrom(...expressions), zone, day, (text, timezone, ms) => {
    const times = readDueTimes(text, timezone);
    const next = times.next(START_MS + ms) ?? 0;
    const about = `${text} ${timezone} after ${iso(START_MS + ms)}`;
    t.ok(next > START_MS + ms, about);
    t.equal(times.latest(next), next, about);
    t.ok((times.latest(next - 1) ?? 0) <= START_MS + ms, about);
  });
  await assertProperty(property, { numRuns: 100 });
});

t.test("an invalid expression is refused", t => {
  const refused = (text: string, timezone = "UTC"): string => {
    try {
      readDueTimes(text, timezone);
    } catch (error) {
      return error instanceof Error ? error.message : "";
    }
    return "accepted";
  };
  t.match(refused("61 * * * *"), /^invalid cron expression '61 \* \* \* \*': .*minute/);
  t.match(refused("0 3 * *"), /it needs 5 fields/);
  t.match(refused("2030-01-01T00:00:00"), /it needs 5 fields/);
  t.match(refused("0 0 30 2 *"), /it is never due/);
  t.match(refused("@reboot"), /not supported/);
  t.match(refused("@every 10ms"), /a duration of a second or more/);
  t.match(refused("@daily", "Europe/Nowhere"), /unknown time zone 'Europe\/Nowhere'/);
  t.end();
});

t.test("a step from a number reaches to the end of the field, as in swarm-cronjob", async t => {
  const first = (expression: string): readonly string[] => {
    const times = readDueTimes(expression, "UTC");
    const all: number[] = [];
    for (let ms = START_MS; all.length < 4; all.push(ms)) ms = times.next(ms) ?? Number.NaN;
    return all.map(iso);
  };
  t.strictSame(first("5/15 * * * *"), first("5-59/15 * * * *"));
});

t.test("a reader of schedules reads each one once", async t => {
  const read = newDueTimesReader();
  const daily = read("0 3 * * *", "UTC");
  t.equal(read("0 3 * * *", "UTC"), daily);
  t.equal(daily.next(0), Date.UTC(1970, 0, 1, 3));
  t.equal(read("0 3 * * *", "Europe/Berlin").next(0), Date.UTC(1970, 0, 1, 2));
  t.throws(() => read("0 3", "UTC"), /it needs 5 fields/);
  t.throws(
    () => read("0 3", "UTC"),
    /it needs 5 fields/,
    "the second reading of an invalid expression fails, too",
  );
});
