import { existsSync } from "node:fs";
import { mkdir, readdir, readFile, rm, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import t from "tap";
import packageJson from "../../package.json" with { type: "json" };
import { CACHE } from "../lab/engines.ts";
import { must } from "../lab/run.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { testFolder } from "../support/test-labs.ts";
import { shellSteps } from "../support/workflows.ts";

/** Makes a release of the last commit, as GitHub would. getting-started.test.ts runs the example workflow. */

const TIMEOUT_MS = 1_800_000;
const [TEST, RELEASE] = [".github/workflows/test.yml", ".github/workflows/release.yml"];
const LINTERS = join(CACHE, "actionlint");
const { version } = packageJson;
const folder = testFolder("release");
const clone = join(folder, "clone");

t.setTimeout(NO_TIMEOUT);
t.teardown(() => rm(folder, { recursive: true, force: true }));
t.before(async () => {
  await rm(folder, { recursive: true, force: true });
  await must("git", ["git", "clone", "--quiet", ".", clone]);
});

/** npm needs the settings of this machine: its registry, proxy and certificates. */
function inClone(command: readonly string[], variables: NodeJS.ProcessEnv = {}): Promise<string> {
  const { NODE_OPTIONS: _, ...own } = process.env;
  const env = { ...own, CI: "true", RUNNER_TEMP: folder, ...variables };
  return must("clone", ["env", "-C", clone, ...command], { env, timeoutMs: TIMEOUT_MS });
}

/** Returns a PATH in which this script stands for a program. */
async function pathWith(name: string, script: string): Promise<string> {
  const bin = join(folder, `fake-${name}`);
  await mkdir(bin);
  await writeFile(join(bin, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  return `${bin}:${process.env["PATH"]}`;
}

const noLinter = `needs actionlint: micromamba create -p ${LINTERS} -c conda-forge actionlint shellcheck`;

t.test("actionlint accepts the workflows", { skip: !existsSync(LINTERS) && noLinter }, async t => {
  const lint = ["sh", "-c", "actionlint .github/workflows/*.yml examples/github/deploy.yml"];
  t.equal(await inClone(lint, { PATH: `${LINTERS}/bin:${process.env["PATH"]}` }), "");
});

t.test("the workflow for tests does not demand a lab", async t => {
  const PATH = await pathWith("npm", 'echo "CI=$CI $*"');
  const [step = []] = shellSteps(join(clone, TEST));
  t.equal(await inClone(step, { PATH }), "CI= test -- --only check,unit,process\n");
});

t.test("a tag gets all files, with their checksums", async t => {
  const PATH = await pathWith("gh", 'printf "%s\\n" "$@"');
  const push = async (tag: string): Promise<string> => {
    let output = "";
    for (const step of shellSteps(join(clone, RELEASE), { "github.token": "none" }))
      output = await inClone(step, { PATH, GITHUB_REF_NAME: tag });
    return output;
  };
  await t.rejects(push("v0.0.1"), /The tag is v0\.0\.1, but/);
  const attached = (await push(`v${version}`)).match(/(?<=^release\/).*/gm);
  const files = [
    `swarmd-${version}.tgz`,
    ...[`swarmd-${version}-linux-x64.tar.gz`, `swarmd_${version}_amd64.deb`],
    ...[`swarmd-${version}-linux-arm64.tar.gz`, `swarmd_${version}_arm64.deb`],
  ];
  t.strictSame(attached?.sort(), [...files, "SHA256SUMS"].sort());
  const checked = await inClone(["sh", "-c", "cd release && LC_ALL=C sha256sum -c SHA256SUMS"]);
  t.equal(checked, files.map(file => `${file}: OK\n`).join(""));
  t.match(await readFile(join(folder, "notes.md"), "utf8"), /^- /m, "the notes list changes");
});

t.test("the README installs a command that needs nothing of its clone", async t => {
  const [prefix, fresh] = [join(folder, "readme"), join(folder, "fresh")];
  const [install = ""] = /^npm run install.*/m.exec(await readFile("README.md", "utf8")) ?? [];
  await inClone(["git", "clone", "--quiet", ".", fresh]);
  // As after sudo, root works in the clone of another user.
  if (process.getuid?.() === 0) await inClone(["chown", "-R", "nobody", fresh]);
  await inClone(["env", "-C", fresh, "sh", "-c", install], { npm_config_prefix: prefix });
  const { uid } = await stat(fresh);
  t.equal(await inClone(["find", fresh, "!", "-uid", `${uid}`]), "", "its owner has all files");
  await rm(fresh, { recursive: true });
  t.equal(await inClone([join(prefix, "bin/swarmd"), "--version"]), `${version}\n`);
});

t.test("npm installs swarmd from a git address", async t => {
  const prefix = join(folder, "global");
  const install = ["npm", "install", "-g", "--allow-git=root", `git+file://${clone}`];
  await inClone(install, { npm_config_prefix: prefix });
  t.equal(await inClone([join(prefix, "bin/swarmd"), "--version"]), `${version}\n`);
  const modules = await readdir(join(prefix, "lib/node_modules/swarmd/node_modules"));
  for (const name of packageJson.bundleDependencies) t.ok(modules.includes(name), name);
});
