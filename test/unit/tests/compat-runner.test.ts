import t from "tap";
import { bodyLines, logLines } from "../../compat/api-output.ts";
import { type Golden, parseCases, readCases, SUITES } from "../../compat/case-file.ts";
import { Mask } from "../../compat/mask.ts";
import { runSteps } from "../../compat/steps.ts";
import { plainEnv } from "../../lab/run.ts";

function failureOf(cwd: string, script: string, ...goldens: Golden[]): Promise<string | null> {
  const steps = parseCases(`=== a\n${script}`, "none", () => goldens).flatMap(one => one.steps);
  return runSteps(steps, { cwd, env: plainEnv(), mask: new Mask([]) });
}

t.test("all cases can be read", async t => {
  t.strictSame(
    SUITES.map(suite => readCases(suite).length),
    [27, 150, 19, 7],
  );
  const parse = (text: string) => () => parseCases(text, "none", () => []);
  t.throws(parse("=== a\n? true"), /not a valid step/);
  t.throws(parse("=== a state=odd"), /the state must be one of/);
  t.throws(parse("% true"), /outside of a case/);
});

t.test("each kind of step can pass and fail", async t => {
  const dir = t.testdir();
  for (const [good, bad] of [
    ["! false\n% true", "% false\n% true"],
    ["= A true", "= A false"],
    [`= A echo a.c\n? echo $A ~> ^\${A}$`, `= A echo a.c\n? echo abc ~> ^\${A}$`],
    ["?1 echo a >&2; false ~> a", "?1 echo a ~> a"],
    ["? echo a !~> b", "? echo a !~> a"],
    ["? seq 2 ~> (?s)1.2", "? seq 2 ~> 1.2"],
    ["? seq 1 ~> \\A1\\s\\Z", "? seq 2 ~> \\A2|1\\Z"],
    ["~60 echo a >>tries; grep -c a tries ~> 2", "~0 echo a ~> b"],
  ] as const) {
    t.equal(await failureOf(dir, good), null, good);
    t.not(await failureOf(dir, bad), null, bad);
  }
});

t.test("a comparison ignores only the layout of JSON and empty members", async t => {
  const dir = t.testdir();
  const out = ["{", ' "A": 0,', ' "B": 2,', ' "C": null', "}"];
  const compare = (cmd: string) => failureOf(dir, `$ ${cmd}`, { cmd, rc: 0, out, err: [""] });
  const same = `echo '{"B":2,"D":{"E":[]},"A":0}'`;
  t.equal(await compare(same), null);
  t.match(await compare(`echo '{"B":2}'`), /wanted: +"A": 0/);
  t.match(await compare(`${same}; echo more`), /found: +more/);
  t.match(await compare(`${same}; echo warning >&2`), /found: +warning/);
  t.match(await compare(`${same}; false`), /exit code 1 instead of 0/);
  t.match(await failureOf(dir, "$ true"), /has no recorded result/);
});

t.test("a mask keeps different IDs apart", async t => {
  const [one, other] = ["1".padEnd(25, "x"), "2".padEnd(25, "x")];
  const mask = new Mask([["m1", "<host1>"]]);
  t.equal(mask.apply(`${one} ${other} m1 m10`), "<id:1> <id:2> <host1> m10");
  t.equal(mask.apply(`${other.slice(0, 12)}     3 seconds ago\n`), "<id:2>  <ago>");
});

t.test("api prints the chosen parts of a body", async t => {
  const body = '[{"Name":"b","Ports":[{"Z":1,"A":2}]},{"Name":"a"}]';
  t.strictSame(bodyLines(body, { paths: ["[].Name", "1.Ports[]", "0.ID"], onlyMessage: false }), [
    '[].Name = ["a", "b"]',
    '1.Ports[] = [{"A": 2, "Z": 1}]',
    "0.ID = null",
  ]);
  const ofError = { paths: undefined, onlyMessage: true };
  t.strictSame(bodyLines('{"message":"no"}', ofError), ["message: no"]);
  t.strictSame(bodyLines("not found\n", ofError), ["not found"]);
  t.strictSame(logLines(Buffer.from("\x01\0\0\0\0\0\0\x02a\n\x02\0\0\0\0\0\0\x01b")), [
    "out| a",
    "err| b",
  ]);
});
