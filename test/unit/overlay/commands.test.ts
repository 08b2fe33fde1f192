import { chmodSync } from "node:fs";
import t from "tap";
import { HostCommands } from "../../../src/system/host-commands.ts";
import { realClock } from "../../../src/system/real.ts";
import { MAX_INPUT_CHARS, Shells } from "../../../src/system/shells.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const LIMITS = { env: process.env, timeoutMs: 1_000, maxOutputBytes: 1_000_000 };

t.test("each program has its own arguments, input, output and error", async t => {
  const commands = new HostCommands({ clock: realClock });
  const words = ["it's", 'a "b"', "$HOME `id`", "two\nlines", "", "\\n"];
  const said = await commands.run(["printf", "%s|", ...words]);
  t.equal(said, `${words.join("|")}|`);
  t.equal(await commands.run(["cat"], "one\ntwo $HOME '\n"), "one\ntwo $HOME '\n");
  t.equal(await commands.run(["cat"]), "", "without input, a program reads an empty text and ends");
  t.equal(await commands.run(["printf", "no line break"]), "no line break");
  const long = "x".repeat(MAX_INPUT_CHARS - 1);
  t.equal(
    await commands.run(["cat"], `${long}\n`),
    `${long}\n`,
    "an input of the greatest length for one write arrives whole",
  );
  const longer = "y".repeat(3 * MAX_INPUT_CHARS);
  t.equal(await commands.run(["cat"], longer), longer, "a longer input arrives whole");
  const fails = ["sh", "-c", "echo out; echo why >&2; exit 3"];
  await t.rejects(commands.run(fails), { message: /^sh -c .*: why$/s });
  await t.rejects(commands.run(["sh", "-c", "exit 3"]), { message: /exited with 3$/ });
  t.equal(await commands.run(["echo", "goes on"]), "goes on\n");
  const missing = commands.run(["no-such-program"]);
  await t.rejects(missing, { code: "failed_precondition", message: /no-such-program/ });
});

t.test("HAProxy inherits the OOM score from the daemon, and not from a shell", async t => {
  const program = `${t.testdir({ haproxy: "#!/bin/sh\necho $PPID\n" })}/haproxy`;
  chmodSync(program, 0o755);
  t.equal(await new HostCommands({ clock: realClock }).run([program]), `${process.pid}\n`);
});

t.test("nft can open its input by name", async t => {
  const dir = t.testdir({ nft: "#!/bin/sh\nexec cat /dev/stdin\n" });
  chmodSync(`${dir}/nft`, 0o755);
  const rules = `${"add rule ip t c accept # $HOME `id`\n".repeat(2_000)}`;
  const commands = new HostCommands({ clock: realClock });
  const nft = ["env", `PATH=${dir}:${process.env["PATH"]}`, "nft"];
  t.equal(await commands.run(nft, "one\n"), "one\n");
  t.equal(await commands.run(nft, rules), rules);
});

t.test("more programs can run at the same time than there are shells", async t => {
  const commands = new HostCommands({ clock: realClock });
  const numbers = Array.from({ length: 20 }, (_, i) => i);
  const said = await Promise.all(
    numbers.map(i => commands.run(["sh", "-c", `echo ${i}; cat`], "")),
  );
  t.strictSame(
    said,
    numbers.map(i => `${i}\n`),
  );
});

t.test("large output arrives complete, also if it looks like an end mark", async t => {
  const commands = new HostCommands({ clock: realClock });
  const script = "i=0; while [ $i -lt 20000 ]; do echo swarmd_end_$i; i=$((i+1)); done";
  const said = await commands.run(["sh", "-c", script]);
  t.equal(said.split("\n").length, 20_001);
});

t.test("a program that hangs is ended, and the next one gets a shell", async t => {
  const clock = new VirtualClock();
  const shells = new Shells(LIMITS, { clock });
  const stuck = shells.run(["sleep", "1000"], "");
  await clock.advance(LIMITS.timeoutMs);
  await t.rejects(Promise.resolve(stuck), { code: "unavailable", message: "it took too long" });
  t.match(await shells.run(["echo", "on"], ""), { code: 0, stdout: "on\n" });
});

t.test("a program with too much output is ended", async t => {
  const shells = new Shells({ ...LIMITS, maxOutputBytes: 10_000 }, { clock: new VirtualClock() });
  await t.rejects(Promise.resolve(shells.run(["yes"], "")), { message: "its output is too large" });
});
