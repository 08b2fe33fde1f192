import t from "tap";
import type { Sample } from "../../bench/sizes/measure.ts";
import type { Row } from "../../bench/sizes/subject.ts";
import { type Result, sizesTable } from "../../bench/sizes/table.ts";

function results(name: string, row: Row, usual: Sample, large: Sample | null): Result[] {
  const subject = {
    name,
    sizes: [1, 10],
    unit: "files",
    project: () => ({}),
    rows: [row],
  } as const;
  return [
    { subject, row, size: 1, sample: usual },
    { subject, row, size: 10, sample: large },
  ];
}

/** The subject, the limits, the share, the verdict and the commit of each row. */
function verdicts(table: string): string[] {
  const rows = table.split("\n").slice(2);
  return rows.map(row => row.slice(2, -2).split(" | ").toSpliced(1, 8).join());
}

const [QUICK, SLOW] = [
  { seconds: 1, plainS: 2 },
  { seconds: 8, plainS: 2 },
];

t.test("the worst gap comes first, and a new run replaces only its own subjects", async t => {
  const all = [
    ...results("quick", { work: "w" }, QUICK, QUICK),
    ...results("slow", { work: "w" }, SLOW, QUICK),
    ...results("goal", { work: "w", goalS: () => 0.8 }, QUICK, QUICK),
    ...results("broken", { work: "w" }, QUICK, null),
  ];
  const first = sizesTable(all, "a");
  t.strictSame(verdicts(first), [
    "broken,4.00 / –,,**failed**,a",
    "slow,4.00 / 4.00,2.00,**no**,a",
    "goal,4.00 / 0.80,1.25,**no**,a",
    "quick,4.00 / 4.00,0.25,yes,a",
  ]);
  const again = results("slow", { work: "renamed" }, QUICK, { seconds: 2, plainS: 2 });
  t.strictSame(verdicts(sizesTable(again, "b", `A caption.\n\n${first}`)), [
    "broken,4.00 / –,,**failed**,a",
    "goal,4.00 / 0.80,1.25,**no**,a",
    "slow,4.00 / 4.00,0.50,yes,b",
    "quick,4.00 / 4.00,0.25,yes,a",
  ]);
});
