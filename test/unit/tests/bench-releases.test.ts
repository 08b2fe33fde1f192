import t from "tap";
import { type Figures, figuresOf } from "../../bench/releases/figures.ts";
import { goalsTable, type Row } from "../../bench/releases/goals.ts";
import { type Fault, LARAVEL } from "../../bench/releases/projects.ts";

const ERROR = "error";

/** Each page is the answer to so many requests in a row. They are 50 ms apart, and take 10 ms. */
function release(fault: Fault | null, code: number, ...pages: [string, number][]): Figures {
  const visits = pages
    .flatMap(([body, count]) => Array.from({ length: count }, () => body))
    .map((body, i) => ({
      status: body === ERROR ? 500 : 200,
      body,
      startMs: i * 50,
      endMs: i * 50 + 10,
    }));
  return figuresOf({ fault, title: "new", code, commandMs: 9_000, visits }, "old");
}

function table(row: Row, own: readonly Figures[], earlier: readonly Figures[] = []) {
  return goalsTable([{ project: LARAVEL, row, own, peer: [], earlier }]);
}

t.test("old answers count from the first answer of the new version", async t => {
  t.equal(release(null, 0, ["old", 9], ["new", 40]).oldAnswersS, 0);
  t.equal(release(null, 0, ["old", 9], ["new", 30], ["old", 1], ["new", 40]).oldAnswersS, 1.49);
});

t.test("all periods of errors of a release are added", async t => {
  const twice = (count: number): Figures =>
    release("500", 1, [ERROR, 50], ["old", 99], [ERROR, count], ["old", 40]);
  t.equal(table("500", [twice(50)]).isMet, true);
  const { isMet, text } = table("500", [twice(50), twice(51)]);
  t.equal(isMet, false);
  t.match(text, "| 5.05 s | 5 s | **no**: 1 of 2 releases |");
});

t.test("a release without a failed request misses its goal if it ends wrongly", async t => {
  t.equal(table("crash", [release("crash", 1, ["old", 40])]).isMet, true);
  t.equal(table("crash", [release("crash", 0, ["old", 40])]).isMet, false, "reported as a success");
  t.equal(table("good", [release(null, 0, ["old", 40])]).isMet, false, "the new page never comes");
});

t.test("the command may take a second longer than that of the other build", async t => {
  const good = release(null, 0, ["new", 40]);
  t.match(table("good", [good]).text, "not compared");
  t.equal(table("good", [good], [{ ...good, commandS: 8 }]).isMet, true);
  t.equal(table("good", [good], [{ ...good, commandS: 7.9 }]).isMet, false);
});
