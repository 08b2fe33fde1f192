import { execFileSync, spawnSync } from "node:child_process";
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import t from "tap";

/** Nobody can open this path, not even root, because it is longer than Linux allows. */
const TOO_LONG = `${"x".repeat(250)}/`.repeat(17);

/**
 * Biome searches even the directories that git ignores, and fails if one of them vanishes meanwhile.
 * The tests that run beside it make and remove such directories all the time.
 */
t.test("the linter enters no directory that git ignores", async t => {
  const checkout = mkdtempSync(join(tmpdir(), "swarmd-linter-"));
  t.teardown(() => execFileSync("rm", ["-rf", checkout]));
  for (const file of ["biome.json", ".gitignore"]) copyFileSync(file, join(checkout, file));
  const lintWithUnreadable = (name: string) => {
    const cwd = join(checkout, name);
    mkdirSync(cwd);
    execFileSync("mkdir", ["-p", TOO_LONG], { cwd });
    const { status } = spawnSync(resolve("node_modules/.bin/biome"), ["check"], { cwd: checkout });
    execFileSync("rm", ["-r", cwd]);
    return status;
  };

  t.equal(lintWithUnreadable("src"), 1, "the linter fails in a directory that it enters");
  const ignored = readFileSync(".gitignore", "utf8").split("\n");
  for (const pattern of ignored.filter(line => line.endsWith("/"))) {
    const name = pattern.replace("*", "1");
    t.equal(lintWithUnreadable(name), 0, `biome.json must exclude ${pattern} with "!!"`);
  }
});
