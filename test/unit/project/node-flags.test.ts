import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import t from "tap";
import { NODE_FLAGS, SCRIPT_HEAD } from "../../../packaging/node-flags.ts";
import { DAEMON_FLAGS } from "../../../src/base/node-flags.ts";
import { plainEnv } from "../../lab/run.ts";

t.test("a debugger that a signal opens early cannot be reached", async t => {
  // This program has no listener for the signal, like swarmd before its first line.
  const program = ["-e", "console.log('up'); setInterval(() => undefined, 1000)"];
  const flags = NODE_FLAGS.filter(flag => flag !== "--");
  const child = spawn(process.execPath, [...flags, ...program], { env: plainEnv() });
  t.teardown(() => child.kill("SIGKILL"));
  await once(child.stdout, "data");
  child.kill("SIGUSR1");
  const [said] = (await once(child.stderr, "data")) as [Buffer];
  t.match(said.toString(), /255\.255\.255\.255:9229/);
});

t.test("the program starts with the shells of all distributions", async t => {
  const program = join(t.testdir(), "swarmd.mjs");
  const print = "console.log(JSON.stringify([process.execArgv, process.argv.slice(2)]))\n";
  writeFileSync(program, SCRIPT_HEAD + print, { mode: 0o755 });
  const env = {
    heap: "--no-such-flag",
    PATH: `${dirname(process.execPath)}:${process.env["PATH"]}`,
  };
  const common = NODE_FLAGS.filter(flag => !DAEMON_FLAGS.some(own => own === flag));
  const hasBusybox = spawnSync("busybox", ["true"]).status === 0;
  for (const shell of [[], ["sh"], ...(hasBusybox ? [["busybox", "sh"]] : [])]) {
    for (const [command, flags] of [
      ["a b", common],
      ["daemon", NODE_FLAGS],
    ] as const) {
      const words = [command, "--inspect", "$HOME"];
      const [file = "", ...args] = [...shell, program, ...words];
      const { stdout, stderr } = spawnSync(file, args, { encoding: "utf8", env });
      const expected = JSON.stringify([flags.slice(0, -1), words]);
      t.strictSame([stdout, stderr], [`${expected}\n`, ""], shell.join(" ") || "by the kernel");
    }
  }
});
