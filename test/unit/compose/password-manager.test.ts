import { type SpawnSyncReturns, spawnSync } from "node:child_process";
import { chmodSync, existsSync, readdirSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import t, { type Test } from "tap";

/** Runs the script of docs/deploy/compose.md with the real command, and a password manager that is a script. */

const PAGE = readFileSync("docs/deploy/compose.md", "utf8");
const [, RECIPE = ""] = /# Variables from a password manager\n.*?```sh\n(.*?)```/s.exec(PAGE) ?? [];

interface Run extends SpawnSyncReturns<string> {
  readonly hasRunSwarmd: boolean;
}

function runRecipe(t: Test, manager: string): Run {
  const cwd = t.testdir({
    production: RECIPE,
    pass: `#!/bin/sh\n${manager}\n`,
    swarmd: '#!/bin/sh\ntouch ran\nexec "$NODE" "$MAIN" -H "unix://$PWD/none" "$@"\n',
    "compose.yaml": `name: shop
services:
  db: {image: a, environment: {PASSWORD: $DB_PASSWORD}}
  web: {image: a, env_file: "\${COMPOSE_ENV_FILES:-.env}"}`,
    ".env": "DB_PASSWORD=laptop\nDEBUG=laptop\n",
    run: {},
  });
  for (const name of ["production", "pass", "swarmd"]) chmodSync(join(cwd, name), 0o755);
  const env = {
    PATH: `${cwd}:${process.env["PATH"]}`,
    HOME: cwd,
    XDG_RUNTIME_DIR: join(cwd, "run"),
    NODE: process.execPath,
    MAIN: resolve("cli/main.ts"),
  };
  const result = spawnSync("./production", ["config"], { cwd, env, encoding: "utf8" });
  t.strictSame(readdirSync(env.XDG_RUNTIME_DIR), [], "no file with passwords stays");
  return { ...result, hasRunSwarmd: existsSync(join(cwd, "ran")) };
}

t.test("the project gets the manager's variables, and none of the laptop's", async t => {
  const { status, stdout, stderr } = runRecipe(t, "echo 'DB_PASSWORD=two words;&'");
  t.equal(status, 0, stderr);
  t.match(stdout, / PASSWORD: two words;&\n/);
  t.match(stdout, / DB_PASSWORD: two words;&\n/);
  t.notMatch(stdout, /laptop/);
});

t.test("a manager that fails stops the script", async t => {
  t.hasStrict(runRecipe(t, "echo DB_PASSWORD=half; exit 2"), { status: 2, hasRunSwarmd: false });
});

t.test("an empty entry stops the script", async t => {
  t.match(runRecipe(t, "echo"), { status: 1, stderr: /no variables/, hasRunSwarmd: false });
});
