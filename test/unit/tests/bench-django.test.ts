import { readFileSync } from "node:fs";
import t from "tap";
import { PAGES, withBlocks } from "../../bench/compare/pages.ts";
import { djangoTables, type Round, type RoundsBySide } from "../../bench/django-table.ts";

function round(failedRequests: number, newPageMs: number, sendMs: number | null): Round {
  return { failedRequests, slowestRequestMs: 2_140, newPageMs, commandMs: 2 * newPageMs, sendMs };
}

const SIDES: RoundsBySide = {
  linux: [round(0, 7_600, 4_000), round(0, 2_900, 200), round(0, 3_500, 300)],
  exporting: [round(0, 4_410, 1_400), round(1, 4_390, 1_400)],
  peer: [round(15, 3_800, null), round(8, 3_600, null), round(9, 5_100, null)],
};

t.test("the tables have the medians, and the range of failed requests", async t => {
  const tables = djangoTables(SIDES);
  const lines = [
    "| | swarmd from Linux | swarmd with an export | docker compose |",
    "|---|---|---|---|",
    "| failed requests in a release | 0 | 0 to 1 | 8 to 15 |",
    "| slowest request | 2.1 s | 2.1 s | 2.1 s |",
    "| sending the image | 0.3 s | 1.4 s | |",
    "| until the new page | 3.5 s | 4.4 s | 3.8 s |",
    "| its range | 2.9 to 7.6 s | 4.4 s | 3.6 to 5.1 s |",
    "| until the command ends | 7.0 s | 8.8 s | 7.6 s |",
  ];
  t.equal(tables.get("table"), lines.join("\n"));
  t.equal(
    tables.get("headlines"),
    lines.filter(line => !/sending|its range/.test(line)).join("\n"),
  );
});

t.test("a side without rounds gives no table", async t => {
  t.throws(() => djangoTables({ ...SIDES, peer: [] }), /no round of docker compose counts/);
});

t.test("each page gets its table", async t => {
  const blocks = new Map([...djangoTables(SIDES), ["machine", "A machine."]]);
  for (const page of PAGES) {
    const text = withBlocks(readFileSync(page, "utf8"), blocks, "django");
    t.match(text, "| until the command ends | 7.0 s | 8.8 s | 7.6 s |", page);
  }
});
