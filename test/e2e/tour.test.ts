import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { join, resolve } from "node:path";
import t from "tap";
import { isInstalled } from "../lab/preflight.ts";
import { type ConsoleCommand, consoleCommands, isAsShown } from "../support/console-blocks.ts";
import { labUnavailable } from "../support/e2e.ts";
import { eventually, NO_TIMEOUT } from "../support/eventually.ts";
import { Shell, type ShellResult } from "../support/shell.ts";
import { testFolder, testLab } from "../support/test-labs.ts";

/**
 * Runs the blocks of the documentation that are marked as `console`, as a reader would. Each page
 * starts the lab that it needs, and takes it down.
 */

const CHECKOUT = resolve(import.meta.dirname, "../..");
const NOT_COPIED = /^(?:\..*|node_modules|dist|release)$/;
/** Commands that only look. A reader who is too early repeats them. */
const LOOKS = /\b(?:ls|ps|wget|plan|doctor)\b/;
const TIMEOUT_MS = 120_000;
const EVERY_MS = 1_000;

t.setTimeout(NO_TIMEOUT);

/** Makes a checkout of its own, because the tour builds the daemon. Its lab is that of the test. */
function newCheckout(labDir: string): string {
  const folder = testFolder("checkout");
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder);
  for (const name of readdirSync(CHECKOUT)) {
    if (!NOT_COPIED.test(name))
      cpSync(join(CHECKOUT, name), join(folder, name), { recursive: true });
  }
  symlinkSync(join(CHECKOUT, "node_modules"), join(folder, "node_modules"));
  symlinkSync(labDir, join(folder, ".lab"));
  return folder;
}

function pages(): readonly string[] {
  const docs = readdirSync(join(CHECKOUT, "docs"), { recursive: true, encoding: "utf8" });
  const names = ["README.md", ...docs.map(name => `docs/${name}`)];
  return names.filter(name => name.endsWith(".md")).sort();
}

async function follow(shell: Shell, { command, output }: ConsoleCommand): Promise<ShellResult> {
  let last = await shell.run(command);
  if (!LOOKS.test(command)) return last;
  const look = async (): Promise<boolean> => {
    if (isAsShown(output, last.output)) return true;
    last = await shell.run(command);
    return false;
  };
  const what = `the output of ${command}`;
  // After the last try, the caller compares what was printed.
  await eventually(look, { what, timeoutMs: TIMEOUT_MS, everyMs: EVERY_MS }).catch(() => undefined);
  return last;
}

t.test("the documentation shows what happens", { skip: labUnavailable() ?? false }, async t => {
  const lab = testLab("lab");
  const cwd = newCheckout(lab.dir);
  const env = { ...process.env, SWARMD_LAB_DIR: lab.dir };
  const shell = new Shell({ cwd, env });
  t.teardown(async () => {
    shell.close();
    await lab.down();
    rmSync(cwd, { recursive: true });
  });
  if (!isInstalled("sudo")) await shell.run('sudo() { "$@"; }');
  for (const page of pages()) {
    for (const step of consoleCommands(readFileSync(join(CHECKOUT, page), "utf8"))) {
      const place = `${page}:${step.line}: ${step.command}`;
      const { code, output } = await follow(shell, step);
      const isRight = step.output.length === 0 ? code === 0 : isAsShown(step.output, output);
      t.ok(isRight, isRight ? place : `${place}: exit code ${code}, and it printed:\n${output}`);
    }
  }
});
