import t from "tap";
import {
  describeLeftOut,
  endOfFile,
  excerptOf,
  failuresIn,
  outcomeOfFile,
  outputsOfFiles,
} from "../../../scripts/test-runner/outcome.ts";
import { resultsOf } from "../../../scripts/test-runner/stages.ts";
import { exactly } from "../../support/exactly.ts";

const NO_LAB = "This machine has no Docker Engine.";

t.test("the result of a test file is that of tap", async t => {
  const output = `# Subtest: lab
    ok 1 - up
    # { total: 7, pass: 7 }
ok 1 - lab # time=1ms
ok 2 - overlay networks # SKIP ${NO_LAB}
# { total: 5, pass: 3, fail: 1, skip: 1 }
`;
  const leftOut = [{ name: "a.test.ts: overlay networks", reason: NO_LAB }];
  t.strictSame(outcomeOfFile("a.test.ts", 1, output), { passed: 3, failed: 1, leftOut });
});

t.test("a file without tests to run is listed as left out", async t => {
  const output = `ok 1 - up # SKIP ${NO_LAB}\nok 2 - down # SKIP ${NO_LAB}\n`;
  const leftOut = [{ name: "a.test.ts", reason: NO_LAB }];
  t.strictSame(outcomeOfFile("a.test.ts", 0, output), { passed: 0, failed: 0, leftOut });
});

t.test("a test file that ends early or runs nothing has failed", async t => {
  const fine = "ok 1 - up\n# { total: 1, pass: 1 }\n";
  t.match(outcomeOfFile("a.test.ts", 0, fine), { passed: 1, failed: 0 });
  t.match(
    outcomeOfFile("a.test.ts", 1, fine),
    { passed: 1, failed: 1 },
    "the exit code 1 counts as a failure",
  );
  t.match(
    outcomeOfFile("a.test.ts", 0, ""),
    { passed: 0, failed: 1 },
    "a file without results counts as a failure",
  );
  t.match(outcomeOfFile("a.test.ts", 0, "ok 1 - up # SKIP no lab\n"), { passed: 0, failed: 0 });
});

t.test("a failure is shown without the tests that passed", async t => {
  const output = "ok 1 - up\nnot ok 2 - down\n  ---\n  diff: 1\n  ...\n    ok 3 - status\n";
  t.equal(failuresIn(output), "not ok 2 - down\n  ---\n  diff: 1\n  ...\n");
});

t.test("tests left out are listed under their common reason", async t => {
  const leftOut = [
    { name: "a", reason: NO_LAB },
    { name: "b", reason: "no dpkg" },
    { name: "c", reason: NO_LAB },
  ];
  t.equal(describeLeftOut(leftOut), `  a\n  c\nbecause: ${NO_LAB}\n\n  b\nbecause: no dpkg\n`);
});

t.test("the output of a process is divided by its files", async t => {
  const first = { file: "a.test.ts", code: 0, ms: 12 };
  const second = { file: "b.test.ts", code: 1, ms: 7 };
  const output = `ok 1 - up\n${endOfFile(first)}\nnot ok 1 - down\n${endOfFile(second)}\nok 1 - crash\n`;
  t.strictSame(outputsOfFiles(output), {
    ended: [
      { ...first, output: "ok 1 - up\n" },
      { ...second, output: "not ok 1 - down\n" },
    ],
    rest: "ok 1 - crash\n",
  });
});

t.test("a file that ends the process has failed, and only this one", async t => {
  const files = ["a.test.ts", "b.test.ts", "c.test.ts"];
  const end = endOfFile({ file: "a.test.ts", code: 0, ms: 1 });
  const first = `ok 1 - up\n# { total: 1, pass: 1 }\n${end}\n`;
  const results = resultsOf(files, { code: 3, output: `${first}ok 1 - down\n`, ms: 9 });
  t.match(
    results,
    exactly([
      { name: "a.test.ts", outcome: { passed: 1, failed: 0 } },
      {
        name: "b.test.ts",
        outcome: { passed: 0, failed: 1 },
        finished: { output: "ok 1 - down\n" },
      },
    ]),
  );
  t.equal(results.length, 2, "the file that did not run has no result yet");
  const late = resultsOf(["a.test.ts"], { code: 1, output: `${first}Error: late\n`, ms: 9 });
  t.match(
    late,
    exactly([{ name: "a.test.ts", outcome: { failed: 1 } }]),
    "an error after the last test counts as a failure",
  );
});

t.test("an excerpt has the first failed test, or else the end of the output", async t => {
  const noise = "noise\n".repeat(100);
  t.match(
    excerptOf(`${noise}  not ok 2 - a\nwhy\n${noise}`),
    /^ {2}not ok 2 - a\nwhy(\nnoise){28}$/,
  );
  t.match(excerptOf(`${noise}crashed\n`), /^(noise\n){29}crashed$/);
});
