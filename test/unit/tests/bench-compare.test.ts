import { readFileSync } from "node:fs";
import { join } from "node:path";
import t from "tap";
import { KIB, MB } from "../../../src/base/units.ts";
import { residentMb } from "../../bench/cluster/memory.ts";
import type { Samples } from "../../bench/cluster/samples.ts";
import { blocksOf, PAGES, withBlocks } from "../../bench/compare/pages.ts";
import { Results } from "../../bench/compare/results.ts";
import { inTurn } from "../../bench/compare/sides.ts";
import { tableText } from "../../bench/compare/table.ts";

const ms = (...values: number[]): Samples => ({ unit: "ms", values });
const rate = (value: number): Samples => ({ unit: "/s", values: [value] });

function lineOf(
  peers: readonly string[],
  samples: Readonly<Record<string, Samples>>,
): string | undefined {
  const figures = Object.fromEntries(Object.entries(samples).map(([side, row]) => [side, { row }]));
  return tableText({ peers, ratios: { ratio: peers }, rows: ["row"] }, figures)
    .split("\n")
    .at(-1);
}

t.test("a ratio agrees with the figures beside it", async t => {
  t.equal(
    lineOf(["a"], { swarmd: ms(100, 100, 300, 300, 500), a: ms(110, 120, 330, 270, 550) }),
    "| row | 300 ms | 270 ms | 0.90 (0.90–1.20) |",
  );
  t.equal(lineOf(["a"], { swarmd: ms(2.4), a: ms(2.6) }), "| row | 2 ms | 3 ms | 1.50 |");
  t.equal(lineOf(["a"], { swarmd: ms(252), a: ms(10_612) }), "| row | 252 ms | 10.61 s | 42 |");
});

t.test("a host's memory has the heap of each process, and each program once", async t => {
  const mapping = (file: string, rss: number, anonymous: number): string =>
    `00400000-00c00000 r-xp 00000000 ${file}\nRss: ${rss} kB\nPss: 1 kB\nAnonymous: ${anonymous} kB\n`;
  const heap = mapping("00:00 0", 1_000, 1_000);
  const shim = mapping("fe:00 7 /usr/bin/shim", 5_100, 100) + heap;
  const engine = mapping("fe:00 8 /usr/bin/dockerd", 20_000, 0) + heap;
  t.equal(Math.round((residentMb([shim, shim, engine, ""]) * MB) / KIB), 28_200);
});

t.test("a ratio is that to the best peer, so it needs all of them", async t => {
  const some = { swarmd: rate(900), a: rate(450) };
  t.equal(
    lineOf(["a", "b"], { ...some, b: rate(1_000) }),
    "| row | 900/s | 450/s | 1,000/s | 0.90 |",
  );
  t.equal(lineOf(["a", "b"], some), "| row | not measured |");
});

t.test("each side of a comparison is the first in every other round", async t => {
  const order: string[] = [];
  await inTurn(3, ["a", "b"], async side => void order.push(side));
  t.equal(order.join(""), "abbaab");
});

t.test("a part that fails loses only its own figures", async t => {
  const file = join(t.testdir(), "figures.json");
  const results = new Results(file, () => undefined);
  for (const name of ["first", "broken", "last"]) {
    await results.measure(name, async sides => {
      sides.of("swarmd").add(name, "ms", 1);
      if (name === "broken") throw new Error("no leader");
    });
  }
  t.strictSame(results.failed, ["broken"]);
  t.strictSame(new Results(file, () => undefined).figures, {
    swarmd: { first: ms(1), last: ms(1) },
  });
});

t.test("only the marked blocks of a page are written", async t => {
  const page = (one: string, two: string): string =>
    `top\n<!--bench:a-->\n${one}<!--/bench-->\ntext\n<!--bench:b,a-->\n${two}<!--/bench-->\n`;
  const blocks = new Map(Object.entries({ a: "A", b: "B" }));
  t.equal(withBlocks(page("", "old\n"), blocks), page("\nA\n\n", "\nB\n\nA\n\n"));
  t.throws(() => withBlocks(page("", ""), new Map()), /no block "a"/);
});

t.test("each page gets the commit and its tables", async t => {
  const machine = {
    commit: "0123abc",
    date: "",
    cpu: "",
    memory: "",
    kernel: "6.1",
    engine: "20.10.24",
    node: "",
  };
  for (const page of PAGES) {
    const text = withBlocks(readFileSync(page, "utf8"), blocksOf(machine, {}));
    t.match(text, "| swarmd | swarm mode 20.10.24 |", page);
    t.match(text, machine.commit, page);
    t.match(text, "| 20 replicas running | not measured |", page);
  }
});
