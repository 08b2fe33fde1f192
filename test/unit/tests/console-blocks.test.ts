import t from "tap";
import { consoleCommands, isAsShown } from "../../support/console-blocks.ts";

const PAGE = `# A page

\`\`\`console
$ docker node ls
ID    HOSTNAME
…
$ export A=1
\`\`\`

\`\`\`
$ not runnable
\`\`\`

\`\`\`yaml
$: 1
\`\`\`

## Steps

1. Look:

   \`\`\`shellsession
   m1$ swarmd status
   No problems.

   # not a heading
   m2$ true
   \`\`\`
`;

t.test("only the blocks for a console are run", async t => {
  const place = { heading: "A page", machine: "" };
  t.strictSame(consoleCommands(PAGE), [
    { ...place, line: 4, command: "docker node ls", output: ["ID    HOSTNAME", "…"] },
    { ...place, line: 7, command: "export A=1", output: [] },
  ]);
});

t.test("a block in a numbered step names its machines", async t => {
  const output = ["No problems.", "# not a heading"];
  t.strictSame(consoleCommands(PAGE, "shellsession"), [
    { line: 23, heading: "Steps", machine: "m1", command: "swarmd status", output },
    { line: 27, heading: "Steps", machine: "m2", command: "true", output: [] },
  ]);
});

t.test("ids, numbers, times and the leader may differ", async t => {
  const shown = [
    "3zcmnbhs2z3qamxft4gp6i2on     m1   Ready   Leader",
    "62wr8y6knewl web.1 5 seconds ago",
  ];
  t.ok(
    isAsShown(
      shown,
      "\n> npm run lab\nabcdefghijklmnopqrstuvwxy m2 Ready Reachable\nabcdefghijkl web.2 Less than a second ago\n",
    ),
  );
  t.ok(isAsShown(["verified 9 s ago, in 2 hours"], "verified 1 min 3 s ago, in about a minute"));
  t.ok(isAsShown(["1 task: no node"], "2 tasks: no node"));
  t.notOk(
    isAsShown(shown, "3zcmnbhs2z3qamxft4gp6i2on m1 Down Leader\n62wr8y6knewl web.1 5 seconds ago"),
  );
});

t.test("all lines must be there, unless the page leaves some out", async t => {
  const printed = "one\ntwo\nthree\n";
  t.ok(isAsShown([], printed), "a block of the page without output accepts any output");
  t.ok(isAsShown(["one", "two", "three"], printed));
  t.ok(isAsShown(["one", "…", "three"], printed));
  t.ok(isAsShown(["one", "…"], printed));
  t.notOk(isAsShown(["one", "two"], printed));
  t.notOk(isAsShown(["two", "three"], printed));
  t.notOk(isAsShown(["one", "…", "four"], printed));
});
