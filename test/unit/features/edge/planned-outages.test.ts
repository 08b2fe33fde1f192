import t from "tap";
import { MS_PER_MINUTE } from "../../../../src/base/units.ts";
import { RequestCounter } from "../../../../src/features/edge/core/request-counter.ts";

/** The errors that count in each minute, if HAProxy has seen this many planned ones and one other. */
function errorsByMinute(plannedByMinute: readonly number[]): readonly (number | undefined)[] {
  const counter = new RequestCounter();
  let planned = 0;
  return plannedByMinute.map((more, minute) => {
    planned += more;
    const errors = planned + minute + 1;
    const sites = [{ site: "shop", requests: errors, errors, planned }];
    counter.see({ pid: 1, sites }, minute * MS_PER_MINUTE);
    return counter.take().get("shop")?.errors;
  });
}

const minutes = (count: number, value: number): number[] => Array(count).fill(value);

t.test("planned errors count only after ten minutes", async t => {
  t.strictSame(errorsByMinute(minutes(12, 50)), [...minutes(10, 1), 51, 51]);
});

t.test("the next maintenance has its own ten minutes", async t => {
  t.strictSame(errorsByMinute([...minutes(9, 50), 0, 0, ...minutes(9, 50)]), minutes(20, 1));
});
