import t from "tap";
import { type Cut, cutTable, middleCut, summaryTable } from "../../bench/visitor/table.ts";

/** One visit a second through the quickest load balancer. */
function cutWith(fails: (second: number) => boolean): Cut {
  const visits = Array.from({ length: 180 }, (_, second) => ({
    client: "chromium",
    door: "quick",
    kind: "new" as const,
    startMs: second * 1_000,
    endMs: second * 1_000 + 10,
    isGood: !fails(second),
  }));
  return { cutMs: 0, untilMs: 180_000, visits };
}

const downFor = (seconds: number): Cut => cutWith(second => second < seconds);
const ENDLESS = cutWith(second => second % 2 === 0);

t.test("a cut shows its outage, or the share that keeps failing", async t => {
  t.match(cutTable(downFor(40)), "every 3 s | 40 s |");
  t.match(cutTable(ENDLESS), "every 3 s | 49% still fail |");
});

t.test("several cuts show the median and the worst", async t => {
  const cuts = [downFor(50), downFor(35), downFor(40)];
  t.match(summaryTable(cuts), "| 40 s / 50 s |");
  t.equal(middleCut(cuts), cuts[2]);
});

t.test("an outage without an end is the worst", async t => {
  t.match(summaryTable([downFor(50), ENDLESS, downFor(40)]), "| 50 s / 49% still fail |");
  t.match(summaryTable([ENDLESS, ENDLESS]), "| 49% still fail / 49% still fail |");
});
